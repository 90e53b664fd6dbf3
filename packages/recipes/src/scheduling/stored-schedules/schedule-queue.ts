/**
 * Orders the stored schedules that one process (*member*) may run by their due time. Each member owns some hash buckets
 * of schedules, and can *offer* due schedules to other members. The queue has one heap per kind of entry (*lane*).
 *
 * An entry is only a hint: a run starts only after the member has *claimed* it with a conditional write.
 */
import { DueHeap, type DueSchedule } from './due-heap.ts'
import type { ScheduleState } from './schedule-znodes.ts'
import { PrefetchedSchedules } from './prefetched-schedules.ts'

/**
 * - `first`: the first attempt of a schedule in this member's buckets.
 * - `retry`: a further attempt of such a schedule.
 * - `yielded`: a further attempt for which other processes have a head start.
 * - `last`: like `yielded`, for the last attempt, whose failure loses the run.
 * - `foreign`: a schedule that another member offers.
 * - `foreign-retry`: such a schedule whose latest attempt has failed here, unless only the last attempt is left.
 */
export type Lane = 'first' | 'retry' | 'yielded' | 'last' | 'foreign' | 'foreign-retry'
export const ownLanes: readonly Lane[] = ['first', 'retry', 'yielded', 'last']
export const yieldedLanes: readonly Lane[] = ['yielded', 'last']
export const foreignLanes: readonly Lane[] = ['foreign', 'foreign-retry']

/**
 * How long a due retry is reserved for processes in which it has not just failed. The limit matters if they are all
 * busy.
 */
export const headStartMs = 2_000
/** An offer takes priority over own due schedules only if it is older by this much, because its claim may conflict. */
const foreignPenaltyMs = 1_000
/** If one of the first 24 due schedules of a lane is unread, the first 128 are read together. */
const lookaheadCount = 24
const prefetchCount = 128

/** Returns how long a due schedule in this lane is left to other processes. */
export function delayOf(lane: Lane): number {
  return yieldedLanes.includes(lane) ? headStartMs : 0
}

/** The first schedule of a lane, and when this member may start it. */
export interface QueueHead {
  readonly lane: Lane
  readonly path: string
  readonly startMs: number
}

export class ScheduleQueue {
  readonly #lanes: Readonly<Record<Lane, DueHeap>> = {
    first: new DueHeap(),
    retry: new DueHeap(),
    yielded: new DueHeap(),
    last: new DueHeap(),
    foreign: new DueHeap(),
    'foreign-retry': new DueHeap(),
  }
  readonly prefetched = new PrefetchedSchedules()

  /** Adds a schedule, or moves it. */
  set(path: string, lane: Lane, dueMs: number): void {
    for (const heap of Object.values(this.#lanes)) if (heap !== this.#lanes[lane]) heap.delete(path)
    this.#lanes[lane].set(path, dueMs)
    this.prefetched.take(path)
  }

  /** Removes a schedule. Returns its state if that was prefetched. */
  take(path: string): ScheduleState | undefined {
    for (const heap of Object.values(this.#lanes)) heap.delete(path)
    return this.prefetched.take(path)
  }

  /** Returns the schedule to start now, or else the one that can start soonest. */
  next(lanes: readonly Lane[], nowMs: number): QueueHead | undefined {
    // The lowest rank wins. The penalty is capped at now, so a due offer still beats a schedule that is not due.
    const rankOf = ({ lane, startMs }: QueueHead): number =>
      foreignLanes.includes(lane) && startMs <= nowMs
        ? Math.min(startMs + foreignPenaltyMs, nowMs)
        : startMs
    let best: QueueHead | undefined
    for (const lane of lanes) {
      const { first } = this.#lanes[lane]
      if (first === undefined) continue
      const startMs = first.dueMs + delayOf(lane)
      const head = { lane, path: first.path, startMs }
      if (best === undefined || rankOf(head) < rankOf(best)) best = head
    }
    return best
  }

  /** Returns up to `count` schedules, the oldest first: those that are due, and the next one of each lane. */
  oldest(lanes: readonly Lane[], count: number, nowMs: number): DueSchedule[] {
    return lanes
      .flatMap((lane) => this.#lanes[lane].oldest(count, nowMs))
      .sort((a, b) => a.dueMs - b.dueMs)
      .slice(0, count)
  }

  /**
   * Returns the due schedules that start next and have not been read. Offers are never prefetched: others claim them
   * too.
   */
  toPrefetch(nowMs: number): string[] {
    const unread = (lane: Lane, count: number): string[] =>
      this.#lanes[lane]
        .oldest(count, nowMs)
        .filter(({ path, dueMs }) => dueMs <= nowMs && !this.prefetched.has(path))
        .map(({ path }) => path)
    return ownLanes.flatMap((lane) =>
      unread(lane, lookaheadCount).length > 0 ? unread(lane, prefetchCount) : [],
    )
  }
}
