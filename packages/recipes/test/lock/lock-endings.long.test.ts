/** Tries, holders and timeouts of an app's locks. The table of the contract is in test/simulated/recipes/contract.deferred.test.ts. */
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { isWaitTimeout, Lock, type App } from 'conclave/recipes'
import { ensemble } from '@conclave/testing'
import { describe, expect, onTestFinished, test } from 'vitest'
import { hang, memberOf, serve } from '../members-of.ts'

const one = (): number => 1
const reentrant = { reentrant: true }

test('each kind of lock has a try', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const tries = async (): Promise<unknown[]> => [
    await app.tryReadLock('a', one),
    await app.tryLockAll(['0', 'a'], one),
    await app.tryLock('0', one),
    await (await app.tryAcquire('a'))?.release().then(one),
  ]
  const ran = { result: 1 }

  expect(await app.lock('a', tries)).toEqual([undefined, undefined, ran, undefined])
  expect(await app.readLock('a', tries)).toEqual([ran, undefined, ran, undefined])
  expect(await tries()).toEqual([ran, ran, ran, 1])
  expect(await app.semaphore('s', 1, () => app.trySemaphore('s', 1, one))).toBeUndefined()
  expect(await app.semaphore('t', 2, () => app.trySemaphore('t', 2, one))).toEqual(ran)
})

test('forceRelease removes all readers, and no waiter', async () => {
  await using group = await ensemble({ peers: 1 })
  const [a, b] = [await memberOf(group, { id: 'a' }), await memberOf(group, { id: 'b' })]
  const readers = [a, b].map(({ app }) => app.readLock('x', serve).catch((error: unknown) => error))
  await group.advance(100)
  const writer = b.app.acquire('x')
  await group.advance(100)

  expect((await b.app.forceRelease('x')).map(({ id }) => id).sort()).toEqual(['a', 'b'])
  expect(await Promise.all(readers)).toMatchObject([{ code: 'LOCK_LOST' }, { code: 'LOCK_LOST' }])
  expect(await a.app.holder('x')).toMatchObject({ id: 'b', token: (await writer).token })
  expect([await a.app.holder('free'), await a.app.forceRelease('free')]).toEqual([undefined, []])
})

describe.each<
  [string, (app: App, fn: () => unknown, call: { timeoutMs?: number }) => Promise<unknown>]
>([
  ['lock', (app, fn, call) => app.lock('a', fn, call)],
  ['several locks', (app, fn, call) => app.lock(['a', 'b'], fn, call)],
  ['semaphore', (app, fn, call) => app.semaphore('a', 1, fn, call)],
  ['once', (app, fn, call) => app.once('a', fn, call)],
])('a timeout of %s', (_, take) => {
  const errorOf = (app: App): Promise<unknown> =>
    take(app, one, { timeoutMs: 500 }).catch((error: unknown) => error)

  test('names the holder', async () => {
    await using group = await ensemble({ peers: 1 })
    void take((await memberOf(group, { id: 'web-1' })).app, hang, {})
    await group.advance(100)
    const error = await errorOf((await memberOf(group)).app)

    expect(isWaitTimeout(error)).toBe(true)
    expect(error).toMatchObject({ code: 'TIMEOUT', waitedFor: 'holder', holder: 'web-1' })
  })

  test('names the quorum, with a session and without one', async () => {
    await using group = await ensemble()
    const { app } = await memberOf(group)
    group.partition([1])
    const early = await errorOf(app)
    await group.advance(10_000)

    for (const error of [early, await errorOf(app)]) {
      expect(error).toMatchObject({ code: 'TIMEOUT', waitedFor: 'quorum', holder: undefined })
      expect(String(error)).toContain('no quorum')
    }
  })
})

describe('a holder', () => {
  test('that hangs is reported once, even if each waiter gives up soon, and only until it has gone', async () => {
    await using group = await ensemble({ peers: 1 })
    const held = await (await memberOf(group, { id: 'web-1' })).app.acquire('a')
    const { app, errors } = await memberOf(group)
    for (let count = 0; count < 5; count += 1) {
      await app.lock('a', one, { timeoutMs: 100 }).catch(one)
      await group.advance(20_000)
    }

    expect(errors.map(String)).toEqual([expect.stringContaining('lock a is stuck: web-1 has kept')])
    expect(app.health()).toMatchObject({ ok: true, works: [{ name: 'lock a', problem: 'stuck' }] })
    await held.release()
    await group.advance(6_000)
    expect(app.health().works).toEqual([])
  })

  test('is not reported while the queue moves', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app, errors } = await memberOf(group)
    await Promise.all(
      Array.from({ length: 4 }, () => app.lock('a', () => group.clock.sleep(25_000))),
    )

    expect(errors).toEqual([])
  })

  test('that keeps its handle after a suspension is reported', async () => {
    await using group = await ensemble()
    const { app, errors } = await memberOf(group)
    const held = await app.acquire('a')
    group.partition([1])
    await group.until(() => held.signal.aborted)
    group.heal()
    await group.advance(61_000)

    expect(errors.map(String)).toEqual([
      expect.stringContaining('lock a is stuck: it is not released'),
    ])
  })

  test('that releases its lock early is not reported', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app, errors } = await memberOf(group)
    await app.lock('a', ({ release }) => release().then(() => group.clock.sleep(61_000)), {
      maxRunMs: 5_000,
    })

    expect(errors).toEqual([])
  })

  test('of the class Lock has the same limits', async () => {
    await using group = await ensemble({ peers: 1 })
    const errors: unknown[] = []
    const onError = (error: unknown): unknown => errors.push(error)
    const lock = new Lock(await group.peer(1).session(), '/a', { clock: group.clock, onError })

    await expect(lock.run(hang, { maxRunMs: 100, abandonAfterMs: 100 })).rejects.toThrow(
      'was abandoned',
    )
    expect([await lock.holder(), errors.length]).toEqual([undefined, 2])
  })
})

describe('reentrant calls of one function', () => {
  test('exclude each other, at every depth', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    let balance = 0
    const add = async (): Promise<void> => {
      const read = balance
      await group.clock.sleep(5)
      balance = read + 1
    }
    const book = (depth: number): Promise<unknown> =>
      app.lock(
        depth === 1 ? ['a', 'b'] : 'a',
        (): Promise<unknown> =>
          depth === 0 ? add() : Promise.all([1, 2, 3].map(() => book(depth - 1))),
        reentrant,
      )
    await book(3)

    expect(balance).toBe(27)
  })

  test('can give up the wait for each other', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    const inner = (): Promise<unknown[]> =>
      Promise.all([
        app.lock('a', () => group.clock.sleep(1_000), reentrant),
        app.lock('a', one, { ...reentrant, timeoutMs: 100 }).catch((error: unknown) => error),
        app.lock('a', one, reentrant),
      ])

    expect(await app.lock('a', inner, reentrant)).toMatchObject([
      undefined,
      { waitedFor: 'holder' },
      1,
    ])
  })
})

test('the channels of locks have timeouts, and no leaderships', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const messages: unknown[] = []
  const note = (message: unknown): void => void messages.push(message)
  for (const name of ['conclave:lock', 'conclave:lock-timeout']) {
    subscribe(name, note)
    onTestFinished(() => void unsubscribe(name, note))
  }
  app.lead('a', serve)
  await app.acquire('a')
  await app.lock('a', one, { timeoutMs: 100 }).catch(one)

  const path = '/shop/locks/a'
  expect(messages).toMatchObject([
    { type: 'acquired', path },
    { type: 'timed-out', path },
  ])
})

test('reentrant calls that wait for each other are reported', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app, errors } = await memberOf(group)
  const inner = (): Promise<unknown> =>
    Promise.all([app.lock('a', hang, reentrant), app.lock('a', one, reentrant)])
  void app.lock('a', inner, reentrant)
  await group.advance(71_000)

  expect(errors.map(String)).toEqual([expect.stringContaining('re-entry of lock a is stuck')])
})

test('a handle that an operator has freed is lost, and not stuck', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app, errors } = await memberOf(group)
  await app.acquire('a')
  await app.forceRelease('a')
  await group.advance(61_000)

  expect([errors.map(String), app.health().works]).toEqual([
    [expect.stringContaining('lock a was lost')],
    [],
  ])
})

test('the grace of close() ends without a quorum when no function runs', async () => {
  await using group = await ensemble()
  const { app } = await memberOf(group)
  let hasBegun = false
  app.schedule('a', { everyMs: 1_000 }, () => ((hasBegun = true), group.clock.sleep(3_000)))
  await group.until(() => hasBegun)
  group.partition([1])
  const beganMs = group.nowMs
  await app.close({ graceMs: 60_000, timeoutMs: 1_000 })

  expect(group.nowMs - beganMs).toBeLessThan(12_000)
})

test('a caller that waits when its app closes is told that reason', async () => {
  await using group = await ensemble()
  const { app: holder } = await memberOf(group)
  const { app } = await memberOf(group)
  await holder.acquire('l')
  const waiting = app.lock('l', () => undefined)
  const message = 'lock l was cancelled: the app is closing'

  await Promise.all([
    expect(waiting).rejects.toMatchObject({ code: 'ABORTED', message }),
    app.close(),
  ])
})

test('a shutdown stops loops of locks between two locks, long before the end of the grace period', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const aborts: boolean[] = []
  const loop = async (name: string, stepMs: number): Promise<never> => {
    for (;;) {
      await app.lock(name, async ({ signal }) => {
        await group.clock.sleep(stepMs)
        await app.lock(`${name}/nested`, () => aborts.push(signal.aborted))
      })
    }
  }
  const loops = Promise.allSettled([loop('a', 300), loop('b', 700)])
  await group.advance(1_000)
  const startMs = group.clock.now()
  await app.close({ graceMs: 20_000 })

  expect(group.clock.now() - startMs).toBeLessThan(5_000)
  expect(new Set(aborts)).toEqual(new Set([false]))
  const refused = { reason: { code: 'SESSION_CLOSED' } }
  expect(await loops).toMatchObject([refused, refused])
})

test.each([1, 3])(
  'of a burst of tries for %i permits, only that many enter the queue',
  async (size) => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    const work = () => group.clock.sleep(20)
    const attempt = (call?: { signal: AbortSignal }) =>
      size === 1 ? app.tryLock('a', work, call) : app.trySemaphore('a', size, work, call)
    const session = await app.session()
    const before = await session.sync()
    const stopping = new AbortController()
    const cancelled = attempt({ signal: stopping.signal })
    const burst = Promise.all(Array.from({ length: 500 }, () => attempt()))
    stopping.abort()

    await expect(cancelled).rejects.toMatchObject({ code: 'ABORTED' })
    expect((await burst).filter(Boolean)).toHaveLength(size)
    expect((await session.sync()) - before).toBeLessThan(30)
    expect(await attempt()).toBeDefined()
  },
)
