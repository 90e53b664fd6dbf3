/** A service that locks with Redlock, on one Redis or on several. It has the other calls only on one. */
import { Redis } from 'ioredis'
import Redlock from 'redlock'
import { answerRequests } from '../../../test/support/processes/ipc.ts'
import {
  answerCallers,
  machineMs,
  onSeen,
  page,
  work,
  type CallersRequest,
  type Calls,
} from './callers.ts'
import { keyvCallsOf } from './keyv-calls.ts'
import { countScript, limitCallsOf, rate } from './limit-calls.ts'
import { manyKeysCallsOf } from './many-keys.ts'
import { routeCallsOf } from './route-calls.ts'
import { redisSessionStore } from './redis-sessions.ts'
import { sessionReaderOf } from './session-calls.ts'

export type RedisRequest =
  | CallersRequest
  | { readonly type: 'connect'; readonly ports: readonly number[] }

/** As long as the default timeout of a session. */
const lockMs = 10_000
const value = Buffer.alloc(100)
const message = 'x'.repeat(100)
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
  const subscriber = redis.duplicate().on('message', (channel, text) => {
    if (channel === 'announced') onSeen(Number(text))
  })
  await subscriber.subscribe('announced', 'messages')
  const held = `held-${String(process.pid)}`
  await redlock.acquire([`locks/${held}`], 24 * 3_600_000)
  const script = (await redis.script('LOAD', countScript)) as string
  const take = (name: string): Promise<unknown> => redis.evalsha(script, 1, `limits/${name}`)
  const announce = (): Promise<unknown> => redis.publish('announced', String(machineMs()))
  calls = {
    ...keyvCallsOf(keyvStoreOf(redis), keyvStoreOf(redis)),
    ...limitCallsOf(async (key) => ((await take(key)) as [number])[0] <= rate.limit),
    ...webCallsOf(redis),
    ...manyKeysCallsOf(largeMapOf(redis)),
    'lock-new': (name) => lock(name),
    'lock-paced': (name) => lock(name),
    async 'lock-work'(name) {
      const held = await redlock.acquire([`locks/${name}`], lockMs)
      await work()
      return held.release()
    },
    'lock-work-signal': (name) =>
      redlock.using(
        [`locks/${name}`],
        lockMs,
        async (signal: AbortSignal) => signal.aborted || work(),
      ),
    'lock-mixed': contend,
    'lock-reused': (name) => lock(name),
    'lock-contended': contend,
    'lock-signal': (name) =>
      redlock.using([`locks/${name}`], lockMs, (signal: AbortSignal) =>
        Promise.resolve(signal.aborted),
      ),
    'try-lock': (name) => lock(name, { retryCount: 0 }),
    counter: (name) => redis.incr(name),
    set: (name) => redis.set(name, value),
    announce,
    'try-refused': () => lock(held, { retryCount: 0 }).catch(() => undefined),
    publish: () => redis.publish('messages', message),
    'publish-time': announce,
    'map-get': (name) => redis.get(`map/${name}`),
    'map-set': (name) => redis.set(`map/${name}`, message),
    'map-increment': (name) => redis.incr(`counts/${name}`),
    'cache-get': async (name) =>
      (await redis.get(`pages/${name}`)) ?? redis.set(`pages/${name}`, page),
    'limit-allowed': take,
    'limit-refused': take,
  }
  return 'ready'
})

function largeMapOf(redis: Redis): Parameters<typeof manyKeysCallsOf>[0] {
  return {
    get: (key) => redis.get(key),
    set: (key, text) => redis.set(key, text),
    keys: () => redis.keys('many-*'),
  }
}

function webCallsOf(redis: Redis): Calls {
  const sessions = redisSessionStore(redis)
  return {
    ...routeCallsOf(() => ({ limits: { redis }, sessions })),
    'session-get': sessionReaderOf(sessions),
    'session-get-local': sessionReaderOf(sessions),
  }
}

/** One command for each call, as in \@keyv/redis, but on the connection of the other lines. */
function keyvStoreOf(redis: Redis): object {
  return {
    get: (key: string) => redis.get(key),
    set: (key: string, text: string, ttlMs: number) => redis.set(key, text, 'PX', ttlMs),
    delete: (key: string) => redis.del(key),
    clear: () => redis.flushdb(),
  }
}
