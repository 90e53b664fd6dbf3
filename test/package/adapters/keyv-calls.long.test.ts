/** `conclave/keyv` during a `clear()`, and with the calls of Keyv 6. Times are virtual. */
import { KeyvConclave } from 'conclave/keyv'
import { join } from 'conclave/recipes'
import { ensemble, type TestEnsemble } from 'conclave/testing'
import { expect, test } from 'vitest'

async function filledStores(group: TestEnsemble) {
  const app = await join(group.peer(1), '/shop', { clock: group.clock })
  const [store, other] = [new KeyvConclave(app, 'cache'), new KeyvConclave(app, 'cache')]
  const keys = Array.from({ length: 1_500 }, (_, at) => `k${at}`)
  await store.setMany(keys.map((key) => ({ key, value: 'old' })))
  return { store, other, keys }
}

test('reads during a clear do not wait for it, and see only the later writes of their store', async () => {
  await using group = await ensemble({ peers: 1 })
  const { store, keys } = await filledStores(group)
  const clearing = store.clear().then(() => 'cleared')
  const writes = Promise.all([store.set('k1', 'new'), store.set('k2', 'new'), store.delete('k2')])
  const reads = Promise.all([
    store.getMany(['k0', 'k1', 'k2']),
    store.hasMany(['k0', 'k1']),
    store.iterator().next(),
  ])

  expect(await Promise.race([reads, clearing])).toEqual([
    [undefined, 'new', undefined],
    [false, true],
    { done: false, value: ['k1', 'new'] },
  ])
  await writes
  expect((await store.getMany(keys)).filter(Boolean)).toEqual(['new'])
})

test('whoever sees a write sees the clears before it, and not the writes before those', async () => {
  await using group = await ensemble({ peers: 1 })
  const { store, other, keys } = await filledStores(group)
  const earlier = Promise.all([store.clear(), store.set('k0', 'between'), store.clear()])
  await store.set('generation', 2)

  expect((await other.getMany(['generation', ...keys])).filter(Boolean)).toEqual([2])
  await earlier
})

test('getMany and the iterator omit an entry that Keyv would delete without catching a failure', async () => {
  await using group = await ensemble({ peers: 1 })
  const store = new KeyvConclave(await join(group.peer(1), '/shop', { clock: group.clock }), 'a')
  const entryOf = (ms: number): string => JSON.stringify({ value: 1, expires: Date.now() + ms })
  const live = entryOf(1e7)
  await store.set('expired', entryOf(-1))
  await store.set('live', live)
  const listed = []
  for await (const [key] of store.iterator()) listed.push(key)

  expect([await store.getMany(['expired', 'live']), listed]).toEqual([[undefined, live], ['live']])
})

test('Keyv 6 passes times of expiry, and gets a result for each deleted key', async () => {
  await using group = await ensemble({ peers: 1 })
  const store = new KeyvConclave(
    await join(group.peer(1), '/shop', { clock: group.clock }),
    'cache',
  )
  expect(store.capabilities.expires).toBe(true)
  await store.set('soon', 1, Date.now() + 1_000)
  await store.setMany([-1, 1e7].map((ms) => ({ key: `${ms}`, value: 1, expires: Date.now() + ms })))
  await group.advance(1_100)

  expect(await store.deleteMany(['soon', '-1', '10000000'])).toEqual([false, false, true])
})
