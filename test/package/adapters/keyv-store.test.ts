/** What `conclave/keyv` reads after writes, refusals and outages. Times are virtual. */
import { CoordinationError } from 'conclave'
import { KeyvConclave, type KeyvOptions } from 'conclave/keyv'
import { join, SharedMap } from 'conclave/recipes'
import { ensemble, type TestEnsemble } from 'conclave/testing'
import { Keyv } from 'keyv'
import { expect, onTestFinished, test, vi } from 'vitest'

async function storeAt(
  group: TestEnsemble,
  id: number,
  options?: KeyvOptions,
): Promise<KeyvConclave> {
  const app = await join(group.peer(id), '/shop', { clock: group.clock, onError: () => undefined })
  return new KeyvConclave(app, 'cache', options)
}

test('every read at a peer that lags sees an acknowledged write, unless it is local', async () => {
  await using group = await ensemble()
  const { id } = group.peers.find(({ role }) => role === 'follower')!
  const writer = await storeAt(group, (id % 3) + 1)
  const [store, local] = [
    await storeAt(group, id, { timeoutMs: 30_000 }),
    await storeAt(group, id, { read: 'local' }),
  ]
  await group.advance(1_000)
  group.partition([id])
  await writer.set('k', 'v')
  expect(await local.get('k')).toBeUndefined()
  const reads = [
    store.get('k'),
    store.getMany(['none', 'k']),
    store.has('k'),
    store.iterator().next(),
  ]
  await group.advance(10)
  group.heal()

  expect(await Promise.all(reads)).toEqual([
    'v',
    [undefined, 'v'],
    true,
    { done: false, value: ['k', 'v'] },
  ])
})

test.each(['linearizable', 'local'] as const)(
  'a %s read sees the pending writes of its store',
  async (read) => {
    await using group = await ensemble({ peers: 1 })
    const store = await storeAt(group, 1, { read })

    expect(await Promise.all([store.set('k', 1), store.get('k')])).toEqual([true, 1])
    expect(await Promise.all([store.delete('k'), store.has('k')])).toEqual([true, false])
    const [, , cleared] = await Promise.all([store.set('k', 2), store.clear(), store.get('k')])
    expect(cleared).toBeUndefined()
    await Promise.all([store.clear(), store.set('k', 3)])
    expect(await store.get('k')).toBe(3)
  },
)

test('a refused value removes the old one, but not a later one', async () => {
  await using group = await ensemble({ peers: 1 })
  const store = await storeAt(group, 1, { maxBytes: 200 })
  const keyv = new Keyv({ store })
  const errors: unknown[] = []
  keyv.on('error', (error) => errors.push(error))
  for (const size of [300, 600_000]) {
    await keyv.set('k', 'old')
    expect([await keyv.set('k', 'x'.repeat(size)), await keyv.get('k')]).toEqual([false, undefined])
    await Promise.all([keyv.set('k', 'x'.repeat(size)), keyv.set('k', 'later')])
    expect(await keyv.get('k')).toBe('later')
  }

  expect(errors).toMatchObject(Array.from({ length: 4 }, () => ({ code: 'LIMIT_EXCEEDED' })))
})

test('a read behind a set that will be refused misses, instead of returning the old value', async () => {
  await using group = await ensemble({ peers: 1 })
  const store = await storeAt(group, 1, { maxBytes: 200 })
  for (const size of [300, 600_000]) {
    await store.set('k', 'old')
    const refused = store.set('k', 'x'.repeat(size)).catch(() => false)

    expect(await Promise.all([refused, store.get('k')])).toEqual([false, undefined])
  }
})

test('each call ends after timeoutMs, and Keyv emits its error once', async () => {
  await using group = await ensemble()
  const keyv = new Keyv({ store: await storeAt(group, 1, { timeoutMs: 200 }) })
  const errors: unknown[] = []
  keyv.on('error', (error) => errors.push(error))
  group.partition([1])
  const calls: (() => Promise<unknown>)[] = [
    () => keyv.get('k'),
    () => keyv.getMany(['a', 'b']),
    () => keyv.has('k'),
    () => keyv.hasMany(['a', 'b']),
    () => keyv.set('k', 1),
    () => keyv.delete('k'),
    () => keyv.clear(),
  ]
  for (const call of calls) {
    const beganMs = group.clock.now()
    await call().catch(() => undefined)

    expect(Math.round(group.clock.now() - beganMs)).toBe(200)
    expect(errors.splice(0)).toMatchObject([{ code: 'TIMEOUT' }])
  }
})

test('the store evicts like its map, and refuses bad options at once', async () => {
  await using group = await ensemble({ peers: 1 })
  const store = await storeAt(group, 1, { maxKeys: 1, evict: true })
  for (const key of ['a', 'b']) await store.set(key, 1)

  expect(await store.hasMany(['a', 'b'])).toEqual([false, true])
  await expect(storeAt(group, 1, { timeoutMs: -1 })).rejects.toThrow('timeoutMs')
  await expect(storeAt(group, 1, { read: 'fresh' as never })).rejects.toThrow('option read')
  await expect(storeAt(group, 1, { timeout: 1 } as never)).rejects.toThrow('timeoutMs')
})

test('a direct store shares values beyond 512 KiB, and a refused one removes the old one', async () => {
  await using group = await ensemble({ peers: 2 })
  const a = new Keyv({ store: await storeAt(group, 1, { direct: true, maxBytes: 1_000_000 }) })
  const b = new Keyv({ store: await storeAt(group, 2, { direct: true, maxBytes: 1_000_000 }) })
  const errors: unknown[] = []
  a.on('error', (error) => errors.push(error))
  const page = 'x'.repeat(720_000)
  expect([await a.set('k', page), (await b.get('k')) === page]).toEqual([true, true])

  expect([await a.set('k', page + page), await b.get('k')]).toEqual([false, undefined])
  expect(errors).toMatchObject([{ code: 'LIMIT_EXCEEDED' }])
})

test.each([false, true])(
  'a delete that times out is repeated, and spares a later set, with direct: %s',
  async (direct) => {
    await using group = await ensemble()
    const { id } = group.peers.find(({ role }) => role === 'follower')!
    const store = await storeAt(group, id, { direct, timeoutMs: 500 })
    await Promise.all([store.set('ada', 'admin'), store.set('bob', 'admin')])
    group.partition([id])
    await group.advance(3_000)
    const deletions = Promise.allSettled([store.delete('ada'), store.delete('bob')])
    await group.advance(600)
    expect(await deletions).toMatchObject([{ status: 'rejected' }, { status: 'rejected' }])
    group.heal()
    await group.advance(3_000)
    await store.set('bob', 'guest')
    await group.advance(3_000)

    expect(await store.getMany(['ada', 'bob'])).toEqual([undefined, 'guest'])
  },
)

test('a write that is refused because its lock is lost leaves a miss', async () => {
  await using group = await ensemble({ peers: 1 })
  const app = await join(group.peer(1), '/shop', { clock: group.clock, onError: () => undefined })
  const [store, next] = [new KeyvConclave(app, 'cache'), await storeAt(group, 1)]
  const setting = app.lock('ada', async () => {
    await group.expireSession(await app.session())
    await next.set('ada', 'of the next owner')
    await store.set('ada', 'of the former owner')
  })
  await expect(setting).rejects.toThrow(/can no longer write/)
  await group.advance(3_000)

  expect(await next.get('ada')).toBeUndefined()
})

test('a delete that fails is repeated although an earlier set succeeds after it', async () => {
  await using group = await ensemble()
  const { id } = group.peers.find(({ role }) => role === 'follower')!
  const store = await storeAt(group, id)
  await store.set('ada', 'guest')
  const earlier = store.set('ada', 'admin')
  const busy = new CoordinationError('BUSY', 'too many writes wait')
  vi.spyOn(SharedMap.prototype, 'delete').mockRejectedValueOnce(busy)
  onTestFinished(() => void vi.restoreAllMocks())
  await expect(store.delete('ada')).rejects.toBe(busy)
  await earlier
  await group.advance(3_000)

  expect(await store.get('ada')).toBeUndefined()
})
