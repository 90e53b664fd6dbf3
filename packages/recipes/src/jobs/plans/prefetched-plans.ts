/**
 * The states of due plans as they were last read, so that a claim needs no read. A session's reads wait for its writes in
 * flight, so a read before each claim would cost as much time as a commit. The claim fails if its state is outdated.
 */
import { maxHistoryBytes, type PlanState } from './plan-znodes.ts'

/** The limit for plans that are not next in the queue. The next ones may double it. */
const maxBytes = 8 * 2 ** 20
/** About the memory of one run's record, and of a plan without its data. */
const objectBytes = 1_024

export class PrefetchedPlans {
  readonly #states = new Map<string, PlanState>()
  #bytes = 0

  has(path: string): boolean {
    return this.#states.has(path)
  }

  /** Keeps a state if there is room, or if its plan is among the next to start. */
  keep(path: string, state: PlanState, isNext: boolean): void {
    this.take(path)
    if (!isNext && this.#bytes >= maxBytes) return
    if (this.#bytes >= 2 * maxBytes) this.dropWhere(() => true)
    this.#states.set(path, state)
    this.#bytes += bytesOf(state)
  }

  /** Removes a state, and returns it. */
  take(path: string): PlanState | undefined {
    const state = this.#states.get(path)
    this.#states.delete(path)
    if (state !== undefined) this.#bytes -= bytesOf(state)
    return state
  }

  dropWhere(test: (state: PlanState) => boolean): void {
    for (const [path, state] of this.#states) if (test(state)) this.take(path)
  }
}

function bytesOf({ reading, record: { history = [] } }: PlanState): number {
  const historyBytes = Math.min(history.length * objectBytes, maxHistoryBytes)
  return reading.stat.dataLength + 2 * objectBytes + historyBytes
}
