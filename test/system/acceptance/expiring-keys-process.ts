/** A service with a peer, a map and limiters, for expiring-keys.ts. */
import { open, type OpenOptions } from 'conclave'
import { join } from 'conclave/recipes'
import { answerRequests, tell } from '../../support/processes/ipc.ts'
import { nowMs, sleep } from '../../support/processes/waiting.ts'

export type KeysRequest =
  /** Writes so many new keys that expire. */
  | { readonly type: 'fill'; readonly into: 'map' | 'limiter'; readonly count: number }
  /** Asks for more than a limit allows, and takes a lock meanwhile. */
  | { readonly type: 'flood'; readonly forMs: number }
  | { readonly type: 'count-keys' }
  /** Not during a large sweep, which would overrun its count of znodes. */
  | { readonly type: 'report' }

export interface Flooded {
  readonly allowedCount: number
  readonly refusedCount: number
  readonly lockMs: readonly number[]
}

export interface KeysReport {
  readonly znodeCount: number
  /** Of the application's thread, after a collection. The peer's thread is only part of `rssMib`. */
  readonly heapMib: number
  readonly rssMib: number
  readonly epoch: number
  readonly zxid: number
  /** The number of times that its session was suspended, or has ended. */
  readonly lossCount: number
  readonly errors: readonly string[]
}

const callerCount = 500
const peer = await open(JSON.parse(process.argv[2] ?? '{}') as OpenOptions)
const errors: string[] = []
const app = await join(peer, '/acceptance', { onError: (error) => errors.push(String(error)) })
const session = await app.session()
let lossCount = 0
session.on('state', (state) => (lossCount += state === 'connected' ? 0 : 1))
const map = app.map('codes', { ttlMs: 5_000, maxKeys: 1e6, maxBytes: 2 ** 30 })
const limiter = app.limiter('visitors', { limit: 10, perMs: 5_000, maxKeys: 1e6 })
const strict = app.limiter('strict', { limit: 100, perMs: 3_600_000 })
let lastKey = 0

async function inCallers(caller: () => Promise<void>): Promise<void> {
  await Promise.all(Array.from({ length: callerCount }, caller))
}

function fill(into: 'map' | 'limiter', count: number): Promise<void> {
  const end = lastKey + count
  return inCallers(async () => {
    while (lastKey < end) {
      const key = `${peer.id}-${(lastKey += 1)}`
      await (into === 'map' ? map.set(key, key.padEnd(100)) : limiter.take(key))
    }
  })
}

async function flood(forMs: number): Promise<Flooded> {
  const untilMs = nowMs() + forMs
  const flooded = { allowedCount: 0, refusedCount: 0, lockMs: [] as number[] }
  const lock = async (): Promise<void> => {
    for (let beganMs = nowMs(); beganMs < untilMs; beganMs = nowMs()) {
      await app.lock(`of-${peer.id}`, () => flooded.lockMs.push(nowMs() - beganMs))
      await sleep(20)
    }
  }
  const ask = async (): Promise<void> => {
    while (nowMs() < untilMs) {
      flooded[(await strict.take('attacker')).isAllowed ? 'allowedCount' : 'refusedCount'] += 1
    }
  }
  await Promise.all([lock(), inCallers(ask)])
  return flooded
}

async function countKeys(): Promise<number> {
  await session.sync()
  return (await app.stores()).reduce((sum, one) => sum + (one.keyCount ?? 0), 0)
}

async function report(): Promise<KeysReport> {
  const zxid = await session.sync()
  const znodeCount = await session.countDescendants('/acceptance')
  globalThis.gc?.()
  const { heapUsed, rss } = process.memoryUsage()
  const memory = { heapMib: heapUsed / 2 ** 20, rssMib: rss / 2 ** 20 }
  return { znodeCount, ...memory, epoch: peer.status().epoch, zxid, lossCount, errors }
}

answerRequests((request: KeysRequest) => {
  if (request.type === 'fill') return fill(request.into, request.count)
  if (request.type === 'count-keys') return countKeys()
  return request.type === 'flood' ? flood(request.forMs) : report()
})
tell('ready')
