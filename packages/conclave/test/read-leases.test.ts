/** C12: linearizable reads from a replica's memory. Times are virtual. */
import { makeZxid, noLease } from '@conclave/core/internal'
import {
  Election,
  JobControl,
  join,
  listPlans,
  Lock,
  PlanControl,
  Semaphore,
  type App,
} from 'conclave/recipes'
import { ensemble, type TestEnsemble } from '@conclave/testing'
import { describe, expect, test } from 'vitest'
import { SharedPeerState } from '../src/thread/messages/shared-state.ts'
import { ManualClock } from './manual-clock.ts'

/** Joins on each peer, the leader first. */
async function appsOf(group: TestEnsemble) {
  const { leader, clock } = group
  const ids = [leader!, ...group.peers.filter((peer) => peer !== leader)].map(({ id }) => id)
  const apps: App[] = []
  for (const id of ids)
    apps.push(await join(group.peer(id), '/shop', { clock, onError: () => undefined }))
  return { ids, apps, maps: apps.map((app) => app.map<number>('prices')) }
}

/** Lets time pass until the call has ended. */
async function timed<T>(group: TestEnsemble, call: Promise<T>): Promise<{ value: T; ms: number }> {
  const fromMs = group.nowMs
  let ms: number | undefined
  const ended = call.finally(() => (ms = Math.round(group.nowMs - fromMs)))
  ended.catch(() => undefined)
  await group.advance(0)
  while (ms === undefined) await group.advance(1)
  return { value: await ended, ms }
}

/** Every peer has read the key `tea`, which is 1, and holds a lease. */
async function readersOf(group: TestEnsemble) {
  const found = await appsOf(group)
  await timed(group, found.maps[0]!.set('tea', 1))
  for (const map of found.maps) await timed(group, map.get('tea'))
  await group.advance(200)
  return found
}

describe('a read of a map without options', () => {
  test.each([2, 3, 5])(
    'takes no time on any of %i replicas, and has the last write',
    async (peers) => {
      await using group = await ensemble({ peers })
      const { maps } = await readersOf(group)
      for (let price = 2; price < 20; price += 1) {
        await timed(group, maps[price % peers]!.set('tea', price))
        const read = await timed(group, Promise.all(maps.map((map) => map.get('tea'))))
        expect(read.value).toEqual(maps.map(() => price))
      }

      await group.advance(50)
      for (const map of maps)
        expect(await timed(group, map.get('tea'))).toEqual({ value: 19, ms: 0 })
    },
  )

  test('fails on a replica that is cut off, before the others commit without it', async () => {
    await using group = await ensemble()
    const { ids, maps } = await readersOf(group)
    group.partition([ids[2]!])
    const { ms } = await timed(group, maps[0]!.set('tea', 2))

    expect(ms).toBeGreaterThan(300)
    expect(ms).toBeLessThanOrEqual(600)
    await expect(timed(group, maps[2]!.get('tea'))).rejects.toMatchObject({ code: 'TIMEOUT' })
    group.heal()
  })

  test('does not wait for a write of another key', async () => {
    await using group = await ensemble()
    const { ids, maps } = await readersOf(group)
    group.pause(ids[2]!)
    const writing = maps[1]!.set('milk', 2)
    await group.advance(20)

    expect(await timed(group, maps[1]!.get('tea'))).toEqual({ value: 1, ms: 0 })
    expect(await timed(group, maps[1]!.get('milk'))).toMatchObject({ value: 2 })
    await writing
    group.resume(ids[2]!)
  })

  test('does not see a later write of its own app, even if it has to ask the leader', async () => {
    await using group = await ensemble()
    const { ids, maps } = await appsOf(group)
    await timed(group, maps[1]!.set('tea', 1))
    const session = group.inside(ids[1]!).started.driver.sessions[0]!
    const find = session.unordered.find.bind(session.unordered)
    session.unordered.find = async (path, read) =>
      group.clock.sleep(100).then(() => find(path, read))
    const calls = [maps[1]!.get('tea'), maps[1]!.set('tea', 2), maps[1]!.get('tea')]
    await group.advance(50)
    group.pause(ids[0]!)
    await group.advance(100)
    group.resume(ids[0]!)

    expect((await timed(group, Promise.all(calls))).value).toEqual([1, undefined, 2])
  })
})

describe("a read of a map with read: 'local'", () => {
  const local = { read: 'local' } as const

  test('waits for a second without a quorum, and then not again until there is one', async () => {
    await using group = await ensemble()
    const { ids, maps } = await readersOf(group)
    group.partition([ids[2]!])
    await timed(group, maps[0]!.set('tea', 2))

    expect(await timed(group, maps[2]!.get('tea', local))).toEqual({ value: 1, ms: 1_000 })
    expect(await timed(group, maps[2]!.get('tea', local))).toEqual({ value: 1, ms: 0 })
    expect(await timed(group, maps[2]!.entries(local).next())).toMatchObject({
      value: { value: ['tea', 1] },
      ms: 0,
    })
    group.heal()
    await group.advance(3_000)
    await timed(group, maps[0]!.set('tea', 3))
    expect((await timed(group, maps[2]!.get('tea', local))).value).toBe(3)
  })

  test('answers within its own timeout', async () => {
    await using group = await ensemble()
    const { ids, maps } = await readersOf(group)
    group.partition([ids[2]!])
    await group.advance(500)

    const reading = maps[2]!.get('tea', { ...local, timeoutMs: 200 })
    expect(await timed(group, reading)).toEqual({ value: 1, ms: 100 })
    group.heal()
  })
})

test('holders, leaders, jobs and stored schedules are read linearizably, and from memory', async () => {
  await using group = await ensemble()
  const { ids, apps } = await readersOf(group)
  const session = await apps[2]!.session()
  const job = apps[2]!.schedule('x', '0 3 * * *', () => undefined)
  await group.advance(200)
  const plan = new PlanControl(session, '/shop/schedules/x', 'key')
  const reads = (): Promise<unknown>[] => [
    apps[2]!.leader('x'),
    apps[2]!.schedules('x').get('key'),
    apps[2]!.schedules('x').list(),
    apps[2]!.onceRecord('x'),
    job.lastRun(),
    job.nextRun(),
    new JobControl(session, '/shop/jobs/x').history(),
    new Lock(session, '/lock').holder(),
    new Lock(session, '/lock').waiters(),
    new Semaphore(session, '/semaphore', 2).holders(),
    new Election(session, '/election').leader(),
    plan.get(),
    plan.history(),
    listPlans(session, '/shop/schedules/x'),
  ]
  expect(await timed(group, Promise.all(reads()))).toMatchObject({ ms: 0 })

  group.partition([ids[2]!])
  await group.advance(500)
  // The leader answers for the locks of apps.
  const answers = [apps[2]!.holder('x'), ...reads()].map((read) =>
    read.catch(() => undefined).then(() => 'answered'),
  )
  const first = Promise.race([...answers, group.clock.sleep(2_000).then(() => 'none')])
  expect((await timed(group, first)).value).toBe('none')
  group.heal()
})

test('a lease is over once its machine has slept, although the monotonic clock has stood still', async () => {
  await using group = await ensemble()
  const { ids } = await readersOf(group)
  const { core, driver } = group.inside(ids[1]!).started
  const [nowMs, wallMs] = [driver.clock.nowMs(), driver.clock.wallMs()]

  expect(core.reads.isCurrent('/a', nowMs, wallMs)).toBe(true)
  expect(core.reads.isCurrent('/a', nowMs, wallMs + 450)).toBe(false)
})

test('a lease in shared memory ends by either clock, and a received write makes its path wait', () => {
  const [clock, { lease }] = [new ManualClock(), new SharedPeerState()]
  const [nowMs, wallMs] = [clock.nowMs(), clock.wallMs()]
  const needed = (): number[] =>
    ['/a', '/b', '/zookeeper/config', undefined].map((path) => lease.neededFor(path, clock))
  const zxid = makeZxid(1, 7)
  lease.markReceived(['/a'], zxid)
  lease.publish({ nowMs: nowMs + 450, wallMs: wallMs + 450 })
  expect([lease.takeWasRead(), needed(), lease.takeWasRead()]).toEqual([
    false,
    [zxid, 0, zxid, zxid],
    true,
  ])

  for (const end of [{ nowMs, wallMs: wallMs + 450 }, { nowMs: nowMs + 450, wallMs }, noLease]) {
    lease.publish(end)
    expect(new Set(needed())).toEqual(new Set([Infinity]))
  }
})
