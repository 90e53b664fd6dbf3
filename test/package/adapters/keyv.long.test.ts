/** `conclave/keyv` with what stores of Keyv have got wrong before. ../install/keyv-suite.ts runs Keyv's own test suite. */
import { KeyvConclave } from 'conclave/keyv'
import { join, type App } from 'conclave/recipes'
import { ensemble, type TestEnsemble } from 'conclave/testing'
import { Keyv } from 'keyv'
import { afterAll, beforeAll, expect, test } from 'vitest'

let group: TestEnsemble
let app: App
const store = (): KeyvConclave => new KeyvConclave(app, 'cache')

beforeAll(async () => {
  group = await ensemble({ peers: 1, realTime: true })
  app = await join(group.peer(1), '/shop', { clock: group.clock })
})
afterAll(async () => {
  await app.close()
  await group.close()
})

test('clear() of a namespace leaves those whose names begin with it, even without a prefix in the keys', async () => {
  const [one, ...others] = ['a', 'a:b', 'ab'].map(
    (namespace) => new Keyv({ store: store(), namespace, useKeyPrefix: false }),
  )
  for (const keyv of [one!, ...others]) await keyv.set('key', keyv.namespace)
  await one!.clear()

  expect(await one!.has('key')).toBe(false)
  expect(await Promise.all(others.map((keyv) => keyv.get('key')))).toEqual(['a:b', 'ab'])
})

test('any ttl of Keyv works, and a set without one ends the earlier expiry', async () => {
  const direct = new KeyvConclave(app, 'times')
  const ttls = { fraction: 0.5, past: -1, zero: 0, endless: Infinity, renewed: 50 }
  await direct.setMany(Object.entries(ttls).map(([key, ttl]) => ({ key, value: 'v', ttl })))
  await direct.set('renewed', 'v')
  await group.advance(60)

  expect(await direct.hasMany(Object.keys(ttls))).toEqual([false, false, true, true, true])
})
