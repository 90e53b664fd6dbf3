/** An ownership ends only after the writes that its callback has begun, even if nobody awaits them. */
import { Counter, Lock, Once, Value, type App } from 'conclave/recipes'
import { ensemble, type TestEnsemble } from '@conclave/testing'
import { describe, expect, test } from 'vitest'
import { hang, keepZnodes, memberOf, serve } from '../members-of.ts'

const ignore = (): undefined => undefined
const failure = new Error('it ends early')

/** Returns a write that takes `ms`, and the count that it raises. */
async function slowCount(group: TestEnsemble, app: App, ms = 3_000) {
  const value = await app.value('count', { initial: 0 })
  const raise = (): void =>
    void value.update((count) => group.clock.sleep(ms).then(() => count + 1)).catch(ignore)
  /** Returns a callback that notes the count, and then raises it. */
  const noting = (seen: number[]) => (): void => {
    seen.push(value.current)
    raise()
  }
  return { value, raise, noting }
}

describe('the next owner sees the write of', () => {
  /** Makes `fn` an owner at least once in one of the two apps. */
  type Own = (app: App, fn: () => void) => Promise<unknown>
  const throwing = (fn: () => void) => (): never => {
    fn()
    throw failure
  }
  const lockOfHelper = (app: App) => Promise.resolve().then(() => app.acquire('a'))

  test.each<[string, Own]>([
    ['a lock', (app, fn) => app.lock('a', fn)],
    ['a lock whose callback throws', (app, fn) => app.lock('a', throwing(fn))],
    ['a lock with awaitRelease: false', (app, fn) => app.lock('a', fn, { awaitRelease: false })],
    ['a lock with a shorter timeoutMs', (app, fn) => lockInTime(app, fn)],
    ['a lock that releases itself', (app, fn) => app.lock('a', (held) => (fn(), held.release()))],
    ['several locks', (app, fn) => app.lock(['a', 'b'], fn)],
    [
      'a reentrant call',
      (app, fn) => app.lock('a', () => app.lock('a', fn, { reentrant: true }), { reentrant: true }),
    ],
    ['a semaphore', (app, fn) => app.semaphore('a', 1, fn)],
    ['a handle from a helper', (app, fn) => lockOfHelper(app).then((one) => (fn(), one.release()))],
    ['a handle that expires', (app, fn) => app.acquire('a', { ttlMs: 100 }).then(fn)],
    ['a once that fails', (app, fn) => app.once('a', throwing(fn))],
    [
      'a leader',
      async (app, fn) => {
        const begun = Promise.withResolvers<undefined>()
        const task = app.lead('a', () => {
          fn()
          begun.resolve(undefined)
        })
        await begun.promise
        await task.stop()
      },
    ],
  ])('%s', async (_, own) => {
    await using group = await ensemble({ peers: 1 })
    const seen: number[] = []
    for (const { app } of [await memberOf(group), await memberOf(group)]) {
      const { noting } = await slowCount(group, app)
      own(app, noting(seen)).catch(ignore)
    }
    await group.until(() => seen.length === 2)

    expect(seen).toEqual([0, 1])
  })

  async function lockInTime(app: App, fn: () => void): Promise<void> {
    while (!(await app.lock('a', () => (fn(), true), { timeoutMs: 100 }).catch(() => false)));
  }

  test('a lock that is a znode', async () => {
    await using group = await ensemble({ peers: 1 })
    await keepZnodes(group)
    const { app } = await memberOf(group)
    const { value, raise } = await slowCount(group, app)
    await app.lock('a', raise)

    expect(value.current).toBe(1)
  })

  test('a partition, and its checkpoint', async () => {
    await using group = await ensemble({ peers: 1 })
    const seen: unknown[] = []
    const join = async () => {
      const { app } = await memberOf(group)
      const { value, raise } = await slowCount(group, app)
      return app.partitions('a', { count: 1 }, async (owner) => {
        seen.push([value.current, owner.checkpoint])
        await serve(owner)
        raise()
        owner.commit('last').catch(ignore)
      })
    }
    const first = await join()
    await group.until(() => seen.length === 1)
    await join()
    await first.stop()
    await group.until(() => seen.length === 2)

    expect(seen).toEqual([
      [0, undefined],
      [1, 'last'],
    ])
  })

  test('a scheduled run', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    const { noting } = await slowCount(group, app)
    const seen: number[] = []
    app.schedule('a', { everyMs: 1_000 }, noting(seen))
    await group.until(() => seen.length === 2)

    expect(seen).toEqual([0, 1])
  })

  test('the previous job of its key', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    const { noting } = await slowCount(group, app)
    const seen: number[] = []
    await app.queue('a').addAll([1, 2].map((data) => ({ data, key: 'k' })))
    app.queue('a').work(noting(seen))
    await group.until(() => seen.length === 2)

    expect(seen).toEqual([0, 1])
  })

  test('the classes, in a session without an app', async () => {
    await using group = await ensemble({ peers: 1 })
    await using session = await group.peer(1).session()
    const { clock } = group
    const value = new Value(session, '/value', { initial: 0, clock })
    const counter = new Counter(session, '/counter', { clock })
    const raise = (): void => {
      void value.update((count) => clock.sleep(3_000).then(() => count + 1))
      void counter.add()
    }
    await new Lock(session, '/lock', { clock }).run(raise)
    const afterLock = value.current
    await new Once(session, '/once', { clock }).run(raise)

    expect([afterLock, value.current, await counter.get()]).toEqual([1, 2, 2])
  })
})

const manyJobs = Array.from({ length: 3_000 }, (_, data) => ({ data }))

test.each<[string, (app: App) => Promise<unknown>]>([
  ['set of a map', (app) => app.map('m').set('a', 1)],
  ['clear of a map', (app) => app.map('m').clear()],
  ['add of a counter', (app) => app.counter('c').add()],
  ['publish', (app) => app.topic('t').publish(1)],
  ['take', (app) => app.limiter('l', { limit: 1, perMs: 1_000, exact: true }).take('a')],
  ['addAll', (app) => app.queue('q').addAll(manyJobs)],
  ['clear of a queue', (app) => app.queue('q').clear({ state: 'waiting' })],
  ['pause of a queue', (app) => app.queue('q').pause()],
  ['set of a stored schedule', (app) => app.schedules('s').set('a', { everyMs: 60_000 })],
])('a lock is released after %s', async (_, write) => {
  await using group = await ensemble({ peers: 3 })
  const { app } = await memberOf(group)
  await Promise.all([app.map('m').set('b', 1), app.queue('q').add(1)])
  let isWritten = false
  await app.lock('a', () => void write(app).then(() => (isWritten = true)))

  expect(isWritten).toBe(true)
})

describe('a lock does not wait for', () => {
  test.each<[string, (app: App) => Promise<unknown>]>([
    ['a nested call of itself', (app) => app.lock('a', ignore)],
    ['a once', (app) => app.once('a', hang, { abandonAfterMs: 0 })],
    ['the result of a job', (app) => app.queue('q').run(1)],
  ])('%s', async (_, begin) => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    const beganMs = group.clock.now()
    await app.lock('a', () => void begin(app).catch(ignore))

    expect(group.clock.now() - beganMs).toBeLessThan(1_000)
  })

  test('the writes of other code, or those that begin after its callback', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    const { value, raise } = await slowCount(group, app)
    const locked = app.lock('a', async () => {
      await group.clock.sleep(100)
      void app.counter('c').add().then(raise)
    })
    await group.clock.sleep(50).then(raise)
    await locked

    expect(value.current).toBe(0)
  })

  test('an update whose function waits for that lock, after 5 s', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    const value = await app.value('count', { initial: 0 })
    const updates = await app.lock('a', () => [
      value.update(() => app.lock('a', () => 1)),
      value.update((count) => count + 1),
    ])

    expect(await Promise.all(updates)).toEqual([1, 2])
  })
})

describe('a pending write does not extend', () => {
  test('timeoutMs', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    const { value, raise } = await slowCount(group, app)
    await app.lock('a', raise, { timeoutMs: 100 })

    expect([value.current, await app.tryLock('a', ignore)]).toEqual([0, undefined])
  })

  test('abandonAfterMs', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    const { value, raise } = await slowCount(group, app)
    const limits = { maxRunMs: 100, abandonAfterMs: 100 }
    await expect(app.lock('a', () => (raise(), hang()), limits)).rejects.toThrow(/abandoned/)

    expect(await app.lock('a', () => value.current)).toBe(0)
  })

  test('forceRelease', async () => {
    await using group = await ensemble({ peers: 1 })
    const [{ app }, other] = [await memberOf(group), await memberOf(group)]
    const { value, raise } = await slowCount(group, app)
    await app.lock('a', raise, { awaitRelease: false })
    await other.app.forceRelease('a')

    expect(await other.app.lock('a', () => value.current)).toBe(0)
  })

  test('the time of close(), which cancels it', async () => {
    await using group = await ensemble({ peers: 3 })
    const { app } = await memberOf(group)
    const [added] = await app.lock(
      'a',
      () => {
        group.partition([1], [2, 3])
        return [app.counter('c').add().catch(String)]
      },
      { awaitRelease: false },
    )
    const beganMs = group.clock.now()
    await app.close({ timeoutMs: 3_000 }).catch(ignore)

    expect(group.clock.now() - beganMs).toBeLessThan(4_000)
    expect(await added).toMatch(/the app is closing/)
  })
})
