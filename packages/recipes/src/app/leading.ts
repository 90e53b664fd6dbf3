/** `lead` of an `App`: campaigns, runs the function, and resigns. */
import { assert } from '@conclave/core/internal'
import type { Election } from '../election/election.ts'
import { HeldLeadership, type Leadership } from '../election/leadership.ts'
import { whenAborted } from '../support/abort-signals.ts'
import { Binding } from '../support/calls/binding.ts'
import { attempt } from '../support/ownership/attempt.ts'
import type { Supervisor } from '../support/ownership/supervisor.ts'

/** A function that returns within this time has only started its work, as `() => bot.start()` does. */
const earlyReturnMs = 1_000

/** The task of one candidate, in all sessions of its app. */
export class Candidate {
  readonly #name: string
  readonly #fn: (leadership: Leadership) => unknown
  /** Outlasts a function that has only started its work, so that this work writes only while its process leads. */
  #binding: Binding | undefined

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
      const beganMs = clock.now()
      const ending = await attempt(supervisor, invocation, () => fn(leadership))
      let isAborted = ending.abort !== undefined
      if (ending.state === 'done' && !isAborted && clock.now() - beganMs < earlyReturnMs) {
        await whenAborted(signal, stopping)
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
}
