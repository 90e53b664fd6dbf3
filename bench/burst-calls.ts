/** The calls of an app that a request can make. `name` is that of the lock or the key, and `at` numbers the calls. */
import type { App } from 'conclave/recipes'

const nothing = (): void => undefined
const rate = { limit: 100, perMs: 60_000 }

export const burstCalls: Record<string, (app: App, name: string, at: number) => Promise<unknown>> =
  {
    lock: (app, name) => app.lock(name, nothing),
    'lock of two': (app, name) => app.lock([name, `${name}/b`], nothing),
    acquire: async (app, name) => (await app.acquire(name)).release(),
    tryLock: (app, name) => app.tryLock(name, nothing),
    readLock: (app, name) => app.readLock(name, nothing),
    tryReadLock: (app, name) => app.tryReadLock(name, nothing),
    semaphore: (app, name) => app.semaphore(name, 10, nothing),
    trySemaphore: (app, name) => app.trySemaphore(name, 10, nothing),
    holder: (app, name) => app.holder(name),
    forceRelease: (app, name) => app.forceRelease(name),
    leader: (app, name) => app.leader(name),
    members: (app) => app.members(),
    once: (app, name) => app.once(name, nothing),
    onceRecord: (app, name) => app.onceRecord(name),
    barrier: (app, name) => app.barrier(name, 1),
    durable: (app, name, at) => app.durable(() => app.map('keys').set(name, at)),
    'counter.add': (app, name) => app.counter(name).add(1),
    'map.set': (app, name, at) => app.map('keys').set(name, at),
    'map.get': (app, name) => app.map('keys').get(name),
    'map.increment': (app, name) => app.map('keys').increment(name),
    'limiter.take': (app, name) => app.limiter('takes', rate).take(name),
    'take with exact: false': (app, name) =>
      app.limiter('takes', { ...rate, exact: false }).take(name),
    'topic.publish': (app, name, at) => app.topic(name).publish(at),
    'channels.publish': (app, name, at) => app.channels('events').publish(name, at),
    'direct publish': (app, name, at) => app.channels('events', { direct: true }).publish(name, at),
    'schedules.set': (app, name) => app.schedules('reports').set(name, '0 3 * * *'),
  }
