/**
 * Caches the state of stored schedules that are due, so that claiming a run needs no read. A session's reads
 * wait for its writes in flight, so a read before each claim would cost as much time as a commit. The claim fails if
 * its state is outdated.
 */
import { maxHistoryBytes, type ScheduleState } from './schedule-znodes.ts'

/** The size limit of the cache. Schedules at the head of the queue may use up to twice as much. */
const maxBytes = 8 * 2 ** 20
/** The approximate memory of a run record, or of a schedule without its data. */
const objectBytes = 1_024

export class PrefetchedSchedules {
  readonly #states = new Map<string, ScheduleState>()
  #bytes = 0

  has(path: string): boolean {
    return this.#states.has(path)
  }

  /** Keeps a state if there is room, or if its schedule is among the next to start. */
  keep(path: string, state: ScheduleState, isNext: boolean): void {
    this.take(path)
    if (!isNext && this.#bytes >= maxBytes) return
    if (this.#bytes >= 2 * maxBytes) this.dropWhere(() => true)
    this.#states.set(path, state)
    this.#bytes += bytesOf(state)
  }

  /** Removes a state, and returns it. */
  take(path: string): ScheduleState | undefined {
    const state = this.#states.get(path)
    this.#states.delete(path)
    if (state !== undefined) this.#bytes -= bytesOf(state)
    return state
  }

  dropWhere(test: (state: ScheduleState) => boolean): void {
    for (const [path, state] of this.#states) if (test(state)) this.take(path)
  }
}

function bytesOf({ reading, record: { history = [] } }: ScheduleState): number {
  const historyBytes = Math.min(history.length * objectBytes, maxHistoryBytes)
  return reading.stat.dataLength + 2 * objectBytes + historyBytes
}
