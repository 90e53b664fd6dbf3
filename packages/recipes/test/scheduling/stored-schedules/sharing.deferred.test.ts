/** A due stored schedule goes to a process that can run it. */
import type { PlanRun, Schedules, SchedulesOptions } from 'conclave/recipes'
import { ensemble, type TestEnsemble } from '@conclave/testing'
import { describe, expect, test } from 'vitest'
import { memberOf, serve, type Member } from '../../members-of.ts'

const root = '/shop/schedules/r'
const succeed = (): void => undefined
const fail = (): never => {
  throw new Error('no connection')
}

interface Worker extends Member {
  readonly plans: Schedules
  readonly runs: PlanRun[]
}

/** Starts a member for each callback, and waits until they have divided the buckets. */
async function workersOf<const Callbacks extends readonly ((run: PlanRun) => unknown)[]>(
  group: TestEnsemble,
  callbacks: Callbacks,
  options: SchedulesOptions,
): Promise<{ [At in keyof Callbacks]: Worker }> {
  const workers: Worker[] = []
  for (const callback of callbacks) {
    const member = await memberOf(group)
    const runs: PlanRun[] = []
    const plans = member.app.schedules('r', (run) => (runs.push(run), callback(run)), options)
    workers.push({ ...member, plans, runs })
  }
  await group.advance(1_000)
  return workers as { [At in keyof Callbacks]: Worker }
}

async function setDue(
  group: TestEnsemble,
  { plans }: Worker,
  count: number,
  when: Parameters<Schedules['set']>[1] = new Date(group.clock.now() + 100),
): Promise<void> {
  await Promise.all(Array.from({ length: count }, (_, key) => plans.set(String(key), when)))
}

function problemsOf(workers: readonly Worker[]): unknown[] {
  return workers.flatMap(({ app }) => app.health().works.flatMap(({ problem }) => problem ?? []))
}

describe('the retry of a stored schedule', () => {
  const retry = { attempts: 2, backoffMs: 200, maxBackoffMs: 200 }

  test('leaves a broken process, whose health then shows no failing schedule', async () => {
    await using group = await ensemble({ peers: 1 })
    const [broken, healthy] = await workersOf(group, [fail, succeed], { retry })
    await setDue(group, broken, 12)
    await group.advance(1_000)

    expect(broken.errors.length).toBeGreaterThan(2)
    expect([healthy.runs.length, problemsOf([broken, healthy])]).toEqual([12, []])
  })

  test('visits each process before it returns to one, and keeps its backoff', async () => {
    await using group = await ensemble({ peers: 1 })
    const late = (): Promise<never> => group.clock.sleep(250).then(fail)
    const workers = await workersOf(group, [late, late, late], { retry: { ...retry, attempts: 6 } })
    await setDue(group, workers[0], 1)
    await group.advance(3_500)

    expect(workers.map(({ runs }) => runs.map(({ attempt }) => attempt).join()).sort()).toEqual([
      '1,4',
      '2,5',
      '3,6',
    ])
    expect(problemsOf(workers)).toEqual(['failing'])
  })

  test('stays in its process if the others have no free slot', async () => {
    await using group = await ensemble({ peers: 1 })
    const flaky = ({ attempt, data }: PlanRun): unknown =>
      data === 'flaky' && attempt === 1 && fail()
    const [free] = await workersOf(group, [flaky, serve], { retry, concurrency: 1 })
    await setDue(group, free, 6)
    await group.advance(1_000)
    for (const key of 'ab')
      await free.plans.set(key, new Date(group.clock.now()), { data: 'flaky' })
    await group.advance(3_000)

    expect(free.runs.filter(({ attempt }) => attempt === 2)).toHaveLength(2)
  })

  test('waits for a busy process if everything fails in its own', async () => {
    await using group = await ensemble({ peers: 1 })
    const slow = (): Promise<void> => group.clock.sleep(500)
    const [, healthy] = await workersOf(group, [fail, slow], { retry, concurrency: 1 })
    await setDue(group, healthy, 20)
    await group.advance(12_000)

    expect(healthy.runs).toHaveLength(20)
  })

  test.each([
    ['is stalled by a long run', 2, serve],
    ['works off a backlog', 3, undefined],
  ])('follows an outage within 2 s if the other process %s', async (_, attempts, stall) => {
    await using group = await ensemble({ peers: 1 })
    let isDown = true
    const busy = stall ?? ((): Promise<void> => group.clock.sleep(1_500))
    const [idle] = await workersOf(group, [() => isDown && fail(), busy], {
      retry: { ...retry, attempts },
      concurrency: 1,
    })
    await setDue(group, idle, 40)
    await group.advance(3_000)
    const failedCount = idle.runs.length
    isDown = false
    await group.advance(2_500)

    expect(idle.runs.length - failedCount).toBeGreaterThan(25)
  })

  test('follows a long outage within 2 s if the other process is busy with its offers', async () => {
    await using group = await ensemble({ peers: 1 })
    let isDown = true
    // The first attempts in the other process take no time, so it never has a backlog of its own.
    const slowRetry = ({ attempt }: PlanRun): unknown => attempt > 1 && group.clock.sleep(1_500)
    const [idle] = await workersOf(group, [() => isDown && fail(), slowRetry], {
      retry: { ...retry, attempts: 5 },
      concurrency: 1,
    })
    await setDue(group, idle, 80)
    await group.advance(16_000)
    const failedCount = idle.runs.length
    isDown = false
    await group.advance(2_500)

    expect(idle.runs.length - failedCount).toBeGreaterThan(15)
  })

  test.each([
    ['follows an outage within 2 s', 3, 1],
    ['is left to the owner if it is the last attempt', 2, 0],
  ])('of a stalled owner %s', async (_, attempts, retriedShare) => {
    await using group = await ensemble({ peers: 1 })
    let isDown = false
    const [, idle] = await workersOf(group, [serve, () => isDown && fail()], {
      retry: { ...retry, attempts },
      concurrency: 1,
    })
    await setDue(group, idle, 20)
    await group.advance(3_000)
    // The schedules of the stalled process have run last.
    const offered = idle.runs.splice(0).slice(-3)
    isDown = true
    for (const { key } of offered) await idle.plans.set(key, new Date(group.clock.now()))
    await group.advance(1_000)
    expect(idle.runs.splice(0)).toHaveLength(3)
    isDown = false
    await group.advance(2_000)

    expect(idle.runs).toHaveLength(3 * retriedShare)
  })

  test('reaches an idle process whose clock is behind by more than its head start', async () => {
    await using group = await ensemble({ peers: 1 })
    const options = { retry: { ...retry, attempts: 100 } }
    const clock = { ...group.clock, now: () => group.clock.now() - 5_000 }
    const done: string[] = []
    const { app } = await memberOf(group, { clock })
    app.schedules('r', ({ key }) => done.push(key), options)
    const [broken] = await workersOf(group, [fail], options)
    await setDue(group, broken, 12)
    await group.advance(15_000)

    expect(broken.errors.length).toBeGreaterThan(2)
    expect(done).toHaveLength(12)
  })

  test('costs a broken process one last attempt in 2 s while the other is stalled', async () => {
    await using group = await ensemble({ peers: 1 })
    const [broken] = await workersOf(group, [fail, serve], { retry, concurrency: 1 })
    await setDue(group, broken, 40)
    await group.advance(9_500)

    expect(broken.runs.filter(({ attempt }) => attempt === 2)).toHaveLength(4)
  })

  test('is on time if everything fails in all processes', async () => {
    await using group = await ensemble({ peers: 1 })
    const [one, two] = await workersOf(group, [fail, fail], { retry })
    await setDue(group, one, 20)
    await group.advance(1_000)

    expect(one.runs.length + two.runs.length).toBe(40)
  })

  test('is on time after the other process has stopped', async () => {
    await using group = await ensemble({ peers: 1 })
    const [one, two] = await workersOf(group, [fail, succeed], { retry })
    await two.plans.stop()
    await setDue(group, one, 5)
    await group.advance(1_000)

    expect(one.runs).toHaveLength(10)
  })

  test('is on time if a quota refuses the offers', async () => {
    await using group = await ensemble({ peers: 1 })
    await (await group.peer(1).session()).setQuota(`${root}/offers`, { hard: { bytes: 1 } })
    const workers = await workersOf(group, [fail, fail], { retry })
    await setDue(group, workers[0], 1)
    await group.advance(1_000)

    expect(workers.map(({ errors }) => errors.length).sort()).toEqual([0, 2])
  })
})

describe('the backlog of a process', () => {
  test('goes to idle processes, even if it is longer than one list of offers', async () => {
    await using group = await ensemble({ peers: 1 })
    const [stuck, one, two] = await workersOf(group, [serve, succeed, succeed], { concurrency: 4 })
    await setDue(group, stuck, 450)
    await group.advance(3_000)

    const keys = [stuck, one, two].flatMap(({ runs }) => runs.map(({ key }) => key))
    expect([stuck.runs.length, keys.length, new Set(keys).size]).toEqual([4, 450, 450])
  })

  test('keeps each time of a repeating schedule', async () => {
    await using group = await ensemble({ peers: 1 })
    const [stuck, free] = await workersOf(group, [serve, succeed], { concurrency: 1 })
    await group.advance(1_500 - (group.clock.now() % 1_000))
    await setDue(group, stuck, 9, { everyMs: 1_000 })
    await group.advance(5_000)

    expect([free.runs.length, stuck.errors, free.errors]).toEqual([8 * 5, [], []])
  })

  test('gets its turn in a process that is never idle', async () => {
    await using group = await ensemble({ peers: 1 })
    const slow = (): Promise<void> => group.clock.sleep(500)
    const workers = await workersOf(group, [serve, slow, slow], { concurrency: 1 })
    const { plans } = workers[0]
    await setDue(group, workers[0], 18, { everyMs: 1_000 })
    await group.advance(15_000)

    expect((await plans.list()).plans.filter(({ lastRun }) => lastRun === undefined)).toEqual([])
  })

  test('does not go to a broken process, until a trial run succeeds there', async () => {
    await using group = await ensemble({ peers: 1 })
    let isBroken = true
    const [stuck, other] = await workersOf(group, [serve, () => isBroken && fail()], {
      concurrency: 1,
    })
    await setDue(group, stuck, 20)
    await group.advance(25_000)
    const ownCount = other.runs.length
    await group.advance(30_000)
    expect(other.runs).toHaveLength(ownCount + 1)

    isBroken = false
    await group.advance(10_000)
    expect(other.runs).toHaveLength(19)
  })

  test('shows in its health if a run of it fails elsewhere', async () => {
    await using group = await ensemble({ peers: 1 })
    let count = 0
    const [stuck, free] = await workersOf(group, [serve, () => (count += 1) === 11 && fail()], {
      concurrency: 1,
    })
    await setDue(group, stuck, 12)
    await group.advance(1_000)

    expect([problemsOf([stuck]), stuck.errors.length, free.errors.length]).toEqual([
      ['failing'],
      0,
      1,
    ])
  })
})

test('a backlog runs with the data of the last set(), and not after delete() or pause()', async () => {
  await using group = await ensemble({ peers: 1 })
  const [{ plans, runs }] = await workersOf(group, [() => group.clock.sleep(500)], {
    concurrency: 1,
  })
  const at = new Date(group.clock.now())
  for (const key of 'abcd') await plans.set(key, at, { data: 'old' })
  await group.advance(200)
  await Promise.all([plans.set('b', at, { data: 'new' }), plans.delete('c'), plans.pause('d')])
  await group.advance(2_000)

  expect(runs).toMatchObject([{ key: 'a' }, { key: 'b', data: 'new' }])
})

describe('a time before the last run', () => {
  test('is recorded and reported once, and runNow() makes up for it', async () => {
    await using group = await ensemble({ peers: 1 })
    const [{ plans, runs, errors, app }] = await workersOf(group, [succeed], {})
    const earlier = new Date(group.clock.now() - 2_000)
    await plans.set('a', new Date(group.clock.now()), { data: 1 })
    await group.advance(500)
    await plans.set('a', earlier, { data: 2 })
    await group.advance(500)
    expect(await plans.get('a')).toMatchObject({ skippedAt: earlier, nextAt: undefined })

    await plans.runNow('a')
    await group.advance(500)
    expect(runs.map(({ data }) => data)).toEqual([1, 2])
    expect(errors.map(String)).toEqual([expect.stringContaining('its last run was for the later')])
    expect(app.jobStats()).toMatchObject([{ skippedCount: 1 }])
  })

  test('is reported for an interval, after a run by a clock that is ahead', async () => {
    await using group = await ensemble({ peers: 1 })
    const clock = { ...group.clock, now: () => group.clock.now() + 5_000 }
    const { app, errors } = await memberOf(group, { clock })
    const plans = app.schedules('r', succeed)
    await plans.set('a', new Date(clock.now()))
    await group.advance(500)
    await plans.set('a', { everyMs: 1_000 })
    await group.advance(3_000)
    await plans.stop()

    expect(errors.map(String)).toEqual([expect.stringContaining('its last run was for the later')])
  })
})
