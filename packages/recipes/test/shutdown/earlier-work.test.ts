/** How long a stop signal holds back the application's cleanup, such as the `close` event of its server. */
import type { App } from 'conclave/recipes'
import { ensemble, type TestEnsemble } from '@conclave/testing'
import { expect, test } from 'vitest'
import { memberOf } from '../members-of.ts'

type Begin = (app: App, sleep: TestEnsemble['clock']['sleep']) => Promise<unknown>

const ignore = (): undefined => undefined

test.each<[string, number, Begin]>([
  ['a handle', 5, (app) => app.acquire('a')],
  [
    'a handle that is released earlier',
    2,
    (app, sleep) => app.acquire('a').then((held) => void sleep(2_000).then(held.release)),
  ],
  [
    'a handle, and a call that waits for it',
    5,
    (app) => app.acquire('a').then(() => void app.lock('a', ignore).catch(ignore)),
  ],
  [
    'a handle, and a callback',
    12,
    (app, sleep) => app.acquire('a').then(() => void app.lock('b', () => sleep(12_000))),
  ],
])('%s: the cleanup begins after %i s', async (_, seconds, begin) => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  await begin(app, (ms) => group.clock.sleep(ms))
  const beganMs = group.clock.now()
  app.closer().beginWithHost({})
  await app.closer().earlierWorkEnded()

  expect(Math.round((group.clock.now() - beganMs) / 1_000)).toBe(seconds)
})

test('a handle keeps its signal for the whole grace period', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const held = await app.acquire('a')
  app.closer().beginWithHost({})
  await app.closer().earlierWorkEnded()
  const closed = app.close()
  await group.advance(14_000)

  expect(held.signal.aborted).toBe(false)
  await held.release()
  await closed
})
