import { CoordinationError, type Session } from 'conclave'
import { runCoordinator } from '@conclave/adapters/node-cron'
import { join } from 'conclave/recipes'
import { ensemble } from '@conclave/testing'
import { createTask, type ScheduledTask } from 'node-cron'
import { describe, expect, onTestFinished, test } from 'vitest'
import { openPeer, temporaryFolder } from '../../conclave/test/workspace.ts'

const key = 'reports/daily:2026-12-19T03:00:00.000Z'

/** Returns the session, but its first `create` is applied without an answer. */
function losingReply(session: Session): Session {
  let isLost = false
  const create: Session['create'] = async (...args) => {
    const created = await session.create(...args)
    if (isLost) return created
    isLost = true
    throw new CoordinationError('RESULT_LOST', 'the reply was lost', { outcome: 'unknown' })
  }
  return replacing(session, { create })
}

/** Returns the session as that of an Apache ZooKeeper with default settings, whose clock is `aheadMs()` ahead. */
function withoutTtls(session: Session, aheadMs: () => number): Session {
  const create: Session['create'] = async (path, data, options) => {
    if (typeof options?.mode === 'object') throw new CoordinationError('UNIMPLEMENTED', 'no TTLs')
    const created = await session.create(path, data, options)
    return { ...created, stat: { ...created.stat, ctime: created.stat.ctime + aheadMs() } }
  }
  return replacing(session, { create })
}

function replacing(session: Session, { create }: Pick<Session, 'create'>): Session {
  return new Proxy(session, {
    get(target, name) {
      if (name === 'create') return create
      const value: unknown = Reflect.get(target, name, target)
      return typeof value === 'function' ? (value.bind(target) as unknown) : value
    },
  })
}

describe('runCoordinator', () => {
  test('one process runs a fire, and a later request does not change that', async () => {
    await using group = await ensemble()
    const apps = await Promise.all(group.peers.map((peer) => join(peer, '/billing')))
    for (const app of apps) onTestFinished(() => app.close())
    const coordinators = apps.map((app) => runCoordinator(app))
    const answers = await Promise.all(coordinators.map(async (one) => one.shouldRun(key, 1)))
    const later = await Promise.all(coordinators.map(async (one) => one.shouldRun(key, 1)))
    const session = await group.peer(1).session()

    expect(answers.filter(Boolean)).toHaveLength(1)
    expect(later).toEqual([false, false, false])
    expect(await session.children('/billing/fires')).toEqual([
      'reports%2Fdaily:2026-12-19T03:00:00.000Z',
    ])
  })

  test('while a task runs, only its process takes the next times', async () => {
    await using group = await ensemble({ peers: 1 })
    const [one, other] = [
      runCoordinator(await group.peer(1).session()),
      runCoordinator(await group.peer(1).session()),
    ]
    const at = (second: number, task = 'sync'): string => `${task}:2026-12-19T03:00:0${second}.000Z`
    const answers = [await one.shouldRun(at(1), 1), await other.shouldRun(at(2), 1)]
    answers.push(await one.shouldRun(at(2), 1), await other.shouldRun(at(2, 'mail'), 1))
    await one.onComplete?.(at(1))
    await group.advance(100)
    answers.push(await other.shouldRun(at(3), 1))
    await one.onComplete?.(at(2))
    await group.advance(100)
    answers.push(await other.shouldRun(at(4), 1))

    expect(answers).toEqual([true, false, true, true, false, true])
  })

  test('the process whose reply was lost runs the fire', async () => {
    await using group = await ensemble()
    await using app = await join(async () => losingReply(await group.peer(1).session()), '/billing')
    const session = await group.peer(2).session()

    expect(await runCoordinator(app, { path: '/fires' }).shouldRun(key, 30_000)).toBe(true)
    expect(await runCoordinator(session).shouldRun(key, 30_000)).toBe(false)
    expect(await runCoordinator(losingReply(session)).shouldRun('other', 30_000)).toBe(true)
  })

  test('without TTLs one process runs a fire, and later fires delete those whose time is over', async () => {
    await using group = await ensemble({ peers: 1 })
    const session = await group.peer(1).session()
    let aheadMs = 0
    const coordinator = runCoordinator(withoutTtls(session, () => aheadMs))
    await session.create('/fires/foreign', 'not a fire', { parents: true })

    expect(await coordinator.shouldRun('short', 30_000)).toBe(true)
    expect(await coordinator.shouldRun('short', 30_000)).toBe(false)
    expect(await coordinator.shouldRun('long', 90_000)).toBe(true)
    aheadMs = 60_000
    expect(await coordinator.shouldRun('next', 90_000)).toBe(true)
    await group.advance(100)
    expect((await session.children('/fires')).sort()).toEqual(['foreign', 'long', 'next'])
  })

  test('rejects with TIMEOUT without a quorum, and answers again with one', async () => {
    await using group = await ensemble()
    await using app = await join(group.peer(1), '/billing')
    const coordinator = runCoordinator(app, { timeoutMs: 100 })
    group.crash(2)
    group.crash(3)
    await expect(coordinator.shouldRun(key, 30_000)).rejects.toMatchObject({ code: 'TIMEOUT' })
    await group.restart(2)
    await group.advance(20_000)

    expect(await runCoordinator(app).shouldRun('next', 30_000)).toBe(true)
  })

  test('refuses unknown options and bad values', async () => {
    await using group = await ensemble({ peers: 1 })
    const session = await group.peer(1).session()
    const error = expect.objectContaining({ code: 'BAD_OPTION' }) as Error

    expect(() => runCoordinator(session, { timeoutMs: 0 })).toThrow(error)
    expect(() => runCoordinator(session, { timeout: 1 } as object)).toThrow(error)
  })

  test('node-cron runs each fire in one of two processes', async () => {
    // Not a test ensemble, whose time runs ahead of that of the jobs.
    const peer = await openPeer({ id: 1, dir: await temporaryFolder(), ensemble: 'standalone' })
    const outcomes = new Map<string, string[]>()
    const begin = async (): Promise<ScheduledTask> => {
      const app = await join(peer, '/billing')
      onTestFinished(() => app.close())
      const options = { name: 'report', distributed: true, runCoordinator: runCoordinator(app) }
      const task = createTask('* * * * * *', () => undefined, options)
      onTestFinished(() => void task.destroy())
      return task
    }
    const tasks = await Promise.all([begin(), begin()])
    await new Promise<void>((resolve) => {
      for (const task of tasks) {
        for (const event of ['execution:finished', 'execution:skipped'] as const) {
          task.on(event, ({ date, reason }) => {
            const fire = date.toISOString().slice(0, 19)
            outcomes.set(fire, [...(outcomes.get(fire) ?? []), reason ?? 'run'])
            const settled = [...outcomes.values()].filter((one) => one.length === tasks.length)
            if (settled.length === 2) resolve()
          })
        }
        void task.start()
      }
    })

    const settled = [...outcomes.values()].filter((one) => one.length === tasks.length)
    expect(settled.map((one) => one.sort())).toEqual([
      ['not-elected', 'run'],
      ['not-elected', 'run'],
    ])
  })
})
