/**
 * The part of MessagePack that the leader needs to run a batch: a number, and lists of lists of numbers. It writes the bytes
 * that msgpackr writes. All other values of a map are opaque to the core, which has no dependencies.
 */
import { allocateData } from '../tree/data-copy.ts'

const tags = { float: 0xcb, uint8: 0xcc, uint16: 0xcd, uint32: 0xce, list16: 0xdc } as const
const signedTags = { int8: 0xd0, int16: 0xd1, int32: 0xd2 } as const
const shortList = { tag: 0x90, maxLength: 15 }
/** Far more than a limiter stores for a key. It bounds the work that foreign data can cause. */
const maxListsBytes = 8_192

const scratch = new Uint8Array(2 * maxListsBytes)
const view = new DataView(scratch.buffer)
/** The position in `scratch`. */
let at = 0

export function packNumber(value: number): Uint8Array {
  at = 0
  writeNumber(value)
  return written()
}

export function packLists(lists: readonly (readonly number[])[]): Uint8Array {
  at = 0
  writeLength(lists.length)
  for (const list of lists) {
    writeLength(list.length)
    for (const value of list) writeNumber(value)
  }
  return written()
}

/** Returns the number in a payload, or `undefined` if it has another value. */
export function unpackNumber(payload: Uint8Array): number | undefined {
  if (payload.length > 9) return undefined
  scratch.set(payload)
  at = 0
  const value = readNumber()
  return at === payload.length ? value : undefined
}

/** Returns the lists in a payload, or `undefined` if it has another value. */
export function unpackLists(payload: Uint8Array): number[][] | undefined {
  if (payload.length > maxListsBytes) return undefined
  scratch.set(payload)
  at = 0
  const lists: number[][] = []
  for (let count = readLength(); count !== 0; count -= 1) {
    const list: number[] = []
    let length = count < 0 ? -1 : readLength()
    for (; length > 0 && at < payload.length; length -= 1) {
      const value = readNumber()
      if (value === undefined) return undefined
      list.push(value)
    }
    if (length !== 0 || at > payload.length) return undefined
    lists.push(list)
  }
  return at === payload.length ? lists : undefined
}

function written(): Uint8Array {
  const bytes = allocateData(at)
  for (let index = 0; index < at; index += 1) bytes[index] = scratch[index] as number
  return bytes
}

/** Writes a tag, and returns the position of the `bytes` that follow it. */
function begin(tag: number, bytes: number): number {
  scratch[at] = tag
  return skip(1 + bytes) + 1
}

/** Returns the position, and moves it on. */
function skip(bytes: number): number {
  at += bytes
  return at - bytes
}

function writeLength(length: number): void {
  if (length <= shortList.maxLength) begin(shortList.tag + length, 0)
  else view.setUint16(begin(tags.list16, 2), length)
}

function writeNumber(value: number): void {
  if (value >>> 0 === value) {
    if (value < 0x80) begin(value, 0)
    else if (value < 0x100) view.setUint8(begin(tags.uint8, 1), value)
    else if (value < 0x10000) view.setUint16(begin(tags.uint16, 2), value)
    else view.setUint32(begin(tags.uint32, 4), value)
  } else if (value >> 0 !== value) view.setFloat64(begin(tags.float, 8), value)
  else if (value >= -0x20) begin(value, 0)
  else if (value >= -0x80) view.setInt8(begin(signedTags.int8, 1), value)
  else if (value >= -0x8000) view.setInt16(begin(signedTags.int16, 2), value)
  else view.setInt32(begin(signedTags.int32, 4), value)
}

/** Returns -1 if no list follows. */
function readLength(): number {
  const tag = view.getUint8(skip(1))
  if (tag === tags.list16) return view.getUint16(skip(2))
  return tag >> 4 === shortList.tag >> 4 ? tag - shortList.tag : -1
}

function readNumber(): number | undefined {
  const tag = view.getUint8(skip(1))
  switch (tag) {
    case tags.float:
      return view.getFloat64(skip(8))
    case tags.uint8:
      return view.getUint8(skip(1))
    case tags.uint16:
      return view.getUint16(skip(2))
    case tags.uint32:
      return view.getUint32(skip(4))
    case signedTags.int8:
      return view.getInt8(skip(1))
    case signedTags.int16:
      return view.getInt16(skip(2))
    case signedTags.int32:
      return view.getInt32(skip(4))
    default:
      if (tag >= 0xe0) return tag - 0x100
      return tag < 0x80 ? tag : undefined
  }
}
