/**
 * Ends a self-deadlock: a callback that holds a lock, and awaits another call for the same lock.
 *
 * A *suspect* is a call that starts waiting for a lock while this app holds it. If the app still holds the lock a
 * moment later, the suspect's async stack trace is searched for the holder's callback. If it is there, that is
 * reported. If it is still there after `maxSelfWaitMs`, the call is rejected. Other calls cost one map entry.
 */
import { CoordinationError } from '@conclave/core'
import { TransientMap } from '@conclave/core/internal'
import type { HeldLock } from '../lock/held-lock.ts'
import type { LinkedSignal } from '../support/abort-signals.ts'
import { isOnStack, nameFrame } from '../support/calls/call-stack.ts'
import { startTimer, type Clock } from '../support/clock.ts'
import type { LockTarget } from './app-locks.ts'

/** The time between two inspections, and the number of calls in each: a stack trace takes some microseconds. */
const inspectionMs = 250
const maxInspected = 500
/** Until then, the callback may stop waiting by itself, as in a `Promise.race`. */
const maxSelfWaitMs = 10_000

const noLongerNeeded = new Error('no call waits')

/** The callback of a lock. */
export type LockFunction<T> = (held: HeldLock) => T | PromiseLike<T>

/** A call that waits for a lock. */
export interface Asker {
  /** True once it has had to queue. A reader beside a reader waits only then, behind a writer. */
  readonly isQueued: () => boolean
  /** Aborting it rejects the call. */
  readonly waiting: LinkedSignal | undefined
}

/** A lock that this app holds, in one callback or in several readers. */
interface Held {
  /** Wraps each callback, as a marker in stack traces. It gets a unique name before the first inspection. */
  readonly frame: <T>(fn: LockFunction<T>, held: HeldLock) => Promise<T>
  readonly side: LockTarget['side']
  latest: HeldLock
  count: number
  /** Wakes each call that was not inspected yet. */
  suspects: Set<() => void> | undefined
  frameName: string | undefined
}

export class OwnWaits {
  readonly #clock: Clock
  readonly #onError: (error: unknown, work: string) => void
  readonly #held = new TransientMap<string, Held>()
  /** The locks that have suspects. */
  readonly #contended = new Set<Held>()
  #waitingCount = 0
  #timer: AbortController | undefined

  constructor(clock: Clock, onError: (error: unknown, work: string) => void) {
    this.#clock = clock
    this.#onError = onError
  }

  /** Runs a lock's callback inside the marker frame, and tracks the lock as held meanwhile. */
  hold<T>({ path, side }: LockTarget, fn: LockFunction<T>, owner: HeldLock): Promise<T> {
    const held = this.#held.get(path) ?? this.#begin(path, side, owner)
    held.latest = owner
    return held.frame(fn, owner)
  }

  /** Like `hold`, for several locks: nests one marker frame per lock. */
  async holdAll<T>(
    locks: readonly (readonly [LockTarget, HeldLock])[],
    fn: () => T | PromiseLike<T>,
    from = 0,
  ): Promise<T> {
    const [target, owner] = locks[from] ?? []
    if (target === undefined || owner === undefined) return fn()
    // Many locks would exhaust the stack.
    if (from % 100 === 99) await Promise.resolve()
    return this.hold(target, () => this.holdAll(locks, fn, from + 1), owner)
  }

  /** Settles like `call`, a lock acquisition that has just started, and inspects it if it is a suspect. */
  watch<T>(target: LockTarget, call: Promise<T>, asker: Asker): Promise<T> {
    const held = this.#held.get(target.path)
    return held === undefined || held.side === 'permit'
      ? call
      : this.#inspectSuspect(target, held, call, asker)
  }

  #begin(path: string, side: Held['side'], latest: HeldLock): Held {
    const frame = async <T>(fn: LockFunction<T>, owner: HeldLock): Promise<T> => {
      held.count += 1
      try {
        return await fn(owner)
      } finally {
        held.count -= 1
        if (held.count === 0) this.#end(path, held)
      }
    }
    const held: Held = {
      frame,
      side,
      latest,
      count: 0,
      suspects: undefined,
      frameName: undefined,
    }
    this.#held.set(path, held)
    return held
  }

  #end(path: string, held: Held): void {
    this.#held.delete(path)
    if (held.suspects === undefined) return
    this.#contended.delete(held)
    for (const wake of held.suspects) wake()
  }

  /**
   * Waits for the acquisition, and checks its own stack when the timer wakes it. The check must run here, because only
   * this function's async stack trace shows who awaits the acquisition.
   */
  async #inspectSuspect<T>(
    target: LockTarget,
    held: Held,
    asked: Promise<T>,
    asker: Asker,
  ): Promise<T> {
    const suspects = (held.suspects ??= new Set())
    let wake = (): void => undefined
    const woken = new Promise<void>((resolve) => (wake = resolve))
    suspects.add(wake)
    this.#contended.add(held)
    this.#waitingCount += 1
    if (this.#timer === undefined) void this.#wakeLoop((this.#timer = new AbortController()).signal)
    // Inspect a call that times out, too. Attach only one handler to each promise: a second one cuts off the async
    // stack trace.
    let isSettled = false
    const call = asked.finally(() => {
      isSettled = true
      wake()
    })
    await woken
    suspects.delete(wake)
    const isBlocked = held.side === 'exclusive' || target.side === 'exclusive' || asker.isQueued()
    if (isBlocked && held.count > 0 && isAwaitedBy(held)) {
      const error = selfWaitError(target, held)
      if (!held.latest.signal.aborted) this.#onError(error, target.what)
      let cancelTimer = (): void => undefined
      await new Promise<void>((resolve) => {
        wake = resolve
        if (isSettled) resolve()
        else cancelTimer = startTimer(this.#clock, maxSelfWaitMs - inspectionMs, resolve)
      })
      cancelTimer()
      if (held.count > 0 && isAwaitedBy(held)) asker.waiting?.abort(error)
    }
    try {
      return await call
    } finally {
      this.#waitingCount -= 1
      if (this.#waitingCount === 0) this.#stopInspecting()
    }
  }

  /** Wakes suspects from time to time, until there are none. */
  async #wakeLoop(signal: AbortSignal): Promise<void> {
    while (this.#contended.size > 0) {
      // The sleep rejects when no call is waiting any more, or when a test clock shuts down.
      const isDue = await this.#clock.sleep(inspectionMs, signal).then(
        () => !signal.aborted,
        () => false,
      )
      if (!isDue) return
      this.#wakeSome()
    }
    this.#timer = undefined
  }

  #wakeSome(): void {
    let count = 0
    for (const held of this.#contended) {
      for (const wake of held.suspects ?? []) {
        if (count === maxInspected) return
        count += 1
        wake()
      }
      this.#contended.delete(held)
    }
  }

  #stopInspecting(): void {
    this.#timer?.abort(noLongerNeeded)
    this.#timer = undefined
  }
}

function selfWaitError({ what, side }: LockTarget, held: Held): CoordinationError {
  const message =
    held.side === 'exclusive' && side === 'exclusive'
      ? `a function that has ${what} waits for it again, and so for itself; pass { reentrant: true } to both calls of lock(), or ask for it only once`
      : `a function asks for ${what} while it holds that lock as a ${held.side === 'reader' ? 'reader' : 'writer'}, and so waits for itself; ask for it only once, and as a writer if any part writes`
  return new CoordinationError('BAD_ARGUMENT', message)
}

/** Returns true if a callback that holds the lock awaits the current async function, directly or indirectly. */
function isAwaitedBy(held: Held): boolean {
  return isOnStack((held.frameName ??= nameFrame(held.frame)))
}
