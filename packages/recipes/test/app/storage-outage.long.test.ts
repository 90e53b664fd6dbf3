/** What the calls of an app do once its session knows of an outage of the shared storage. */
import type { Session } from 'conclave'
import { join, type DirectMap } from 'conclave/recipes'
import { ensemble } from '@conclave/testing'
import { expect, onTestFinished, test } from 'vitest'

const cause = 'cannot use postgres://db.internal/shop: the server is down'
const refused = {
  code: 'TIMEOUT',
  outcome: 'not-applied',
  message: expect.stringContaining('db.internal') as string,
}

/** The ensemble still commits, so a call that does not wait shows. */
async function shop() {
  const group = await ensemble({ peers: 1 })
  const errors: unknown[] = []
  const onError = (error: unknown): void => void errors.push(error)
  const app = await join(group.peer(1), '/shop', { clock: group.clock, onError })
  onTestFinished(() => group.close())
  const session = await app.session()
  const announce = (value: Session['storageTrouble']): void =>
    void Object.defineProperty(session, 'storageTrouble', { value, configurable: true })
  return {
    group,
    app,
    session,
    errors,
    begin: (stopsReads = false) => announce({ cause, isOutage: true, stopsReads }),
    end: () => announce(undefined),
  }
}

test('calls with the short default limit are refused at once, and reads continue', async () => {
  const { group, app, begin } = await shop()
  const [prices, logins] = [app.map('prices'), app.limiter('logins', { limit: 5, perMs: 1_000 })]
  await prices.set('tea', 3)
  begin()
  const calls = [prices.set('tea', 4), logins.take('ada'), app.tryLock('invoice', () => 1)]
  const settled = Promise.allSettled(calls)
  await group.advance(30)

  expect(await Promise.race([settled, group.advance(1)])).toMatchObject(
    calls.map(() => ({ reason: refused })),
  )
  expect(await prices.get('tea')).toBe(3)
})

test('calls with a longer limit wait before the log, and continue in their order', async () => {
  const { group, app, begin, end } = await shop()
  const [schedules, brief] = [app.schedules('mails'), { timeoutMs: 2_000 }]
  const rate = await app.value('rate', { initial: 0, parse: Number })
  begin()
  const failing = Promise.allSettled([
    app.map('prices').set('tea', 3, brief),
    app.topic('news').publish('text', brief),
    app.counter('orders').add(1, brief),
    app.lock('invoice', () => 1, brief),
    app.once('migration', () => 1, brief),
    rate.update(() => 1, brief),
    schedules.set('late', '@daily', brief),
  ])
  const order: number[] = []
  const waiting = Promise.all([1, 2, 3].map((at) => app.lock('invoice', () => order.push(at))))
  await group.advance(2_500)
  for (const result of await failing) expect(result).toMatchObject({ reason: refused })
  end()
  await group.advance(200)
  await waiting

  expect([order, await schedules.get('late')]).toEqual([[1, 2, 3], undefined])
  expect([await app.counter('orders').get(), await app.map('prices').has('tea')]).toEqual([
    0,
    false,
  ])
})

test('work that is late blames the outage, and not the last run or the holder of a lock', async () => {
  const { group, app, errors, begin, end } = await shop()
  const outlast = () => group.clock.sleep(100_000)
  const job = app.schedule('nightly', { everyMs: 10_000 }, outlast)
  const tenants = app.schedules('tenants', outlast)
  await tenants.set('ada', { everyMs: 10_000 })
  const locks = Promise.all([app.lock('invoice', outlast), app.lock('invoice', () => 1)])
  await group.advance(11_000)
  begin()
  await group.advance(85_000)

  const blame = `it continues when the shared storage is back. The service ${cause}`
  expect(errors.map(String).toSorted()).toEqual([
    expect.stringMatching(`jobs/nightly is overdue .*: ${blame}`),
    expect.stringMatching(`the schedule at .* is overdue .*: ${blame}`),
  ])
  end()
  await job.pause()
  await tenants.delete('ada')
  await group.advance(30_000)
  await locks
})

test('calls without a limit give up after 30 s, except locks, once, and those with Infinity', async () => {
  const { group, app, begin, end } = await shop()
  const rate = await app.value('rate', { initial: 0, parse: Number })
  const job = app.schedule('report', '@yearly', () => undefined)
  await job.resume()
  begin()
  let failedCount = 0
  const limited = [
    app.counter('orders').add(1),
    rate.update(() => 1),
    app.schedules('mails').set('ada', '@daily'),
    job.pause(),
    app.forceRelease('invoice'),
  ].map((call) => expect(call.finally(() => (failedCount += 1))).rejects.toMatchObject(refused))
  const waiting = Promise.all([
    app.counter('orders').add(2, { timeoutMs: Infinity }),
    app.lock('invoice', () => 'locked'),
    app.once('migration', () => 'migrated'),
  ])
  await group.advance(29_000)
  expect(failedCount).toBe(0)
  await group.advance(3_000)
  expect(failedCount).toBe(limited.length)
  await Promise.all(limited)
  await group.advance(60_000)
  end()
  await group.advance(200)

  expect(await waiting).toEqual([2, 'locked', 'migrated'])
})

test('a lock that waits in an outage continues in the next session, although the last one has not heard of the end', async () => {
  const { group, app, session, begin } = await shop()
  begin()
  const locked = app.lock('invoice', () => 'locked')
  await group.advance(500)
  await session.close()
  await group.advance(1_000)

  expect(await Promise.race([locked, group.advance(1)])).toBe('locked')
})

test('a counter and a value outwait a lost quorum of any length', async () => {
  await using group = await ensemble()
  await using app = await join(group.peer(1), '/shop', {
    clock: group.clock,
    onError: () => undefined,
  })
  const rate = await app.value('rate', { initial: 0, parse: Number })
  group.partition([1], [2], [3])
  const waiting = Promise.all([app.counter('orders').add(1), rate.update(() => 1)])
  await group.advance(60_000)
  group.heal()

  expect(await waiting).toEqual([1, 1])
})

test('a direct map forgets the old value of a key whose set was refused', async () => {
  const { group, app, begin, end } = await shop()
  const pages = app.map('pages', { direct: true })
  await pages.set('/', 'old')
  begin()
  const refusals = Promise.allSettled([pages.set('/', 'new'), pages.set('/', 'newer')])
  await group.advance(5)
  expect(await refusals).toMatchObject([{ reason: refused }, { reason: refused }])
  expect(await pages.get('/')).toBeUndefined()
  end()
  await group.advance(500)

  expect(await pages.keys()).toEqual([])
  await pages.set('/', 'newest')
  expect(await pages.get('/')).toBe('newest')
})

test.each([
  ['delete', (pages: DirectMap) => pages.delete('/')],
  ['clear', (pages: DirectMap) => pages.clear()],
  ['clear of a prefix', (pages: DirectMap) => pages.clear({ prefix: '/' })],
])('a %s of a direct map that fails in an outage ends the old value', async (_, remove) => {
  const { group, app, begin, end } = await shop()
  const pages = app.map('pages', { direct: true })
  await pages.set('/', 'old')
  begin()
  const refusal = Promise.allSettled([remove(pages)])
  await group.advance(100)
  expect(await refusal).toMatchObject([{ reason: refused }])
  expect(await pages.get('/')).toBeUndefined()
  end()
  await group.advance(500)

  expect(await pages.keys()).toEqual([])
})

test('a clear of a direct map with a mistaken prefix removes nothing', async () => {
  const { group, app } = await shop()
  const pages = app.map('pages', { direct: true })
  await pages.set('/', 'kept')
  await expect(pages.clear({ prefix: undefined })).rejects.toMatchObject({ code: 'BAD_OPTION' })
  await group.advance(500)

  expect(await pages.get('/')).toBe('kept')
})

test('a direct map that waits to be cleared still refuses a bad key or option', async () => {
  const { group, app, begin } = await shop()
  const pages = app.map('pages', { direct: true })
  await pages.set('/', 'old')
  begin()
  const sets = Array.from({ length: 10_001 }, (_, index) => pages.set(`/${index}`, 'new'))
  const refusals = Promise.allSettled(sets)
  await group.advance(5)
  await refusals

  expect(await pages.get('/')).toBeUndefined()
  const long = 'k'.repeat(100_000)
  await expect(pages.get(long)).rejects.toMatchObject({ code: 'LIMIT_EXCEEDED' })
  await expect(pages.ttl(long)).rejects.toMatchObject({ code: 'LIMIT_EXCEEDED' })
  await expect(pages.get('/', { read: 'stale' as 'local' })).rejects.toThrow(/stale/)
})

test('a read of a key with an expiry needs no write, even the first of a process', async () => {
  const { group, app, session } = await shop()
  const writer = await join(group.peer(1), '/shop', { clock: group.clock })
  await writer.map('codes').set('lasting', 1, { ttlMs: 86_400_000 })
  await writer.map('codes').set('expired', 2, { ttlMs: 1_000 })
  await group.advance(2_000)
  session.set = () => new Promise(() => undefined)
  const reads = Promise.all(['lasting', 'expired'].map((key) => app.map('codes').get(key)))
  await group.advance(100)

  expect(await reads).toEqual([1, undefined])
})

test('a counter and a value read their znodes without waiting for the other writes of the session', async () => {
  const { group, app, session } = await shop()
  const rate = await app.value('rate', { initial: 0, parse: Number })
  session.find = () => new Promise(() => undefined)
  const results = Promise.all([app.counter('orders').add(2), rate.update(() => 3)])
  await group.advance(100)

  expect(await Promise.race([results, group.advance(1)])).toEqual([2, 3])
})
