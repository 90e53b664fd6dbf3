/** A replica of sessions.ts, which times the calls of a store with `read: 'local'`, and those of Redis. */
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import type { ReplicaOptions } from 'conclave'
import { join } from 'conclave/recipes'
import { expressSessionStore } from 'conclave/stores'
import session from 'express-session'
import { Redis } from 'ioredis'
import { answerRequests, tell } from '../test/support/processes/ipc.ts'

export type TimedRequest =
  | { readonly type: 'status' }
  /** Each of these answers with the times of its calls, in ms. */
  | { readonly type: 'saves' | 'reads'; readonly count: number }
  | { readonly type: 'redis-reads'; readonly count: number; readonly port: number }

const app = await join(JSON.parse(process.argv[2] ?? '') as ReplicaOptions, '/shop')
const store = expressSessionStore(session, app, 'sessions', { read: 'local', hashKeys: true })
const [get, set] = [promisify(store.get.bind(store)), promisify(store.set.bind(store))]
const id = `session-${process.pid}`
const expires = new Date(Date.now() + 86_400_000)
const first = { cookie: { originalMaxAge: 86_400_000, expires }, user: 'ada' }
await set(id, first)
let redis: Redis | undefined

/** Times `call`, which gets the result of `prepare`. */
async function timesOf<T>(
  count: number,
  prepare: () => Promise<T>,
  call: (prepared: T) => Promise<unknown>,
): Promise<number[]> {
  const timesMs: number[] = []
  while (timesMs.length < count) {
    const prepared = await prepare()
    const fromMs = performance.now()
    await call(prepared)
    timesMs.push(performance.now() - fromMs)
  }
  return timesMs
}

answerRequests(async (request: TimedRequest) => {
  const pace = (): Promise<void> => sleep(10)
  switch (request.type) {
    case 'status':
      return app.peer.status().peer
    case 'saves':
      return timesOf(
        request.count,
        () => get(id),
        (loaded) => set(id, Object.assign(loaded ?? first, { token: Math.random() })),
      )
    case 'reads':
      return timesOf(request.count, pace, () => get(id))
    case 'redis-reads': {
      const client = (redis ??= new Redis(request.port, '127.0.0.1').on('error', () => undefined))
      await client.set(id, JSON.stringify(first))
      return timesOf(request.count, pace, () =>
        client.get(id).then((text) => JSON.parse(text ?? '') as unknown),
      )
    }
  }
})
tell('ready')
