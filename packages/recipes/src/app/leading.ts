/** `lead` of an `App`: campaigns, runs the function, and resigns. */
import { assert } from '@conclave/core/internal'
import type { Election } from '../election/election.ts'
import { HeldLeadership, type Leadership } from '../election/leadership.ts'
import { whenAborted } from '../support/abort-signals.ts'
import { attempt } from '../support/ownership/attempt.ts'
import type { Supervisor } from '../support/ownership/supervisor.ts'

/** A function that returns within this time has only started its work, as `() => bot.start()` does. */
const earlyReturnMs = 1_000

/** The task of one candidate. */
export interface Leading {
  /** Such as `lead poller`. */
  readonly name: string
  readonly fn: (leadership: Leadership) => unknown
  readonly supervisor: Supervisor
  /** Aborts when the task is stopped, or its session ends. */
  readonly stopping: AbortSignal
}

/** Runs the function as soon as this process leads, and resigns after its work has ended. Rejects if it fails. */
export async function lead(
  election: Election,
  { name, fn, supervisor, stopping }: Leading,
): Promise<void> {
  const { clock } = supervisor
  for (;;) {
    const leadership = await election.campaign({ signal: stopping })
    assert(leadership instanceof HeldLeadership, 'an election grants its own kind of leadership')
    const { session, ending: signal } = leadership
    const invocation = { name, kind: 'lasting', session, signal, stopping } as const
    const beganMs = clock.now()
    const ending = await attempt(supervisor, invocation, () => fn(leadership))
    let isAborted = ending.abort !== undefined
    if (ending.state === 'done' && !isAborted && clock.now() - beganMs < earlyReturnMs) {
      await whenAborted(signal, stopping)
      signal.abort(stopping.reason, 'stopped')
      supervisor.interruptions?.onLastingAborted()
      isAborted = true
    }
    // The leadership was interrupted, but the task was not stopped. Campaign again without resigning, so that a
    // leader whose session was only suspended keeps its place in the queue.
    if (isAborted && !stopping.aborted) continue
    await leadership.release()
    if (ending.state === 'failed') throw ending.error
    return
  }
}
