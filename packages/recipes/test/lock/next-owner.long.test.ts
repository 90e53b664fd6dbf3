/** A new owner sees all that was acknowledged before its predecessor's release. The workload `visibility` adds faults. */
import { join, Lock, type App } from 'conclave/recipes'
import { ensemble, type TestEnsemble } from '@conclave/testing'
import { expect, test } from 'vitest'

function replicasOf(group: TestEnsemble): Promise<[App, App]> {
  const appAt = (id: number): Promise<App> => join(group.peer(id), '/shop', { clock: group.clock })
  return Promise.all([appAt(1), appAt(2)])
}

test('callers of one process lose no update that they write through another', async () => {
  await using group = await ensemble()
  const [front, back] = await replicasOf(group)
  const seen = await front.value('sold', { initial: 0 })
  const stored = await back.value('sold', { initial: 0 })
  const sell = (next = seen.current + 1): Promise<number> => stored.update(() => next)
  await Promise.all(Array.from({ length: 20 }, () => front.lock('sold', () => sell())))

  expect(stored.current).toBe(20)
})

type Own = (app: App, fn: () => void) => unknown

test.each<[string, Own]>([
  ['a free lock', (app, fn) => app.lock('a', fn)],
  ['a handle', (app, fn) => app.acquire('a').then((held) => (fn(), held.release()))],
  ['a permit', (app, fn) => app.semaphore('a', 2, fn)],
  ['once', (app, fn) => app.once('a', fn)],
  ['a leadership', (app, fn) => app.lead('a', fn)],
  ['a partition', (app, fn) => app.partitions('a', { count: 1 }, async () => fn())],
  ['a run', (app, fn) => app.schedule('a', { everyMs: 1_000 }, fn)],
  ['a barrier', (app, fn) => app.barrier('a', 1).then(fn)],
])('%s begins only when the values of its new session are read', async (_, own) => {
  await using group = await ensemble({ peers: 1 })
  const { clock } = group
  let delayMs = 0
  const open = async () => {
    const session = await group.peer(1).session()
    const scan = session.scan.bind(session)
    // The reading of the value takes longer than the grant.
    session.scan = ((path, options) =>
      (async function* () {
        if (path.includes('values')) await clock.sleep(delayMs)
        yield* scan(path, options)
      })()) as typeof scan
    return session
  }
  const app = await join(open, '/shop', { clock, onError: () => undefined })
  const value = await app.value('sold', { initial: 0 })
  const other = await join(group.peer(1), '/shop', { clock })
  delayMs = 2_000
  await group.expireSession(await app.session())
  await (await other.value('sold', { initial: 0 })).update(() => 1)
  let seen: number | undefined
  own(app, () => void (seen ??= value.current))
  await group.until(() => seen !== undefined)

  expect(seen).toBe(1)
})

test('a lock begins only when a cache has taken in a backlog of changes', async () => {
  await using group = await ensemble({ peers: 1 })
  const app = await join(group.peer(1), '/shop', { clock: group.clock })
  const other = await group.peer(1).session()
  await other.create('/orders')
  const cache = await app.cache('/orders')
  await app.lock('a', () => undefined)
  await new Lock(other, '/shop/locks/a', { clock: group.clock }).acquire()
  const size = app.lock('a', () => cache.znodes.size)
  await group.advance(10)
  const txn = other.txn()
  for (let order = 0; order < 500; order += 1) txn.create(`/orders/${order}`)

  // Both writes are committed together, so the events and the grant arrive in one step.
  await Promise.all([txn.commit().catch(() => undefined), other.close()])
  expect(await size).toBe(501)
})

test('a lock does not wait for the first reading of a cache, which then has all earlier writes', async () => {
  await using group = await ensemble({ peers: 1 })
  const { clock } = group
  const app = await join(group.peer(1), '/shop', { clock })
  const session = await app.session()
  await session.create('/orders')
  const scan = session.scan.bind(session)
  session.scan = ((path, options) =>
    (async function* () {
      yield* scan(path, options)
      await clock.sleep(5_000)
    })()) as typeof scan
  const loading = app.cache('/orders')
  await group.advance(100)
  const txn = session.txn()
  for (let order = 0; order < 500; order += 1) txn.create(`/orders/${order}`)
  await txn.commit()

  expect(await app.lock('a', async () => (await loading).znodes.size, { timeoutMs: 100 })).toBe(501)
})
