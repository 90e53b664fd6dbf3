/** `conclave/keyv` during a `clear()`, and with the calls of Keyv 6. Times are virtual. */
import { KeyvConclave } from 'conclave/keyv'
import { join } from 'conclave/recipes'
import { ensemble } from 'conclave/testing'
import { expect, test } from 'vitest'

test('calls during a clear do not wait for it, see no old value, and keep theirs', async () => {
  await using group = await ensemble({ peers: 1 })
  const store = new KeyvConclave(
    await join(group.peer(1), '/shop', { clock: group.clock }),
    'cache',
  )
  const keys = Array.from({ length: 1_500 }, (_, at) => `k${at}`)
  await store.setMany(keys.map((key) => ({ key, value: 'old' })))
  const clearing = store.clear().then(() => 'cleared')
  const calls = Promise.all([
    store.get('k0'),
    store.set('k1', 'new'),
    store.get('k1'),
    store.delete('k2'),
  ])

  expect(await Promise.race([calls, clearing])).toEqual([undefined, true, 'new', false])
  await clearing
  expect((await store.getMany(keys)).filter(Boolean)).toEqual(['new'])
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
