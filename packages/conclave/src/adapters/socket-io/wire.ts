/**
 * What Socket.IO servers tell each other, as bytes: JSON, and binary data beside it. Socket.IO sends the same to its
 * clients, so they get one value whichever server they are connected to.
 */
import { isAnyArrayBuffer } from 'node:util/types'

type Key = string | number
type Attachment = readonly [path: readonly Key[], length: number]

const maxDepth = 100

/** Throws if JSON cannot hold the value. */
export function encode(value: object): Buffer {
  const attachments: Attachment[] = []
  const parts: Uint8Array[] = []
  const path: Key[] = []
  const below = (key: Key, item: unknown): unknown => {
    if (path.push(key) > maxDepth)
      throw new Error(`it is circular, or deeper than ${maxDepth} levels`)
    const copy = detach(item)
    path.pop()
    return copy
  }
  const detach = (item: unknown, isJson = false): unknown => {
    if (typeof item !== 'object' || item === null) return item
    const bytes = bytesOf(item)
    if (bytes !== undefined) {
      attachments.push([[...path], bytes.length])
      parts.push(bytes)
      return null
    }
    const { toJSON } = item as { readonly toJSON?: unknown }
    if (typeof toJSON === 'function' && !isJson) return detach(toJSON.call(item), true)
    if (Array.isArray(item)) return item.map((one, at) => below(at, one))
    return Object.fromEntries(Object.entries(item).map(([key, one]) => [key, below(key, one)]))
  }
  const text = JSON.stringify([detach(value), attachments])
  // JSON has no raw line break.
  return Buffer.concat([Buffer.from(`${text}\n`), ...parts])
}

/** Binary data comes back as `Buffer`s, as it does from a client. */
export function decode(bytes: Buffer): unknown {
  let at = bytes.indexOf('\n') + 1
  const [value, attachments] = JSON.parse(bytes.toString('utf8', 0, at)) as [unknown, Attachment[]]
  for (const [path, length] of attachments) {
    let holder = value as Record<Key, unknown>
    for (const [depth, key] of path.entries()) {
      if (!Object.hasOwn(holder, key)) throw new Error('an attachment has no place')
      if (depth < path.length - 1) holder = holder[key] as Record<Key, unknown>
      else holder[key] = bytes.subarray(at, (at += length))
    }
  }
  return value
}

function bytesOf(item: object): Uint8Array | undefined {
  if (isAnyArrayBuffer(item)) return new Uint8Array(item)
  if (!ArrayBuffer.isView(item)) return undefined
  return new Uint8Array(item.buffer, item.byteOffset, item.byteLength)
}
