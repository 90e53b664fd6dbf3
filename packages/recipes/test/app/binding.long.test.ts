/** The callback of an owner writes only in the session in which it owns. */
import { CoordinationError } from 'conclave'
import { join, type App } from 'conclave/recipes'
import { ensemble, type TestEnsemble } from '@conclave/testing'
import { expect, test } from 'vitest'
import { memberOf } from '../members-of.ts'

type Begin = (app: App, fn: () => Promise<void>) => unknown

const refusal = { code: 'SESSION_EXPIRED', outcome: 'not-applied' }
const ignore = (): void => undefined

/** Ends the app's session, and waits for the next one. */
async function expire(group: TestEnsemble, app: App): Promise<void> {
  await group.expireSession(await app.session())
  await app.ready()
}

/** Begins a callback, and ends its session. Then the callback calls `act`, whose outcome this returns. */
async function afterLoss(
  group: TestEnsemble,
  app: App,
  act: () => Promise<unknown>,
  begin: Begin = (one, fn) => one.lock('a', fn),
): Promise<unknown> {
  let step = 'idle'
  let outcome: unknown
  const begun = begin(app, async () => {
    if (step !== 'idle') return
    step = 'begun'
    while (step !== 'lost') await group.clock.sleep(100)
    outcome = await act().catch((error: unknown) => error)
    step = 'over'
  })
  Promise.resolve(begun).catch(ignore)
  await group.until(() => step === 'begun')
  await expire(group, app)
  // Other code of the process writes meanwhile.
  await app.map('other').set('a', 1)
  step = 'lost'
  await group.until(() => step === 'over')
  return outcome
}

test.each<[string, Begin]>([
  ['a lock', (app, fn) => app.lock('a', fn)],
  ['several locks', (app, fn) => app.lock(['a', 'b'], fn)],
  ['a reader', (app, fn) => app.readLock('a', fn)],
  ['a semaphore', (app, fn) => app.semaphore('a', 2, fn)],
  ['an abandoned callback', (app, fn) => app.lock('a', fn, { abandonAfterMs: 0 })],
  ['a leader', (app, fn) => app.lead('a', fn)],
  ['a partition', (app, fn) => app.partitions('a', { count: 1 }, fn)],
  ['a job', (app, fn) => app.schedule('a', { everyMs: 1_000 }, fn)],
  ['a stored schedule', (app, fn) => app.schedules('a', fn).set('b', { everyMs: 1_000 })],
  ['once', (app, fn) => app.once('a', fn)],
])('%s cannot write in the next session', async (_, begin) => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const outcome = await afterLoss(group, app, () => app.map('a').set('late', 1), begin)

  expect(outcome).toMatchObject(refusal)
  expect(String(outcome)).toContain('can no longer write')
  expect(await app.map('a').has('late')).toBe(false)
})

test('every kind of write is refused, and reads are not', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const value = await app.value('a', { initial: 0, parse: Number })
  const job = app.schedule('a', '@yearly', ignore)
  await app.map('a').set('kept', 1)
  const writes: Record<string, () => Promise<unknown>> = {
    delete: () => app.map('a').delete('kept'),
    clear: () => app.map('a').clear(),
    counter: () => app.counter('a').add(1),
    value: () => value.update(() => 1),
    topic: () => app.topic('a').publish(1),
    channel: () => app.channels('a').publish('b', 1),
    limiter: () => app.limiter('a', { limit: 1, perMs: 1_000, exact: true }).take('b'),
    schedules: () => app.schedules('a').set('b', '@daily'),
    runNow: () => job.runNow(),
    forceRelease: () => app.forceRelease('b'),
    lock: () => app.lock('b', ignore),
    once: () => app.once('b', ignore),
    session: () => app.session(),
    timer: () => new Promise((resolve) => setImmediate(() => resolve(app.counter('a').add(1)))),
  }
  const outcomes: Record<string, unknown> = {}
  const read = await afterLoss(group, app, async () => {
    for (const [name, write] of Object.entries(writes))
      outcomes[name] = await write().catch((error: unknown) => error)
    return [await app.map('a').get('kept'), await app.counter('a').get()]
  })

  expect(outcomes).toMatchObject(Object.fromEntries(Object.keys(writes).map((n) => [n, refusal])))
  expect(read).toEqual([1, 0])
  // The callback was the first to use these queues.
  expect([await app.counter('a').add(1), await app.topic('a').publish(1)]).toEqual([
    1,
    expect.any(String),
  ])
})

test('a write that waits when the session ends is dropped from its batch', async () => {
  await using group = await ensemble()
  const { app } = await memberOf(group)
  const [map, counter] = [app.map('a'), app.counter('a')]
  const call = { timeoutMs: Infinity }
  let own: Promise<PromiseSettledResult<unknown>[]> | undefined
  const locked = app.lock('a', () => {
    group.partition([1])
    return (own = Promise.allSettled([map.set('own', 1, call), counter.add(1)]))
  })
  locked.catch(ignore)
  await group.until(() => own !== undefined)
  const others = Promise.all([map.set('other', 1, call), counter.add(10)])
  await group.advance(40_000)
  group.heal()
  await others

  expect((await own)?.map(({ status }) => status)).toEqual(['rejected', 'rejected'])
  expect([await map.keys(), await counter.get()]).toEqual([['other'], 10])
})

test.each([
  [0, true],
  [5, false],
  [5, true],
])(
  'an addition to %i that is in doubt is not sent again (batches: %s)',
  async (count, runsBatches) => {
    await using group = await ensemble({ peers: 1 })
    let losesNext = false
    const open = async () => {
      const session = await group.peer(1).session()
      const begin = session.txn.bind(session)
      // The session ends, and the request never arrives.
      const lose = async (): Promise<never> => {
        losesNext = false
        await session.close()
        throw new CoordinationError('SESSION_CLOSED', 'no reply', { outcome: 'unknown' })
      }
      session.txn = () => (losesNext ? Object.assign(begin(), { commit: lose }) : begin())
      const batch = session.batch!.bind(session)
      session.batch = (...sent) => (losesNext ? lose() : batch(...sent))
      return Object.defineProperty(session, 'runsBatches', { value: runsBatches })
    }
    const app = await join(open, '/shop', { clock: group.clock, onError: ignore })
    await app.counter('parent').add(1)
    if (count > 0) await app.counter('a').add(count)
    const adding = app.lock('a', () => {
      losesNext = true
      return app.counter('a').add(1)
    })

    await expect(adding).rejects.toMatchObject({ outcome: 'unknown' })
    expect(await app.counter('a').add(10)).toBe(count + 10)
  },
)

test('a callback writes through another app, and its tasks and listeners are not bound', async () => {
  await using group = await ensemble({ peers: 1 })
  const [{ app, errors }, other] = [await memberOf(group), await memberOf(group)]
  const map = app.map('a')
  const rate = { limit: 2, perMs: 3_600_000, exact: false }
  const limiter = app.limiter('a', rate)
  const begin: Begin = (_, fn) =>
    app.lock('a', async () => {
      app.schedule('a', { everyMs: 1_000 }, () => map.set('job', 1))
      await app.channels('a').subscribe('b', () => map.set('listener', 1))
      await limiter.take('first')
      await fn()
    })
  const failure = await afterLoss(
    group,
    app,
    async () => {
      errors.length = 0
      await other.app.map('a').clear()
      await other.app.map('a').set('other', 1)
      await other.app.channels('a').publish('b', 1)
      await Promise.all([limiter.take('b'), limiter.take('b')])
      await group.clock.sleep(5_000)
    },
    begin,
  )
  const copy = other.app.limiter('a', rate)
  await copy.take('first')
  await group.advance(1_000)

  expect([failure, errors]).toEqual([undefined, []])
  expect((await map.keys()).sort()).toEqual(['job', 'listener', 'other'])
  expect(await copy.take('b')).toMatchObject({ isAllowed: false })
})

test('a once that catches the error of a refused write runs again', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  let runCount = 0
  await app.once('a', async () => {
    if ((runCount += 1) === 1) await group.expireSession(await app.session())
    await app.map('a').set('run', runCount).catch(ignore)
  })

  expect(await app.map('a').get('run')).toBe(2)
})

test('what a callback has started is free once it has settled', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  let later: Promise<unknown> | undefined
  await app.lock('a', () => {
    later = group.clock.sleep(60_000).then(() => app.counter('a').add(1))
  })
  await expire(group, app)

  expect(await app.lock('b', () => later)).toBe(1)
})

test.each<[string, (app: App, other: App) => unknown, object]>([
  ['forceRelease', (_, other) => other.forceRelease('inner'), {}],
  ['abandonAfterMs', ignore, { maxRunMs: 10, abandonAfterMs: 10 }],
])('after %s, a callback cannot write although its session lives', async (_, lose, limits) => {
  await using group = await ensemble({ peers: 1 })
  const [{ app }, other] = [await memberOf(group), await memberOf(group)]
  let outcome: unknown
  const inner = async (): Promise<void> => {
    await lose(app, other.app)
    await group.clock.sleep(1_000)
    outcome = await app
      .map('a')
      .set('late', 1)
      .catch((error: unknown) => error)
  }
  await app.lock('outer', async () => {
    await app.lock('inner', inner, limits).catch(ignore)
    await group.clock.sleep(2_000)
    await app.map('a').set('outer', 1)
  })

  expect(outcome).toMatchObject({ code: 'ABORTED', outcome: 'not-applied' })
  expect([await app.map('a').has('late'), await app.map('a').has('outer')]).toEqual([false, true])
})

test('what a leader has only started writes only while its process leads', async () => {
  await using group = await ensemble({ peers: 1 })
  const [{ app }, other] = [await memberOf(group), await memberOf(group)]
  let outcome: unknown
  let ticking: Promise<void> | undefined
  const tick = async (): Promise<void> => {
    for (;;) {
      outcome = await app
        .map('a')
        .set('tick', 1)
        .catch((error: unknown) => error)
      await group.clock.sleep(500)
    }
  }
  const task = app.lead('a', () => void (ticking ??= tick().catch(ignore)))
  await group.advance(2_000)
  expect(outcome).toBeUndefined()

  const rival = other.app.lead('a', ignore)
  await group.advance(1_000)
  await expire(group, app)
  await group.advance(2_000)
  expect(outcome).toMatchObject(refusal)

  await rival.stop()
  await group.advance(2_000)
  expect(outcome).toBeUndefined()

  await task.stop()
  await expire(group, app)
  await group.advance(2_000)
  expect(outcome).toBeUndefined()
})
