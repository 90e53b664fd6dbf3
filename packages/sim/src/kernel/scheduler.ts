/**
 * Virtual time: one queue of actions, ordered by time. Actions for the same time run in the order
 * in which they were scheduled. The rest of the simulator has no other clock.
 */

/** Virtual time since the beginning of the run, in whole microseconds. */
export type Microseconds = number

export const millisecondUs = 1_000
export const secondUs = 1_000_000

interface Entry {
  readonly at: Microseconds
  readonly order: number
  readonly action: () => void
}

function isBefore(a: Entry, b: Entry): boolean {
  return a.at < b.at || (a.at === b.at && a.order < b.order)
}

export class Scheduler {
  /** A binary heap: each entry is before both of its children. */
  readonly #heap: Entry[] = []
  #now: Microseconds = 0
  #order = 0

  get now(): Microseconds {
    return this.#now
  }

  /** The time of the next action; `Infinity` if there is none. */
  get nextAt(): Microseconds {
    return this.#heap[0]?.at ?? Infinity
  }

  /** Schedules `action`, after all actions for the same time. A time in the past means now. */
  at(time: Microseconds, action: () => void): void {
    this.#order += 1
    this.#push({ at: Math.max(time, this.#now), order: this.#order, action })
  }

  /** Schedules `action` in `delay` microseconds. */
  after(delay: Microseconds, action: () => void): void {
    this.at(this.#now + delay, action)
  }

  /** Runs all actions that are due up to `end`, and sets the time to `end`. */
  runUntil(end: Microseconds): void {
    while (this.runNext(end));
    this.#now = Math.max(this.#now, end)
  }

  /** Runs the next action if it is due up to `end`. Returns false if there is none. */
  runNext(end: Microseconds): boolean {
    const next = this.#heap[0]
    if (next === undefined || next.at > end) return false
    this.#pop()
    this.#now = next.at
    next.action()
    return true
  }

  #push(entry: Entry): void {
    const heap = this.#heap
    let at = heap.length
    heap.push(entry)
    while (at > 0) {
      const parentAt = (at - 1) >> 1
      const parent = heap[parentAt] as Entry
      if (!isBefore(entry, parent)) break
      heap[at] = parent
      at = parentAt
    }
    heap[at] = entry
  }

  #pop(): void {
    const heap = this.#heap
    const last = heap.pop() as Entry
    if (heap.length === 0) return
    let at = 0
    for (;;) {
      let childAt = 2 * at + 1
      if (childAt >= heap.length) break
      const right = heap[childAt + 1]
      if (right !== undefined && isBefore(right, heap[childAt] as Entry)) childAt += 1
      const child = heap[childAt] as Entry
      if (!isBefore(child, last)) break
      heap[at] = child
      at = childAt
    }
    heap[at] = last
  }
}
