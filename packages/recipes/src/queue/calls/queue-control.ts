/** Implements `QueueControl`, for apps and for operators' tools. */
import type { Call } from '@conclave/core'
import {
  badOption,
  callKeys,
  checkCallOptions,
  integerOption,
  withCaller,
  wordOption,
} from '@conclave/runtime'
import { orAborted } from '../../support/abort-signals.ts'
import { remainingLimits } from '../../support/calls/deadline.ts'
import { inSession } from '../../support/calls/sessions.ts'
import { orUnknown } from '../../support/writes/unknown-outcome.ts'
import { checkId, jobStates } from '../arguments.ts'
import { parsePlace } from '../format/layout.ts'
import { stateOf } from '../format/job-batch.ts'
import type { QueueLink } from './queue-link.ts'
import { countJobsBy } from '../reading/inspection.ts'
import { getJob, listJobs, batchesInOrder, type Reading } from '../reading/jobs.ts'
import type { ClearOptions, QueueControl, StoredJob } from '../types.ts'
import { clearBatch, removeJob, retryJob, type Change } from '../writing/changes.ts'
import { asPendingWrite } from '../../support/calls/binding.ts'

const batchesPerClear = 128
const limitBounds = { min: 1, max: 1_000, what: 'a number of jobs' }

export function controlOf<Data, Result>(link: QueueLink): QueueControl<Data, Result> {
  const { state } = link
  const { what, layout } = state
  const { sessions } = state.host
  const read = <T>(
    method: string,
    call: Call | undefined,
    task: (reading: Reading) => Promise<T>,
  ) => sessions.reading(`${method}() of ${what}`, call, (signal) => readIn(link, signal, task))
  const change = async (
    method: string,
    id: string,
    call: Call | undefined,
    of: (id: string) => Change<boolean>,
  ) => {
    checkId(id, `${method}() of ${what}`)
    checkCallOptions(call)
    return withCaller(link.submit(`${method}() of ${what}`, of(id), call))
  }
  const setPaused = (method: string, isPaused: boolean) => (call?: Call) =>
    asPendingWrite(sessions.pendingWrites, () =>
      sessions.writing(`${method}() of ${what}`, call, (signal) =>
        inSession(sessions, signal, (session) =>
          orUnknown(`${method}() of ${what}`, state.change(session, { isPaused }, signal), signal),
        ),
      ),
    )
  return {
    async get(id, call) {
      checkId(id, `get() of ${what}`)
      const job = await read('get', call, (reading) => getJob(reading, id))
      return job as StoredJob<Data, Result> | undefined
    },
    async list(options = {}) {
      checkCallOptions(options, ['state', 'after', 'limit', ...callKeys])
      const { after, limit = 100, signal, timeoutMs } = options
      const place = typeof after === 'string' ? parsePlace(after) : undefined
      if (after !== undefined && place === undefined)
        throw badOption('after', after, 'expected the field next of the previous page')
      const page = {
        state: wordOption(options.state, 'state', jobStates),
        after: place,
        limit: integerOption(limit, 'limit', limitBounds),
      }
      return read('list', { signal, timeoutMs }, (reading) => listJobs(reading, page))
    },
    counts: (call) =>
      read('counts', call, ({ session, clock, nowMs, signal }) =>
        countJobsBy(clock, session, layout, nowMs, { read: 'linearizable', signal }),
      ),
    retry: (id, call) => change('retry', id, call, retryJob),
    remove: (id, call) => change('remove', id, call, removeJob),
    clear: (options) => asPendingWrite(sessions.pendingWrites, () => clear(link, options)),
    pause: setPaused('pause', true),
    resume: setPaused('resume', false),
  }
}

/** Runs a read, and repeats it in the next session if this one ends. */
export function readIn<T>(
  { state }: QueueLink,
  signal: AbortSignal,
  task: (reading: Reading) => Promise<T>,
): Promise<T> {
  const { layout, host } = state
  const { sessions } = host
  const reading = inSession(sessions, signal, (session) =>
    task({ session, layout, clock: sessions.clock, nowMs: state.estimatedMs, signal }),
  )
  // Reject with the signal's reason, so that a timeout is reported as `TIMEOUT`. The read would say `ABORTED`.
  return orAborted(reading, signal)
}

async function clear(link: QueueLink, options: ClearOptions): Promise<number> {
  const { sessions } = link.state.host
  const what = `clear() of ${link.state.what}`
  const given = checkCallOptions(options, ['state', ...callKeys])
  const state = wordOption(given['state'], 'state', jobStates)
  if (state === undefined)
    throw badOption('state', state, `expected one of ${jobStates.join(', ')}`)
  const limits = remainingLimits(
    { signal: options.signal, timeoutMs: options.timeoutMs },
    sessions.clock,
  )
  const names = await sessions.reading(what, limits(), (signal) =>
    readIn(link, signal, async (reading) => {
      const found: string[] = []
      for await (const batches of batchesInOrder(reading, ''))
        for (const { name, jobs, createdMs } of batches)
          if (jobs.some((job) => stateOf(job, createdMs, reading.nowMs) === state)) found.push(name)
      return found
    }),
  )
  let count = 0
  for (let at = 0; at < names.length; at += batchesPerClear) {
    const some = names.slice(at, at + batchesPerClear)
    const counts = some.map((name) => link.submit(what, clearBatch(name, state), limits()))
    for (const one of await Promise.all(counts)) count += one
  }
  return count
}
