import { listPlans, overview, type PlanRun } from 'conclave/recipes'
import { ensemble } from '@conclave/testing'
import { describe, expect, test, vi } from 'vitest'
import { memberOf, serve } from '../../members-of.ts'

const root = '/shop/schedules/r'
const everySecond = { everyMs: 1_000 }

describe('stored schedules', () => {
  test('are spread over the members, and each runs once within the limit', async () => {
    await using group = await ensemble({ peers: 1 })
    const runs: string[][] = [[], []]
    const peaks = [0, 0]
    for (const [at, keys] of runs.entries()) {
      let count = 0
      const work = async ({ key }: PlanRun): Promise<void> => {
        keys.push(key)
        peaks[at] = Math.max(peaks[at]!, (count += 1))
        await group.clock.sleep(100)
        count -= 1
      }
      const { app } = await memberOf(group)
      app.schedules('r', work, { concurrency: 3 })
    }
    const { app } = await memberOf(group)
    const plans = app.schedules('r')
    const keys = Array.from({ length: 40 }, (_, at) => `tenant/${at}`)
    const date = new Date(group.clock.now() + 1_000)
    await Promise.all(keys.map((key) => plans.set(key, date)))
    await group.advance(3_000)

    expect(runs.flat().sort()).toEqual(keys.sort())
    expect(peaks).toEqual([3, 3])
    expect(await plans.get('tenant/7')).toMatchObject({
      when: date,
      nextAt: undefined,
      lastRun: { state: 'done', plannedAt: date, attempt: 1 },
    })
    expect((await overview(await app.session())).jobs).toEqual([])
  })

  test('are listed in few round trips, even if most buckets are empty', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    const plans = app.schedules('r')
    await plans.set('only', '@daily')
    const session = await app.session()
    const children = session.children.bind(session)
    let [openCount, tripCount] = [0, 0]
    vi.spyOn(session, 'children').mockImplementation((path, options) => {
      if ((openCount += 1) === 1) tripCount += 1
      return children(path, options).finally(() => (openCount -= 1))
    })

    expect((await plans.list()).plans).toMatchObject([{ key: 'only' }])
    expect(tripCount).toBe(7)
  })

  test('are listed in pages, each schedule once', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    const plans = app.schedules('r')
    // With the keys that are the folders of jobs, and keys that a path cannot hold.
    const keys = ['jobs', '..', '%2F', '/', ...Array.from({ length: 96 }, (_, at) => String(at))]
    await Promise.all(keys.map((key) => plans.set(key, '@daily', { data: key })))
    const listed: unknown[] = []
    let after: string | undefined
    do {
      const page = await plans.list({ after, limit: 25 })
      expect(page.plans).toHaveLength(25)
      listed.push(...page.plans.map(({ key, data }) => key === data && key))
      after = page.next
    } while (after !== undefined)

    const session = await app.session()
    expect(listed.sort()).toEqual(keys.sort())
    expect(await listPlans(session, '/none')).toEqual({ plans: [], next: undefined })
    expect((await overview(session)).jobs).toEqual([])
    // The bucket of a key is part of the stored format.
    expect(await session.exists(`${root}/plans/58/jobs`)).toBeDefined()
  })

  test('keep a missed time if the same times are set again, and count new ones from the change', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    const plans = app.schedules('r')
    await group.advance(10_000 - (group.clock.now() % 10_000) + 9_000)
    await Promise.all([plans.set('same', { everyMs: 10_000 }), plans.set('other', '@yearly')])
    await group.advance(2_000)
    await plans.set('same', { everyMs: 10_000 }, { data: 'new' })
    await plans.set('other', { everyMs: 10_000 })
    const runs: unknown[] = []
    app.schedules('r', ({ key, data }) => runs.push([key, data]))
    await group.advance(1_000)

    expect(runs).toEqual([['same', 'new']])
  })

  test('do not run as they were before a change that overtakes the run', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    const session = await app.session()
    const seen: unknown[] = []
    const plans = app.schedules('r', ({ data }) => seen.push(data))
    await plans.set('jobs', everySecond, { data: 'old' })
    const path = `${root}/plans/58/jobs`
    const changed = new TextDecoder().decode((await session.get(path)).data).replace('old', 'new')
    await group.until(() => seen.length === 1)
    await group.advance(100)
    const txn = session.txn.bind(session)
    // The next transaction begins a run, after the member has read the schedule.
    session.txn = () => {
      session.txn = txn
      void session.set(path, changed)
      return txn()
    }
    await group.until(() => seen.length === 2)

    expect(seen).toEqual(['old', 'new'])
  })

  test('end with their deletion, which aborts the run', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app, errors } = await memberOf(group)
    const runs: PlanRun[] = []
    const plans = app.schedules('r', (run) => (runs.push(run), serve(run)))
    await plans.set('a', everySecond)
    await group.until(() => runs.length > 0)
    await plans.delete('a')
    await plans.delete('a')
    await group.advance(3_000)

    expect(runs.map(({ signal }) => signal.aborted)).toEqual([true])
    expect([await plans.get('a'), errors]).toEqual([undefined, []])
  })

  test('let a run continue while its schedule moves, and begin no other meanwhile', async () => {
    await using group = await ensemble({ peers: 1 })
    const [one, two] = [await memberOf(group), await memberOf(group)]
    const runs: PlanRun[] = []
    const work = (run: PlanRun) => (runs.push(run), group.clock.sleep(4_000, run.signal))
    await one.app.schedules('r', work).set('a', everySecond)
    await group.until(() => runs.length > 0)
    two.app.schedules('r', work)
    const closed = one.app.close({ graceMs: 10_000 })
    await group.advance(3_000)

    expect(runs.map(({ signal }) => signal.aborted)).toEqual([false])
    await closed
    await group.advance(1_500)
    expect(runs).toHaveLength(2)
  })

  test('repeat an attempt that lasts too long, and one that was interrupted', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app, errors } = await memberOf(group)
    const attempts: number[] = []
    const work = async ({ attempt, signal }: PlanRun): Promise<void> => {
      attempts.push(attempt)
      if (attempt < 3) await group.clock.sleep(60_000, signal)
    }
    const retry = { attempts: 4, backoffMs: 100 }
    const options = { maxRunMs: 1_000, retry }
    const plans = app.schedules('r', work, options)
    await plans.set('a', new Date(group.clock.now() - 5_000))
    await group.until(() => attempts.length === 2)
    expect(app.health().works).toMatchObject([{ name: 'schedules r', problem: 'failing' }])
    await plans.stop()
    app.schedules('r', work, options)
    await group.advance(1_500)

    expect(attempts).toEqual([1, 2, 3])
    expect(errors.map(String)).toEqual([expect.stringContaining('1000 ms (maxRunMs)')])
    expect(app.health().works[0]?.problem).toBeUndefined()
  })

  test('report skipped times together, and schedules that wait, are blocked or unreadable', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app, errors } = await memberOf(group)
    const plans = app.schedules('r', serve, { concurrency: 1, missed: 'skip' })
    const past = new Date(group.clock.now() - 61_000)
    await Promise.all(['a', 'b', 'c'].map((key) => plans.set(key, past)))
    await (await app.session()).create(`${root}/plans/0/x`, 'text', { parents: true })
    await group.advance(1_000)
    await Promise.all(['d', 'e'].map((key) => plans.set(key, everySecond)))
    await group.advance(75_000)

    expect(errors.map(String).sort()).toEqual(
      expect.arrayContaining(
        [
          '60000 (maxLateMs)',
          'the last of 2 such',
          'is no schedule',
          'concurrency allows',
          'has not ended',
        ].map((part) => expect.stringContaining(part) as string),
      ),
    )
    expect(errors.length).toBeLessThanOrEqual(6)
    expect(await plans.get('a')).toMatchObject({ skippedAt: past, nextAt: undefined })
    expect(app.health().works[0]?.problem).toBe('overdue')
  })

  test('are left to the others by a member whose clock is wrong', async () => {
    await using group = await ensemble({ peers: 1 })
    const clock = { ...group.clock, now: () => group.clock.now() - 3_600_000 }
    const [wrong, right] = [await memberOf(group, { clock }), await memberOf(group)]
    const keys = new Set<string>()
    wrong.app.schedules('r', () => undefined)
    const plans = right.app.schedules('r', ({ key }) => keys.add(key))
    await Promise.all(Array.from('abcdefgh').map((key) => plans.set(key, everySecond)))
    await group.advance(2_000)

    expect(keys.size).toBe(8)
    expect(String(wrong.errors[0])).toContain('is 3600 s behind')
  })

  test('are refused at the call if they are invalid', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    const plans = app.schedules('r')
    const refused: [Promise<unknown>, string][] = [
      [plans.set('', '@daily'), 'at least one character'],
      [plans.set('ä'.repeat(101), '@daily'), '202 bytes in a path, more than 200'],
      [plans.set('a', '61 * * * *'), '"61 * * * *"'],
      [plans.set('a', '@daily', { timeZone: 'Mars/Base' }), 'Mars/Base'],
      [plans.set('a', { everyMs: 5 }), 'everyMs is 5'],
      [plans.set('a', new Date(NaN)), 'Invalid Date'],
      [plans.set('a', new Date(), { timeZone: 'UTC' }), 'leave it out with a Date'],
      [
        plans.set('a', '@daily', { data: 'x'.repeat(16_383) }),
        '16385 bytes, and the limit is 16384',
      ],
      [plans.set('a', '@daily', { missed: 'all' } as object), 'no such option'],
      [plans.list({ limit: 0 }), 'limit is 0'],
    ]

    await Promise.all(refused.map(([call, part]) => expect(call).rejects.toThrow(part)))
    expect(() => app.schedules('r', serve, { concurrency: 0 })).toThrow('concurrency is 0')
    expect(() => app.schedules('r', undefined, {})).toThrow('expected a function')
    expect((await plans.list()).plans).toEqual([])
  })
})
