/** Each callback runs in the async context of the call that was given it, even while calls overlap. Times are virtual. */
import { AsyncLocalStorage } from 'node:async_hooks'
import { join, Lock, Once, Semaphore, type App } from 'conclave/recipes'
import { expressSessionStore, fastifyRateLimitStore, fastifySessionStore } from 'conclave/stores'
import { ensemble } from 'conclave/testing'
import session from 'express-session'
import { expect, onTestFinished, test } from 'vitest'

/** Makes one call for a tenant, whose callbacks call `note`. */
type Use = (note: () => void, tenant: string) => unknown

const tenants = ['acme', 'globex', 'initech', 'umbrella']

function untilAborted(note: () => void): (owner: { signal: AbortSignal }) => Promise<void> {
  return async ({ signal }) => {
    note()
    await new Promise((resolve) => signal.addEventListener('abort', resolve))
  }
}

/** Returns an update that counts, and calls `note`. */
function counting(note: () => void): (count?: number) => number {
  return (count = 0) => {
    note()
    return count + 1
  }
}

const uses: Record<string, (app: App) => Use | Promise<Use>> = {
  lock: (app) => (note) => app.lock('a', note),
  'lock, of free names': (app) => (note, tenant) => app.lock(tenant, note),
  'lock, of several names': (app) => (note, tenant) => app.lock(['a', tenant], note),
  'lock, reentrant': (app) => (note) =>
    app.lock('a', () => app.lock('a', note, { reentrant: true }), { reentrant: true }),
  tryLock: (app) => (note, tenant) => app.tryLock(tenant, note),
  tryLockAll: (app) => (note, tenant) => app.tryLockAll([tenant, `${tenant}/2`], note),
  readLock: (app) => (note) => app.readLock('a', note),
  tryReadLock: (app) => (note) => app.tryReadLock('a', note),
  semaphore: (app) => (note) => app.semaphore('a', 2, note),
  trySemaphore: (app) => (note) => app.trySemaphore('a', 4, note),
  once: (app) => (note, tenant) => app.once(tenant, note),
  'once, after a failure': (app) => (note) =>
    app
      .once('a', () => {
        note()
        throw new Error('the next caller runs it')
      })
      .catch(() => undefined),
  'map.update': (app) => (note, tenant) => app.map<number>('a').update(tenant, counting(note)),
  'map.update, of one key': (app) => (note) => app.map<number>('a').update('k', counting(note)),
  'value.update': async (app) => {
    const value = await app.value('a', { initial: 0, parse: Number })
    return (note) => value.update(counting(note))
  },
  'value.update, large': async (app) => {
    const value = await app.value('a', { initial: 0, parse: Number, large: true })
    return (note) => value.update(counting(note))
  },
  'Lock.run': async (app) => {
    const lock = new Lock(await app.session(), '/a')
    return (note) => lock.run(note)
  },
  'Semaphore.run': async (app) => {
    const semaphore = new Semaphore(await app.session(), '/a', 2)
    return (note) => semaphore.run(note)
  },
  'Once.run': async (app) => {
    const own = await app.session()
    return (note, tenant) => new Once(own, `/${tenant}`).run(note)
  },
  eachSession: (app) => (note, tenant) =>
    app.eachSession(tenant, (_, signal) => untilAborted(note)({ signal })),
  lead: (app) => (note, tenant) => app.lead(tenant, untilAborted(note)),
  partitions: (app) => (note, tenant) => app.partitions(tenant, { count: 2 }, untilAborted(note)),
  schedule: (app) => (note, tenant) => app.schedule(tenant, '* * * * * *', note),
  schedules: (app) => (note, tenant) => app.schedules(tenant, note).set('a', '* * * * * *'),
  'the store for express-session': (app) => {
    const store = expressSessionStore(session, app, 'a')
    return (note, id) => store.set(id, { cookie: new session.Cookie() }, () => store.get(id, note))
  },
  'the store for @fastify/session': (app) => {
    const store = fastifySessionStore(app, 'a')
    return (note, id) => store.set(id, {}, () => store.destroy(id, note))
  },
  'the store for @fastify/rate-limit': (app) => {
    const store = new (fastifyRateLimitStore(app, 'a', { exact: true }))({})
    return (note) => store.incr('k', note, 1_000, 10)
  },
}

test.each(Object.keys(uses))('%s calls back in the context of its caller', async (name) => {
  const context = new AsyncLocalStorage<string>()
  onTestFinished(() => context.disable())
  await using group = await ensemble({ peers: 1 })
  await using app = await join(group.peer(1), '/shop', { clock: group.clock })
  const use = await uses[name]!(app)
  const seen = new Set<string>()
  const call = (tenant: string): unknown =>
    use(() => void seen.add(`${tenant} in ${context.getStore()}`), tenant)
  await Promise.all(tenants.map(async (tenant) => context.run(tenant, call, tenant)))
  await group.advance(5_000)

  expect([...seen].sort()).toEqual(tenants.map((tenant) => `${tenant} in ${tenant}`))
})
