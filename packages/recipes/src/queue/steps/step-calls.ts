/**
 * Decides how the calls of `step`, `sleep` and `waitFor` settle, and what they mean for their attempt.
 *
 * A call that cannot continue now is *suspended*: its promise never settles, so no `catch` or `finally` sees that. The attempt
 * then ends as soon as no other call is busy. A call that throws fails the attempt even if the function catches the error,
 * because a replay could take the other branch. A *mistake* fails the job, because each retry would repeat it.
 */
import { CoordinationError } from '@conclave/core'
import { startTimer, type Clock } from '../../support/clock.ts'
import { keyOf, type QueueStep } from '../format/step-log.ts'
import { Fatal, Later } from '../thrown-ends.ts'
import { Suspension } from './suspension.ts'

export const suspended = Symbol('suspended')

export type Outcome<T> = T | typeof suspended

/** What the calls need of their attempt. */
export interface CallsOwner {
  /** Ends the attempt as if its function had thrown. */
  readonly interrupt: (error: unknown) => void
  readonly report: (error: unknown) => void
}

export class StepCalls {
  readonly suspension = new Suspension()
  readonly #timers: Clock
  readonly #owner: CallsOwner
  /** The calls that have not settled. Those that are not suspended are busy. */
  readonly #open = new Set<QueueStep>()
  #busyCount = 0
  #failure: { readonly error: unknown } | undefined
  #mistake: Fatal | undefined
  /** `settling` while the function has ended, and has left busy calls behind. */
  #phase: 'running' | 'settling' | 'over' = 'running'
  #onIdle: (() => void) | undefined
  /** The sleep or the wait that has ended the attempt, until it is reported that the function went on. */
  #suspendedAt: QueueStep | undefined

  constructor(timers: Clock, owner: CallsOwner) {
    this.#timers = timers
    this.#owner = owner
  }

  /** Returns the promise of a call. One that `isHeld` by a lock or an outer step always settles, or those would never end. */
  begin<T>(step: QueueStep, isHeld: boolean, body: () => Promise<Outcome<T>>): Promise<T> {
    this.#reportIfSuspended()
    const { promise, resolve, reject } = Promise.withResolvers<T>()
    // The attempt fails anyway, and the function may await this promise only after another.
    promise.catch(() => undefined)
    const run = async (): Promise<void> => {
      this.#open.add(step)
      this.#busyCount += 1
      try {
        this.throwIfFailed()
        const outcome = await body()
        if (outcome === suspended && isHeld) throw new Later(this.suspension.end)
        if (outcome === suspended) return
        this.#open.delete(step)
        resolve(outcome)
      } catch (error) {
        this.#failure ??= { error }
        this.#open.delete(step)
        reject(error)
      } finally {
        if ((this.#busyCount -= 1) === 0) this.#whenIdle()
      }
    }
    if (this.#phase === 'running' || (isHeld && this.#phase === 'settling')) void run()
    else if (isHeld)
      reject(new CoordinationError('ABORTED', `the attempt of ${step.type}() is over`))
    return promise
  }

  /** Runs a check. An error of it is a mistake. */
  check<T>(check: () => T): T {
    try {
      return check()
    } catch (cause) {
      throw (this.#mistake ??= new Fatal(cause))
    }
  }

  throwIfFailed(): void {
    if (this.#failure !== undefined) throw this.#mistake ?? this.#failure.error
  }

  /** Waits for the calls that the function has left behind. Throws if they overrule its return, or its error. */
  async settle(hasReturned: boolean): Promise<void> {
    this.#reportIfSuspended()
    if (this.#phase !== 'running') return
    this.#phase = 'settling'
    const [open] = this.#open
    if (hasReturned && open !== undefined && this.#failure === undefined) {
      const message = `the function has returned before the end of ${keyOf(open.type, open.name)}: await that, and pass it to no Promise.race or Promise.any`
      this.#mistake ??= new Fatal(new CoordinationError('BAD_ARGUMENT', message))
    }
    if (this.#busyCount > 0) await new Promise<void>((resolve) => (this.#onIdle = resolve))
    if (this.#mistake !== undefined) throw this.#mistake
    if (hasReturned) this.throwIfFailed()
  }

  close(): void {
    this.#phase = 'over'
  }

  /** The timer lets the function react to the last call that has settled, perhaps with another. */
  #whenIdle(): void {
    this.#onIdle?.()
    if (this.#open.size === 0 || this.#phase !== 'running') return
    startTimer(this.#timers, 0, () => {
      if (this.#busyCount > 0 || this.#phase !== 'running') return
      this.close()
      const { end } = this.suspension
      if (end.type === 'suspended' && this.#failure === undefined) this.#suspendedAt = end.step
      const failure = this.#failure ?? { error: new Later(end) }
      this.#owner.interrupt(this.#mistake ?? failure.error)
    })
  }

  /** Only calls keep an attempt busy, so a suspension can overtake whatever else the function awaits. */
  #reportIfSuspended(): void {
    const step = this.#suspendedAt
    if (step === undefined) return
    this.#suspendedAt = undefined
    const key = keyOf(step.type, step.name)
    const message = `the function went on after ${key} had suspended its job, so its further steps do not run before that ends: await ${key}, and put whatever runs beside it into a step`
    this.#owner.report(new CoordinationError('BAD_ARGUMENT', message))
  }
}
