import { randomBytes } from 'node:crypto'
import type { Session } from 'conclave'
import { Schedule, type JobFunction, type ScheduleOptions, type When } from 'conclave/recipes'
import { ensemble, type TestEnsemble } from '@conclave/testing'
import { describe, expect, test } from 'vitest'

const path = '/billing/jobs/report'
/** Virtual time begins at this moment. */
const began = '2023-11-14T22:13:20'

/** Runs a job in a session until the session ends. */
function start(
  group: TestEnsemble,
  session: Session,
  when: When,
  fn: JobFunction,
  options?: ScheduleOptions,
): Schedule {
  const schedule = new Schedule(session, path, when, { clock: group.clock, ...options })
  schedule.run(fn, new AbortController().signal).catch(() => undefined)
  return schedule
}

/** Returns a function that notes the scheduled times. */
function noting(): { fn: JobFunction; times: string[] } {
  const times: string[] = []
  return { fn: ({ plannedAt }) => times.push(plannedAt.toISOString().slice(11, 19)), times }
}

describe('Schedule', () => {
  test('each scheduled time runs in one member, even if all begin at the same moment', async () => {
    await using group = await ensemble()
    const { fn, times } = noting()
    const entropy = { fraction: () => 0, id: () => randomBytes(16).toString('hex') }
    for (const peer of group.peers) start(group, await peer.session(), '* * * * *', fn, { entropy })
    await group.advance(180_000)

    expect(began).toContain('22:13:20')
    expect(times).toEqual(['22:14:00', '22:15:00', '22:16:00'])
  })

  test('members whose clocks differ do not run a scheduled time again', async () => {
    await using group = await ensemble()
    const { fn, times } = noting()
    for (const [index, peer] of group.peers.entries()) {
      const clock = { ...group.clock, now: () => group.clock.now() + index * 7_000 }
      start(group, await peer.session(), { everyMs: 10_000 }, fn, { clock })
    }
    await group.advance(40_000)

    expect(times.length).toBeGreaterThanOrEqual(4)
    expect(times).toEqual([...new Set(times)].sort())
  })

  test('a member whose clock is a day ahead runs nothing, and does not stop the others', async () => {
    await using group = await ensemble()
    const { fn, times } = noting()
    const errors: unknown[] = []
    const clock = { ...group.clock, now: () => group.clock.now() + 86_400_000 }
    const onError = (error: unknown): unknown => errors.push(error)
    const wrong = await group.peer(1).session()
    start(group, wrong, { everyMs: 10_000 }, fn, { clock, onError })
    await group.advance(5_000)
    start(group, await group.peer(2).session(), { everyMs: 10_000 }, fn)
    await group.advance(25_000)
    await wrong.close()
    await group.advance(11_000)

    expect(times).toEqual(['22:13:30', '22:13:40', '22:13:50', '22:14:00'])
    expect(String(errors)).toContain('the clock of this machine is 86400 s ahead of')
  })

  test.each([
    ['skip', ['22:14:00', '22:17:00']],
    ['once', ['22:14:00', '22:16:00', '22:17:00']],
    ['all', ['22:14:00', '22:15:00', '22:16:00', '22:17:00']],
  ] as const)('after a time without members, missed: %s runs %j', async (missed, expected) => {
    await using group = await ensemble()
    const { fn, times } = noting()
    const options = { missed, maxLateMs: 10_000 }
    const first = await group.peer(1).session()
    start(group, first, '* * * * *', fn, options)
    await group.advance(60_000)
    await first.close()
    await group.advance(150_000)
    start(group, await group.peer(2).session(), '* * * * *', fn, options)
    await group.advance(60_000)

    expect(times).toEqual(expected)
  })

  test('a scheduled time that comes during a run does not run beside it', async () => {
    await using group = await ensemble()
    let running = 0
    const counts: number[] = []
    for (const peer of group.peers) {
      start(group, await peer.session(), { everyMs: 1_000 }, async () => {
        counts.push((running += 1))
        await group.clock.sleep(2_500)
        running -= 1
      })
    }
    await group.advance(20_000)

    expect(counts.length).toBeGreaterThan(5)
    expect(new Set(counts)).toEqual(new Set([1]))
  })

  test('lastRun shows the scheduled time, where it ran, how long, and how it ended', async () => {
    await using group = await ensemble()
    const errors: unknown[] = []
    const error = new RangeError('no paper')
    const options = { id: 'host-7', onError: (one: unknown) => errors.push(one) }
    const run = async (): Promise<void> => {
      await group.clock.sleep(3_000)
      throw error
    }
    const job = start(group, await group.peer(1).session(), '* * * * *', run, options)
    await group.advance(1_000)
    expect(await job.lastRun()).toBeUndefined()
    await group.advance(41_000)
    expect(await job.lastRun()).toMatchObject({ state: 'running', by: 'host-7' })
    await group.advance(3_000)

    const last = await job.lastRun()
    expect(last).toMatchObject({
      state: 'failed',
      plannedAt: new Date('2023-11-14T22:14:00Z'),
      error: { name: 'RangeError', message: 'no paper' },
    })
    const tookMs = last!.endedAt!.getTime() - last!.startedAt.getTime()
    expect(Math.round(tookMs / 100)).toBe(30)
    expect(errors).toEqual([error])
  })

  test('a cron expression follows its time zone', async () => {
    await using group = await ensemble({ peers: 1 })
    const { fn, times } = noting()
    const options = { timeZone: 'Asia/Kolkata' }
    start(group, await group.peer(1).session(), '45 3 * * *', fn, options)
    await group.advance(120_000)

    expect(times).toEqual(['22:15:00'])
  })

  test('the signal of run() aborts the function, and the job continues in another member', async () => {
    await using group = await ensemble()
    const stopping = new AbortController()
    const one = new Schedule(await group.peer(1).session(), path, '* * * * *', {
      clock: group.clock,
    })
    const ended = one.run(({ signal }) => group.clock.sleep(600_000, signal), stopping.signal)
    ended.catch(() => undefined)
    await group.advance(41_000)
    const { fn, times } = noting()
    start(group, await group.peer(2).session(), '* * * * *', fn)
    stopping.abort(new Error('closing'))

    await expect(ended).rejects.toThrow('closing')
    expect(await one.lastRun()).toMatchObject({ state: 'interrupted' })
    await group.advance(60_000)
    expect(times).toEqual(['22:15:00'])
  })

  test.each([
    ['61 * * * *', {}, /the schedule "61 \* \* \* \*" in the time zone "UTC" is invalid/],
    ['* * * * *', { timeZone: 'Mars/Base' }, /time zone "Mars\/Base" is invalid/],
    ['0 0 30 2 *', {}, /has no time in the future/],
    [{ everyMs: 10 }, {}, /option everyMs is 10: expected an interval in ms, from 1000/],
    [null as unknown as When, {}, /the schedule is null: expected a cron expression/],
    ['* * * * *', { missed: 'never' as 'skip' }, /option missed is "never"/],
  ])('the plan %j with %j is refused', async (when, options, message) => {
    await using group = await ensemble({ peers: 1 })
    const session = await group.peer(1).session()

    expect(() => new Schedule(session, path, when, options)).toThrow(message)
  })
})
