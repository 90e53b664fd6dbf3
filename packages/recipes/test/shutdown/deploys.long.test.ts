/** What an orderly close does to the runs and calls that it meets, and what ends with an owner or a time limit. */
import { isWaitTimeout, type App, type JobRun, type Owner } from 'conclave/recipes'
import { ensemble, type TestEnsemble } from '@conclave/testing'
import { describe, expect, test } from 'vitest'
import { memberOf, serve } from '../members-of.ts'

const ignore = (): undefined => undefined

function soon(group: TestEnsemble): string {
  return new Date(group.clock.now() + 1_000).toISOString()
}

describe('a run that returns during close()', () => {
  type Body = (app: App, run: JobRun, work: () => Promise<void>) => Promise<unknown>
  const loop = async (items: AsyncIterable<unknown>): Promise<void> => {
    const seen: unknown[] = []
    for await (const item of items) seen.push(item)
  }

  test.each<[string, 'done' | 'interrupted', Body]>([
    ['never reads its signal', 'done', (_, __, work) => work()],
    ['works in a lock, and never reads a signal', 'done', (app, _, work) => app.lock('a', work)],
    ['counts afterwards', 'done', (app, _, work) => work().then(() => app.counter('a').add())],
    ['reads its signal', 'interrupted', (_, run, work) => work().then(() => run.signal.aborted)],
    [
      'passes the run on',
      'interrupted',
      (app, run, work) => work().then(() => app.counter('a').add(1, run).catch(ignore)),
    ],
    ['reads the signal of its lock', 'interrupted', (app) => app.lock('a', serve)],
    ['takes a lock afterwards', 'done', (app, _, work) => work().then(() => app.lock('a', ignore))],
    [
      'is refused a once',
      'interrupted',
      (app, _, work) => work().then(() => app.once('a', ignore).catch(ignore)),
    ],
    ['has a call aborted', 'interrupted', (app) => app.barrier('a', 2).catch(ignore)],
    [
      'has a task ended',
      'interrupted',
      (app) => new Promise((resolve) => void app.lead('a', (own) => serve(own).then(resolve))),
    ],
    [
      'has left a subscription',
      'done',
      (app, _, work) =>
        app
          .topic('a')
          .subscribe()
          .then((one) => one.return())
          .then(work),
    ],
    ['has stopped a task', 'done', (app, _, work) => app.lead('a', serve).stop().then(work)],
    [
      'wakes the loop of another subscription',
      'done',
      (app, _, work) => app.topic('b').publish(1).then(work),
    ],
    ['has a subscription ended', 'interrupted', (app) => app.topic('a').subscribe().then(loop)],
  ])('and %s is %s', async (_, state, body) => {
    await using group = await ensemble({ peers: 1 })
    const [{ app }, other] = [await memberOf(group), await memberOf(group)]
    // What the app has followed before is none of the run's business.
    void loop(await app.topic('b').subscribe())
    await app.map('a').set('b', 1, { ttlMs: 1_000 })
    const at = soon(group)
    app.schedule('a', at, (run) => body(app, run, () => group.clock.sleep(3_000)))
    await group.advance(2_000)
    await app.close()

    expect(await other.app.schedule('a', at, ignore).lastRun()).toMatchObject({ state })
  })

  test.each([0, 3_000])(
    'is interrupted if it reads an older subscription after %i ms',
    async (ms) => {
      await using group = await ensemble({ peers: 1 })
      const [{ app }, other] = [await memberOf(group), await memberOf(group)]
      const results = await app.topic('results').subscribe()
      const at = soon(group)
      app.schedule('a', at, () => group.clock.sleep(ms).then(() => loop(results)))
      await group.advance(2_000)
      await app.close()

      expect(await other.app.schedule('a', at, ignore).lastRun()).toMatchObject({
        state: 'interrupted',
      })
    },
  )

  test('is done for a stored schedule too, and after stop()', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app, errors } = await memberOf(group)
    const plans = app.schedules('a', ({ key }) => group.clock.sleep(3_000).then(() => key))
    await plans.set('b', new Date(group.clock.now()))
    await group.advance(1_000)
    await plans.stop()

    expect([await plans.history('b'), errors]).toMatchObject([[{ state: 'done' }], []])
  })
})

test.each([
  [{ attempts: 2 }, [1, 2, 3, 4, 5]],
  [{ attempts: 1 }, [1]],
])('with retry %o, three deploys and then errors give the attempts %o', async (retry, expected) => {
  await using group = await ensemble({ peers: 1 })
  const at = soon(group)
  const attempts: number[] = []
  const report = async ({ attempt, signal }: JobRun): Promise<void> => {
    if (attempts.push(attempt) <= 3) await group.clock.sleep(45_000, signal)
    throw new Error('declined')
  }
  for (let deploy = 0; deploy < 4; deploy += 1) {
    const { app } = await memberOf(group)
    app.schedule('a', at, report, { retry })
    await group.advance(deploy < 3 ? 3_000 : 20_000)
    await app.close()
  }

  expect(attempts).toEqual(expected)
})

describe('a function of once that returns during close()', () => {
  type Body = (app: App, owner: Owner, work: () => Promise<void>) => Promise<unknown>

  test.each<[string, string, Body]>([
    ['never reads a signal', 'first', (_, __, work) => work()],
    ['reads its signal', 'second', (_, owner) => serve(owner)],
    ['reads shutdownSignal', 'second', (app) => serve({ signal: app.shutdownSignal })],
  ])('and %s leaves the result of the %s run', async (_, expected, body) => {
    await using group = await ensemble({ peers: 1 })
    const [{ app, errors }, other] = [await memberOf(group), await memberOf(group)]
    const result = app
      .once('a', (owner) => body(app, owner, () => group.clock.sleep(5_000)).then(() => 'first'))
      .catch((error: unknown) => (error as { code: string }).code)
    await group.advance(1_000)
    await app.close({ graceMs: 2_000 })

    expect(await result).toBe(expected === 'first' ? 'first' : 'ABORTED')
    expect([await other.app.once('a', () => 'second'), errors]).toEqual([expected, []])
  })

  test('has finished if only a call was refused, and that is reported', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app, errors } = await memberOf(group)
    const result = app.once('a', () => group.clock.sleep(2_000).then(() => 7))
    app.barrier('a', 2).catch(ignore)
    await group.advance(1_000)
    await app.close()

    expect(await result).toBe(7)
    expect(errors.map(String)).toEqual([expect.stringContaining('conclave rm /shop/once/a')])
  })
})

describe('a run that ends within the grace', () => {
  type Body = (
    signal: AbortSignal,
    work: (signal?: AbortSignal) => Promise<void>,
  ) => Promise<unknown>

  test.each<[string, 'done' | 'interrupted', Body]>([
    ['ignores', 'done', (_, work) => work()],
    ['polls', 'interrupted', (signal, work) => work().then(() => signal.aborted)],
    [
      'listens to',
      'interrupted',
      (signal) => new Promise((end) => signal.addEventListener('abort', end)),
    ],
    ['throws the reason of', 'interrupted', (signal, work) => work(signal)],
  ])('and %s shutdownSignal is %s', async (_, state, body) => {
    await using group = await ensemble({ peers: 1 })
    const [{ app }, other] = [await memberOf(group), await memberOf(group)]
    const { shutdownSignal } = app
    const at = soon(group)
    app.schedule('a', at, () => body(shutdownSignal, (signal) => group.clock.sleep(3_000, signal)))
    await group.advance(2_000)
    // A request that uses the signal meanwhile is none of the run's business.
    expect(app.shutdownSignal.aborted).toBe(false)
    await app.close({ graceMs: 20_000 })

    expect(await other.app.schedule('a', at, ignore).lastRun()).toMatchObject({ state })
  })
})

test.each([
  ['a leader', { attempts: 3 }, 'interrupted'],
  ['a leader that has returned at once', { attempts: 3 }, 'interrupted'],
  ['a partition', { attempts: 3 }, 'interrupted'],
  ['a leader', undefined, 'done'],
  ['nothing', { attempts: 3 }, 'done'],
])(
  'a run that returns after close() has aborted %s, with retry %o, is %s',
  async (beside, retry, state) => {
    await using group = await ensemble({ peers: 1 })
    const [{ app }, other] = [await memberOf(group), await memberOf(group)]
    if (beside === 'a leader') app.lead('a', serve)
    if (beside.endsWith('at once')) app.lead('a', ignore)
    if (beside === 'a partition') app.partitions('a', { count: 1 }, serve)
    const at = new Date(group.clock.now() + 9_000)
    app.schedule('a', at, () => group.clock.sleep(3_000), { retry })
    await group.advance(11_000)
    await app.close()

    expect(await other.app.schedule('a', at, ignore).lastRun()).toMatchObject({ state })
  },
)

describe('the grace', () => {
  test('ends early if calls only wait for another process', async () => {
    await using group = await ensemble({ peers: 1 })
    const [{ app }, other] = [await memberOf(group), await memberOf(group)]
    await other.app.acquire('a')
    other.app.once('a', serve).catch(ignore)
    await group.advance(100)
    const calls = Promise.allSettled([
      app.lock('a', ignore),
      app.lock('a', ignore),
      app.once('a', ignore),
    ])
    const beganMs = group.clock.now()
    await app.close({ graceMs: 20_000 })

    expect(group.clock.now() - beganMs).toBeLessThan(1_000)
    expect((await calls).map(({ status }) => status)).toEqual(Array(3).fill('rejected'))
  })

  test.each(['lock', 'once'] as const)(
    'covers a call of %s that waits with its own timeoutMs',
    async (method) => {
      await using group = await ensemble({ peers: 1 })
      const [{ app }, other] = [await memberOf(group), await memberOf(group)]
      const book = (): Promise<string> => group.clock.sleep(2_000).then(() => 'booked')
      const ask = (one: App) =>
        method === 'lock'
          ? one.lock('a', book, { timeoutMs: 5_000 })
          : one.once('a', book, { timeoutMs: 5_000 })
      void ask(other.app)
      await group.advance(100)
      const call = ask(app)
      await app.close({ graceMs: 20_000 })

      expect(await call).toBe('booked')
    },
  )

  test('ends at once after a crash of the peer, and fails a waiting call', async () => {
    await using group = await ensemble()
    const [{ app }, other] = [await memberOf(group), await memberOf(group)]
    await other.app.acquire('a')
    const failed = app.lock('a', ignore, { timeoutMs: 5_000 }).catch((error: unknown) => error)
    await group.advance(100)
    group.crash(1)
    await app.close({ graceMs: 20_000 })

    expect(await failed).toMatchObject({ code: 'PEER_FAILED' })
  })

  test('covers calls for a free lock, and those behind a function of this process', async () => {
    await using group = await ensemble()
    const { app } = await memberOf(group)
    const calls = [1, 2, 3].map((id) =>
      app.lock('a', () => group.clock.sleep(1_000).then(() => id)),
    )
    await app.close({ graceMs: 20_000 })

    expect(await Promise.all(calls)).toEqual([1, 2, 3])
  })
})

describe('the signal of a lock', () => {
  type Take = (app: App, fn: (held: Pick<Owner, 'signal'>) => Promise<void>, run: JobRun) => unknown

  test.each<[string, boolean, Take]>([
    ['lock', true, (app, fn, run) => app.lock('a', fn, run)],
    ['tryLock', true, (app, fn, run) => app.tryLock('a', fn, run)],
    ['semaphore', true, (app, fn, run) => app.semaphore('a', 2, fn, run)],
    ['acquire', true, (app, fn, run) => app.acquire('a', run).then(fn)],
    [
      'several locks',
      true,
      (app, fn, run) => app.lock(['a', 'b'], ({ owner }) => fn(owner('b')), run),
    ],
    ['a copy of the owner', true, (app, fn, run) => app.lock('a', fn, { ...run, reentrant: true })],
    ['a plain signal', false, (app, fn, { signal }) => app.lock('a', fn, { signal })],
  ])('with %s, ends with the run that has passed itself: %s', async (_, isEnded, take) => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    let signal: AbortSignal | undefined
    const job = app.schedule('a', soon(group), (run) =>
      take(app, (held) => serve({ signal: (signal = held.signal) }), run),
    )
    await group.until(() => signal !== undefined)
    void job.stop()
    await group.advance(100)

    expect(signal?.aborted).toBe(isEnded)
  })
})

test.each([
  ['a free lock', 'quorum', 'not-applied'],
  ['a lock that it waits for already', 'holder', 'unknown'],
])('without a quorum, a call for %s ends about at its timeoutMs', async (_, waitedFor, outcome) => {
  await using group = await ensemble()
  const { app } = await memberOf(group)
  if (waitedFor === 'holder') await app.acquire('a')
  const beganMs = group.clock.now()
  const failed = app.lock('a', ignore, { timeoutMs: 100 }).catch((error: unknown) => error)
  if (waitedFor === 'holder') await group.advance(50)
  group.partition([1])
  const error = await failed

  expect(isWaitTimeout(error) && [error.waitedFor, error.outcome]).toEqual([waitedFor, outcome])
  expect(group.clock.now() - beganMs).toBeLessThan(250)
})
