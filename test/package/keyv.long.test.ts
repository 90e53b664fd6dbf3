/** `conclave/keyv` under Keyv's own test suite, and with what stores of Keyv have got wrong before. */
import keyvTestSuite, { keyvIteratorTests } from '@keyv/test-suite'
import { KeyvConclave } from 'conclave/keyv'
import { join, type App } from 'conclave/recipes'
import { ensemble, type TestEnsemble } from 'conclave/testing'
import { Keyv } from 'keyv'
import * as vitest from 'vitest'

const { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test, vi } = vitest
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

describe('the suite of Keyv', () => {
  // It expects a key to be there a moment after `set`. On a busy machine, Keyv's own check of the time would disagree.
  beforeEach(({ task }) => {
    if (!/expired|when expires/.test(task.name)) vi.spyOn(Date, 'now').mockReturnValue(Date.now())
  })
  afterEach(() => void vi.restoreAllMocks())
  keyvTestSuite(vitest, Keyv, store)
})

describe('the suite of Keyv for iterators', () => keyvIteratorTests(vitest, Keyv, store))

test('clear() of a namespace leaves those whose names begin with it, also without a prefix in the keys', async () => {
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
