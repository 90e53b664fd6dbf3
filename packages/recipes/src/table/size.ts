/**
 * Tracks the size of a map or limiter as a sharded counter, so that writers do not contend for one znode. Each writer
 * keeps its net change in its own *receipt*, `writers/ID`. The parent `writers` holds the total of deleted receipts.
 * The size is the sum of all these.
 */
import type { ReadResult, Session } from '@conclave/core'
import { noSize, parseSize, sumOf, type Size } from '@conclave/core/internal'
import { ignoring } from '../support/error-codes.ts'
import type { Layout } from './layout.ts'

/** The counter's znodes, with their sum. */
export interface Ledger {
  readonly size: Size
  /** `writers` itself; `undefined` if nothing was ever written. */
  readonly base: ReadResult | undefined
  readonly receipts: readonly (ReadResult & { readonly path: string })[]
}

/** Reads the size of a table. */
export async function readLedger(
  session: Session,
  { writers }: Pick<Layout, 'writers'>,
): Promise<Ledger> {
  for (;;) {
    const [base, ids = []] = await Promise.all([
      session.find(writers),
      session.children(writers).catch(ignoring('NO_NODE')),
    ])
    const paths = ids.map((id) => `${writers}/${id}`)
    const found = await Promise.all([...paths, writers].map((path) => session.find(path)))
    // Retry if the sweeper has folded receipts into the base during the read.
    if (found.at(-1)?.stat.mzxid !== base?.stat.mzxid) continue
    return ledgerOf(base, paths, found)
  }
}

/**
 * Reads the size again, in one round trip instead of two. Returns `undefined` if a receipt has come or gone since `known`
 * was read, in the same session.
 */
export async function rereadLedger(
  find: (path: string) => Promise<ReadResult | undefined>,
  { writers }: Layout,
  known: Ledger,
): Promise<Ledger | undefined> {
  const paths = known.receipts.map(({ path }) => path)
  // The base comes last, so that its zxids vouch for the reads before it.
  const found = await Promise.all([...paths, writers].map(find))
  const [before, base] = [known.base?.stat, found.at(-1)]
  const isSame = base?.stat.mzxid === before?.mzxid && base?.stat.pzxid === before?.pzxid
  return isSame ? ledgerOf(base, paths, found) : undefined
}

/** `found` has the receipts at `paths`, and then the base. */
function ledgerOf(
  base: ReadResult | undefined,
  paths: readonly string[],
  found: readonly (ReadResult | undefined)[],
): Ledger {
  const receipts = paths.flatMap((path, at) => (found[at] ? [{ path, ...found[at] }] : []))
  const size = sumOf(found.map((znode) => (znode ? parseSize(znode.data) : noSize)))
  return { size, base, receipts }
}
