/**
 * The work-sharing policy for stored schedules. Each schedule has one owning process (*member*). An owner that is
 * overloaded or failing *offers* due schedules on a shared board, and healthy members (*takers*) run them. See ADR
 * 0057.
 *
 * The policy works on the *lanes* of a member's queue, which schedule-queue.ts describes.
 */
import { retryMsOf } from '../runs/run-record.ts'
import { allowsAnother, type RunRules } from '../runs/run-rules.ts'
import type { OfferBoard } from './offer-board.ts'
import {
  foreignLanes,
  headStartMs,
  ownLanes,
  yieldedLanes,
  type Lane,
  type ScheduleQueue,
} from './schedule-queue.ts'
import type { ScheduleStep } from './schedule-step.ts'
import type { ScheduleWatches } from './schedule-watches.ts'
import { isRunOf, type ScheduleWorker } from './schedule-worker.ts'
import type { ScheduleState } from './schedule-znodes.ts'

const maxOfferCount = 128
/**
 * A member that has had no free slot for this long is *stalled*. It offers its backlog even to members with a backlog
 * of their own, and no retry waits for it.
 */
const stalledMs = headStartMs
/** How long after its last failure or trial run a failing member tries an own retry, and how long until an offer. */
const retryTrialMs = headStartMs
const offerTrialMs = 30_000
const retryLanes: readonly Lane[] = ['retry', ...yieldedLanes]
const allLanes: readonly Lane[] = [...ownLanes, ...foreignLanes]

/** The parts of a member that the decisions depend on. */
export interface SharingParts {
  readonly worker: ScheduleWorker
  readonly rules: RunRules
  readonly queue: ScheduleQueue
  readonly board: OfferBoard
  readonly watches: ScheduleWatches
  /** Called for a schedule that is no longer offered. */
  readonly onWithdrawn: (path: string) => void
}

export class ScheduleSharing {
  readonly #parts: SharingParts
  /** The revision of each offered schedule, by path. */
  #offered = new Map<string, number>()
  #takerIds = ''

  constructor(parts: SharingParts) {
    this.#parts = parts
  }

  /** The lane of a retry depends on who takes offers. If that has changed, due retries are read and queued again. */
  onBoardChanged(): void {
    const { board, queue } = this.#parts
    const takerIds = board.takers.map(({ worker }) => worker).join()
    if (takerIds !== this.#takerIds)
      queue.prefetched.dropWhere(({ record }) => retryMsOf(record) !== undefined)
    this.#takerIds = takerIds
  }

  isOffered(path: string): boolean {
    return this.#offered.has(path)
  }

  /** Returns the lane for the next step of a schedule, as if this member owned it. */
  laneOf(state: ScheduleState, step: ScheduleStep): Lane {
    const { worker, board } = this.#parts
    if (step.isRetry !== true) return 'first'
    const others = board.takers.map((one) => one.worker)
    if (!worker.shouldYield(state, others)) return 'retry'
    return this.#isLastAttempt(state) ? 'last' : 'yielded'
  }

  /** Returns the lane for the next step of a schedule that another member offers. */
  foreignLaneOf(state: ScheduleState, step: ScheduleStep): Lane {
    const hasFailedHere = step.isRetry === true && isRunOf(this.#parts.worker.id, state.record)
    return hasFailedHere && !this.#isLastAttempt(state) ? 'foreign-retry' : 'foreign'
  }

  #isLastAttempt({ record }: ScheduleState): boolean {
    return !allowsAnother(this.#parts.rules, { ...record, attempt: (record.attempt ?? 1) + 1 })
  }

  /**
   * Returns the lanes from which this member starts runs. While its circuit breaker is open, because all its runs fail,
   * it takes no new work, and leaves its retries to the takers. But the cause may have been a short outage, so it tries
   * the retries that they have not taken, one at a time, whoever owns them. It risks a last attempt only of its own
   * schedules, and only if the takers are all stalled.
   */
  servedLanes(nowMs: number): readonly Lane[] {
    const { worker, board } = this.#parts
    const openMs = nowMs - worker.breaker.openedMs
    if (openMs >= offerTrialMs) return allLanes
    const { takers } = board
    if (openMs < this.#retryTrialMs) return takers.length === 0 ? ownLanes : ['first']
    const lanes: readonly Lane[] = ['first', 'retry', 'yielded', 'foreign-retry']
    return takers.every(({ isStalled }) => isStalled) ? [...lanes, 'last'] : lanes
  }

  /**
   * Publishes the offers, and returns the time at which to call this again. `fullSinceMs` is when the last free slot
   * was taken; `undefined` if a slot is free.
   */
  update(fullSinceMs: number | undefined, nowMs: number): number {
    const { worker, queue, board, watches, onWithdrawn } = this.#parts
    const { openedMs } = worker.breaker
    const stalledAtMs = (fullSinceMs ?? Infinity) + stalledMs
    const wakeTimes = [openedMs + this.#retryTrialMs, openedMs + offerTrialMs]
    if (board.isWritable) {
      const isFailing = !board.isAlone && openedMs + offerTrialMs > nowMs
      const isStalled = stalledAtMs <= nowMs
      const firstMs = queue.next(ownLanes, nowMs)?.startMs ?? Infinity
      const hasBacklog = !board.isAlone && fullSinceMs !== undefined && firstMs <= nowMs
      const lanes = this.#offeredLanes(hasBacklog, isStalled, isFailing)
      const before = this.#offered
      this.#offered = new Map()
      for (const { path, dueMs } of queue.oldest(lanes, maxOfferCount, nowMs)) {
        if (dueMs > nowMs) wakeTimes.push(dueMs)
        else this.#offered.set(path, watches.watchRecord(path))
      }
      for (const path of before.keys()) if (!this.#offered.has(path)) onWithdrawn(path)
      const offers = [...this.#offered]
      const offerMs = queue.next(foreignLanes, nowMs)?.startMs ?? Infinity
      // Only a failing member reads `isStalled` and `hasOfferBacklog`, so long runs cause no writes otherwise.
      board.publish({
        hasBacklog,
        isFailing,
        isStalled: isStalled && board.hasFailingMember,
        hasOfferBacklog: fullSinceMs !== undefined && offerMs <= nowMs && board.hasFailingMember,
        offers,
      })
      wakeTimes.push(firstMs, offerMs, stalledAtMs)
    }
    return Math.min(...wakeTimes.filter((ms) => ms > nowMs))
  }

  /**
   * An idle taker leaves an offer only if its clock is behind, or if it has died. So beside one, the trials back off.
   * Otherwise each would come before that taker sees the retry as due.
   */
  get #retryTrialMs(): number {
    const { worker, board } = this.#parts
    if (board.takers.every((one) => one.hasBacklog || one.hasOfferBacklog || one.isStalled))
      return retryTrialMs
    return Math.min(retryTrialMs * 2 ** worker.breaker.trialCount, offerTrialMs)
  }

  /**
   * Returns the lanes to offer. The yielded ones are always offered. If there are takers, also:
   * - everything, if this member has a backlog, and either is stalled or sees a taker without a backlog;
   * - otherwise all retries, if this member is failing.
   *
   * Without takers, a backlog's retries are offered, because failing members need them for their trials.
   */
  #offeredLanes(hasBacklog: boolean, isStalled: boolean, isFailing: boolean): readonly Lane[] {
    const { takers } = this.#parts.board
    if (takers.length === 0) return hasBacklog ? retryLanes : yieldedLanes
    if (hasBacklog && (isStalled || takers.some((one) => !one.hasBacklog))) return ownLanes
    return isFailing ? retryLanes : yieldedLanes
  }
}
