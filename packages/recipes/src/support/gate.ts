/**
 * Limits how many tasks run at a time, such as the in-flight requests of topics, maps and limiters, so that lock and session
 * requests never queue behind many of them.
 */
import { TransientMap, TransientSet } from '@conclave/core/internal'
import { listen, type Abortable } from './abort-signals.ts'

/** Frees a place at a gate. Idempotent. */
export type Leave = () => void

/** A weighted FIFO semaphore. A task that exceeds the capacity runs alone. */
export class Gate {
  readonly #capacity: number
  readonly #onIdle: (() => void) | undefined
  #used = 0
  /** Needs no limit: each topic, table and subscriber has at most one waiter, and `Admission` limits the calls. */
  readonly #waiting = new TransientSet<{ readonly weight: number; readonly enter: () => void }>()

  /** `onIdle` is called when the last task has left. */
  constructor(capacity: number, onIdle?: () => void) {
    this.#capacity = capacity
    this.#onIdle = onIdle
  }

  async pass<T>(weight: number, task: () => Promise<T>): Promise<T> {
    const leave = this.tryEnter(weight) ?? (await this.enter(weight))
    try {
      return await task()
    } finally {
      leave()
    }
  }

  /** Takes a place if that needs no wait. */
  tryEnter(weight: number): Leave | undefined {
    return this.#waiting.size === 0 && this.#fits(weight) ? this.#take(weight) : undefined
  }

  /** Waits for a place. Rejects with the reason of the signal if that aborts during the wait. */
  enter(weight: number, signal?: Abortable): Promise<Leave> {
    return new Promise((resolve, reject) => {
      const leave = this.tryEnter(weight)
      if (leave !== undefined) return resolve(leave)
      signal?.throwIfAborted()
      const enter = (): void => {
        stopListening?.()
        resolve(this.#take(weight))
      }
      const waiter = { weight, enter }
      const giveUp = (): void => {
        this.#waiting.delete(waiter)
        reject(signal?.reason as Error)
      }
      const stopListening = signal && listen(signal, giveUp)
      this.#waiting.add(waiter)
    })
  }

  #take(weight: number): Leave {
    let hasLeft = false
    this.#used += weight
    return () => {
      if (hasLeft) return
      hasLeft = true
      this.#used -= weight
      for (const next of this.#waiting) {
        if (!this.#fits(next.weight)) break
        this.#waiting.delete(next)
        next.enter()
      }
      if (this.#used === 0) this.#onIdle?.()
    }
  }

  #fits(weight: number): boolean {
    return this.#used === 0 || this.#used + weight <= this.#capacity
  }
}

const byScope = new WeakMap<object, TransientMap<string, Gate>>()

/** Returns the gate that the calls for `key` share within `scope`, such as a session. Enter it at once: an idle one is dropped. */
export function sharedGate(scope: object, key: string, capacity: number): Gate {
  const gates = byScope.get(scope) ?? new TransientMap<string, Gate>()
  const gate = gates.get(key) ?? new Gate(capacity, () => gates.delete(key))
  byScope.set(scope, gates)
  gates.set(key, gate)
  return gate
}
