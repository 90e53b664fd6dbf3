/** Work that is overdue, stuck or failing reaches `onError` and `health().works`, and leaves `health().ok` alone. */
import type { App } from 'conclave/recipes'
import { ensemble } from '@conclave/testing'
import { describe, expect, test } from 'vitest'
import { hang, memberOf, serve } from '../members-of.ts'

function problemsOf(app: App): unknown[] {
  return app.health().works.map(({ problem }) => problem)
}

describe('a job', () => {
  test('whose run hangs is reported once by each member, until it runs again', async () => {
    await using group = await ensemble({ peers: 1 })
    const members = [await memberOf(group, { id: 'a' }), await memberOf(group, { id: 'a' })]
    let end: (() => void) | undefined
    const poll = (): unknown => end ?? new Promise<void>((resolve) => (end = resolve))
    for (const { app } of members) app.schedule('poll', { everyMs: 1_000 }, poll)
    await group.advance(59_000)
    expect(members.flatMap(({ errors }) => errors)).toEqual([])
    await group.advance(70_000)

    for (const { app, errors } of members) {
      expect(errors.map(String)).toEqual([expect.stringMatching(/overdue.*began in a at/)])
      const works = [{ state: 'running', problem: 'overdue', error: errors[0] }]
      expect(app.health()).toMatchObject({ ok: true, works })
    }
    end?.()
    await group.advance(2_000)
    expect(members.flatMap(({ app }) => problemsOf(app))).toEqual([undefined, undefined])
  })

  test('is overdue while there is no session', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app, errors } = await memberOf(group)
    app.schedule('poll', { everyMs: 1_000 }, () => undefined)
    await group.advance(1_500)
    group.crash(1)
    await group.advance(62_000)

    expect(errors.map(String)).toEqual([expect.stringMatching(/overdue.*a quorum/)])
    expect(problemsOf(app)).toEqual(['overdue'])
  })

  test('reports a time that is skipped because it is too late', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app, errors } = await memberOf(group)
    const options = { maxLateMs: 1_000 }
    app.schedule('report', '21,23 13 22 * * *', () => group.clock.sleep(5_000), options)
    await group.advance(8_000)

    expect(errors.map(String)).toEqual([expect.stringMatching(/22:13:23.*maxLateMs/)])
    expect(problemsOf(app)).toEqual(['overdue'])
  })

  test('whose run was interrupted is failing in the other members', async () => {
    await using group = await ensemble({ peers: 1 })
    const [first, second] = [await memberOf(group, { id: 'a' }), await memberOf(group)]
    first.app.schedule('report', '21 13 22 * * *', hang)
    await group.advance(2_000)
    second.app.schedule('report', '21 13 22 * * *', hang)
    await group.expireSession(await first.app.session())
    await group.advance(100)

    expect(problemsOf(second.app)).toEqual(['failing'])
    expect(String(second.app.health().works[0]?.error)).toContain('was interrupted in a')
  })

  test('is failing in every member until a run succeeds', async () => {
    await using group = await ensemble({ peers: 1 })
    const [first, second] = [await memberOf(group), await memberOf(group)]
    const error = new Error('no paper')
    const job = first.app.schedule('report', { everyMs: 5_000 }, () => Promise.reject(error))
    await group.advance(6_000)
    expect(first.app.health()).toMatchObject({ ok: true, works: [{ problem: 'failing', error }] })
    await job.stop()
    second.app.schedule('report', { everyMs: 5_000 }, () => undefined)
    await group.advance(100)

    expect(String(second.app.health().works[0]?.error)).toContain('Error: no paper')
    await group.advance(5_000)
    expect([problemsOf(second.app), second.errors]).toEqual([[undefined], []])
  })
})

test('functions that ignore their signal are reported as stuck, until they end', async () => {
  await using group = await ensemble({ peers: 1 })
  const names: string[] = []
  const { app } = await memberOf(group, { onError: (_, name) => names.push(name) })
  app.lead('a', hang)
  app.partitions('a', { count: 1 }, hang)
  let end = (): void => undefined
  app.eachSession('a', () => new Promise((resolve) => (end = resolve)))
  await group.advance(1_000)
  await group.expireSession(await app.session())
  await group.advance(61_000)

  expect(names.sort()).toEqual(['a', 'lead a', 'partition 0 of a'])
  expect(problemsOf(app)).toEqual(['stuck', 'stuck', 'stuck'])
  expect(app.health().ok).toBe(true)
  end()
  await group.advance(100)
  expect(problemsOf(app)).toEqual(['stuck', 'stuck', undefined])
})

describe('partitions', () => {
  /** Starts two members. Returns them, and who serves each partition. */
  async function start(
    group: Parameters<typeof memberOf>[0],
    fails: (member: number, partition: number) => boolean,
  ): Promise<{ apps: App[]; served: Map<number, number> }> {
    const apps = [(await memberOf(group)).app, (await memberOf(group)).app]
    const served = new Map<number, number>()
    for (const [member, app] of apps.entries()) {
      app.partitions('streams', { count: 4 }, async (owner) => {
        if (fails(member, owner.partition)) throw new Error('no database')
        served.set(owner.partition, member)
        await serve(owner)
        served.delete(owner.partition)
      })
    }
    return { apps, served }
  }

  test.each([0, 1])(
    'move away from member %i, in which all fail, and return when it has recovered',
    async (sick) => {
      await using group = await ensemble({ peers: 1 })
      let isSick = true
      const { apps, served } = await start(group, (member) => isSick && member === sick)
      await group.advance(10_000)

      expect([...served.values()]).toEqual(Array(4).fill(1 - sick))
      expect(apps[sick]!.health()).toMatchObject({ ok: true, works: [{ problem: 'failing' }] })
      isSick = false
      await group.advance(55_000)
      expect([...served.values()].sort()).toEqual([0, 0, 1, 1])
      expect(apps.flatMap(problemsOf)).toEqual([undefined, undefined])
    },
  )

  test('stay where they are if only one of them fails', async () => {
    await using group = await ensemble({ peers: 1 })
    const { apps, served } = await start(group, (_, partition) => partition === 0)
    await group.advance(1_000)
    const before = new Map(served)
    await group.advance(15_000)

    expect([served, served.size]).toEqual([before, 3])
    expect(apps.flatMap(problemsOf).filter(Boolean)).toEqual(['failing'])
  })

  test('are tried further if they fail in all members', async () => {
    await using group = await ensemble({ peers: 1 })
    let isDown = true
    const { served } = await start(group, () => isDown)
    await group.advance(8_000)
    isDown = false
    await group.advance(17_000)

    expect(served.size).toBe(4)
  })

  test('return at once to a member that has withdrawn if the others leave', async () => {
    await using group = await ensemble({ peers: 1 })
    let isSick = true
    const { apps, served } = await start(group, (member) => isSick && member === 0)
    await group.advance(10_000)
    isSick = false
    await apps[1]!.close()
    await group.advance(1_000)

    expect([...served.values()]).toEqual([0, 0, 0, 0])
  })
})

test('a handle that has refused tries for a minute shows in health(), until it is released', async () => {
  await using group = await ensemble({ peers: 1 })
  const [{ app, errors }, other] = [
    await memberOf(group),
    await memberOf(group, { id: 'forgetful' }),
  ]
  const held = await other.app.acquire('a')
  for (let second = 0; second < 80; second += 10) {
    if (second < 60) expect(app.health().works).toEqual([])
    expect(await app.tryAcquire('a')).toBeUndefined()
    await group.advance(10_000)
  }

  expect(app.health()).toMatchObject({ ok: true, works: [{ name: 'lock a', problem: 'stuck' }] })
  expect(String(app.health().works[0]?.error)).toMatch(/forgetful has kept .* look at that process/)
  await held.release()
  await group.advance(6_000)
  expect([app.health().works, errors]).toEqual([[], []])
})

test.each(['tryLock', 'tryAcquire'] as const)(
  'a standby that calls %s is healthy while the callback of the holder runs',
  async (method) => {
    await using group = await ensemble({ peers: 1 })
    const [{ app, errors }, active] = [await memberOf(group), await memberOf(group)]
    active.app.lock('poller', serve).catch(() => undefined)
    for (let second = 0; second < 120; second += 10) {
      await group.advance(10_000)
      await (method === 'tryLock' ? app.tryLock('poller', serve) : app.tryAcquire('poller'))
    }

    expect([app.health().works, errors]).toEqual([[], []])
  },
)
