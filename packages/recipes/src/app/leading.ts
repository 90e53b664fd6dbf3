/** `lead` of an `App`: campaigns, runs the function, and resigns. */
import { CoordinationError } from '@conclave/core'
import { assert } from '@conclave/core/internal'
import type { Election } from '../election/election.ts'
import { HeldLeadership, type Leadership } from '../election/leadership.ts'
import { link, whenAborted, type LinkedSignal } from '../support/abort-signals.ts'
import { Binding } from '../support/calls/binding.ts'
import { localMsOf, startTimer, type Clock } from '../support/clock.ts'
import { attempt } from '../support/ownership/attempt.ts'
import type { Supervisor } from '../support/ownership/supervisor.ts'
import { listenersOf } from '../support/signal-listeners.ts'

/** A function that returns within this time has only started its work, as `() => bot.start()` does. */
const earlyReturnMs = 1_000
/** So has one that returns within this time, as after a login, for as long as its work listens to the signal. */
const slowStartMs = 30_000
const listenerPollMs = 1_000

/** The task of one candidate, in all sessions of its app. */
export class Candidate {
  readonly #name: string
  readonly #fn: (leadership: Leadership) => unknown
  /** Outlasts a function that has only started its work, so that this work writes only while its process leads. */
  #binding: Binding | undefined
  #hasReportedReturn = false

  /** `name` is for reports, such as `lead poller`. */
  constructor(name: string, fn: (leadership: Leadership) => unknown) {
    this.#name = name
    this.#fn = fn
  }

  /**
   * Runs the function as soon as this process leads, and resigns after its work has ended. Rejects if it fails.
   * `stopping` aborts when the task is stopped, or its session ends.
   */
  async lead(election: Election, supervisor: Supervisor, stopping: AbortSignal): Promise<void> {
    const { clock } = supervisor
    const [name, fn] = [this.#name, this.#fn]
    for (;;) {
      const leadership = await election.campaign({ signal: stopping })
      assert(leadership instanceof HeldLeadership, 'an election grants its own kind of leadership')
      const { session, ending: signal } = leadership
      const binding = (this.#binding ??= new Binding(name, { session, signal }))
      binding.renew({ session, signal })
      const invocation = { name, kind: 'lasting', session, signal, stopping, binding } as const
      const beganMs = localMsOf(clock)
      const ending = await attempt(supervisor, invocation, () => fn(leadership))
      let isAborted = ending.abort !== undefined
      const tookMs = localMsOf(clock) - beganMs
      const hasReturned = ending.state === 'done' && !isAborted
      if (hasReturned && tookMs < earlyReturnMs) await whenAborted(signal, stopping)
      else if (hasReturned && tookMs < slowStartMs && isListenedTo(signal))
        await whileListenedTo(signal, stopping, clock)
      else if (hasReturned) this.#reportReturn(supervisor, tookMs)
      if (hasReturned && (signal.aborted || stopping.aborted)) {
        signal.abort(stopping.reason, 'stopped')
        supervisor.interruptions?.onLastingAborted()
        isAborted = true
      } else {
        this.unbind()
      }
      // The leadership was interrupted, but the task was not stopped. Campaign again without resigning, so that a
      // leader whose session was only suspended keeps its place in the queue.
      if (isAborted && !stopping.aborted) continue
      await leadership.release()
      if (ending.state === 'failed') throw ending.error
      return
    }
  }

  /** Frees whatever the function has started. */
  unbind(): void {
    this.#binding?.end()
    this.#binding = undefined
  }

  #reportReturn({ onError }: Supervisor, tookMs: number): void {
    if (this.#hasReportedReturn) return
    this.#hasReportedReturn = true
    const message = `the function of ${this.#name} has returned after ${String(Math.round(tookMs))} ms, so this process resigns, and the next leader runs it again: let it wait until its signal aborts, or stop the task to resign`
    onError(new CoordinationError('BAD_ARGUMENT', message), this.#name)
  }
}

function isListenedTo(signal: LinkedSignal): boolean {
  return signal.isExposed && listenersOf(signal.signal).length > 0
}

/** Resolves once the signal has no listener left, or either signal aborts. */
async function whileListenedTo(
  signal: LinkedSignal,
  stopping: AbortSignal,
  clock: Clock,
): Promise<void> {
  const over = link(signal, stopping)
  const look = (): void => {
    if (isListenedTo(signal)) cancel = startTimer(clock, listenerPollMs, look)
    else over.abort(undefined)
  }
  let cancel = startTimer(clock, listenerPollMs, look)
  await whenAborted(over)
  cancel()
}
