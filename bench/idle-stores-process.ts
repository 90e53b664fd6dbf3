/** One replica of idle-stores.ts. Its argument has the options of its peer. */
import { randomBytes } from 'node:crypto'
import type { OpenOptions } from 'conclave'
import { join } from 'conclave/recipes'
import { expressSessionStore, type AwaitableSessionStore } from 'conclave/stores'
import session from 'express-session'
import { answerRequests, tell } from '../test/support/processes/ipc.ts'

export type IdleRequest =
  | { readonly type: 'leads' | 'cpu' | 'length' }
  | { readonly type: 'fill'; readonly count: number; readonly isExpiring: boolean }

export interface Counted {
  readonly length: number
  readonly cpuMs: number
  readonly addedMib: number
}

const dayMs = 86_400_000
const app = await join(JSON.parse(process.argv[2] ?? '') as OpenOptions, '/shop')
const options = { maxKeys: 1_000_000, maxBytes: 2 ** 30, timeoutMs: 600_000 }
const store = expressSessionStore(
  session,
  app,
  'sessions',
  options,
) as AwaitableSessionStore<object> & session.Store
let storedCount = 0

function cpuMs(): number {
  const { user, system } = process.cpuUsage()
  return (user + system) / 1_000
}

async function fill(count: number, isExpiring: boolean): Promise<void> {
  const caller = async (): Promise<void> => {
    while (storedCount < count) {
      storedCount += 1
      const expires = new Date(Date.now() + dayMs * (isExpiring ? Math.random() : 1))
      const text = randomBytes(747).toString('base64url')
      await store.set(text.slice(0, 32), { cookie: { expires }, data: text.slice(32) })
    }
  }
  await Promise.all(Array.from({ length: 500 }, caller))
}

async function measureLength(): Promise<Counted> {
  const [before, beforeMs] = [process.memoryUsage.rss(), cpuMs()]
  let peak = before
  const sample = (): number => (peak = Math.max(peak, process.memoryUsage.rss()))
  const timer = setInterval(sample, 10)
  const length = await store.length()
  clearInterval(timer)
  return { length, cpuMs: cpuMs() - beforeMs, addedMib: (sample() - before) / 2 ** 20 }
}

// The sweeper of an unused store pauses for longer and longer, which would flatter the result.
setInterval(() => void store.get('nobody'), 5_000)
answerRequests((request: IdleRequest) => {
  if (request.type === 'fill') return fill(request.count, request.isExpiring)
  if (request.type === 'length') return measureLength()
  return request.type === 'cpu' ? cpuMs() : app.peer.status().peer?.role === 'leader'
})
tell('ready')
