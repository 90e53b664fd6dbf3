import type { Session } from 'conclave'
import { join, type App } from 'conclave/recipes'
import { ensemble, type TestEnsemble } from '@conclave/testing'
import { describe, expect, test } from 'vitest'

interface Member {
  readonly app: App
  /** The sessions that the app has opened. */
  readonly sessions: Session[]
  readonly errors: unknown[]
}

async function joinOn(group: TestEnsemble, id: number): Promise<Member> {
  const sessions: Session[] = []
  const errors: unknown[] = []
  const open = async (): Promise<Session> => {
    const session = await group.peer(id).session()
    sessions.push(session)
    return session
  }
  const app = await join(open, '/billing', {
    id: `host-${id}`,
    clock: group.clock,
    onError: (error, work) => errors.push([work, error]),
  })
  return { app, sessions, errors }
}

describe('once of an app', () => {
  test('stores a result in the next session if the session ends with the function', async () => {
    await using group = await ensemble()
    const { app, sessions } = await joinOn(group, 1)
    let runCount = 0
    const result = app.once('migrate/42', async () => {
      runCount += 1
      await group.expireSession(sessions[0]!)
      return 'migrated'
    })

    expect(await result).toBe('migrated')
    expect([runCount, sessions.length]).toEqual([1, 2])
    expect(await app.onceRecord('migrate/42')).toMatchObject({ state: 'done', by: 'host-1' })
    expect(await app.onceRecord('another')).toBeUndefined()
    await app.close()
  })

  test('timeoutMs counts from the call, even if the session ends during the wait', async () => {
    await using group = await ensemble()
    const [one, two] = [await joinOn(group, 1), await joinOn(group, 2)]
    let isRunning = false
    const long = one.app.once('k', async ({ signal }) => {
      isRunning = true
      await group.clock.sleep(600_000, signal)
    })
    long.catch(() => undefined)
    await group.until(() => isRunning)
    const beganMs = group.nowMs
    const message = expect.stringContaining('after 30000 ms') as string
    const waiting = expect(two.app.once('k', () => 1, { timeoutMs: 30_000 })).rejects.toMatchObject(
      { code: 'TIMEOUT', message },
    )
    await group.advance(20_000)
    await group.expireSession(two.sessions[0]!)
    await waiting

    expect(two.sessions).toHaveLength(2)
    expect(group.nowMs - beganMs).toBeLessThan(31_000)
    await Promise.all([one.app.close(), two.app.close()])
  })

  test('timeoutMs ends the call of a lost run, whose result the next session still stores', async () => {
    await using group = await ensemble()
    const { app, sessions } = await joinOn(group, 1)
    const migrate = async (): Promise<string> => {
      await group.expireSession(sessions[0]!)
      group.partition([1], [2, 3])
      return 'migrated'
    }
    const result = app.once('k', migrate, { timeoutMs: 1_000 })
    result.catch(() => undefined)
    await group.until(() => sessions[0]!.alive.aborted)
    await group.advance(5_000)
    group.heal()

    await expect(result).rejects.toMatchObject({ code: 'LOCK_LOST', result: 'migrated' })
    await group.advance(30_000)
    expect(await app.once('k', () => 'again')).toBe('migrated')
    await app.close()
  })

  test('close() aborts the function, and another member runs it at once', async () => {
    await using group = await ensemble()
    const [one, two] = [await joinOn(group, 1), await joinOn(group, 2)]
    let isRunning = false
    const first = one.app.once('k', async ({ signal }) => {
      isRunning = true
      await group.clock.sleep(60_000, signal)
    })
    first.catch(() => undefined)
    await group.until(() => isRunning)
    const second = two.app.once('k', () => 'by the second')
    const beganMs = group.nowMs
    await one.app.close()

    await expect(first).rejects.toMatchObject({ code: 'ABORTED' })
    expect(await second).toBe('by the second')
    expect(group.nowMs - beganMs).toBeLessThan(1_000)
    await two.app.close()
  })
})

describe('schedule of an app', () => {
  test('a job continues in the next session, and its errors are reported', async () => {
    await using group = await ensemble()
    const { app, sessions, errors } = await joinOn(group, 1)
    const times: string[] = []
    const error = new Error('no paper')
    const job = app.schedule('report', '* * * * *', ({ plannedAt }) => {
      times.push(plannedAt.toISOString().slice(11, 16))
      throw error
    })
    await group.advance(60_000)
    await group.expireSession(sessions[0]!)
    await group.advance(60_000)

    expect(times).toEqual(['22:14', '22:15'])
    expect(errors).toEqual([
      ['schedule report', error],
      ['schedule report', error],
    ])
    expect(await job.lastRun()).toMatchObject({ state: 'failed', by: 'host-1' })
    await job.stop()
    await group.advance(60_000)
    expect(times).toHaveLength(2)
    await app.close()
  })

  test('an invalid schedule is refused at once', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await joinOn(group, 1)

    expect(() => app.schedule('report', 'at three', () => 1)).toThrow(/the schedule "at three"/)
    expect(() => app.schedule('', '* * * * *', () => 1)).toThrow(/the name of a job is ""/)
    await app.close()
  })
})
