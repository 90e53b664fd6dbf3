/**
 * The wire format between Socket.IO servers: JSON, followed by binary attachments. Socket.IO's default parser converts
 * values in the same way, so a client gets the same value from any server.
 *
 * A custom parser can preserve values that JSON changes, such as dates. For servers with such a parser, the JSON also
 * lists these original values.
 */
import { isAnyArrayBuffer, isDate, isMap, isSet } from 'node:util/types'
import { MessageType } from 'socket.io-adapter'

type Key = string | number
/** Where a binary value belongs in the JSON, and its length. */
type Attachment = readonly [path: readonly Key[], length: number]
/** Where a value that JSON changes belongs, and how to restore it. */
type Original = readonly [path: readonly Key[], kind: keyof typeof revivers, text: string]

const maxDepth = 100
/** The message types whose payload goes to or comes from clients, and so passes through a parser. */
const clientTypes: readonly unknown[] = [MessageType.BROADCAST, MessageType.BROADCAST_ACK]

const revivers = {
  undefined: (): unknown => undefined,
  number: Number,
  bigint: BigInt,
  date: (text: string): unknown => new Date(Number(text)),
  map: (text: string): unknown => new Map(itemsOf(text) as [unknown, unknown][]),
  set: (text: string): unknown => new Set(itemsOf(text)),
}

/** Encodes a message, or throws if that is impossible. `hasParser` is true if this server uses a custom parser. */
export function encode(message: object, hasParser: boolean): Buffer {
  const keepsTypes = hasParser && isForClients(message)
  // Most messages need neither attachments nor originals, and so no copy.
  if (!keepsTypes && isPlain(message, 0)) return Buffer.from(`[${JSON.stringify(message)},[],[]]\n`)
  return encodeValue(message, keepsTypes, 0)
}

/** Returns true for primitives, and for arrays and object literals of such values. */
function isPlain(item: unknown, depth: number): boolean {
  if (typeof item !== 'object' || item === null) return true
  if (depth === maxDepth || 'toJSON' in item) return false
  if (Array.isArray(item)) return item.every((child) => isPlain(child, depth + 1))
  if (Object.getPrototypeOf(item) !== Object.prototype) return false
  for (const key in item)
    if (!isPlain((item as Record<string, unknown>)[key], depth + 1)) return false
  return true
}

/** Decodes a message. Binary data becomes `Buffer`s, as it does from a client. */
export function decode(bytes: Buffer, hasParser: boolean): unknown {
  return decodeValue(bytes, (message) => hasParser && isForClients(message))
}

function isForClients(message: unknown): boolean {
  return clientTypes.includes((message as { readonly type?: unknown }).type)
}

/**
 * Encodes `[value, attachments, originals]` as a line of JSON, followed by the bytes of the attachments. Example: `{ a:
 * Buffer.of(1, 2) }` becomes `[{"a":null},[[["a"],2]],[]]`, a newline and two bytes.
 */
function encodeValue(value: object, keepsTypes: boolean, depth: number): Buffer {
  const attachments: Attachment[] = []
  const originals: Original[] = []
  const parts: Uint8Array[] = []
  const path: Key[] = []
  const ancestors: unknown[] = []
  const copyChild = (key: Key, item: unknown): unknown => {
    // Stop at the first turn of a cycle: each further one would copy the whole value again.
    if (depth + path.push(key) > maxDepth || ancestors.includes(item))
      throw new Error(`it is circular, or deeper than ${maxDepth} levels`)
    // Always preserve dates: an emit-only worker may not be configured with the servers' parser.
    const original =
      keepsTypes || item instanceof Date ? originalOf(item, depth + path.length) : undefined
    if (original !== undefined) originals.push([[...path], ...original])
    ancestors.push(item)
    const copy = original?.[0] === 'bigint' ? original[1] : copyWithoutBinary(item)
    ancestors.pop()
    path.pop()
    return copy
  }
  const copyWithoutBinary = (item: unknown, isJson = false): unknown => {
    if (typeof item !== 'object' || item === null) return item
    const bytes = bytesOf(item)
    if (bytes !== undefined) {
      attachments.push([[...path], bytes.length])
      parts.push(bytes)
      return null
    }
    const { toJSON } = item as { readonly toJSON?: unknown }
    if (typeof toJSON === 'function' && !isJson) return copyWithoutBinary(toJSON.call(item), true)
    if (Array.isArray(item)) return item.map((one, at) => copyChild(at, one))
    return Object.fromEntries(Object.entries(item).map(([key, one]) => [key, copyChild(key, one)]))
  }
  const text = JSON.stringify([copyWithoutBinary(value), attachments, originals])
  // A newline is a safe separator, because `JSON.stringify` escapes line breaks.
  return Buffer.concat([Buffer.from(`${text}\n`), ...parts])
}

function decodeValue(bytes: Buffer, keepsTypes: (value: unknown) => boolean): unknown {
  let at = bytes.indexOf('\n') + 1
  const [value, attachments, originals = []] = JSON.parse(bytes.toString('utf8', 0, at)) as [
    unknown,
    Attachment[],
    Original[]?,
  ]
  for (const [path, length] of attachments) put(value, path, bytes.subarray(at, (at += length)))
  if (originals.length === 0 || !keepsTypes(value)) return value
  // Inner values come first, so that none is assigned to a `Map` or a `Set` that is already restored.
  for (const [path, kind, text] of originals.toReversed()) put(value, path, revivers[kind](text))
  return value
}

/** Sets the value at `path`. Never follows or sets a prototype, which prevents prototype pollution. */
function put(root: unknown, path: readonly Key[], value: unknown): void {
  let holder = root as Record<Key, unknown>
  for (const [depth, key] of path.entries()) {
    if (depth === path.length - 1) {
      const property = { value, enumerable: true, writable: true, configurable: true }
      Object.defineProperty(holder, key, property)
    } else if (Object.hasOwn(holder, key)) holder = holder[key] as Record<Key, unknown>
    else throw new Error('an attachment has no place')
  }
}

/** Returns the kind and the text of a value that JSON would change. */
function originalOf(item: unknown, depth: number): [Original[1], string] | undefined {
  if (item === undefined) return ['undefined', '']
  if (typeof item === 'bigint') return ['bigint', String(item)]
  if (typeof item === 'number') return Number.isFinite(item) ? undefined : ['number', String(item)]
  if (isDate(item)) return ['date', String(item.getTime())]
  if (!isMap(item) && !isSet(item)) return undefined
  return [isMap(item) ? 'map' : 'set', encodeValue([...item], true, depth).toString('base64')]
}

function itemsOf(text: string): unknown[] {
  return decodeValue(Buffer.from(text, 'base64'), () => true) as unknown[]
}

function bytesOf(item: object): Uint8Array | undefined {
  if (isAnyArrayBuffer(item)) return new Uint8Array(item)
  if (!ArrayBuffer.isView(item)) return undefined
  return new Uint8Array(item.buffer, item.byteOffset, item.byteLength)
}
