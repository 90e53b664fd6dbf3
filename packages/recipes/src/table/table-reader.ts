/**
 * The read side of one table (the storage of a map or limiter): fetches the znodes that a write batch needs, and holds
 * the cached state that batches and the sweeper share.
 *
 * A table has one znode per key (*entry*), hashed into parent znodes (*buckets*). Each writing process also has a
 * *receipt* znode, which it updates with every batch.
 */
import type { ReadResult, Session, Stat } from '@conclave/core'
import {
  addSize,
  noSize,
  parentOf,
  parseSize,
  type Capacity,
  type Reading,
  type Size,
} from '@conclave/core/internal'
import { ensureZnode, type Dependencies } from '../support/writes/retry.ts'
import { chunkSizeOf, Cursor } from './cursor.ts'
import { Evictor } from './evictor.ts'
import { ExpiryIndex } from './expiry-index.ts'
import { Fullness } from './fullness.ts'
import type { TableContext } from './table-context.ts'
import { Layout } from './layout.ts'
import { LeaderClock } from './leader-clock.ts'
import { isDirectMap, refuseOtherKind } from './map-kinds.ts'
import { createReceipt, type Receipt } from './receipt.ts'
import { readLedger, rereadLedger, type Ledger } from './size.ts'

/** The cached size is reused for `ms`, if the table has at least this much headroom in keys and bytes. */
const reuse = { ms: 50, keyCount: 10_000, bytes: 16 * 1024 * 1024 }
/** A search for expired keys stops after finding `keyCount` keys, or reading `readCount` entries. */
const search = { keyCount: 128, readCount: 2_048 }

/** What a batch reads. */
export interface BatchReading extends Reading {
  readonly receipt: Receipt
  /** The stat of the znode `turns`, whose children are the tickets of writers that queue after a conflict. */
  readonly tickets: Stat
}

export class TableReader {
  /** Such as `map codes`. */
  readonly name: string
  readonly context: TableContext
  readonly layout: Layout
  readonly clock: LeaderClock
  readonly evictor: Evictor
  readonly fullness = new Fullness()
  /** Identifies this process in the ticket queue (turns.ts). */
  readonly writerId: string
  /** The expiry index is valid for one session only: a recovery between sessions may have lost writes. */
  #indexed: { readonly session: Session; readonly index: ExpiryIndex } | undefined
  #receiptPath: string | undefined
  #size = noSize
  /** The ledger that a batch has last read. Its receipts are probably still all that there are. */
  #known: { readonly session: Session; readonly ledger: Ledger } | undefined
  #measuredChunkSize = chunkSizeOf(noSize)
  #sizeReadMs = -Infinity
  #hasStaleSize = false
  #cursor: Cursor | undefined
  #nextSearchMs = -Infinity

  constructor(context: TableContext, name: string, root: string) {
    this.name = name
    this.context = context
    this.layout = new Layout(root)
    this.clock = new LeaderClock(this.layout.clock, {
      clock: context.clock,
      entropy: context.entropy,
      lastSample: context.lastSample,
    })
    this.evictor = new Evictor(this.layout, context.entropy)
    this.writerId = context.entropy.id().slice(0, 16)
  }

  /** The number of entries that may be read at once, by the last known size of the table. */
  get chunkSize(): number {
    return this.#measuredChunkSize
  }

  dependenciesOf(session: Session): Dependencies {
    return { session, clock: this.context.clock, entropy: this.context.entropy }
  }

  /** Returns the expiry index from the session's last complete scan, or an empty index if there was no scan. */
  indexOf(session: Session): ExpiryIndex {
    return this.#indexed?.session === session ? this.#indexed.index : new ExpiryIndex()
  }

  onScanned(session: Session, index: ExpiryIndex): void {
    this.#indexed = { session, index }
  }

  /** True if the leader has run batches since the size was read, so that `chunkSize` may be outdated. */
  get hasStaleSize(): boolean {
    return this.#hasStaleSize
  }

  /** Returns this process's receipt, if a batch that reads has created it, and the table with it. */
  async findReceipt(session: Session): Promise<Receipt | undefined> {
    const path = this.#receiptPath
    if (path === undefined) return undefined
    const znode = await session.find(path)
    return znode && { path, ...znode }
  }

  /** Notes a batch that the leader has run. The arguments are the data of the receipt before and after it. */
  onDelegated(before: Uint8Array, after: Uint8Array, capacity: Capacity | undefined): void {
    this.#hasStaleSize = true
    this.#sizeReadMs = -Infinity
    if (capacity?.evicts !== true) return
    const [from, to] = [parseSize(before), parseSize(after)]
    const [keyCount, bytes] = [to.keyCount - from.keyCount, to.bytes - from.bytes]
    this.#size = addSize(this.#size, { keyCount, bytes, expiringCount: 0 })
    this.context.evictable.record(this.layout.root, this.#size)
  }

  /** Reads what a batch of these keys needs. Creates the table and the receipt if they are missing. */
  async read(
    session: Session,
    paths: readonly string[],
    capacity: Capacity,
  ): Promise<BatchReading> {
    if (!this.clock.isKnown(session)) await this.clock.learn(session)
    const bucketPaths = [...new Set(paths.map(parentOf))]
    for (;;) {
      const path = this.#receiptPath
      const own = path === undefined ? undefined : session.find(path)
      // Read the buckets first, so that their version checks catch any deletion after the entries were read.
      const [buckets, znodes, receipt, keys, tickets, size] = await Promise.all([
        Promise.all(bucketPaths.map((one) => session.exists(one))),
        Promise.all(paths.map((one) => session.find(one))),
        own,
        session.exists(this.layout.keys),
        session.exists(this.layout.turns),
        this.#readSize(session, capacity, (one) => (one === path && own ? own : session.find(one))),
      ])
      const dependencies = this.dependenciesOf(session)
      // A process that begins at the same moment can still make a map with a direct map's name.
      if (keys === undefined || (path === undefined && isDirectMap(this.layout.root)))
        await refuseOtherKind(session, this.name, this.layout.root)
      if (keys === undefined) await ensureZnode(dependencies, this.layout.keys)
      if (tickets === undefined) await ensureZnode(dependencies, this.layout.turns)
      if (path === undefined || receipt === undefined) {
        this.#receiptPath = await createReceipt(dependencies, this.layout.writers)
      } else if (tickets !== undefined) {
        return {
          bucketAt: lookupOf(bucketPaths, buckets),
          znodeAt: lookupOf(paths, znodes),
          receipt: { path, ...receipt },
          tickets,
          size: () => size,
        }
      }
    }
  }

  /**
   * Returns the paths of some expired entries, to make room. A search that finds few delays the next one, so that such
   * searches take at most 10 % of the time.
   */
  async findExpired(session: Session): Promise<string[]> {
    const beganMs = this.clock.localMs
    if (this.#size.expiringCount <= 0 || beganMs < this.#nextSearchMs) return []
    const paths: string[] = []
    // A small table is searched whole, and a large one from where the last search has ended.
    const isSmall = this.#size.keyCount < search.readCount / 2
    if (isSmall || this.#cursor?.isDone !== false) {
      this.#cursor = new Cursor(this.layout, { start: this.context.entropy.fraction() })
    }
    const { chunkSize } = this
    for (let count = 0; count < search.readCount && !this.#cursor.isDone; count += chunkSize) {
      const found = await this.#cursor.next(session, chunkSize)
      const { latestMs } = this.clock
      for (const { path, entry } of found) if (entry.expiresMs <= latestMs) paths.push(path)
      if (paths.length >= search.keyCount) return paths
    }
    this.#nextSearchMs = beganMs + 10 * (this.clock.localMs - beganMs)
    return paths
  }

  /** Updates `chunkSize`, because other processes may have filled the table. Returns what it has read. */
  async measure(session: Session): Promise<Ledger> {
    const ledger = await readLedger(session, this.layout)
    this.#measuredChunkSize = chunkSizeOf(ledger.size)
    this.#hasStaleSize = false
    return ledger
  }

  async #readSize(
    session: Session,
    { maxKeys, maxBytes }: Capacity,
    find: (path: string) => Promise<ReadResult | undefined>,
  ): Promise<Size> {
    const { localMs } = this.clock
    const { keyCount, bytes } = this.#size
    const hasHeadroom = keyCount + reuse.keyCount < maxKeys && bytes + reuse.bytes < maxBytes
    if (!hasHeadroom || Math.abs(localMs - this.#sizeReadMs) > reuse.ms) {
      const known = this.#known?.session === session ? this.#known.ledger : undefined
      const reread = known && (await rereadLedger(find, this.layout, known))
      const ledger = reread ?? (await readLedger(session, this.layout))
      this.#known = { session, ledger }
      this.#size = ledger.size
      this.#sizeReadMs = localMs
      this.#measuredChunkSize = chunkSizeOf(this.#size)
      this.#hasStaleSize = false
    }
    return this.#size
  }
}

function lookupOf<T>(
  paths: readonly string[],
  found: readonly T[],
): (path: string) => T | undefined {
  const byPath = new Map(paths.map((path, at) => [path, found[at]]))
  return (path) => byPath.get(path)
}
