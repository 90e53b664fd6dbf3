/** Jobs whose schedule, or whose clock, is another one than when they ran last. Virtual time begins at 22:13:20. */
import type { JobOptions, When } from 'conclave/recipes'
import { ensemble, type TestEnsemble } from '@conclave/testing'
import { describe, expect, test } from 'vitest'
import { memberOf } from '../members-of.ts'

const path = '/shop/jobs/a'

/** Runs a service with one job for some time. Returns the minutes and seconds that it ran for, and its errors. */
async function serviceFor(
  group: TestEnsemble,
  ms: number,
  when: When,
  options?: JobOptions,
): Promise<{ times: string[]; errors: unknown[] }> {
  const { app, errors } = await memberOf(group)
  const times: string[] = []
  app.schedule(
    'a',
    when,
    ({ plannedAt }) => times.push(plannedAt.toISOString().slice(14, 19)),
    options,
  )
  await group.advance(ms)
  await app.close()
  return { times, errors }
}

describe.each(['skip', 'once', 'all'] as const)('with missed: %s', (missed) => {
  test('a new schedule does not run its times from before the deploy', async () => {
    await using group = await ensemble({ peers: 1 })
    const before = await serviceFor(group, 15_000, '25 * * * * *', { missed })
    const deployed = await serviceFor(group, 1_000, '30 * * * * *', { missed })
    const restarted = await serviceFor(group, 1_000, '30 * * * * *', { missed })

    expect(before.times).toEqual(['13:25'])
    expect([deployed, restarted]).toEqual(Array(2).fill({ times: [], errors: [] }))
  })

  test('a time of the new schedule that passes during a restart counts as missed', async () => {
    await using group = await ensemble({ peers: 1 })
    await serviceFor(group, 15_000, '25 * * * * *', { missed })
    await serviceFor(group, 1_000, '30,40 * * * * *', { missed })
    await group.advance(10_000)

    expect((await serviceFor(group, 1_000, '30,40 * * * * *', { missed })).times).toEqual(['13:40'])
  })
})

test('a new schedule makes up for a time that the former one has missed', async () => {
  await using group = await ensemble({ peers: 1 })
  await serviceFor(group, 1_000, '25 * * * * *')
  await group.advance(15_000)

  expect((await serviceFor(group, 1_000, '30 * * * * *', { missed: 'once' })).times).toEqual([
    '13:30',
  ])
})

test('members with different schedules do not overwrite each other for ever', async () => {
  await using group = await ensemble({ peers: 1 })
  await Promise.all(['0 1 * * *', '0 2 * * *'].map((when) => serviceFor(group, 5_000, when)))

  expect((await (await group.peer(1).session()).get(path)).stat.version).toBeLessThanOrEqual(2)
})

test('a job that has run for a future time says why it waits, and runs again without its record', async () => {
  await using group = await ensemble({ peers: 1 })
  const session = await group.peer(1).session()
  const plannedMs = group.clock.now() + 365 * 86_400_000
  const record = {
    state: 'done',
    run: 'run-1',
    startedMs: plannedMs,
    plannedMs,
    nextMs: plannedMs + 1_000,
  }
  await session.create(path, JSON.stringify(record), { parents: true })
  const { app, errors } = await memberOf(group)
  let runCount = 0
  app.schedule('a', { everyMs: 1_000 }, () => (runCount += 1))
  await group.advance(65_000)

  expect(runCount).toBe(0)
  expect(errors.map(String)).toEqual([expect.stringContaining(`remove the job at ${path}`)])
  expect(app.health()).toMatchObject({ ok: true, works: [{ problem: 'overdue' }] })
  await session.delete(path)
  await group.until(() => runCount > 0)
  expect(app.health().works[0]?.problem).toBeUndefined()
})

test('a job runs although it was created by a clock that was ahead', async () => {
  await using group = await ensemble({ peers: 1 })
  await serviceFor(group, 100, { everyMs: 1_000 })
  // For this member the creation is ten minutes in the future.
  const clock = { ...group.clock, now: () => group.clock.now() - 600_000 }
  const { app } = await memberOf(group, { clock })
  let runCount = 0
  app.schedule('a', { everyMs: 1_000 }, () => (runCount += 1))
  await group.advance(3_000)

  expect(runCount).toBe(3)
})

test('a job at one date runs once, and the service can read it and start afterwards', async () => {
  await using group = await ensemble({ peers: 1 })
  const date = '2023-11-14T22:13:22Z'
  expect(await serviceFor(group, 5_000, date)).toEqual({ times: ['13:22'], errors: [] })
  expect(await serviceFor(group, 1_000, date)).toEqual({ times: [], errors: [] })
  const { app } = await memberOf(group)

  expect(await app.schedule('a', date, () => 1).lastRun()).toMatchObject({ state: 'done' })
})

test('a date that has passed without a run is reported', async () => {
  await using group = await ensemble({ peers: 1 })
  const { times, errors } = await serviceFor(group, 1_000, '2020-01-01T00:00:00Z')

  expect(times).toEqual([])
  expect(errors.map(String)).toEqual([expect.stringContaining('did not run for 2020-01-01')])
})
