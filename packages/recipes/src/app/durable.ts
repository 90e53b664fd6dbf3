/**
 * Implements `App.durable`. It waits in the session in which the function began, and never in a later one: that could
 * belong to a restored ensemble, and would confirm writes that are lost.
 */
import type { Call } from '@conclave/core'
import { checkCallOptions } from '@conclave/runtime'
import { Deadline } from '../support/calls/deadline.ts'
import { requireSaved, SaveWait } from '../support/calls/save-wait.ts'
import { codeOf } from '../support/error-codes.ts'
import { checkFunction } from '../support/option-checks.ts'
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
  return reconnecting.finishing(what, async (flushed) => {
    const session = await deadline.during(reconnecting.session).catch((error: unknown) => {
      if (codeOf(error) !== 'TIMEOUT') throw error
      throw reconnecting.silenceError({ what, path, clock, timeoutMs: deadline.timeoutMs })
    })
    requireSaved(session, what)
    const result = await fn()
    const wait = new SaveWait(what, reconnecting)
    await deadline.during((limits) => wait.in(session, [limits, flushed]))
    return result
  })
}
