/**
 * Decides when to write a checkpoint (an incremental update of the snapshot on disk), and how much of the log can be
 * purged after it.
 *
 * The log consists of pages (batches of txns). A `PageEnd` is a position in the log: the last zxid and CRC of a page.
 *
 * A checkpoint begins after a number or size of changed records, a number of log bytes or pages, or some time, or when a backup
 * asks for one. Only one runs at a time. It may contain only pages that are committed and durable in this peer's own log, so
 * while a checkpoint is due, only durable pages are applied. A corrupt snapshot gets a full checkpoint, and no other
 * one until that has succeeded.
 *
 * The log keeps every page after the snapshot, some pages before it (for learners and for lost replies), and all pages
 * that a synchronizing learner still needs.
 */
import type { Replica } from '../state/replica.ts'
import type { Zxid } from '../zxid.ts'
import type { PageEnd } from '../zxid.ts'
import type { ZabState } from './state.ts'

/** Changed data after which a checkpoint is due. The store holds a checkpoint in memory, about three times over. */
const maxDirtyBytes = 1024 * 1024
/** Pages after which a checkpoint is due. Only a checkpoint purges the log, whose indexes are in memory. */
const maxNewPages = 16_384
/** The delay after a full checkpoint has failed. */
const rebuildRetryMs = 30_000

export class Checkpoints {
  readonly #state: ZabState
  #replica: Replica
  /** The time and the log's byte count when the last checkpoint began. */
  #begunMs = 0
  #begunBytes = 0
  /** The position of the checkpoint that is being written, or `null`. */
  #writing: PageEnd | null = null
  /** The page end of the snapshot: no page after it may leave the log. */
  #written: PageEnd
  #isRequested = false
  /** When a full checkpoint is due; `null` if none is needed, or it has begun. */
  #rebuildAtMs: number | null = null
  /** The changed data that may wait for a running checkpoint. See `memory-measured` in events.ts. */
  maxBacklogBytes = Infinity
  hasSpareMemory = false

  /** `replica` is the state that was loaded from the snapshot. */
  constructor(state: ZabState, replica: Replica) {
    this.#state = state
    this.#replica = replica
    this.#written = replica.end
    // Recovered pages that are in no snapshot yet count towards the next checkpoint.
    this.#begunBytes = state.history.totalBytes - state.history.bytesAfter(replica.end.last)
  }

  /** The last zxid that the snapshot on disk contains. */
  get writtenUpTo(): Zxid {
    return this.#written.last
  }

  /** Makes the next checkpoint due as soon as something is applied that the snapshot lacks. */
  request(): void {
    this.#isRequested = true
  }

  /**
   * Begins a checkpoint if one is due and every applied page is durable. Does nothing while this peer receives a
   * snapshot, which will replace the current one.
   */
  endStep(replica: Replica, receivesSnapshot: boolean): void {
    const state = this.#state
    this.#maybeBegin(replica, receivesSnapshot)
    const isThrottled = this.#writing !== null && replica.dirtyBytes > this.maxBacklogBytes
    if (state.isThrottled && !isThrottled) state.output.stepAgain()
    state.isThrottled = isThrottled
  }

  #maybeBegin(replica: Replica, receivesSnapshot: boolean): void {
    const state = this.#state
    if (replica !== this.#replica) this.#onInstalled(replica)
    if (this.#writing !== null || receivesSnapshot) return
    state.applyOnlyDurable = this.#isDue(replica)
    if (!state.applyOnlyDurable || state.machine.end.last > state.history.durable.last) return
    const checkpoint = replica.freeze(this.#rebuildAtMs !== null)
    this.#rebuildAtMs = null
    this.#isRequested = false
    this.#writing = checkpoint.summary.end
    this.#begunMs = state.nowMs
    this.#begunBytes = state.history.totalBytes
    state.applyOnlyDurable = false
    state.output.add({ type: 'write-checkpoint', checkpoint })
  }

  /** Completes the checkpoint, and purges the log. A synchronizing learner still needs the pages after `pinned`. */
  onWritten(pinned: Zxid | null): void {
    if (this.#writing !== null) this.#written = this.#writing
    this.#writing = null
    this.#purge(pinned)
  }

  onCorrupted(): void {
    this.#rebuildAtMs = this.#state.nowMs
  }

  /** Gives up the checkpoint. Its changes are no longer marked, so only a full one can follow. */
  onFailed(): void {
    this.#writing = null
    this.#rebuildAtMs ??= this.#state.nowMs + rebuildRetryMs
  }

  /**
   * Adjusts to a received snapshot, which has replaced the old one and any checkpoint being written
   * to it.
   */
  #onInstalled(replica: Replica): void {
    this.#replica = replica
    this.#written = replica.end
    if (this.#writing !== null) this.#writing = replica.end
    this.#begunMs = this.#state.nowMs
    this.#begunBytes = this.#state.history.totalBytes
  }

  #isDue(replica: Replica): boolean {
    const { options, retention, nowMs, history } = this.#state
    const { checkpointZnodes, checkpointMs } = options.limits
    if (this.#rebuildAtMs !== null) return nowMs >= this.#rebuildAtMs
    if (replica.end.last === this.#written.last) return false
    if (this.#isRequested) return true
    if (replica.dirtyCount >= checkpointZnodes) return true
    // While data is deleted about as fast as it is written, as in a topic, much of it is gone before a later checkpoint.
    const deferredBytes = this.hasSpareMemory ? 2 * replica.tree.dirty.deletedBytes : 0
    if (replica.dirtyBytes >= maxDirtyBytes + deferredBytes) return true
    if (history.totalBytes - this.#begunBytes >= retention.checkpointLogBytes) return true
    if (history.countAfter(this.#written.last) >= maxNewPages) return true
    return nowMs - this.#begunMs >= checkpointMs
  }

  #purge(pinned: Zxid | null): void {
    const { history, retention, output } = this.#state
    const limit = Math.min(this.#written.last, pinned ?? Infinity) as Zxid
    const { last } = history.purgeable(limit, retention.maxRetainedBytes)
    if (last <= history.start.last) return
    history.purge(last)
    output.add({ type: 'purge-log', upTo: last })
  }
}
