/** Lets the calls of `QueueControl` see the jobs that are committed, and still in the outbox's table. */
import type { Call } from '@conclave/core'
import { checkCallOptions } from '@conclave/runtime'
import { asPendingWrite } from '../../support/calls/binding.ts'
import { remainingLimits } from '../../support/calls/deadline.ts'
import { checkId } from '../arguments.ts'
import type { Outbox, OutboxCall } from '../outbox/outbox.ts'
import type { QueueState } from '../queue-state.ts'
import type { QueueControl } from '../types.ts'

/** Returns `control`, with the calls replaced that must know of such jobs. */
export function withOutbox<Data, Result>(
  control: QueueControl<Data, Result>,
  outbox: Outbox,
  state: QueueState,
): QueueControl<Data, Result> {
  /** Starts the time of a call. The returned function gives the limits of its next step. */
  const begin = (method: string, call: Call | undefined): (() => OutboxCall) => {
    const limits = remainingLimits(call, state.host.sessions.clock)
    return () => ({ what: `${method}() of ${state.what}`, queue: state.name, ...limits() })
  }

  /** Repeats a call that has found nothing. Even if the table lacks the job, another process may have moved it meanwhile. */
  const byId = async <Found>(
    method: string,
    id: string,
    call: Call | undefined,
    attempt: (call: Call | undefined) => Promise<Found>,
  ): Promise<Found> => {
    const next = begin(method, call)
    let found = await attempt(call)
    if (found || !(await outbox.isUsed(next()))) return found
    for (let wasInTable = true; wasInTable && !found;) {
      wasInTable = await outbox.advance(next(), id)
      const { signal, timeoutMs } = next()
      found = await attempt({ signal, timeoutMs })
    }
    return found
  }

  /** Moves the rows with the id first. Otherwise the call could change a job that such a row is about to replace. */
  const change = (
    method: string,
    id: string,
    call: Call | undefined,
    attempt: (call: Call | undefined) => Promise<boolean>,
  ): Promise<boolean> =>
    asPendingWrite(state.host.sessions.pendingWrites, () => {
      if (!outbox.mayBeUsed) return byId(method, id, call, attempt)
      checkId(id, `${method}() of ${state.what}`)
      checkCallOptions(call)
      const next = begin(method, call)
      return outbox.afterRowsOf(next(), id, () => {
        const { signal, timeoutMs } = next()
        return byId(method, id, { signal, timeoutMs }, attempt)
      })
    })

  return {
    ...control,
    get: (id, call) => byId('get', id, call, (limits) => control.get(id, limits)),
    retry: (id, call) => change('retry', id, call, (limits) => control.retry(id, limits)),
    signal: (id, name, value, call) =>
      change('signal', id, call, (limits) => control.signal(id, name, value, limits)),
    remove: (id, call) => change('remove', id, call, (limits) => control.remove(id, limits)),
    async delete(options) {
      const next = begin('delete', options)
      const dropsJobs = options?.dropJobs === true
      if (!dropsJobs && (await outbox.isUsed(next()))) await outbox.moveSome(next())
      let isDeleted = await control.delete(options)
      if (!dropsJobs || !(await outbox.isUsed(next()))) return isDeleted
      // A refused call must drop nothing, so the rows go second. Meanwhile a move may have created the queue again.
      await outbox.clear(next())
      const { signal, timeoutMs } = next()
      if (await control.delete({ dropJobs: true, signal, timeoutMs })) isDeleted = true
      return isDeleted
    },
  }
}
