/** A service that locks with Redlock, on one Redis or on several. It has the other calls only on one. */
import { Redis } from 'ioredis'
import Redlock from 'redlock'
import { answerRequests } from '../../../test/support/processes/ipc.ts'
import { answerCallers, machineMs, onSeen, type CallersRequest, type Calls } from './callers.ts'

export type RedisRequest =
  | CallersRequest
  | { readonly type: 'connect'; readonly ports: readonly number[] }

/** As long as the default timeout of a session. */
const lockMs = 10_000
const value = Buffer.alloc(100)
let calls: Calls = {}

answerRequests(async (request: RedisRequest): Promise<unknown> => {
  if (request.type !== 'connect') return answerCallers(request, calls)
  const servers = request.ports.map((port) => new Redis(port, '127.0.0.1'))
  const redlock = new Redlock(servers)
  const lock = async (name: string, settings = {}): Promise<unknown> =>
    (await redlock.acquire([`locks/${name}`], lockMs, settings)).release()
  // Redlock frees the servers that it has won only after its last retry. With endless retries, split votes never end.
  const contend = async (name: string, endMs: number): Promise<unknown> => {
    while (performance.now() < endMs) {
      const held = await redlock.acquire([`locks/${name}`], lockMs).catch(() => undefined)
      if (held !== undefined) return held.release()
    }
    return undefined
  }
  const [redis] = servers as [Redis]
  const subscriber = redis.duplicate().on('message', (_, text) => onSeen(Number(text)))
  await subscriber.subscribe('announced')
  calls = {
    'lock-new': (name) => lock(name),
    'lock-reused': (name) => lock(name),
    'lock-contended': contend,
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
