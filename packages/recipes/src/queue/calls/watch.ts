/** Implements `watch` of a queue. Like `run`, it marks the job as awaited, so that its end stays for a minute. */
import { CoordinationError } from '@conclave/core'
import { checkCallOptions } from '@conclave/runtime'
import { housekeeping } from '../../support/calls/binding.ts'
import { Feed } from '../../support/feed.ts'
import { checkId } from '../arguments.ts'
import { formatPlace } from '../format/layout.ts'
import { isFinished, stateOf } from '../life/phase.ts'
import {
  listedJobOf,
  locateJob,
  withValues,
  type LocatedJob,
  type Reading,
} from '../reading/jobs.ts'
import type { JobWatchOptions, StoredJob } from '../types.ts'
import { awaitJob, type PlacedJob } from '../writing/changes.ts'
import type { QueueLink } from './queue-link.ts'
import { readIn } from './read-in.ts'
import { statesOf } from './result.ts'

export function watchJob(
  link: QueueLink,
  id: string,
  options: JobWatchOptions | undefined,
): Feed<StoredJob> {
  const { state, outbox } = link
  const what = `watch() of ${state.what}`
  checkId(id, what)
  checkCallOptions(options, ['signal'])
  /** The first state that the consumer has not taken, and the latest. */
  const pending: StoredJob[] = []
  let lastText: string | undefined

  const follow = async (signal: AbortSignal, onChange: () => void): Promise<void> => {
    const mark = () => housekeeping(() => link.submitForId(what, id, awaitJob(id), { signal }))
    let marked = await mark()
    const rows = { what, queue: state.name, signal }
    if (marked === undefined && outbox?.mayBeUsed === false && (await outbox.isUsed(rows)))
      marked = await mark()
    if (marked === undefined) {
      const message = `${what} has found no job ${id}: it was never added, was removed, or is done; pass keepMs to add() if it may be done before the watch begins`
      throw new CoordinationError('NO_NODE', message)
    }
    const onState = (job: StoredJob, text: string): void => {
      if (text === lastText) return
      pending.splice(lastText === undefined ? 0 : Math.min(1, pending.length), 1, job)
      lastText = text
      onChange()
    }
    await state.host.sessions.during(what, { signal }, (over) =>
      readIn(link, over, (reading) => followJob(reading, link, marked, onState)),
    )
  }
  const take = () => (pending.length === 0 ? undefined : { item: pending.shift() as StoredJob })
  return new Feed({ take, follow }, options?.signal)
}

/** Reports the states of a job, and of those that replace it, until one has ended. `text` differs if anything visible does. */
async function followJob(
  reading: Reading,
  { state }: QueueLink,
  { id, place: first, origin = formatPlace(first) }: PlacedJob,
  onState: (job: StoredJob, text: string) => void,
): Promise<void> {
  const shown = async (found: LocatedJob): Promise<boolean> => {
    const { batch, job } = found
    const nowMs = state.estimatedMs
    const listed = listedJobOf(
      batch,
      job,
      nowMs,
      job.state === 'done' ? 'done' : stateOf(job, batch.createdMs, nowMs),
    )
    const stored = listed && (await withValues(reading, found, { ...listed, id }))
    if (stored === undefined) return false
    onState(stored.job, JSON.stringify([{ ...listed, progress: job.progress }, stored.dataZxid]))
    return true
  }
  for (let place = first; ;) {
    for await (const found of statesOf(reading, place, () => state.estimatedMs))
      if (found.job.fate === undefined && (await shown(found)) && isFinished(found.job)) return
    const successor = await locateJob(reading, id)
    if (successor?.job.origin !== origin || formatPlace(successor.place) === formatPlace(place))
      throw new CoordinationError(
        'NO_NODE',
        `job ${id} of ${state.what} was removed, or its data has given way to newer jobs`,
      )
    place = successor.place
  }
}
