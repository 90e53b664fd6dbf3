/** A stored schedule is a job with a key: its controls, its history, and that none of its runs is lost in silence. */
import type { PlanRun } from 'conclave/recipes'
import { ensemble } from '@conclave/testing'
import { describe, expect, test } from 'vitest'
import { hang, memberOf } from '../../members-of.ts'

const yearly = '0 0 1 1 *'
const retry = { attempts: 3, backoffMs: 10_000 }
const fail = (): never => {
  throw new Error('declined')
}

test('a schedule can be paused, run by hand and resumed by a process without the function', async () => {
  await using group = await ensemble({ peers: 1 })
  const [worker, web] = [await memberOf(group), await memberOf(group)]
  const runs: PlanRun[] = []
  worker.app.schedules('a', (run) => runs.push(run), { maxLateMs: 1_000 })
  const plans = web.app.schedules('a')
  await plans.set('b', { everyMs: 5_000 }, { data: 1 })
  await plans.pause('b')
  await plans.set('b', { everyMs: 5_000 }, { data: 2 })
  await group.advance(17_000)
  expect([runs, await plans.nextRun('b'), (await plans.get('b'))?.isPaused]).toEqual([
    [],
    undefined,
    true,
  ])

  await Promise.all([plans.runNow('b'), plans.runNow('b')])
  await group.advance(500)
  await plans.resume('b')
  const nextAt = await plans.nextRun('b')
  await group.advance(5_000)

  expect(runs).toMatchObject([
    { isManual: true, data: 2 },
    { isManual: false, plannedAt: nextAt },
  ])
  expect(await plans.history('b')).toMatchObject([
    { isManual: false },
    { isManual: true, state: 'done' },
  ])
  expect(worker.errors).toEqual([])
  await expect(plans.runNow('none')).rejects.toMatchObject({ code: 'NO_NODE' })
})

test('the history of a schedule is short, and its group has figures', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  let count = 0
  const plans = app.schedules('a', () => (count += 1) === 2 && fail())
  await plans.set('b', { everyMs: 1_000 })
  await group.until(() => count === 6)
  await group.advance(100)

  expect(await plans.history('b')).toHaveLength(4)
  expect(app.jobStats()).toMatchObject([
    { name: 'a', attemptCount: 6, failureCount: 1, lastLossMs: expect.any(Number) as number },
  ])
})

describe('a schedule that waits for its next attempt', () => {
  test.each([
    ['gets none after set() with other times', true],
    ['gets it after set() with other data', false],
  ])('%s', async (_, isPostponed) => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    const attempts: unknown[] = []
    const plans = app.schedules(
      'a',
      ({ attempt, data }) => attempts.push(attempt) && data === 'old' && fail(),
      { retry },
    )
    const at = new Date(group.clock.now())
    await plans.set('b', at, { data: 'old' })
    await group.advance(2_000)
    const { nextAt, isRetrying, lastRun } = (await plans.get('b'))!
    expect([nextAt?.getTime(), isRetrying]).toEqual([lastRun!.endedAt!.getTime() + 10_000, true])

    await plans.set('b', isPostponed ? yearly : at, { data: 'new' })
    await group.advance(15_000)
    expect(attempts).toEqual(isPostponed ? [1] : [1, 2])
  })
})

test('run.delete() deletes the schedule that is running, and no newer one', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app, errors } = await memberOf(group)
  const deleted: boolean[] = []
  const plans = app.schedules('a', async (run) => {
    if (run.data === 'first') await plans.set('b', new Date(group.clock.now() + 1_000))
    deleted.push(await run.delete())
  })
  await plans.set('b', new Date(group.clock.now()), { data: 'first' })
  await group.advance(5_000)

  expect([deleted, await plans.get('b'), errors]).toEqual([[false, true], undefined, []])
  expect(app.jobStats()).toMatchObject([{ attemptCount: 2, failureCount: 0 }])
})

test('a function that deletes its schedule by its key is no loss', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app, errors } = await memberOf(group)
  const plans = app.schedules('a', ({ key }): Promise<void> =>
    plans.delete(key).then(() => group.clock.sleep(10)),
  )
  await plans.set('b', new Date(group.clock.now()))
  await group.advance(2_000)

  expect([errors, app.jobStats()]).toMatchObject([[], [{ attemptCount: 1, failureCount: 0 }]])
})

test('a run whose process has died is reported by the next owner of its schedule, and by no later one', async () => {
  await using group = await ensemble({ peers: 1 })
  const [dead, next, later] = [
    await memberOf(group, { id: 'dead' }),
    await memberOf(group),
    await memberOf(group),
  ]
  const plans = dead.app.schedules('a', hang)
  await plans.set('b', new Date(group.clock.now()))
  await group.advance(1_000)
  const session = await dead.app.session()
  void plans.stop()
  await group.expireSession(session)
  next.app.schedules('a', hang)
  await group.advance(2_000)
  expect(next.app.health().works).toMatchObject([{ problem: 'failing' }])
  await next.app.close()
  later.app.schedules('a', hang)
  await group.advance(2_000)

  expect([next.errors.map(String), later.errors]).toEqual([
    [expect.stringContaining('was interrupted in dead')],
    [],
  ])
})

test('schedules that wait for their turn all run, even if a deploy moves them', async () => {
  await using group = await ensemble({ peers: 1 })
  const billed = new Set<string>()
  const bill = async ({ key }: PlanRun): Promise<unknown> =>
    group.clock.sleep(3_000).then(() => billed.add(key))
  const options = { concurrency: 1, maxLateMs: 1_000 }
  const { app } = await memberOf(group)
  const plans = app.schedules('a', bill, options)
  const at = new Date(group.clock.now() + 1_000)
  for (let key = 0; key < 12; key += 1) await plans.set(String(key), at)
  await group.advance(20_000)
  await app.close({ graceMs: 5_000 })
  const next = await memberOf(group)
  next.app.schedules('a', bill, options)
  await group.advance(25_000)

  expect([billed.size, next.errors]).toEqual([12, []])
})

test('a run that outlasts its session keeps one place, and close() waits for it', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const ended: string[] = []
  let end = (): void => undefined
  const plans = app.schedules('a', async ({ key }) => {
    if (key === 'long') await new Promise<void>((resolve) => (end = resolve))
    ended.push(key)
  })
  await plans.set('long', new Date(group.clock.now()))
  await group.advance(1_000)
  await group.expireSession(await app.session())
  await plans.set('short', new Date(group.clock.now()))
  await group.advance(3_000)
  const closed = app.close().then(() => ended.push('closed'))
  await group.advance(1_000)
  end()
  await closed

  expect(ended).toEqual(['short', 'long', 'closed'])
})

describe('a run during which its schedule gets another date', () => {
  test.each([
    ['gets its next attempt if its function has set that, and throws', 'throws', [1, 2]],
    ['gets it if its function has set that, and is interrupted', 'is interrupted', [1, 2]],
    ['gets none if other code of its process has set that', 'is moved', [1]],
  ])('%s', async (_, ending, expected) => {
    await using group = await ensemble({ peers: 1 })
    const [{ app }, next] = [await memberOf(group), await memberOf(group)]
    const tomorrow = new Date(group.clock.now() + 86_400_000)
    const attempts: number[] = []
    const renew = async ({ attempt, signal }: PlanRun): Promise<void> => {
      if (attempts.push(attempt) > 1) return
      if (ending !== 'is moved') await plans.set('b', tomorrow)
      await group.clock.sleep(ending === 'is interrupted' ? 60_000 : 3_000, signal)
      fail()
    }
    const plans = app.schedules('a', renew, { retry })
    await plans.set('b', new Date(group.clock.now()))
    await group.advance(2_000)
    if (ending === 'is moved') await plans.set('b', tomorrow)
    await group.advance(2_000)
    await app.close()
    const others = next.app.schedules('a', renew, { retry })
    await group.advance(15_000)

    expect([attempts, await others.nextRun('b')]).toEqual([expected, tomorrow])
  })
})

test('a single date that passes during a pause is recorded and reported, for a schedule and a job', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app, errors } = await memberOf(group)
  const at = new Date(group.clock.now() + 2_000)
  const plans = app.schedules('a', hang, { maxLateMs: 1_000 })
  const job = app.schedule('a', at.toISOString(), hang, { maxLateMs: 1_000 })
  await plans.set('b', at)
  await Promise.all([plans.pause('b'), job.pause()])
  await group.advance(5_000)
  await Promise.all([plans.resume('b'), job.resume()])
  await group.advance(1_000)

  const skipped = [{ skipped: { count: 1 } }]
  expect([await plans.history('b'), await job.history()]).toMatchObject([skipped, skipped])
  expect(errors.map(String)).toEqual(Array(2).fill(expect.stringContaining('did not run for')))
})
