/** Retries, time limits, requests, pauses and the history of jobs. Virtual time begins at 22:13:20. */
import { CoordinationError, type Session, type Transaction } from 'conclave'
import { JobControl, Schedule, type JobOptions, type JobRun } from 'conclave/recipes'
import { ensemble } from '@conclave/testing'
import { describe, expect, test } from 'vitest'
import { hang, memberOf, serve } from '../members-of.ts'

const path = '/shop/jobs/a'
const soon = '21 13 22 * * *'
const nightly = '0 3 * * *'
const fail = (): Promise<never> => Promise.reject(new Error('no paper'))
const timeOf = (date: Date | undefined): string | undefined => date?.toISOString().slice(11, 19)

/** Returns the session, with `around` in the place of the commit of its first transaction. */
function withFirstCommit(
  session: Session,
  around: (commit: () => Promise<unknown>) => Promise<unknown>,
): Session {
  let count = 0
  const txn = (): Transaction => {
    const made = session.txn()
    const commit = made.commit.bind(made)
    return (count += 1) > 1 ? made : Object.assign(made, { commit: () => around(commit) })
  }
  return new Proxy(session, {
    get(target, key) {
      const value: unknown = key === 'txn' ? txn : Reflect.get(target, key)
      return typeof value === 'function' ? (value.bind(target) as unknown) : value
    },
  })
}

describe('a job with retry', () => {
  test('doubles its backoff up to the limit, and stops when the attempts are used up', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app, errors } = await memberOf(group)
    const seen: unknown[] = []
    const note = ({ attempt, plannedAt }: JobRun): Promise<never> => {
      seen.push([attempt, timeOf(plannedAt), timeOf(new Date(group.clock.now()))])
      return fail()
    }
    const job = app.schedule('a', soon, note, { retry: { attempts: 4, maxBackoffMs: 3_000 } })
    await group.advance(3_000)
    expect(timeOf(await job.nextRun())).toBe('22:13:24')
    await group.advance(12_000)

    const begun = ['22:13:21', '22:13:22', '22:13:24', '22:13:27']
    expect(seen).toEqual(begun.map((time, at) => [at + 1, '22:13:21', time]))
    expect(errors).toHaveLength(4)
    expect(await job.nextRun()).toEqual(new Date('2023-11-15T22:13:21Z'))
    expect(app.jobStats()).toMatchObject([{ name: 'a', attemptCount: 4, failureCount: 4 }])
  })

  test('continues in another member after a crash, under a higher token', async () => {
    await using group = await ensemble({ peers: 1 })
    const [first, second] = [await memberOf(group, { id: 'x' }), await memberOf(group, { id: 'y' })]
    const tokens: bigint[] = []
    const options = { retry: { attempts: 2 } }
    first.app.schedule('a', soon, ({ token }) => (tokens.push(token), hang()), options)
    await group.until(() => tokens.length === 1)
    const job = second.app.schedule('a', soon, ({ token }) => tokens.push(token), options)
    await group.expireSession(await first.app.session())
    await group.advance(2_000)

    expect(tokens[1]).toBeGreaterThan(tokens[0]!)
    expect(await job.history()).toMatchObject([
      { state: 'done', by: 'y', attempt: 2 },
      { state: 'interrupted', by: 'x', attempt: 1 },
    ])
  })

  test.each([
    ['added', {}, { retry: { attempts: 3 } }],
    ['taken away', { retry: { attempts: 3 } }, {}],
  ])('%s by a deploy does not repeat an earlier failure', async (_, before, after) => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    const earlier = app.schedule('a', soon, fail, before)
    await group.advance(1_500)
    await earlier.stop()
    const job = app.schedule('a', soon, fail, after)
    await group.advance(5_000)

    expect(await job.history()).toHaveLength(1)
  })
})

describe('a run that exceeds maxRunMs', () => {
  test('has its signal aborted, is reported once, and has failed', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app, errors } = await memberOf(group)
    const work = ({ signal }: JobRun): Promise<void> => group.clock.sleep(60_000, signal)
    const job = app.schedule('a', soon, work, { maxRunMs: 500 })
    await group.advance(2_000)

    expect(errors).toMatchObject([{ code: 'TIMEOUT' }])
    expect((await job.lastRun())?.error?.message).toContain('500 ms (maxRunMs)')
    expect(app.health().works).toMatchObject([{ problem: 'failing' }])
  })

  test('and ignores its signal blocks its job', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    const job = app.schedule('a', { everyMs: 1_000 }, hang, { maxRunMs: 500 })
    await group.advance(62_000)

    expect(await job.history()).toMatchObject([{ state: 'running' }])
    expect(app.health().works).toMatchObject([{ problem: 'stuck' }])
  })

  test('is abandoned by option: the next run begins, and guarded writes of the first fail', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    const runs: JobRun[] = []
    const options = { maxRunMs: 500, abandonAfterMs: 200 }
    const job = app.schedule('a', { everyMs: 1_000 }, (run) => (runs.push(run), hang()), options)
    await group.until(() => runs.length === 2)
    const session = await app.session()

    expect(runs[1]!.token).toBeGreaterThan(runs[0]!.token)
    await expect(session.txn().guard(runs[0]!).commit()).rejects.toMatchObject({ code: 'NO_NODE' })
    expect((await job.history())[1]?.error?.message).toContain('was abandoned')
    await app.close()
  })
})

describe('runNow', () => {
  test('runs once in one member, and uses up no scheduled time', async () => {
    await using group = await ensemble({ peers: 1 })
    const runs: unknown[] = []
    const note = (run: JobRun): unknown => runs.push([run.isManual, timeOf(run.plannedAt)])
    const members = [await memberOf(group), await memberOf(group)]
    const [job] = members.map(({ app }) => app.schedule('a', soon, note))
    await job!.runNow()
    await group.advance(2_000)

    expect(runs).toEqual([
      [true, '22:13:20'],
      [false, '22:13:21'],
    ])
  })

  test('calls during a run cause one more run after it', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    const job = app.schedule('a', soon, () => group.clock.sleep(2_000))
    await group.advance(1_500)
    await Promise.all(Array.from({ length: 10 }, () => job.runNow()))
    await group.advance(8_000)

    expect(await job.history()).toMatchObject([{ isManual: true }, { isManual: false }])
  })

  test('whose reply is lost causes one run', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    const job = app.schedule('a', nightly, () => undefined)
    await group.advance(100)
    const session = withFirstCommit(await app.session(), async (commit) => {
      await commit()
      await group.clock.sleep(100)
      throw new CoordinationError('RESULT_LOST', 'the reply is lost', { outcome: 'unknown' })
    })
    await new JobControl(session, path, { clock: group.clock }).runNow()
    await group.advance(100)

    expect(await job.history()).toHaveLength(1)
  })

  test('ends the backoff before the next attempt', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    const job = app.schedule('a', soon, fail, { retry: { attempts: 2, backoffMs: 600_000 } })
    await group.advance(2_000)
    await job.runNow()
    await group.advance(100)

    expect(await job.history()).toMatchObject([{ attempt: 2, isManual: false }, { attempt: 1 }])
  })

  test('is left to another member by one whose clock is wrong', async () => {
    await using group = await ensemble({ peers: 1 })
    const clock = { ...group.clock, now: () => group.clock.now() + 3_600_000 }
    const wrong = await memberOf(group, { clock })
    await wrong.app.schedule('a', nightly, fail).runNow()
    await group.until(() => wrong.errors.length > 0)
    const job = (await memberOf(group)).app.schedule('a', nightly, () => undefined)
    await group.advance(1_000)

    expect(await job.history()).toMatchObject([{ state: 'done', isManual: true }])
  })

  test('of a tool rejects if there is no such job, and that of a member without a quorum', async () => {
    await using group = await ensemble()
    const { app } = await memberOf(group)
    const control = new JobControl(await app.session(), path)
    await expect(control.runNow()).rejects.toThrow(`there is no job at ${path}`)
    const job = app.schedule('a', nightly, fail)
    group.partition([1], [2, 3])

    await expect(job.runNow({ timeoutMs: 500 })).rejects.toMatchObject({ code: 'TIMEOUT' })
  })
})

describe('a paused job', () => {
  test('begins no run that a member had decided on before', async () => {
    await using group = await ensemble({ peers: 1 })
    const session = await group.peer(1).session()
    const job = new Schedule(session, path, soon, { clock: group.clock })
    await job.pause()
    await job.resume()
    const slow = withFirstCommit(session, (commit) => job.pause().then(commit))
    const member = new Schedule(slow, path, soon, { clock: group.clock })
    member.run(() => undefined, session.alive).catch(() => undefined)
    await group.advance(2_000)

    expect([await job.history(), await job.nextRun()]).toEqual([[], undefined])
  })

  test('runs in no member, even after a restart, and is not overdue', async () => {
    await using group = await ensemble({ peers: 1 })
    const [first, second] = [await memberOf(group), await memberOf(group)]
    await first.app.schedule('a', { everyMs: 10_000 }, fail).pause()
    await first.app.close()
    const job = second.app.schedule('a', { everyMs: 10_000 }, () => undefined, { maxLateMs: 1_000 })
    await group.advance(75_000)
    expect([await job.history(), await job.nextRun()]).toEqual([[], undefined])
    await job.runNow()
    await group.advance(100)
    await job.resume()
    await group.advance(6_000)

    expect(await job.history()).toMatchObject([{ isManual: false }, { isManual: true }])
    expect([second.errors, second.app.health().works[0]?.problem]).toEqual([[], undefined])
  })

  test.each([
    ['skip', 0],
    ['all', 2],
  ] as const)('with missed: %s makes up for %i times', async (missed, count) => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    const job = app.schedule('a', '21,22 * * * * *', () => 1, { missed, maxLateMs: 1_000 })
    await job.pause()
    await group.advance(5_000)
    await job.resume()
    await group.advance(500)
    const { data } = await (await app.session()).get(path)

    expect(await job.history()).toHaveLength(count)
    expect(JSON.parse(Buffer.from(data).toString())).toMatchObject({
      nextMs: Date.parse('2023-11-14T22:14:21Z'),
    })
  })
})

describe('the history', () => {
  test('is bounded by historySize, and by bytes', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    const error = Object.assign(new Error('\0'.repeat(5_000)), { name: '\0'.repeat(5_000) })
    const small = app.schedule('b', { everyMs: 1_000 }, fail, { historySize: 2 })
    const large = app.schedule('a', { everyMs: 1_000 }, () => Promise.reject(error))
    await group.advance(9_500)

    const times = (await small.history()).map(({ plannedAt }) => timeOf(plannedAt))
    expect(times).toEqual(['22:13:29', '22:13:28', '22:13:27'])
    expect(await large.history()).toHaveLength(6)
  })

  test('gives way to a quota', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group, { id: 'x' })
    await (await app.session()).setQuota('/shop/jobs', { hard: { bytes: 700 } })
    const job = app.schedule('a', { everyMs: 1_000 }, () => undefined, { missed: 'all' })
    await group.advance(9_500)

    expect(app.jobStats()[0]?.attemptCount).toBe(9)
    expect(await job.history()).toHaveLength(1)
  })
})

describe('close() with graceMs', () => {
  test('lets a run finish and take a lock, and begins no other', async () => {
    await using group = await ensemble({ peers: 1 })
    const [{ app }, other] = [await memberOf(group), await memberOf(group)]
    app.schedule('a', soon, async ({ signal }) => {
      await group.clock.sleep(20_000, signal)
      await app.lock('a', () => undefined)
    })
    app.schedule('b', '25 * * * * *', fail)
    await group.advance(1_500)
    await app.close({ graceMs: 60_000 })
    const historyOf = async (name: string): Promise<unknown> =>
      new JobControl(await other.app.session(), `/shop/jobs/${name}`).history()

    expect(timeOf(new Date(group.clock.now()))).toBe('22:13:41')
    expect([await historyOf('a'), await historyOf('b')]).toMatchObject([[{ state: 'done' }], []])
  })

  test('aborts a run that lasts longer', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    app.schedule('a', soon, serve)
    await group.advance(1_500)
    await expect(app.close({ graceMs: -1 })).rejects.toThrow('option graceMs is -1')
    await app.close({ graceMs: 2_000 })

    expect(timeOf(new Date(group.clock.now()))).toBe('22:13:23')
  })
})

const retrying = (value: unknown): object => Object.fromEntries([['retry', value]])

test.each([
  [retrying(3), 'option retry is 3: expected an object such as { attempts: 3 }'],
  [retrying(null), 'the options of retry are null'],
  [retrying({}), 'option retry.attempts is undefined'],
  [{ retry: { attempts: 0 } }, 'option retry.attempts is 0'],
  [{ retry: { attempts: 2, delay: 1 } }, 'option delay is a number: there is no such option'],
  [{ retry: { attempts: 2, maxBackoffMs: 10 } }, 'option retry.maxBackoffMs is 10'],
  [{ maxRunMs: 0 }, 'option maxRunMs is 0'],
  [{ abandonAfterMs: '1s' }, 'option abandonAfterMs is "1s"'],
  [{ historySize: 101 }, 'option historySize is 101'],
])('the options %j are refused at the call', async (options, message) => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)

  expect(() => app.schedule('a', nightly, fail, options as JobOptions)).toThrow(message)
})
