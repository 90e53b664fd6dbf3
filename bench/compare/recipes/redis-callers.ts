/** A service that locks with Redlock, on one Redis or on several. It has the other calls only on one. */
import { Redis } from 'ioredis'
import Redlock from 'redlock'
import { answerRequests } from '../../../test/processes/ipc.ts'
import { answerCallers, machineMs, onSeen, type CallersRequest, type Calls } from './callers.ts'

export type RedisRequest =
  | CallersRequest
  | { readonly type: 'connect'; readonly ports: readonly number[] }

/** As long as the default timeout of a session. */
const lockMs = 10_000
/** With a delay far below the default of 200 ms, contenders split the votes of three Redis for ever. */
const waiting = { retryCount: -1 }
const value = Buffer.alloc(100)
let calls: Calls = {}

answerRequests(async (request: RedisRequest): Promise<unknown> => {
  if (request.type !== 'connect') return answerCallers(request, calls)
  const servers = request.ports.map((port) => new Redis(port, '127.0.0.1'))
  const redlock = new Redlock(servers, waiting)
  const lock = async (name: string, settings = {}): Promise<unknown> =>
    (await redlock.acquire([`locks/${name}`], lockMs, settings)).release()
  const [redis] = servers as [Redis]
  const subscriber = redis.duplicate().on('message', (_, text) => onSeen(Number(text)))
  await subscriber.subscribe('announced')
  calls = {
    'lock-new': lock,
    'lock-reused': lock,
    'lock-contended': lock,
    'lock-signal': (name) =>
      redlock.using([`locks/${name}`], lockMs, (signal: AbortSignal) =>
        Promise.resolve(signal.aborted),
      ),
    'try-lock': (name) => lock(name, { retryCount: 0 }),
    counter: (name) => redis.incr(name),
    set: (name) => redis.set(name, value),
    announce: () => redis.publish('announced', String(machineMs())),
  }
  return 'ready'
})
