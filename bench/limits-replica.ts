/** A replica of limits.ts. It takes from a limiter with `exact: false`, or counts on Redis. */
import { setImmediate, setTimeout as sleep } from 'node:timers/promises'
import type { ReplicaOptions } from 'conclave'
import { join } from 'conclave/recipes'
import { Redis } from 'ioredis'
import { answerRequests, tell } from '../test/support/processes/ipc.ts'
import { callFor } from './by-turns.ts'
import { countScript } from './compare/recipes/limit-calls.ts'

/** With a port, the takes go to that Redis. */
interface Target {
  readonly limit: number
  readonly redisPort?: number | undefined
}

export type LimitsRequest =
  | { readonly type: 'status' | 'zxid' }
  /** Answers with the number of allowed takes. */
  | ({ readonly type: 'burst'; readonly key: string; readonly count: number } & Target)
  /** Takes once from new keys, and answers with the times in ms. */
  | ({ readonly type: 'timed'; readonly count: number; readonly pauseMs: number } & Target)
  /** Takes from 10,000 keys with 32 callers, and answers with the calls per second. */
  | ({ readonly type: 'rate'; readonly forMs: number } & Target)

const perMs = 60_000
const app = await join(JSON.parse(process.argv[2] ?? '') as ReplicaOptions, '/shop', {
  closeOnSignals: true,
})
const limiterOf = (limit: number) => app.limiter('requests', { limit, perMs, exact: false })
let redis: { readonly client: Redis; readonly script: string } | undefined
let keyCount = 0

async function takeOf({ limit, redisPort }: Target): Promise<(key: string) => Promise<boolean>> {
  const limiter = limiterOf(limit)
  if (redisPort === undefined) return async (key) => (await limiter.take(key)).isAllowed
  if (redis === undefined) {
    const client = new Redis(redisPort, '127.0.0.1').on('error', () => undefined)
    redis = { client, script: String(await client.script('LOAD', countScript)) }
  }
  const { client, script } = redis
  return async (key) => ((await client.evalsha(script, 1, key)) as [number])[0] <= limit
}

async function timesOf(target: Target, count: number, pauseMs: number): Promise<number[]> {
  const [take, timesMs] = [await takeOf(target), [] as number[]]
  while (timesMs.length < count) {
    if (pauseMs > 0) await sleep(pauseMs)
    const fromMs = performance.now()
    await take(`${process.pid}-${(keyCount += 1)}`)
    timesMs.push(performance.now() - fromMs)
  }
  return timesMs
}

async function rateOf(target: Target, forMs: number): Promise<number> {
  const take = await takeOf(target)
  const count = await callFor(forMs, 32, async () => {
    const number = (keyCount += 1)
    if (!(await take(`key-${number % 10_000}`))) throw new Error('a take was refused')
    // As between requests. Otherwise takes that need no I/O would block the event loop.
    if (number % 10 === 0) await setImmediate()
  })
  return (1_000 * count) / forMs
}

answerRequests(async (request: LimitsRequest) => {
  switch (request.type) {
    case 'status':
      return app.peer.status().peer
    case 'zxid':
      return (await app.session()).sync()
    case 'burst': {
      const take = await takeOf(request)
      const takes = Array.from({ length: request.count }, () => take(request.key))
      return (await Promise.all(takes)).filter(Boolean).length
    }
    case 'timed':
      return timesOf(request, request.count, request.pauseMs)
    case 'rate':
      return rateOf(request, request.forMs)
  }
})
limiterOf(1)
  .ready({ timeoutMs: Infinity })
  .then(() => tell('ready'), console.error)
