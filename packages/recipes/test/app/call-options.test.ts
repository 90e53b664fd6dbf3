/** An owner, or a context of the application, is valid as the options of every call. A likely slip is refused. */
import type { Call } from 'conclave'
import { join, type App } from 'conclave/recipes'
import { ensemble } from 'conclave/testing'
import { describe, expect, test } from 'vitest'
import { memberOf } from '../members-of.ts'

const calls: Record<string, (app: App, call: Call) => Promise<unknown>> = {
  'counter.add': (app, call) => app.counter('a').add(1, call),
  'counter.get': (app, call) => app.counter('a').get(call),
  'value.update': async (app, call) => (await app.value('a', { initial: 1 })).update(() => 2, call),
  members: (app, call) => app.members(call),
  leader: (app, call) => app.leader('a', call),
  ready: (app, call) => app.ready(call),
  lock: (app, call) => app.lock('a', () => 1, call),
  'lock of several names': (app, call) => app.lock(['a', 'b'], () => 1, call),
  tryLock: (app, call) => app.tryLock('a', () => 1, call),
  readLock: (app, call) => app.readLock('a', () => 1, call),
  semaphore: (app, call) => app.semaphore('a', 2, () => 1, call),
  once: (app, call) => app.once('a', () => 1, call),
  barrier: (app, call) => app.barrier('a', 1, call),
  runNow: (app, call) => app.schedule('a', '@daily', () => 1).runNow(call),
  'plans.set': (app, call) => app.schedules('a').set('b', '@daily', call),
  'plans.list': (app, call) => app.schedules('a').list(call),
  'session.create': async (app, call) => (await app.session()).create('/a', '', call),
  'session.exists': async (app, call) => (await app.session()).exists('/a', call),
  'session.scan': async (app, call) => (await app.session()).scan('/', call).next(),
  'txn.commit': async (app, call) => (await app.session()).txn().create('/a').commit(call),
}

describe.each(Object.entries(calls))('%s', (_, perform) => {
  test('takes a lock as its options, and is cancelled with it', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    const held = await app.acquire('outer')

    await perform(app, held)
    await held.release()

    await expect(perform(app, held)).rejects.toMatchObject({ code: 'ABORTED' })
  })

  test('takes a context whose keys only resemble options', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    const { signal } = new AbortController()
    const context = { signal, ready: true, thread: 1, session: {}, time: 5, requestId: 'r' }

    await expect(perform(app, context).then(() => 'accepted')).resolves.toBe('accepted')
  })

  test.each(['timeout', 'timeoutMS', 'tiemoutMs', 'timeout_seconds'])('refuses %s', async (key) => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    const call = { signal: new AbortController().signal, [key]: 5 }

    await expect(perform(app, call)).rejects.toThrow(`option ${key} is a number: there is no such`)
  })
})

test('a session refuses the options of other clients, also beside a signal', async () => {
  await using group = await ensemble({ peers: 1 })
  const session = await group.peer(1).session()
  const options = { signal: new AbortController().signal, ephemeral: true }

  await expect(session.create('/a', '', options)).rejects.toThrow('option ephemeral')
})

test('close() of an app and of a session take what a listener gets', async () => {
  await using group = await ensemble({ peers: 1 })
  for (const given of ['SIGTERM', new Event('close'), { requestId: 'r' }] as never[]) {
    const { app } = await memberOf(group)
    const session = await group.peer(1).session()

    await Promise.all([app.close(given), session.close(given)])

    expect([app.health().state, session.state]).toEqual(['closed', 'closed'])
  }
})

test.each<[string, (app: App, call: Call) => Promise<unknown>]>([
  [
    'value',
    (app, call) => app.value('a', { signal: call.signal, timeoutMs: call.timeoutMs, initial: 0 }),
  ],
  ['cache', (app, call) => app.cache('/a', call)],
  ['discover', (app, call) => app.discover(call)],
])('%s takes an owner, a signal and a timeout, and leaves nothing behind', async (_, open) => {
  await using group = await ensemble({ peers: 1 })
  const app = await join(group.peer(1), '/shop', { clock: group.clock, onError: () => undefined })
  await app.lock('a', async (held) => ((await open(app, held)) as { close(): unknown }).close())
  group.crash(1)
  await group.advance(10)

  await expect(open(app, { timeoutMs: 100 })).rejects.toMatchObject({ code: 'TIMEOUT' })
  await expect(open(app, { signal: AbortSignal.abort() })).rejects.toMatchObject({
    code: 'ABORTED',
  })
  expect(app.health().works).toEqual([])
})

test('schedule takes a Date, and an unknown time zone gives one error', async () => {
  await using group = await ensemble({ peers: 1 })
  const app = await join(group.peer(1), '/shop', { clock: group.clock })
  const at = new Date(group.clock.now() + 1_500)
  const began: number[] = []
  app.schedule('a', at, () => began.push(group.clock.now()))
  await group.advance(5_000)

  expect(began.map((ms) => ms >= at.getTime())).toEqual([true])
  const misspelt = (): unknown => app.schedule('b', '@daily', () => 0, { timeZone: 'Europe/Berln' })
  expect(misspelt).toThrow(/"Europe\/Berln" is invalid: there is no such time zone/)
  expect(misspelt).not.toThrow(expect.objectContaining({ cause: expect.anything() as unknown }))
})
