/** Maps and limiters at their limits. Times are virtual. */
import { join, type App } from 'conclave/recipes'
import { ensemble, type TestEnsemble } from '@conclave/testing'
import { expect, test } from 'vitest'

function appsOf(group: TestEnsemble): Promise<App[]> {
  return Promise.all(group.peers.map((peer) => join(peer, '/shop', { clock: group.clock })))
}

test('a long key takes no more room than a short one', async () => {
  await using group = await ensemble({ peers: 1 })
  const [app] = await appsOf(group)
  const rate = { limit: 2, perMs: 60_000 }
  const keys = { long: 'x'.repeat(4_000), short: 'a@b c' }
  for (const [name, key] of Object.entries(keys)) await app!.limiter(name, rate).take(key)
  const [long, short] = await app!.stores()

  expect(long!.bytes).toBe(short!.bytes)
  expect((await app!.limiter('long', rate).take(keys.long)).remaining).toBe(0)
  expect((await app!.limiter('long', rate).take(`${keys.long}y`)).remaining).toBe(1)
})

test('a known key continues at maxBytes, and health() shows the limiter while it is full', async () => {
  await using group = await ensemble({ peers: 1 })
  const [app] = await appsOf(group)
  const limiter = app!.limiter('l', { limit: 20, perMs: 5_000, maxBytes: 200 })
  await Promise.allSettled(Array.from({ length: 20 }, (_, at) => limiter.take(`${at}`)))
  for (let count = 1; count < 20; count += 1) expect((await limiter.take('0')).isAllowed).toBe(true)

  expect(app!.health()).toMatchObject({
    ok: true,
    works: [{ name: 'limiter l', problem: 'failing', error: { code: 'LIMIT_EXCEEDED' } }],
  })
  await group.advance(40_000)
  expect(app!.health().works).toEqual([])
})

test('health() shows a full map until any process has made room', async () => {
  await using group = await ensemble()
  const [app, other] = await appsOf(group)
  const map = app!.map('m', { maxKeys: 1 })
  await map.set('a', 1)
  await expect(map.set('b', 1)).rejects.toThrow('is full')
  await map.set('a', 2)
  await group.advance(60_000)

  expect(app!.health()).toMatchObject({ ok: true, works: [{ name: 'map m', problem: 'failing' }] })
  await other!.map('m').delete('a')
  await group.advance(11_000)
  expect(app!.health().works).toEqual([])
})
