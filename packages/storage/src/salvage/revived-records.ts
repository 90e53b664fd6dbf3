/**
 * Identifies the records that LevelDB has brought back into a snapshot after they were deleted (ADR 0064). Some contradict
 * the tree or the log. The others show in the digest: it is a sum, so their hashes add up to its excess.
 */
import {
  digestOf,
  noSession,
  parentOf,
  type Page,
  type SessionId,
  type SnapshotRecord,
  type SnapshotSummary,
  type Txn,
} from '@conclave/core/internal'
import { pageCodec } from '../codec/page-codec.ts'
import type { SnapshotSink } from '../snapshot/snapshot.ts'

/** The path of a znode, or the id of a session. */
export type RecordKey = string | SessionId

/** Bounds the time of the search, and keeps a match by chance below one in 100,000. It covers two among 5 million records. */
const maxSearchSteps = 5_000_000

export function keyOf(record: SnapshotRecord): RecordKey {
  if (record.type === 'znode') return record.znode.path
  if (record.type === 'session') return record.session.id
  throw new Error(`the snapshot contains a "${record.type}"`)
}

/** The keys and hashes of a snapshot's records. Load the snapshot into it, then remove those that do not belong. */
export class Inventory implements SnapshotSink<SnapshotSummary> {
  /** In the snapshot's order: each record follows those that it `needs`, which are its parent and its session. */
  readonly #records = new Map<RecordKey, { hash: bigint; needs: readonly RecordKey[] }>()
  readonly removed: RecordKey[] = []

  add(records: Iterable<SnapshotRecord>): void {
    for (const record of records) {
      const znodes = record.type === 'znode' ? [record.znode] : []
      const sessions = record.type === 'session' ? [record.session] : []
      const needs = znodes.flatMap(({ path, ephemeralOwner }) => [
        ...(path === '/' ? [] : [parentOf(path)]),
        ...(ephemeralOwner === noSession ? [] : [ephemeralOwner]),
      ])
      this.#records.set(keyOf(record), { hash: hashIn(digestOf(znodes, sessions)), needs })
    }
  }

  finish(summary: SnapshotSummary): SnapshotSummary {
    return summary
  }

  has(key: RecordKey): boolean {
    return this.#records.has(key)
  }

  /** Removes the records that cannot have existed at the summary's position. `log` has pages before and after it. */
  async removeContradicted(
    { end }: SnapshotSummary,
    log: AsyncIterable<Page> | Iterable<Page>,
  ): Promise<void> {
    const absent = new Set<RecordKey>()
    const deletedLater = new Set<RecordKey>()
    for await (const page of log) {
      for (const [key, change] of pageCodec.decode(page).flatMap(changesOf)) {
        if (!this.has(key)) continue
        if (page.last <= end.last) absent[change === 'delete' ? 'add' : 'delete'](key)
        else if (change === 'delete') deletedLater.add(key)
        else if (!deletedLater.has(key)) absent.add(key)
      }
    }
    for (const [key, { needs }] of this.#records) {
      const isOrphan = needs.some((one) => !this.has(one))
      const becomesOrphan = !deletedLater.has(key) && needs.some((one) => deletedLater.has(one))
      if (absent.has(key) || isOrphan || becomesOrphan) this.#remove(key)
    }
  }

  /** Removes the records without which the digest is that of the summary, if the search finds them. */
  removeByDigest({ digest, znodeCount, sessionCount }: SnapshotSummary): void {
    const keys = new Map([...this.#records].map(([key, { hash }]) => [hash, key]))
    const hashes = [...keys.keys()]
    let steps = 0
    const find = (sum: bigint, count: number, from: number): RecordKey[] | undefined => {
      if (count === 1) {
        const key = keys.get(BigInt.asUintN(64, sum))
        return key === undefined ? undefined : [key]
      }
      for (let at = from; at < hashes.length && (steps += 1) <= maxSearchSteps; at += 1) {
        const hash = hashes[at] as bigint
        const others = find(sum - hash, count - 1, at + 1)
        if (others !== undefined) return [keys.get(hash) as RecordKey, ...others]
      }
      return undefined
    }
    const surplus = this.#records.size - znodeCount - sessionCount
    // More than this would exhaust the steps in any real tree.
    if (surplus < 1 || surplus > 8) return
    const excess = hashes.reduce((sum, hash) => sum + hash, -hashIn(digest))
    for (const key of find(excess, surplus, 0) ?? []) this.#remove(key)
  }

  /** The counts and the digest of the records that are left. */
  get totals(): Pick<SnapshotSummary, 'znodeCount' | 'sessionCount' | 'digest'> {
    let [sum, znodeCount] = [0n, 0]
    for (const [key, { hash }] of this.#records) {
      sum = BigInt.asUintN(64, sum + hash)
      if (typeof key === 'string') znodeCount += 1
    }
    const digest = sum.toString(16).padStart(16, '0')
    return { znodeCount, sessionCount: this.#records.size - znodeCount, digest }
  }

  #remove(key: RecordKey): void {
    this.#records.delete(key)
    this.removed.push(key)
  }
}

function hashIn(digest: string): bigint {
  return BigInt(`0x${digest}`)
}

function changesOf(txn: Txn): (readonly [RecordKey, 'create' | 'delete'])[] {
  if (txn.type === 'close-session') return [...txn.paths, txn.closed].map((key) => [key, 'delete'])
  return ('txns' in txn ? txn.txns : [txn]).flatMap((step) =>
    step.type === 'create' || step.type === 'delete' ? [[step.path, step.type] as const] : [],
  )
}
