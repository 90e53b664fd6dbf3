/** The plans that a member may run, in the order in which it starts them. An entry is a hint: only a claim begins a run. */
import { DueHeap, type DuePlan } from './due-heap.ts'
import type { PlanState } from './plan-znodes.ts'

/**
 * - `first`: the first attempt of a plan in this member's buckets.
 * - `retry`: a further attempt of such a plan.
 * - `yielded`: a further attempt for which other processes have a head start.
 * - `foreign`: a plan that another member offers.
 */
export type Lane = 'first' | 'retry' | 'yielded' | 'foreign'
export const ownLanes: readonly Lane[] = ['first', 'retry', 'yielded']

/** How long a due retry is left to the processes that it prefers. They may all be busy. */
export const headStartMs = 2_000
/** An offer goes before a member's own due plans only if it is older by this much, because its claim can collide. */
const foreignPenaltyMs = 1_000
/** The number of due plans of a lane that are read ahead. */
const prefetchCount = 64
/** The limit for prefetched states, each of up to 24 KiB. Half of it is reserved for the heads of the lanes. */
const maxPrefetchedCount = 512

/** The first plan of a lane, and when this member may start it. */
export interface QueueHead {
  readonly lane: Lane
  readonly path: string
  readonly startMs: number
}

export class PlanQueue {
  readonly #lanes: Readonly<Record<Lane, DueHeap>> = {
    first: new DueHeap(),
    retry: new DueHeap(),
    yielded: new DueHeap(),
    foreign: new DueHeap(),
  }
  readonly #prefetched = new Map<string, PlanState>()

  /** Adds a plan, or moves it. */
  set(path: string, lane: Lane, dueMs: number): void {
    for (const heap of Object.values(this.#lanes)) if (heap !== this.#lanes[lane]) heap.delete(path)
    this.#lanes[lane].set(path, dueMs)
    this.invalidate(path)
  }

  /** Removes a plan. Returns its state if that was prefetched. */
  take(path: string): PlanState | undefined {
    const state = this.#prefetched.get(path)
    for (const heap of Object.values(this.#lanes)) heap.delete(path)
    this.invalidate(path)
    return state
  }

  /** Returns the plan to start now, or else the one that can start soonest. */
  next(lanes: readonly Lane[], nowMs: number): QueueHead | undefined {
    const rankOf = ({ lane, startMs }: QueueHead): number =>
      lane === 'foreign' && startMs <= nowMs ? Math.min(startMs + foreignPenaltyMs, nowMs) : startMs
    let best: QueueHead | undefined
    for (const lane of lanes) {
      const { first } = this.#lanes[lane]
      if (first === undefined) continue
      const startMs = first.dueMs + (lane === 'yielded' ? headStartMs : 0)
      const head = { lane, path: first.path, startMs }
      if (best === undefined || rankOf(head) < rankOf(best)) best = head
    }
    return best
  }

  /** Returns up to `count` plans, the oldest first: those that are due, and the next one of each lane. */
  oldest(lanes: readonly Lane[], count: number, nowMs: number): DuePlan[] {
    return lanes
      .flatMap((lane) => this.#lanes[lane].oldest(count, nowMs))
      .sort((a, b) => a.dueMs - b.dueMs)
      .slice(0, count)
  }

  /** Returns the due plans that start next and have not been read. Offers are never prefetched: others claim them too. */
  toPrefetch(nowMs: number): string[] {
    if (this.#prefetched.size >= maxPrefetchedCount) this.invalidateAll()
    return ownLanes
      .flatMap((lane) => this.#lanes[lane].oldest(prefetchCount, nowMs))
      .filter(({ path, dueMs }) => dueMs <= nowMs && !this.#prefetched.has(path))
      .map(({ path }) => path)
  }

  /** Keeps the state of a due plan for its claim: always if `toPrefetch` has named the plan, and otherwise if there is room. */
  keep(path: string, state: PlanState, isHead: boolean): void {
    if (isHead || this.#prefetched.size < maxPrefetchedCount / 2) this.#prefetched.set(path, state)
  }

  /** Drops the prefetched state of a plan that has changed. */
  invalidate(path: string): void {
    this.#prefetched.delete(path)
  }

  invalidateAll(): void {
    this.#prefetched.clear()
  }
}
