/**
 * Implements `App.durable`. It waits in the session in which the function began, and never in a later one: that could
 * belong to a restored ensemble, and would confirm writes that are lost.
 */
import type { Call, Session } from '@conclave/core'
import { checkCallOptions } from '@conclave/runtime'
import { link, type Abortable } from '../support/abort-signals.ts'
import { Deadline } from '../support/calls/deadline.ts'
import { requireSaved, SaveWait } from '../support/calls/save-wait.ts'
import type { Sessions } from '../support/calls/sessions.ts'
import { codeOf } from '../support/error-codes.ts'
import { checkFunction } from '../support/option-checks.ts'
import { certainty } from '../support/ownership/ownership.ts'
import type { JobMember } from './jobs.ts'

const what = 'durable()'

export async function runDurable<T>(
  { reconnecting, path }: JobMember,
  fn: () => T | PromiseLike<T>,
  call?: Call,
): Promise<T> {
  checkFunction(fn, what)
  checkCallOptions(call)
  const { clock } = reconnecting
  const deadline = new Deadline(call, clock, what)
  const perform = async (flushed: AbortSignal): Promise<T> => {
    const opening = deadline.during((limits) => unsuspended(reconnecting, [limits, flushed]))
    const session = await opening.catch((error: unknown) => {
      if (codeOf(error) !== 'TIMEOUT') throw error
      throw reconnecting.silenceError({ what, path, clock, timeoutMs: deadline.timeoutMs })
    })
    requireSaved(session, what)
    const result = await fn()
    const wait = new SaveWait(what, reconnecting)
    await deadline.during((limits) => wait.in(session, [limits, flushed]))
    return result
  }
  return reconnecting.finishing(what, (flushed) =>
    reconnecting.durables.admit(what, flushed, ({ onQueued }) => {
      // These calls are only limited. To hold one back would reorder its function's writes.
      onQueued()
      return perform(flushed)
    }),
  )
}

/**
 * Waits for a session that is not suspended. After a freeze of the process, the current one has often expired: `fn` would
 * then write in the next session, and its writes could never be confirmed.
 */
async function unsuspended(
  sessions: Pick<Sessions, 'session'>,
  signals: readonly Abortable[],
): Promise<Session> {
  const over = link(...signals)
  try {
    for (;;) {
      const session = await sessions.session(over)
      if (session.state !== 'suspended') return session
      await certainty(session, over).catch(() => over.throwIfAborted())
    }
  } finally {
    over.release()
  }
}
