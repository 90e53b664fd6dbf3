/** A replica of reads.ts and writes.ts. It makes the same calls on its own map and session store, on Redis, or on a table. */
import { setImmediate, setTimeout as sleep } from 'node:timers/promises'
import type { ReplicaOptions } from 'conclave'
import { join } from 'conclave/recipes'
import { fastifySessionStore } from 'conclave/stores'
import { Redis } from 'ioredis'
import { Pool } from 'pg'
import { answerRequests, tell } from '../test/support/processes/ipc.ts'
import { redisSessionStore } from './compare/recipes/redis-sessions.ts'
import { routeCallsOf } from './compare/recipes/route-calls.ts'

/** With a port, the call goes to that Redis, and with a URL to that database. */
export interface Work {
  readonly call: 'get' | 'set' | 'lock' | 'route-session' | 'route-rolling'
  /** The number of keys from which each call draws one. */
  readonly keyCount: number
  readonly redisPort?: number | undefined
  readonly databaseUrl?: string
}

export type CallsRequest =
  | { readonly type: 'status' | 'memory' }
  | ({ readonly type: 'fill' } & Omit<Work, 'call'>)
  /** Answers with the time of each call, in ms. */
  | ({ readonly type: 'timed'; readonly count: number; readonly pauseMs: number } & Work)
  /** Answers with the calls per second. */
  | ({ readonly type: 'rate'; readonly callerCount: number; readonly forMs: number } & Work)
  /** Makes 100 calls a second until `end`, which answers with their times. */
  | ({ readonly type: 'begin' } & Work)
  | { readonly type: 'end' }

interface Store {
  get(key: string): Promise<unknown>
  set(key: string, value: string): Promise<unknown>
  readonly routes: ReturnType<typeof routeCallsOf>
}

const options = JSON.parse(process.argv[2] ?? '') as ReplicaOptions
const app = await join(options, '/shop', { closeOnSignals: true })
const value = 'x'.repeat(100)
const map = app.map<string>('prices', { maxKeys: 200_000 })
const own: Store = {
  get: (key) => map.get(key),
  set: (key, text) => map.set(key, text),
  routes: routeCallsOf(() => ({ limits: {}, sessions: fastifySessionStore(app, 'sessions') })),
}
let onRedis: Store | undefined
let pool: Pool | undefined
let background: { isOver: boolean; times: Promise<number[]> } | undefined

function storeOf(redisPort: number | undefined): Store {
  if (redisPort === undefined) return own
  if (onRedis !== undefined) return onRedis
  const redis = new Redis(redisPort, '127.0.0.1').on('error', () => undefined)
  const routes = routeCallsOf(() => ({ limits: {}, sessions: redisSessionStore(redis) }))
  return (onRedis = {
    get: (key) => redis.get(key),
    set: (key, text) => redis.set(key, text),
    routes,
  })
}

/** Stores a session as connect-pg-simple does. */
function upsert(connectionString: string, key: string): Promise<unknown> {
  pool ??= new Pool({ connectionString, max: 10 }).on('error', () => undefined)
  return pool.query(
    'INSERT INTO session VALUES ($1, $2, now()) ON CONFLICT (sid) DO UPDATE SET sess = $2, expire = now()',
    [key, JSON.stringify(value)],
  )
}

/** Writes go to other keys than reads, and each caller has its own lock. */
function callOf({
  call,
  keyCount,
  redisPort,
  databaseUrl,
}: Work): (caller: number) => Promise<unknown> {
  const store = storeOf(redisPort)
  const draw = (): number => Math.floor(Math.random() * keyCount)
  if (call === 'lock') return (caller) => app.lock(`order-${caller}`, () => undefined)
  if (databaseUrl !== undefined) return () => upsert(databaseUrl, `other-${draw()}`)
  if (call === 'set') return () => store.set(`other-${draw()}`, value)
  if (call !== 'get') return async () => store.routes[call]?.('', 0)
  return async () => {
    if ((await store.get(`key-${draw()}`)) !== value) throw new Error('a read has missed its key')
  }
}

async function timesOf(work: Work, pauseMs: number, isOver: (count: number) => boolean) {
  const [call, timesMs] = [callOf(work), [] as number[]]
  while (!isOver(timesMs.length)) {
    if (pauseMs > 0) await sleep(pauseMs)
    const fromMs = performance.now()
    await call(0)
    timesMs.push(performance.now() - fromMs)
  }
  return timesMs
}

async function rateOf(work: Work, callerCount: number, forMs: number): Promise<number[]> {
  const [call, fromMs] = [callOf(work), performance.now()]
  const waits = work.call === 'set' || work.call === 'lock'
  let count = 0
  const caller = async (_: unknown, at: number): Promise<void> => {
    while (performance.now() < fromMs + forMs) {
      await call(at)
      // As between requests. Otherwise reads that need no I/O would block the event loop.
      if ((count += 1) % 10 === 0 && !waits) await setImmediate()
    }
  }
  await Promise.all(Array.from({ length: callerCount }, caller))
  return [(1_000 * count) / (performance.now() - fromMs)]
}

async function fill(store: Store, keyCount: number): Promise<void> {
  for (let first = 0; first < keyCount; first += 1_000) {
    const length = Math.min(1_000, keyCount - first)
    await Promise.all(Array.from({ length }, (_, at) => store.set(`key-${first + at}`, value)))
  }
}

answerRequests(async (request: CallsRequest) => {
  switch (request.type) {
    case 'status':
      return app.peer.status().peer
    case 'memory':
      return [process.memoryUsage.rss() / 2 ** 20]
    case 'fill':
      return fill(storeOf(request.redisPort), request.keyCount)
    case 'timed':
      return timesOf(request, request.pauseMs, (count) => count >= request.count)
    case 'rate':
      return rateOf(request, request.callerCount, request.forMs)
    case 'begin': {
      const begun = { isOver: false, times: Promise.resolve<number[]>([]) }
      begun.times = timesOf(request, 10, () => begun.isOver)
      background = begun
      return undefined
    }
    case 'end':
      if (background !== undefined) background.isOver = true
      return background?.times
  }
})
tell('ready')
