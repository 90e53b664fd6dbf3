/**
 * The size of a table, without a znode that all writers change. Each receipt has what its writer has added and removed, and
 * `writers` itself has the sum of the receipts that were deleted. So the size is the sum of a few znodes.
 */
import { TextDecoder } from 'node:util'
import type { ReadResult, Session } from '@conclave/core'
import { ignoring } from '../support/error-codes.ts'
import type { Layout } from './layout.ts'

/** A size, or a change of one. */
export interface Size {
  readonly keyCount: number
  readonly bytes: number
  /** The number of keys that expire, or have expired. */
  readonly expiringCount: number
}

export const noSize: Size = { keyCount: 0, bytes: 0, expiringCount: 0 }

/** The znodes that have the size. */
export interface Ledger {
  readonly size: Size
  /** `writers` itself; `undefined` if nothing was ever written. */
  readonly base: ReadResult | undefined
  readonly receipts: readonly (ReadResult & { readonly path: string })[]
}

const decoder = new TextDecoder()

export function sumOf(sizes: readonly Size[]): Size {
  const sum = { ...noSize }
  for (const { keyCount, bytes, expiringCount } of sizes) {
    sum.keyCount += keyCount
    sum.bytes += bytes
    sum.expiringCount += expiringCount
  }
  return sum
}

/** Returns a text such as `12 3400 7 0`. The last number is that of a receipt's last batch. */
export function formatSize({ keyCount, bytes, expiringCount }: Size, batch = 0): string {
  return `${keyCount} ${bytes} ${expiringCount} ${batch}`
}

/** Reads that text. Anything else counts as zeros. */
export function parseSize(data: Uint8Array): Size & { readonly batch: number } {
  const numbers = decoder.decode(data).split(' ', 4)
  const [keyCount = 0, bytes = 0, expiringCount = 0, batch = 0] = numbers.map(
    (text) => Number(text) || 0,
  )
  return { keyCount, bytes, expiringCount, batch }
}

/** Reads the size of a table. */
export async function readLedger(session: Session, { writers }: Layout): Promise<Ledger> {
  for (;;) {
    const [base, ids = []] = await Promise.all([
      session.find(writers),
      session.children(writers).catch(ignoring('NO_NODE')),
    ])
    const paths = ids.map((id) => `${writers}/${id}`)
    const found = await Promise.all([...paths, writers].map((path) => session.find(path)))
    // Otherwise receipts have moved into the base meanwhile.
    if (found.at(-1)?.stat.mzxid !== base?.stat.mzxid) continue
    const receipts = paths.flatMap((path, at) => (found[at] ? [{ path, ...found[at] }] : []))
    const size = sumOf(found.map((znode) => (znode ? parseSize(znode.data) : noSize)))
    return { size, base, receipts }
  }
}
