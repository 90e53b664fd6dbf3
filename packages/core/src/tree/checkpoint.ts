/**
 * One incremental update of the on-disk snapshot: the znodes and sessions that changed since the last checkpoint. The
 * store reads the records in batches with `take`, while new txns are applied.
 *
 * Invariant D2: the records show the state at the time of the freeze. A failed checkpoint is never retried: the peer
 * stops, or writes a full one.
 */
import type { DirtySet } from './dirty-set.ts'
import type { Checkpoint, SnapshotRecord, SnapshotSummary } from './snapshot.ts'

type Frozen = Pick<DirtySet<never>, 'freeze' | 'take'>

export class FrozenCheckpoint implements Checkpoint {
  readonly summary: SnapshotSummary
  readonly liveBytes: number
  readonly isFull: boolean
  readonly #znodes: Frozen
  readonly #sessions: Frozen

  /** Freezes both sets. Fails if one of them still has records of the previous checkpoint. */
  constructor(
    { summary, liveBytes, isFull }: Required<Omit<Checkpoint, 'take'>>,
    znodes: Frozen,
    sessions: Frozen,
  ) {
    znodes.freeze()
    sessions.freeze()
    this.summary = summary
    this.liveBytes = liveBytes
    this.isFull = isFull
    this.#znodes = znodes
    this.#sessions = sessions
  }

  take(max: number, borrows = false): readonly SnapshotRecord[] {
    const records = this.#znodes.take(max, borrows && max === 1)
    if (records.length < max) records.push(...this.#sessions.take(max - records.length))
    return records
  }
}
