/** Performs the steps of a `StoreUse` on the stores for Keyv, express-session and express-rate-limit. */
import { promisify } from 'node:util'
import { KeyvConclave } from 'conclave/keyv'
import type { App, Clock } from 'conclave/recipes'
import { expressRateLimitStore, expressSessionStore } from 'conclave/stores'
import session, { type SessionData } from 'express-session'
import type { Observer } from '../observer.ts'
import type { StoreCall, StoreName, StoreUse } from './program.ts'

/** `value` differs in each step. */
type Calls<Name extends StoreName> = Record<
  StoreCall<Name>,
  (key: string, value: number) => Promise<unknown>
>

/** So many that a `clear()` takes several transactions. */
const manyKeys = Array.from({ length: 300 }, (_, at) => `many-${at}`)
const [briefMs, longMs] = [2_000, 3_600_000]

const stores: { [Name in StoreName]: (app: App, clock: Clock) => Calls<Name> } = {
  keyv(app) {
    const store = new KeyvConclave(app, 'cache')
    return {
      set: (key, value) => store.set(key, String(value)),
      setBriefly: (key, value) => store.set(key, String(value), briefMs),
      get: (key) => store.get(key),
      has: (key) => store.has(key),
      delete: (key) => store.delete(key),
      fill: async () => (await Promise.all(manyKeys.map((key) => store.set(key, 'x')))).length,
      clear: () => store.clear(),
      count: async () => (await store.getMany(manyKeys)).filter(Boolean).length,
    }
  },
  sessions(app, clock) {
    const store = expressSessionStore(session, app, 'sessions') as Required<session.Store>
    const [set, touch] = [promisify(store.set.bind(store)), promisify(store.touch.bind(store))]
    const dataOf = (value: number, ms: number): SessionData => {
      const cookie = { originalMaxAge: ms, maxAge: ms, expires: new Date(clock.now() + ms) }
      return { value, cookie } as unknown as SessionData
    }
    return {
      set: (key, value) => set(key, dataOf(value, longMs)),
      setBriefly: (key, value) => set(key, dataOf(value, briefMs)),
      get: async (key) =>
        Reflect.get((await promisify(store.get.bind(store))(key)) ?? {}, 'value') as unknown,
      touch: (key, value) => touch(key, dataOf(value, longMs)),
      delete: (key) => promisify(store.destroy.bind(store))(key),
      fill: async () =>
        (await Promise.all(manyKeys.map((key) => set(key, dataOf(0, longMs))))).length,
      clear: () => promisify(store.clear.bind(store))(),
      count: () => promisify(store.length.bind(store))(),
    }
  },
  limits(app) {
    const store = expressRateLimitStore(app, 'api', { exact: true })
    store.init({ limit: 3, windowMs: longMs })
    return {
      increment: async (key) => (await store.increment(key)).totalHits,
      decrement: (key) => store.decrement(key),
      get: async (key) => (await store.get(key))?.totalHits,
      delete: (key) => store.resetKey(key),
    }
  },
}

export async function useStores(
  { store, steps }: StoreUse,
  apps: readonly App[],
  observer: Observer,
): Promise<void> {
  const { clock } = observer.group
  const callsOf = apps.map((app) => stores[store](app, clock) as Calls<StoreName>)
  await observer.until(0)
  for (const [at, { process, calls, key, pauseMs }] of steps.entries()) {
    const running = calls.map((call, index) =>
      observer.observe(`step ${at}`, `${index} ${call}`, callsOf[process]![call](key, at)),
    )
    await running.at(-1)
    await clock.sleep(pauseMs)
  }
  await clock.sleep(3_000)
}
