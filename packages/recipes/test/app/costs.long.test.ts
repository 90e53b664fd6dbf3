/** How many requests the recipes send. Counted in the history of the test kit, so no time is measured. */
import { join, Lock, ReadWriteLock, type App } from 'conclave/recipes'
import { ensemble, type TestEnsemble } from '@conclave/testing'
import { describe, expect, test } from 'vitest'
import { keepZnodes } from '../members-of.ts'

const writeTypes = ['create', 'set', 'delete', 'transaction']

function appOf(group: TestEnsemble, id = 1): Promise<App> {
  return join(group.peer(id), '/shop', { clock: group.clock })
}

/** Returns the writes of `act`, and its work: calls, and names that they read. */
async function costOf(
  group: TestEnsemble,
  act: () => Promise<unknown>,
): Promise<{ writes: number; work: number }> {
  const before = group.history.length
  await act()
  const cost = { writes: 0, work: 0 }
  for (const entry of group.history.slice(before)) {
    const { operation, result } = entry as { operation?: { type: string }; result?: object }
    if (writeTypes.includes(operation?.type ?? '')) cost.writes += 1
    cost.work += 1 + ((result as { names?: unknown[] } | undefined)?.names?.length ?? 0)
  }
  return cost
}

function times<T>(length: number, act: (index: number) => Promise<T>): Promise<T[]> {
  return Promise.all(Array.from({ length }, (_, index) => act(index)))
}

describe('without contention', () => {
  test.each<[string, number, string, (app: App, name: string) => Promise<unknown>]>([
    ['lock', 0, 'locks', (app, name) => app.lock(name, () => 1)],
    ['tryLock', 0, 'locks', (app, name) => app.tryLock(name, () => 1)],
    ['readLock', 0, 'locks', (app, name) => app.readLock(name, () => 1)],
    ['semaphore', 2, 'semaphores', (app, name) => app.semaphore(name, 3, () => 1)],
  ])('%s takes %i writes, and leaves nothing behind', async (_name, count, folder, use) => {
    await using group = await ensemble({ peers: 1 })
    const app = await appOf(group)
    await use(app, 'first')
    const before = group.peer(1).lastApplied
    await use(app, 'new')
    await use(app, 'new')

    expect(group.peer(1).lastApplied - before).toBe(2 * count)
    expect(await (await app.session()).children(`/shop/${folder}`)).toEqual([])
  })

  test('once takes two writes, and none if it is done', async () => {
    await using group = await ensemble({ peers: 1 })
    const app = await appOf(group)
    await app.once('first', () => 1)

    expect((await costOf(group, () => app.once('new', () => 1))).writes).toBe(2)
    expect((await costOf(group, () => app.once('new', () => 1))).writes).toBe(0)
    expect(await (await app.session()).children('/shop/once/new')).toEqual([])
  })

  test('a lock at a znode of the application keeps it, and takes two writes from its second use', async () => {
    await using group = await ensemble({ peers: 1 })
    const session = await group.peer(1).session()
    await session.create('/mine')
    const use = (): Promise<number> => new Lock(session, '/mine').run(() => 1)
    await use()

    expect((await costOf(group, use)).writes).toBe(2)
    expect(await session.exists('/mine')).toBeDefined()
  })
})

test('a once that is cancelled without a quorum leaves the key to the next call', async () => {
  await using group = await ensemble()
  const app = await appOf(group)
  await app.once('first', () => 1)
  group.partition([1])
  const cancelled = app.once('key', () => 'cancelled', { timeoutMs: 100 })
  await expect(cancelled).rejects.toMatchObject({ code: 'TIMEOUT' })
  group.heal()
  await group.advance(2_000)

  expect(await app.once('key', () => 'next', { interrupted: 'skip' })).toBe('next')
})

test.each(['entries', 'znodes'])(
  'callers of one process get a lock in their order, whoever has it: %s',
  async (kind) => {
    await using group = await ensemble()
    if (kind === 'znodes') await keepZnodes(group)
    const [app, other] = [await appOf(group), await appOf(group, 2)]
    for (const isHeld of [false, true]) {
      const held = isHeld ? await other.acquire('held') : undefined
      const order: number[] = []
      const all = times(5, (index) => app.lock(isHeld ? 'held' : 'free', () => order.push(index)))
      await group.advance(50)
      await held?.release()
      await all

      expect(order).toEqual([0, 1, 2, 3, 4])
    }
  },
)

describe('eight times the waiters are at most twelve times the work', () => {
  test.each<[string, (apps: App[], name: string, count: number) => Promise<unknown>]>([
    ['lock', (apps, name, count) => times(count, (at) => apps[at % 2]!.lock(name, () => 1))],
    [
      'semaphore',
      (apps, name, count) => times(count, (at) => apps[at % 2]!.semaphore(name, 3, () => 1)),
    ],
    [
      'a once whose function fails',
      ([app], name, count) =>
        times(count, () => app!.once(name, () => Promise.reject(new Error('down'))).catch(() => 0)),
    ],
    [
      'a once that skips, and whose function fails',
      ([app], name, count) =>
        times(count, () =>
          app!
            .once(name, () => Promise.reject(new Error('down')), { others: 'skip' })
            .catch(() => 0),
        ),
    ],
    ['barrier', ([app], name, count) => times(count, () => app!.barrier(name, 2))],
    [
      'waiters that give up',
      async ([app, other], name, count) => {
        const held = await other!.acquire(name)
        await times(count, () => app!.lock(name, () => 1, { timeoutMs: 500 }).catch(() => 0))
        await held.release()
      },
    ],
    [
      'readers behind a writer',
      async ([app], name, count) => {
        const lock = new ReadWriteLock(await app!.session(), `/${name}`)
        await lock.write.run(() => 1)
        await times(count, (at) => (at === 0 ? lock.write : lock.read).run(() => 1))
      },
    ],
  ])('%s', async (_name, wait) => {
    await using group = await ensemble({ peers: 1 })
    const apps = [await appOf(group), await appOf(group)]
    const few = await costOf(group, () => wait(apps, 'few', 30))
    const many = await costOf(group, () => wait(apps, 'many', 240))

    expect(many.work).toBeLessThan(12 * few.work)
  })
})

test('additions to a counter share a write, also through new objects', async () => {
  await using group = await ensemble({ peers: 1 })
  const app = await appOf(group)
  for (let round = 0; round < 3; round += 1) await app.counter('orders').add()
  const { writes } = await costOf(group, () => times(64, () => app.counter('orders').add()))
  const { data } = await (await app.session()).get('/shop/counters/orders/writers')

  expect(writes).toBe(1)
  expect(await app.counter('orders').get()).toBe(67)
  expect(new TextDecoder().decode(data).split('\n')).toHaveLength(1)
})

test('a semaphore takes another size as soon as nobody uses it', async () => {
  await using group = await ensemble({ peers: 1 })
  const app = await appOf(group)
  await times(4, () => app.semaphore('exports', 2, () => 1))

  expect(await times(3, () => app.semaphore('exports', 4, () => 1))).toEqual([1, 1, 1])
})

test('a slow updater of a map lists the other writers only after one has come', async () => {
  await using group = await ensemble({ peers: 1 })
  const [one, other] = [await appOf(group), await appOf(group)].map((app) =>
    app.map('m', { maxKeys: 3 }),
  )
  const listingCountOf = async (key: string): Promise<number> => {
    const before = group.history.length
    await one!.update(key, () => 1)
    const calls = group.history.slice(before) as { operation?: { type: string } }[]
    return calls.filter(({ operation }) => operation?.type === 'children').length
  }
  await one!.set('a', 1)
  expect(await listingCountOf('a')).toBe(0)
  await other!.set('b', 1)
  expect([await listingCountOf('a'), await listingCountOf('a')]).toEqual([1, 0])

  await other!.set('c', 1)
  await expect(one!.set('d', 1)).rejects.toMatchObject({ code: 'LIMIT_EXCEEDED' })
})
