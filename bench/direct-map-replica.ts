/** A replica of direct-maps.ts. It makes the same calls on a direct map and on Redis. */
import { randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import type { ReplicaOptions } from 'conclave'
import { join } from 'conclave/recipes'
import { Redis } from 'ioredis'
import { answerRequests, tell } from '../test/support/processes/ipc.ts'

/** Calls for `count` keys that begin with `prefix`, one after the other. With a port, they go to that Redis. */
export interface Calls {
  readonly prefix: string
  readonly count: number
  readonly valueBytes: number
  /** The pause before each call. */
  readonly pauseMs?: number
  readonly redisPort?: number | undefined
}

export type DirectMapRequest =
  | { readonly type: 'status' }
  /** Answers with the time of each call, in ms. */
  | ({ readonly type: 'set' | 'get' } & Calls)
  /** Writes so much with 16 callers. Answers with the resident memory in bytes: before, at most, and afterwards. */
  | { readonly type: 'flood'; readonly totalBytes: number; readonly valueBytes: number }

interface Store {
  get(key: string): Promise<string | null | undefined>
  set(key: string, value: string): Promise<unknown>
}

const app = await join(JSON.parse(process.argv[2] ?? '') as ReplicaOptions, '/shop')
const map = app.map<string>('pages', { direct: true })
let redis: Redis | undefined

/** Random, so that no compression flatters the WAL. */
const textOf = (bytes: number): string => randomBytes(bytes / 2).toString('hex')

function storeOf(redisPort: number | undefined): Store {
  if (redisPort === undefined) return map
  return (redis ??= new Redis(redisPort, '127.0.0.1').on('error', () => undefined))
}

async function timesOf(call: 'get' | 'set', calls: Calls): Promise<number[]> {
  const [store, value, timesMs] = [
    storeOf(calls.redisPort),
    textOf(calls.valueBytes),
    [] as number[],
  ]
  for (let at = 0; at < calls.count; at += 1) {
    if (calls.pauseMs) await sleep(calls.pauseMs)
    const [key, fromMs] = [`${calls.prefix}-${at}`, performance.now()]
    if (call === 'set') await store.set(key, value)
    else if ((await store.get(key))?.length !== value.length) throw new Error(`${key} is a miss`)
    timesMs.push(performance.now() - fromMs)
  }
  return timesMs
}

async function flood(totalBytes: number, valueBytes: number): Promise<number[]> {
  const [value, idleBytes] = [textOf(valueBytes), process.memoryUsage.rss()]
  let [count, peakBytes] = [0, idleBytes]
  const caller = async (): Promise<void> => {
    while (count * valueBytes < totalBytes) {
      if ((count += 1) % 16 === 0) peakBytes = Math.max(peakBytes, process.memoryUsage.rss())
      await map.set(`flood-${count}`, value)
    }
  }
  await Promise.all(Array.from({ length: 16 }, caller))
  return [idleBytes, peakBytes, process.memoryUsage.rss()]
}

answerRequests((request: DirectMapRequest) => {
  if (request.type === 'status') return app.peer.status().peer
  if (request.type === 'flood') return flood(request.totalBytes, request.valueBytes)
  return timesOf(request.type, request)
})
tell('ready')
