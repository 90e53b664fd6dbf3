/** An owner is valid as the options of every call. Any other unknown key is refused. */
import type { Call } from 'conclave'
import { join, type App } from 'conclave/recipes'
import { ensemble } from '@conclave/testing'
import { describe, expect, test } from 'vitest'
import { memberOf, serve } from '../members-of.ts'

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
  runNow: async (app, call) => {
    await using job = app.schedule('a', '@daily', () => 1)
    await job.runNow(call)
  },
  'plans.set': (app, call) => app.schedules('a').set('b', '@daily', call),
  'plans.list': (app, call) => app.schedules('a').list(call),
  'plans.delete': (app, call) => app.schedules('a').delete('b', call),
  'plans.get': (app, call) => app.schedules('a').get('b', call),
  holder: (app, call) => app.holder('a', call),
  forceRelease: (app, call) => app.forceRelease('a', call),
  onceRecord: (app, call) => app.onceRecord('a', call),
  durable: (app, call) => app.durable(() => 1, call),
  stores: (app, call) => app.stores(call),
  'map.get': (app, call) => app.map('a').get('k', call),
  'map.set': (app, call) => app.map('a').set('k', 1, call),
  'map.delete': (app, call) => app.map('a').delete('k', call),
  'map.keys': (app, call) => app.map('a').keys(call),
  'map.entries': (app, call) => app.map('a').entries(call).next(),
  'map.clear': (app, call) => app.map('a').clear(call),
  'limiter.take': (app, call) => app.limiter('a', { limit: 9, perMs: 9 }).take('k', call),
  'limiter.wait': (app, call) => app.limiter('a', { limit: 9, perMs: 9 }).wait('k', call),
  'topic.publish': (app, call) => app.topic('a').publish(1, call),
  'channels.publish': (app, call) => app.channels('a').publish('k', 1, call),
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

  test('refuses any other key: alone, beside a signal, and added to an owner', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    await app.lock('outer', async ({ signal, token, proof }) => {
      for (const key of ['timeout', 'startsWith', 'requestId']) {
        for (const base of [{}, { signal }, { signal, token, proof }]) {
          const refusal = `option ${key} is a number: there is no such`
          await expect(perform(app, { ...base, [key]: 5 })).rejects.toThrow(refusal)
        }
      }
      await expect(perform(app, { signal, key: 'a' } as Call)).rejects.toThrow('option key')
      await expect(perform(app, /a/ as Call)).rejects.toThrow('class RegExp')
    })
  })
})

test('every kind of owner passes as options, and so does a copy', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const results: Promise<unknown>[] = []
  const use = (owner: Call): Promise<unknown> => {
    const result = Promise.all([owner, { ...owner }].map((call) => app.map('a').clear(call)))
    results.push(result)
    return result
  }
  const useOnce = async (owner: Call & { signal: AbortSignal }): Promise<void> => {
    await use(owner)
    await serve(owner)
  }
  await app.lock('a', use)
  await app.lock('a', () => app.lock('a', use, { reentrant: true }), { reentrant: true })
  await app.lock(['a', 'b'], use)
  await app.once('a', use)
  app.lead('a', useOnce)
  app.partitions('a', { count: 1 }, useOnce)
  await app.schedule('a', '@yearly', use).runNow()
  await app.schedules('a', use).set('b', new Date(group.clock.now()), { data: 1 })
  await group.until(() => results.length === 8)

  await expect(Promise.all(results)).resolves.toHaveLength(8)
})

test("a limiter and a queue point from the other's name for a window to their own", async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)

  expect(() => app.limiter('a', { limit: 1, windowMs: 5 } as never)).toThrow('mean perMs?')
  expect(() => app.queue('a', { rate: { limit: 1, perMs: 5 } } as never)).toThrow(
    'mean rate.windowMs?',
  )
})

test('close() of an app and of a session refuse an unknown key, and close nothing', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const session = await group.peer(1).session()

  await expect(app.close({ grace: 5 } as never)).rejects.toThrow('did you mean graceMs')
  await expect(session.close({ force: true } as never)).rejects.toThrow('option force')
  expect([app.health().state, session.state]).toEqual(['connected', 'connected'])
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

test.each(['counter.add', 'value.update', 'runNow', 'plans.delete', 'forceRelease', 'map.clear'])(
  'the write %s refuses the option read',
  async (name) => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)

    await expect(calls[name]?.(app, { read: 'local' } as Call)).rejects.toThrow('option read')
  },
)

test('a computed duration is rounded up, and an interval may exceed 24 days', async () => {
  await using group = await ensemble({ peers: 1 })
  const app = await join(group.peer(1), '/shop', { clock: group.clock })
  const limiter = () => app.limiter('a', { limit: 1, perMs: 1_000 / 3 })
  await app.map('a').set('a', 1, { ttlMs: 60_000.4 })
  await app.topic('a', { maxAgeMs: 1_000.5 }).publish(1)
  await (await app.acquire('a', { ttlMs: 0.3 })).release()
  await limiter().take('a')
  const everyMs = 30.1 * 86_400_000
  const reports = app.schedules('reports')
  await reports.set('a', { everyMs })

  expect((await limiter().take('a')).isAllowed).toBe(false)
  expect(await reports.get('a')).toMatchObject({ when: { everyMs: 2_600_640_000 } })
  expect(Number(await app.schedule('a', { everyMs }, () => 0).nextRun()) % 2_600_640_000).toBe(0)
  expect(() => app.map('a', { ttlMs: -0.5 })).toThrow('expected a time in ms, from 1')
})
