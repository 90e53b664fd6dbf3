/**
 * Packs `set` requests and their replies into arrays of numbers. They are the most frequent messages between
 * the threads, and `postMessage` needs several µs to clone an object.
 */
import {
  copyOfData,
  type Delivery,
  type SessionEvent,
  type SessionId,
  type Zxid,
} from '@conclave/core/internal'
import type { ToPeer } from './messages.ts'

type RequestReceived = Extract<SessionEvent, { readonly type: 'request-received' }>
type SetRequest = Extract<RequestReceived['request'], { readonly type: 'set' }>
type Reply = Extract<Delivery, { readonly type: 'reply' }>
type SetReply = Reply & { readonly result: { readonly type: 'set' } }

/** Consecutive `set` requests, in order. */
export interface PackedSets {
  readonly type: 'sets'
  readonly paths: readonly string[]
  /** The fields of all requests, then the data of all. */
  readonly numbers: Float64Array
}

/** Fewer requests are cloned as objects, which is faster than a new buffer. */
const minPacked = 4

/** Session, call, version, and the length of the data, which is -1 for `null`. */
const setFields = 4

/** Packs consecutive `set` requests among the messages. Also returns the buffers to transfer. */
export function packMessages(messages: readonly ToPeer[]): {
  readonly packed: readonly (ToPeer | PackedSets)[]
  readonly transferred: ArrayBuffer[]
} {
  const transferred: ArrayBuffer[] = []
  if (messages.length < minPacked) return { packed: messages, transferred }
  const packed: (ToPeer | PackedSets)[] = []
  let begin = 0
  for (let end = 0; end <= messages.length; end += 1) {
    if (isSet(messages[end])) continue
    if (end - begin >= minPacked) {
      const sets = packSets(messages, begin, end)
      packed.push(sets)
      transferred.push(sets.numbers.buffer as ArrayBuffer)
    } else {
      for (let index = begin; index < end; index += 1) packed.push(messages[index] as ToPeer)
    }
    if (end < messages.length) packed.push(messages[end] as ToPeer)
    begin = end + 1
  }
  return { packed, transferred }
}

function isSet(message: ToPeer | undefined): boolean {
  if (message?.type !== 'submit') return false
  const { event } = message
  return event.type === 'request-received' && event.request.type === 'set'
}

function packSets(messages: readonly ToPeer[], begin: number, end: number): PackedSets {
  const events: RequestReceived[] = []
  let bytes = 0
  for (let index = begin; index < end; index += 1) {
    const { event } = messages[index] as ToPeer & { readonly type: 'submit' }
    events.push(event as RequestReceived)
    bytes += ((event as RequestReceived).request as SetRequest).data?.length ?? 0
  }
  const numbers = new Float64Array(setFields * events.length + Math.ceil(bytes / 8))
  const data = new Uint8Array(numbers.buffer)
  let dataAt = 8 * setFields * events.length
  let at = 0
  const paths: string[] = []
  for (const { session, call, request } of events) {
    const set = request as SetRequest
    paths.push(set.path)
    numbers[at] = session
    numbers[at + 1] = call
    numbers[at + 2] = set.version
    numbers[at + 3] = set.data?.length ?? -1
    at += setFields
    if (set.data === null) continue
    data.set(set.data, dataAt)
    dataAt += set.data.length
  }
  return { type: 'sets', paths, numbers }
}

/** Calls `onSet` for each request, in order. */
export function unpackSets(
  { paths, numbers }: PackedSets,
  onSet: (session: SessionId, call: number, request: SetRequest) => void,
): void {
  const bytes = new Uint8Array(numbers.buffer)
  let dataAt = 8 * setFields * paths.length
  let at = 0
  for (const path of paths) {
    const length = numbers[at + 3] as number
    const data = length < 0 ? null : copyOfData(bytes, dataAt, dataAt + length)
    const version = numbers[at + 2] as number
    onSet(numbers[at] as SessionId, numbers[at + 1] as number, { type: 'set', path, data, version })
    at += setFields
    if (length > 0) dataAt += length
  }
}

/** Call, zxid, and the 11 fields of a stat. */
const replyFields = 13

/**
 * Packs replies to `set` requests. Returns `undefined` if there are too few, or if some delivery is not such a
 * reply. `nameOf` returns the application's id for a call, and is called once for each.
 */
export function packSetReplies(
  items: readonly Delivery[],
  nameOf: (call: number) => number | undefined,
): Float64Array | undefined {
  if (items.length < minPacked || !items.every(isSetReply)) return undefined
  const numbers = new Float64Array(replyFields * items.length)
  let at = 0
  for (const item of items) {
    const { zxid, result } = item
    const { stat } = result
    numbers[at] = nameOf(item.call) ?? Number.NaN
    numbers[at + 1] = zxid
    numbers[at + 2] = stat.czxid
    numbers[at + 3] = stat.mzxid
    numbers[at + 4] = stat.pzxid
    numbers[at + 5] = stat.ctime
    numbers[at + 6] = stat.mtime
    numbers[at + 7] = stat.version
    numbers[at + 8] = stat.cversion
    numbers[at + 9] = stat.aversion
    numbers[at + 10] = stat.ephemeralOwner
    numbers[at + 11] = stat.dataLength
    numbers[at + 12] = stat.numChildren
    at += replyFields
  }
  return numbers
}

function isSetReply(item: Delivery): item is SetReply {
  return item.type === 'reply' && item.result.type === 'set'
}

export function unpackSetReplies(numbers: Float64Array): SetReply[] {
  const replies: SetReply[] = []
  for (let at = 0; at < numbers.length; at += replyFields) {
    const stat = {
      czxid: numbers[at + 2] as Zxid,
      mzxid: numbers[at + 3] as Zxid,
      pzxid: numbers[at + 4] as Zxid,
      ctime: numbers[at + 5] as number,
      mtime: numbers[at + 6] as number,
      version: numbers[at + 7] as number,
      cversion: numbers[at + 8] as number,
      aversion: numbers[at + 9] as number,
      ephemeralOwner: numbers[at + 10] as SessionId,
      dataLength: numbers[at + 11] as number,
      numChildren: numbers[at + 12] as number,
    }
    const [call, zxid] = [numbers[at] as number, numbers[at + 1] as Zxid]
    replies.push({ type: 'reply', call, zxid, result: { type: 'set', stat } })
  }
  return replies
}
