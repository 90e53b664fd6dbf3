/**
 * Encodes and decodes a page: a batch of consecutive txns, which is the unit of replication. The leader encodes a page
 * once; the same bytes go to every socket and every disk.
 *
 *   u8   format version, 1          u8   flags, bit 0: reconfigures      u16  zero
 *   u64  first zxid                 u32  count of txns
 *   u64  last zxid of the page before                                    u32  its CRC
 *   ...  the txns: msgpackr over an array of tuples, in the order of txn-tuple.ts
 *   u32  CRC-32 of everything before it
 *
 * Big-endian; a zxid is two u32, epoch and counter. Fields are never moved or removed; a new field needs
 * a new format version.
 *
 * Invariants: Z4 the CRC distinguishes two pages with the same zxids; Z5 a page that cannot follow the
 * page it names is invalid; Z16 a page never goes beyond the end of its epoch.
 */
import { crc32 } from 'node:zlib'
import {
  assert,
  counterOf,
  epochOf,
  makeZxid,
  maxCounter,
  maxEpoch,
  PageError,
  type Page,
  type PageCodec,
  type PageDraft,
  type Txn,
  type Zxid,
} from '@conclave/core/internal'
import { TxnPacker } from './common-txn.ts'
import { packTuple, TupleError, unpackLent } from './tuple.ts'
import { readTxn, txnTuple } from './txn-tuple.ts'

/** The format version that is written, and the only one that is read. */
export const pageFormatVersion = 1

const headerBytes = 28
const trailerBytes = 4
const reconfiguresFlag = 1

const packer = new TxnPacker()

/** Packs txns into pages, and unpacks them. The contract is in `PageCodec`. */
export const pageCodec: PageCodec = { encode, parse, decode }

/** Throws an `InvariantError` for a draft that `parse` or `decode` would refuse. */
function encode(draft: PageDraft): Page {
  const { first, previous, reconfigures, txns } = draft
  const count = txns.length
  const refusal = refusalOf(first, count, previous.last, previous.crc)
  assert(refusal === null, `Z5: ${refusal ?? ''}`)

  packer.begin(headerBytes, count)
  for (let index = 0; index < count; index += 1) {
    const txn = txns[index] as Txn
    assert(
      (txn.type === 'configure') === (reconfigures && index === count - 1),
      'a configuration is the last txn of its page, and `reconfigures` is set',
    )
    if (!packer.add(txn)) packer.addPacked(packTuple(txnTuple(txn)))
  }

  const bytes = packer.take(trailerBytes)
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  view.setUint8(0, pageFormatVersion)
  view.setUint8(1, reconfigures ? reconfiguresFlag : 0)
  view.setUint16(2, 0)
  writeZxid(view, 4, first)
  view.setUint32(12, count)
  writeZxid(view, 16, previous.last)
  view.setUint32(24, previous.crc)
  const crc = crc32(bytes.subarray(0, bytes.length - trailerBytes))
  view.setUint32(bytes.length - trailerBytes, crc)
  return {
    first,
    last: lastOf(first, count),
    crc,
    previousLast: previous.last,
    previousCrc: previous.crc,
    reconfigures,
    bytes,
  }
}

function parse(bytes: Uint8Array): Page {
  const { length } = bytes
  if (length <= headerBytes + trailerBytes) {
    throw new PageError(`${length} bytes are too few for a page`)
  }
  const view = new DataView(bytes.buffer, bytes.byteOffset, length)
  const version = view.getUint8(0)
  if (version !== pageFormatVersion) {
    throw new PageError(
      `a page has format ${version}; this version reads only ${pageFormatVersion}`,
    )
  }
  const crc = view.getUint32(length - trailerBytes)
  if (crc !== crc32(bytes.subarray(0, length - trailerBytes))) {
    throw new PageError('the bytes of a page do not match its CRC')
  }
  const flags = view.getUint8(1)
  if (flags > reconfiguresFlag || view.getUint16(2) !== 0) {
    throw new PageError('a page has unknown flags')
  }

  const first = readHeaderZxid(view, 4)
  const count = view.getUint32(12)
  const previousLast = readHeaderZxid(view, 16)
  const previousCrc = view.getUint32(24)
  const refusal = refusalOf(first, count, previousLast, previousCrc)
  if (refusal !== null) throw new PageError(refusal)
  return {
    first,
    last: lastOf(first, count),
    crc,
    previousLast,
    previousCrc,
    reconfigures: flags === reconfiguresFlag,
    bytes,
  }
}

function decode(page: Page): readonly Txn[] {
  const { bytes, reconfigures } = page
  const count = page.last - page.first + 1
  try {
    const tuples = unpackLent(bytes, headerBytes, bytes.length - trailerBytes)
    if (tuples.length !== count) {
      throw new TupleError(`${tuples.length} txns, but the page's header says ${count}`)
    }
    const txns = new Array<Txn>(count)
    for (let index = 0; index < count; index += 1) {
      const txn = readTxn(tuples[index])
      if ((txn.type === 'configure') !== (reconfigures && index === count - 1)) {
        throw new TupleError('the flag `reconfigures` does not match the txns')
      }
      txns[index] = txn
    }
    return txns
  } catch (error) {
    if (!(error instanceof TupleError)) throw error
    throw new PageError(`invalid txns in a page: ${error.message}`, { cause: error })
  }
}

/** Returns the CRC-32 of all bytes of a page. It continues the page's own CRC, and so reads only the end. */
export function crcOfPage({ bytes, crc }: Page): number {
  return crc32(bytes.subarray(bytes.length - trailerBytes), crc)
}

/**
 * Returns why no page with these bounds can follow the page that ends at `last`, or `null` if one can.
 */
function refusalOf(first: Zxid, count: number, last: Zxid, crc: number): string | null {
  const epoch = epochOf(first)
  const counter = counterOf(first)
  if (count < 1) return 'a page without txns'
  if (counter < 1) return 'a page begins at counter 0'
  if (counter + count - 1 > maxCounter) return 'a page goes beyond the end of its epoch'
  if (last === 0 && crc !== 0) return 'a page has no predecessor, but the CRC of one'
  // Within an epoch the counter continues (3:17, then 3:18). A later epoch starts at counter 1 (3:17, then 5:1).
  const follows =
    epochOf(last) === epoch ? counterOf(last) + 1 === counter : last < first && counter === 1
  return follows ? null : 'a page does not follow the one it names'
}

function lastOf(first: Zxid, count: number): Zxid {
  return makeZxid(epochOf(first), counterOf(first) + count - 1)
}

function writeZxid(view: DataView, at: number, zxid: Zxid): void {
  view.setUint32(at, epochOf(zxid))
  view.setUint32(at + 4, counterOf(zxid))
}

function readHeaderZxid(view: DataView, at: number): Zxid {
  const epoch = view.getUint32(at)
  if (epoch > maxEpoch) throw new PageError(`epoch ${epoch} of a zxid does not fit in 21 bits`)
  return makeZxid(epoch, view.getUint32(at + 4))
}
