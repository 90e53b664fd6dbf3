/** Times that a job skips, names that are used twice, records that expire, and work that is begun in each request. */
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { join, type App } from 'conclave/recipes'
import { ensemble } from '@conclave/testing'
import { describe, expect, test } from 'vitest'
import { memberOf, serve } from '../members-of.ts'

const everySecond = { everyMs: 1_000 }
const one = (): number => 1

describe('a job', () => {
  test('has no failure for the times that its long runs displace', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app, errors } = await memberOf(group)
    const poll = (): Promise<void> => group.clock.sleep(2_500)
    const job = app.schedule('a', everySecond, poll)
    const plans = app.schedules('a', poll)
    await plans.set('b', everySecond)
    await group.advance(100_000)
    const records = [...(await job.history()), ...(await plans.history('b'))]

    expect(new Set(records.map(({ state }) => state))).not.toContain('failed')
    expect([records.length, errors]).toEqual([25, []])
  })

  test('records the times without a process, and reports them', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app, errors } = await memberOf(group)
    const first = app.schedule('a', everySecond, one)
    await group.advance(2_500)
    await first.stop()
    await group.advance(5_000)
    const job = app.schedule('a', everySecond, one)
    await group.advance(100)

    expect(await job.history()).toContainEqual(
      expect.objectContaining({
        state: 'failed',
        skipped: expect.objectContaining({ count: 4 }) as object,
      }),
    )
    expect(errors.map(String)).toEqual([expect.stringContaining('did not run for 4 times')])
  })

  test('records no time of a pause', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app, errors } = await memberOf(group)
    const job = app.schedule('a', everySecond, one)
    await job.pause()
    await group.advance(5_000)
    await job.resume()
    await group.advance(2_000)

    expect([(await job.history()).filter(({ skipped }) => skipped), errors]).toEqual([[], []])
  })

  test('that stops itself is done, even if it handles the errors of stop()', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app, errors } = await memberOf(group)
    const job = app.schedule('a', everySecond, async (): Promise<void> => {
      const stopped = job.stop()
      stopped.catch(one)
      await stopped
    })
    await group.advance(3_000)

    expect([await job.history(), errors, app.health().works]).toMatchObject([
      [{ state: 'done' }],
      [],
      [],
    ])
  })

  test('reports once that another process has another schedule', async () => {
    await using group = await ensemble({ peers: 1 })
    const [old, next] = [await memberOf(group), await memberOf(group)]
    old.app.schedule('a', '0 3 * * *', one)
    await group.advance(1_000)
    next.app.schedule('a', { everyMs: 7_000 }, one)
    await group.advance(30_000)

    expect([old.errors.map(String), next.errors]).toEqual([
      [expect.stringContaining('has another schedule')],
      [],
    ])
  })
})

test.each<[string, (app: App, fn: typeof serve) => { stop(): Promise<void> }]>([
  ['schedule', (app, fn) => app.schedule('a', '@daily', fn)],
  ['schedules', (app, fn) => app.schedules('a', fn)],
  ['lead', (app, fn) => app.lead('a', fn)],
  ['partitions', (app, fn) => app.partitions('a', { count: 1 }, fn)],
])('%s refuses a second task of a name, unless the first is stopped', async (_, begin) => {
  await using group = await ensemble({ peers: 1 })
  const { app, errors } = await memberOf(group)
  void begin(app, (owner) => serve(owner)).stop()
  begin(app, serve)

  expect(() => begin(app, serve)).toThrow('a was started twice')
  await group.advance(1_000)
  expect([errors, app.health().works.length]).toEqual([[], 1])
})

describe('a record of once', () => {
  test.each([0, 30_000])(
    'counts for keepMs exactly, with a clock that is %i ms ahead',
    async (aheadMs) => {
      await using group = await ensemble({ peers: 1 })
      const clock = {
        ...group.clock,
        now: () => group.clock.now() + aheadMs,
        sleep: group.clock.sleep.bind(group.clock),
      }
      const apps = await Promise.all([1, 2].map(() => join(group.peer(1), '/shop', { clock })))
      let count = 0
      const counts: number[] = []
      for (let call = 0; call < 6; call += 1) {
        await Promise.all(apps.map((app) => app.once('a', () => (count += 1), { keepMs: 1_000 })))
        counts.push(count)
        expect(await (await apps[0]!.session()).children('/shop/once/a')).toEqual([])
        await group.advance(600)
      }

      expect(counts).toEqual([1, 1, 2, 2, 3, 3])
    },
  )
})

describe('what a handler asks for in each request', () => {
  test('is one work for a value, whose objects follow it or are collected', async () => {
    setFlagsFromString('--expose-gc')
    const collect = runInNewContext('gc') as () => void
    await using group = await ensemble({ peers: 1 })
    const { app, errors } = await memberOf(group)
    const valueOf = (): ReturnType<typeof app.value<number>> => app.value('a', { initial: 0 })
    const [closed, kept] = [await valueOf(), await valueOf()]
    const dropped: WeakRef<object>[] = []
    for (let request = 0; request < 200; request += 1) dropped.push(new WeakRef(await valueOf()))
    await closed.close()
    await (await memberOf(group)).app.value('a', { initial: 0 }).then((value) => value.update(one))
    await group.advance(100)
    await new Promise(setImmediate)
    collect()

    expect([closed.current, kept.current, app.health().works.length, errors]).toEqual([0, 1, 1, []])
    expect(dropped.filter((weak) => weak.deref() !== undefined).length).toBeLessThan(5)
  })

  test('is reported once if it cannot be shared', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app, errors } = await memberOf(group)
    for (let request = 0; request < 120; request += 1) await app.cache('/routes')

    expect(errors.map(String)).toEqual([expect.stringContaining('was started more than 100 times')])
  })
})

describe('a barrier', () => {
  test('does not count a process twice that has crashed and started again', async () => {
    await using group = await ensemble()
    const passed: string[] = []
    const arrive = async (id: string, peer: number): Promise<void> => {
      const app = await join(group.peer(peer), '/shop', { clock: group.clock, id })
      app.barrier('loaded', 3).then(() => passed.push(id), one)
      await group.advance(200)
    }
    const leader = group.leader!.id
    const follower = (leader % 3) + 1
    await arrive('a', follower)
    group.crash(follower)
    await arrive('a', leader)
    await arrive('b', leader)
    expect(passed).toEqual([])

    await arrive('c', leader)
    expect(passed.sort()).toEqual(['a', 'b', 'c'])
  })

  test('counts living processes that have the same id', async () => {
    await using group = await ensemble({ peers: 1 })
    const members = await Promise.all([1, 2, 3].map(() => memberOf(group, { id: 'worker' })))
    const calls = members.map(async ({ app }, at) => {
      await group.clock.sleep(100 * at)
      return app.barrier('loaded', 3, { timeoutMs: 5_000 })
    })

    await expect(Promise.all(calls)).resolves.toHaveLength(3)
  })
})
