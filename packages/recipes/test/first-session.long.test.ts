/** Calls that precede the first session of an app, as in a framework's start hook at the first deploy. */
import { isWaitTimeout, join, type App } from 'conclave/recipes'
import { ensemble, type TestEnsemble } from '@conclave/testing'
import { expect, test } from 'vitest'

type Calls = Record<string, (app: App, call?: { timeoutMs: number }) => Promise<unknown>>

const one = (): number => 1
const rate = { limit: 5, perMs: 60_000 }
/** Each of these has a default time limit. */
const limited: Calls = {
  'map get': (app, call) => app.map('m').get('a', call),
  'local map get': (app, call) => app.map('local').get('a', { read: 'local', ...call }),
  'map set': (app, call) => app.map('m').set('b', 1, call),
  'map update': (app, call) => app.map('m').update('c', one, call),
  'map keys': (app, call) => app.map('m').keys(call),
  'map clear': (app, call) => app.map('cleared').clear(call),
  'direct map get': (app, call) => app.map('d', { direct: true }).get('a', call),
  'direct map set': (app, call) => app.map('d', { direct: true }).set('b', 1, call),
  'exact take': (app, call) => app.limiter('exact', { ...rate, exact: true }).take('a', call),
  'limiter ready': (app, call) => app.limiter('local', { ...rate, exact: false }).ready(call),
  tryLock: (app, call) => app.tryLock('a', one, call),
  tryAcquire: (app, call) => app.tryAcquire('b', call).then((held) => held?.release()),
  'topic publish': (app, call) => app.topic('t').publish(1, call),
  'topic subscribe': (app, call) => app.topic('t').subscribe(call),
  'channel publish': (app, call) => app.channels('c').publish('a', 1, call),
  'queue add': (app, call) => app.queue('q').add(1, call),
}
const unlimited: Calls = {
  lock: (app, call) => app.lock('c', one, call),
  once: (app, call) => app.once('a', one, call),
  'counter add': (app, call) => app.counter('n').add(1, call),
  value: (app, call) => app.value('v', { initial: 1, ...call }),
  members: (app, call) => app.members(call),
  holder: (app, call) => app.holder('a', call),
  barrier: (app, call) => app.barrier('a', 1, call),
  durable: (app, call) => app.durable(one, call),
  'queue counts': (app, call) => app.queue('q').counts(call),
  ready: (app, call) => app.ready(call),
}

/** Returns an app whose peer is cut off, until the group heals. */
async function startingApp(group: TestEnsemble): Promise<App> {
  group.partition([1])
  await group.advance(10_000)
  const options = { clock: group.clock, waitForSession: false, onWait: one, onError: one }
  return join(group.peer(1), '/shop', options)
}

/** Starts the calls. The result has an entry for each that has ended: `ok`, or its error. */
function begin(app: App, calls: Calls, call?: { timeoutMs: number }): Record<string, unknown> {
  const outcomes: Record<string, unknown> = {}
  for (const [name, run] of Object.entries(calls)) {
    run(app, call).then(
      () => (outcomes[name] = 'ok'),
      (error: unknown) => (outcomes[name] = error),
    )
  }
  return outcomes
}

const each = (calls: Calls, outcome: unknown): Record<string, unknown> =>
  Object.fromEntries(Object.keys(calls).map((name) => [name, outcome]))
const stillStarting: unknown = expect.objectContaining({
  code: 'TIMEOUT',
  message: expect.stringMatching(
    /^(?!.*(cannot reach|overloaded|is down)).*is still starting/,
  ) as unknown,
})

test('every call succeeds if the first session comes within 30 s', async () => {
  await using group = await ensemble()
  await using app = await startingApp(group)
  const calls = { ...limited, ...unlimited }
  const outcomes = begin(app, calls)
  await group.advance(25_000)
  expect(outcomes).toEqual({})
  group.heal()
  await group.advance(10_000)

  expect(outcomes).toEqual(each(calls, 'ok'))
})

test('after 30 s, the calls with a default limit say that the app is still starting, and the others continue', async () => {
  await using group = await ensemble()
  await using app = await startingApp(group)
  const [brief, patient] = [begin(app, limited), begin(app, unlimited)]
  await group.advance(31_000)
  expect([brief, patient]).toEqual([each(limited, stillStarting), {}])
  expect(isWaitTimeout(brief['tryLock'])).toBe(true)
  group.heal()
  await group.advance(10_000)

  expect(patient).toEqual(each(unlimited, 'ok'))
})

test('timeoutMs counts from the call, and its error says that the app is still starting', async () => {
  await using group = await ensemble()
  await using app = await startingApp(group)
  const calls = { ...limited, ...unlimited }
  const outcomes = begin(app, calls, { timeoutMs: 1_000 })
  await group.advance(1_100)

  expect(outcomes).toEqual(each(calls, stillStarting))
})

test('a call that waits for the first session ends when the app closes', async () => {
  await using group = await ensemble()
  const app = await startingApp(group)
  const outcomes = begin(app, limited)
  await Promise.all([app.close(), group.advance(3_000)])

  expect(outcomes).toEqual(each(limited, expect.objectContaining({ outcome: 'not-applied' })))
})
