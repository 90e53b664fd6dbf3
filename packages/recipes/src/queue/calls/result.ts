/** Waits for the result of a job, for `run`. */
import { CoordinationError, type Watch } from '@conclave/core'
import { after, link } from '../../support/abort-signals.ts'
import { withRealTimers } from '../../support/clock.ts'
import { unpackValue } from '../../support/encoding/message-pack.ts'
import { endWatch } from '../../support/ownership/ownership.ts'
import { formatPlace, type JobPlace } from '../format/layout.ts'
import { jobFailedError } from '../job-failed.ts'
import { dueMsOf, isClaimable, isFinished } from '../life/phase.ts'
import { jobIn, locateJob, type LocatedJob, type Reading } from '../reading/jobs.ts'
import { TailUnusable } from '../tail/tail.ts'
import type { PlacedJob } from '../writing/changes.ts'

/** The pause before a job is looked for again, while the table of its queue's tail fails. */
const unusableMs = 1_000

/** Follows the job, and then those that replace it. `what` names the queue, and `onRead` gets the size of the result. */
export async function resultOf(
  reading: Reading,
  what: string,
  added: PlacedJob,
  onRead: (bytes: number) => void,
): Promise<unknown> {
  const { session, layout, signal } = reading
  const { id, origin = formatPlace(added.place) } = added
  for (let { place } = added; ;) {
    const job = (await whenOver(reading, place))?.job
    if (job?.state === 'failed') throw jobFailedError(id, what, job.error)
    if (job?.state === 'done') {
      if (job.error !== undefined) {
        const message = `job ${id} of ${what} is done, but its result is lost: ${job.error.message}`
        throw new CoordinationError('RESULT_LOST', message, {
          cause: job.error,
          outcome: 'unknown',
        })
      }
      if (job.resultBytes === undefined) return undefined
      const result = await session.find(layout.attachment(place, 'result'), { signal })
      if (result !== undefined) {
        onRead(result.data.length)
        return unpackValue(result.data)
      }
    }
    // Any other job that has the id by now has nothing to do with this call.
    const successor = await patiently(reading, () => locateJob(reading, id))
    if (successor?.job.origin !== origin || formatPlace(successor.place) === formatPlace(place))
      throw goneError(added, what)
    place = successor.place
  }
}

function goneError({ id, isRepeat }: PlacedJob, what: string): CoordinationError {
  if (isRepeat === true) {
    const message = `job ${id} of ${what} was added by an earlier call that had rejected, and has ended since, so its result is lost: pass keepMs if you repeat such calls`
    return new CoordinationError('RESULT_LOST', message, { outcome: 'unknown' })
  }
  const message = `job ${id} of ${what} is gone: it was removed, or its result was kept for less time than this process took to read it; call run() again`
  return new CoordinationError('NO_NODE', message)
}

/** Waits until a job is finished, removed or replaced, and returns it. Returns `undefined` once it is gone. */
async function whenOver(reading: Reading, place: JobPlace): Promise<LocatedJob | undefined> {
  for await (const found of statesOf(reading, place))
    if (found.job.fate !== undefined || isFinished(found.job)) return found
  return undefined
}

/** Yields a job after each change of its batch, until it is finished, removed or replaced. With `now`, it also does when the job is due. */
export async function* statesOf(
  reading: Reading,
  place: JobPlace,
  now?: () => number,
): AsyncGenerator<LocatedJob, void> {
  const { session, layout, clock, signal } = reading
  /** Each watch, with its next change if that has been asked for. */
  const watches = new Map<Watch, Promise<readonly [Watch, boolean | undefined]> | undefined>()
  const watch = (path: string): Promise<unknown> => {
    watches.set(session.watch(path, { signal, highWaterMark: 1 }), undefined)
    return session.sync({ signal })
  }
  try {
    await watch(layout.batch(place.batch))
    for (;;) {
      const found = await patiently(reading, () => jobIn(reading, place))
      if (found === undefined) return
      const { job, batch } = found
      // A transaction that changes an awaited job of the table touches this path too.
      if (batch.stage !== undefined && watches.size === 1) {
        await watch(layout.arrival(place.batch))
        continue
      }
      const leftMs = now && isClaimable(job) ? dueMsOf(job, batch.createdMs) - now() : 0
      yield found
      if (job.fate !== undefined || isFinished(job)) return
      const timer = link()
      const due = new Promise<undefined>(
        (resolve) => leftMs > 0 && after(clock, leftMs, timer, () => resolve(undefined)),
      )
      for (const [one, next] of watches)
        watches.set(one, next ?? one.next().then(({ done }) => [one, done] as const))
      const [changed, isDone] =
        (await Promise.race([...watches.values(), due]).finally(() => timer.abort(undefined))) ?? []
      if (changed !== undefined) watches.set(changed, undefined)
      if (isDone !== true) continue
      signal.throwIfAborted()
      throw session.alive.reason ?? new CoordinationError('SESSION_CLOSED', 'the session is closed')
    }
  } finally {
    for (const one of watches.keys()) endWatch(one)
  }
}

/** A wait for a job outlasts an outage of the table, as it does one of the ensemble. */
async function patiently<T>({ clock, tail, signal }: Reading, read: () => Promise<T>): Promise<T> {
  for (;;) {
    try {
      return await read()
    } catch (error) {
      if (!(error instanceof TailUnusable) || tail.table === undefined) throw error
    }
    await withRealTimers(clock).sleep(unusableMs, signal)
  }
}
