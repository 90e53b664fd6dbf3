import { Election, join, Lock, overview, ReadWriteLock, type App } from 'conclave/recipes'
import { ensemble, type TestEnsemble } from '@conclave/testing'
import { describe, expect, test } from 'vitest'
import { sessionsOf } from './sessions-of.ts'

const whenStopped = (signal: AbortSignal): Promise<void> =>
  new Promise((resolve) => signal.addEventListener('abort', () => resolve(), { once: true }))

async function joinAll(group: TestEnsemble): Promise<App[]> {
  const { clock } = group
  const joined = [1, 2, 3].map((peer) =>
    join(group.peer(peer), '/shop', { id: `web-${peer}`, clock, member: { version: '1.4.0' } }),
  )
  return Promise.all(joined)
}

describe('overview', () => {
  test('a lock has its owner and those who wait, by the names of their processes', async () => {
    await using group = await ensemble()
    const [first, second, third] = (await joinAll(group)) as [App, App, App]
    const held = await first.acquire('invoice/7')
    const waiting = [second, third].map((app) => app.lock('invoice/7', () => undefined))
    await group.advance(100)
    const [session] = await sessionsOf(group)
    const { locks } = await overview(session)

    expect(locks).toEqual([
      expect.objectContaining({
        name: 'invoice/7',
        group: '/shop',
        path: '/shop/locks/invoice%2F7',
        kind: 'lock',
        layout: 'native',
        owners: [expect.objectContaining({ name: 'web-1', token: String(held.token) })],
      }),
    ])
    expect(locks[0]?.waiters.map(({ name }) => name).sort()).toEqual(['web-2', 'web-3'])
    await held.release()
    await Promise.all(waiting)
  })

  test('a leader has the name of its process, even after it has published', async () => {
    await using group = await ensemble()
    const [app] = (await joinAll(group)) as [App]
    app.lead('poller', async ({ publish, signal }) => {
      await publish('http://10.0.0.7')
      await whenStopped(signal)
    })
    await group.advance(500)
    const [session] = await sessionsOf(group)
    const { locks } = await overview(session, { path: '/shop' })

    expect(locks).toMatchObject([
      { kind: 'leadership', name: 'poller', owners: [{ name: 'web-1', data: 'http://10.0.0.7' }] },
    ])
  })

  test('readers share a lock until the first writer, and permits are counted', async () => {
    await using group = await ensemble()
    const sessions = await sessionsOf(group)
    const { clock } = group
    const sides = sessions.map((one, at) => new ReadWriteLock(one, '/rw', { id: `r${at}`, clock }))
    await sides[0]?.read.acquire()
    await sides[1]?.read.acquire()
    const waiting = sides[2]?.write.acquire()
    const [app] = (await joinAll(group)) as [App]
    const permits = [1, 2, 3].map(() => app.semaphore('exports', 2, () => clock.sleep(5_000)))
    await group.advance(200)
    const { locks } = await overview(sessions[0])

    const shown = locks.map((one) => [one.name, one.kind, one.size, one.owners.length])
    expect(shown).toEqual([
      ['/rw', 'read-write-lock', undefined, 2],
      ['exports', 'semaphore', 2, 2],
    ])
    expect(locks.map(({ waiters }) => waiters.length)).toEqual([1, 1])
    await group.advance(20_000)
    await Promise.all(permits)
    waiting?.catch(() => undefined)
  })

  test('locks of Curator and kazoo are recognized, and similar znodes are not', async () => {
    await using group = await ensemble()
    const [session] = await sessionsOf(group)
    await new Lock(session, '/java', { layout: 'curator', id: '10.0.0.7' }).acquire()
    await new Election(session, '/latch', { layout: 'curator', id: 'a' }).campaign()
    await new Lock(session, '/python', { layout: 'kazoo', id: 'b' }).acquire()
    await session.create('/other/lock-0000000001', '', { mode: 'ephemeral', parents: true })
    await session.create('/other/owners/a', '', { parents: true })
    await session.create('/other/x', '{"state":"done"}')
    const { locks, jobs, partitions } = await overview(session)

    expect(locks.map(({ name, layout, kind }) => [name, layout, kind])).toEqual([
      ['/java', 'curator', 'lock'],
      ['/latch', 'curator', 'leadership'],
      ['/python', 'kazoo', 'lock'],
    ])
    expect([jobs, partitions]).toEqual([[], []])
  })

  test('a job has its last run and its next scheduled time', async () => {
    await using group = await ensemble()
    const [app] = (await joinAll(group)) as [App]
    const [session] = await sessionsOf(group)
    app.schedule('report', { everyMs: 60_000 }, () => undefined)
    app.schedule('broken', { everyMs: 60_000 }, () => {
      throw new TypeError('no paper')
    })
    await app.once('migration-42', () => 42)
    await group.advance(100)
    const before = (await overview(session)).jobs.find(({ name }) => name === 'report')
    await group.advance(90_000)
    const { jobs } = await overview(session)

    expect(before).toMatchObject({ state: 'idle', by: '', kind: 'schedule' })
    expect(jobs).toMatchObject([
      { name: 'broken', state: 'failed', by: 'web-1', error: { name: 'TypeError' } },
      { name: 'report', state: 'done', by: 'web-1', plannedMs: before?.nextMs },
      { name: 'migration-42', kind: 'once', state: 'done', nextMs: undefined },
    ])
    expect(jobs[1]?.nextMs).toBe((before?.nextMs ?? 0) + 60_000)
  })

  test('members have their data, and partitions their owners', async () => {
    await using group = await ensemble()
    const apps = await joinAll(group)
    for (const app of apps) {
      app.partitions('streams', { count: 12 }, ({ signal }) => whenStopped(signal))
    }
    await group.advance(2_000)
    const [session] = await sessionsOf(group)
    const { groups, partitions } = await overview(session)

    expect(groups).toMatchObject([{ path: '/shop', members: [{}, {}, {}] }])
    expect(groups[0]?.members[0]).toMatchObject({ version: '1.4.0' })
    expect(partitions).toMatchObject([{ name: 'streams', group: '/shop', free: [] }])
    const shares = partitions[0]?.members.map((one) => [one.name, one.partitions.length])
    expect(new Map(shares as [string, number][])).toEqual(
      new Map([1, 2, 3].map((peer) => [`web-${peer}`, 4])),
    )
  })

  test('stops after maxZnodes, and says so', async () => {
    await using group = await ensemble()
    const [session] = await sessionsOf(group)
    await session.create('/a/b/c', '', { parents: true })

    expect(await overview(session, { maxZnodes: 2 })).toMatchObject({
      isComplete: false,
      znodeCount: 2,
    })
    expect((await overview(session)).isComplete).toBe(true)
    await expect(overview(session, { maxZnodes: 0 })).rejects.toMatchObject({ code: 'BAD_OPTION' })
  })
})
