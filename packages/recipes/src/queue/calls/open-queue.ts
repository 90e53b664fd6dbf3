/** Lets operators' tools inspect and repair a queue with a single session, without joining its app. */
import { CoordinationError, type Call, type Session } from '@conclave/core'
import { parentOf, validatePath } from '@conclave/core/internal'
import { checkCallOptions } from '@conclave/runtime'
import { Deadline } from '../../support/calls/deadline.ts'
import { sessionsOf } from '../../support/calls/sessions.ts'
import { systemClock } from '../../support/clock.ts'
import { decodeName } from '../../support/encoding/names.ts'
import { systemEntropy } from '../../support/entropy.ts'
import { LastSample } from '../../table/last-sample.ts'
import { isSetUp } from '../format/settings.ts'
import { cancelById, signalJob } from './events.ts'
import { controlOf } from './queue-control.ts'
import { QueueLinks } from './queue-link.ts'
import { QueueLayout } from '../format/layout.ts'
import { listedJobOf, locateJob } from '../reading/jobs.ts'
import { attachedTailTable } from '../tail/attached-tables.ts'
import { Tail } from '../tail/tail.ts'
import type { ListedJob, QueueControl, SignalOptions } from '../types.ts'
import { ifStill, removeJob, retryJob, type SeenJob } from '../writing/changes.ts'

/** A queue for a tool that shows jobs, and changes them some time later. */
export interface OpenedQueue extends QueueControl {
  /** Like `retry` or `remove`, but returns false if the job has left that state, or another job has taken its id. */
  changeSeen(method: 'retry' | 'remove', job: SeenJob, call: Call): Promise<boolean>
  /** Like `cancel`, but returns false if another job has taken the id. */
  cancelSeen(job: Pick<SeenJob, 'id' | 'addedMs'>, call: Call): Promise<boolean>
  /** Like `signal`, but returns false if another job has taken the id. */
  signalSeen(
    job: Pick<SeenJob, 'id' | 'addedMs'>,
    name: string,
    value: unknown,
    options: SignalOptions,
  ): Promise<boolean>
}

/**
 * Returns the queue at `path`, such as `/shop/queues/mails`, for the life of the session. It goes by the stored options.
 * Its reads write nothing, and tell waiting from delayed jobs by this machine's clock. Rejects with `BAD_ARGUMENT` if
 * there is no such queue. A service calls `app.queue(name)` instead.
 */
export async function openQueue(
  session: Session,
  path: string,
  call: Call = {},
): Promise<OpenedQueue> {
  validatePath(path)
  checkCallOptions(call)
  const options = { read: 'linearizable', signal: call.signal, timeoutMs: call.timeoutMs } as const
  const isInQueues = path !== '/' && parentOf(path).endsWith('/queues')
  if (!isInQueues || !isSetUp(await session.find(path, options))) {
    const message = `there is no queue at ${path}: it exists once a service has added a job or started a worker; check the name`
    throw new CoordinationError('BAD_ARGUMENT', message, { path })
  }
  const links = new QueueLinks({
    sessions: sessionsOf(session, systemClock, systemEntropy),
    lastSample: new LastSample(systemClock),
    onError: () => undefined,
    tailTable: attachedTailTable(session),
    isTool: true,
  })
  const link = links.of(decodeName(path.slice(path.lastIndexOf('/') + 1)), path)
  return {
    ...controlOf(link),
    changeSeen: async (method, job, limits) =>
      link.submit(
        `${method}() of ${link.state.what}`,
        ifStill(job, method === 'retry' ? retryJob(job.id) : removeJob(job.id)),
        limits,
      ),
    cancelSeen: (job, limits) => cancelById(link, job, limits),
    signalSeen: (job, name, value, given) => signalJob(link, job, { name, value }, given),
  }
}

/** Finds a job of the queue at `path` in the copy of the session's peer. It reads neither its data nor its result. */
export function findJob(
  session: Session,
  { path, id, nowMs }: { readonly path: string; readonly id: string; readonly nowMs: number },
  call: Call,
): Promise<ListedJob | undefined> {
  const layout = new QueueLayout(path)
  return new Deadline(call, systemClock, `finding a job of ${path}`).during(async ({ signal }) => {
    const reading = {
      session,
      layout,
      tail: Tail.at(session, layout),
      clock: systemClock,
      nowMs,
      signal,
    }
    const found = await locateJob(reading, id, 'local')
    return found && listedJobOf(found.batch, found.job, nowMs)
  })
}
