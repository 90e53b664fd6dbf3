/** Lets operators' tools inspect and repair a queue with a single session, without joining its app. */
import { CoordinationError, type Call, type Session } from '@conclave/core'
import { parentOf, validatePath } from '@conclave/core/internal'
import { checkCallOptions } from '@conclave/runtime'
import { sessionsOf } from '../../support/calls/sessions.ts'
import { systemClock } from '../../support/clock.ts'
import { decodeName } from '../../support/encoding/names.ts'
import { systemEntropy } from '../../support/entropy.ts'
import { LastSample } from '../../table/last-sample.ts'
import { isSetUp } from '../format/settings.ts'
import { controlOf } from './queue-control.ts'
import { QueueLinks } from './queue-link.ts'
import type { QueueControl } from '../types.ts'

/**
 * Returns the queue at `path`, such as `/shop/queues/mails`, for the life of the session. It goes by the stored options.
 * Its reads write nothing, and tell waiting from delayed jobs by this machine's clock. Rejects with `BAD_ARGUMENT` if
 * there is no such queue. A service calls `app.queue(name)` instead.
 */
export async function openQueue(
  session: Session,
  path: string,
  call: Call = {},
): Promise<QueueControl> {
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
  })
  return controlOf(links.of(decodeName(path.slice(path.lastIndexOf('/') + 1)), path))
}
