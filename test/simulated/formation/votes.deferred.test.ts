/** The votes follow the replicas: down to one and up again, through rollouts, and away from the dead. */
import { recoveryRefusal } from '@conclave/core/internal'
import { describe, expect, test } from 'vitest'
import { viewOf } from './oracle.ts'
import { Platform, plainHabits } from './platform.ts'
import {
  addReady,
  ensemblesIn,
  followersIn,
  newWorld,
  retire,
  settled,
  statusOf,
  waitsIn,
} from './steps.ts'
import { deployed } from './registry/steps.ts'
import { replaceAfterMs, type Replica, type World } from './world.ts'

const voterCountIn = (world: World): number =>
  statusOf(world.leader!).members.filter(({ role }) => role === 'voter').length

async function timeOf(world: World, task: Promise<unknown>): Promise<number> {
  const fromMs = world.nowMs
  await task
  return world.nowMs - fromMs
}

describe('departures with a registry', () => {
  test.each([0, 1, 2])(
    'F10: three replicas become one and three again, and replica %i stays',
    async (index) => {
      const deployment = await deployed(3)
      const { world, service } = deployment
      const others = service.running.filter((_, at) => at !== index)

      for (const pod of others) await deployment.retire([pod])
      await deployment.settle()
      expect(voterCountIn(world)).toBe(1)
      await service.addMany(2)

      await deployment.settle()
      expect(voterCountIn(world)).toBe(3)
      expect([...world.warnings.values()].flat()).not.toContain('CONCLAVE_NO_HANDOVER')
    },
  )

  test('F10: two of three are evicted together', async () => {
    const deployment = await deployed(3)

    await deployment.retire(deployment.pods.slice(0, 2))

    await deployment.settle(3_000)
  })

  test('F10: a replica closes while another one is dead', async () => {
    const deployment = await deployed(3)
    const [, dead, closing] = deployment.pods
    deployment.world.vanish(dead!.replica)

    await deployment.retire([closing!])

    await deployment.service.timeToWrite(3_000)
  })

  test('F10: five voters become three when three close and an observer stays', async () => {
    const deployment = await deployed(6, { voters: 5 })
    const { world, pods } = deployment

    await deployment.retire(pods.filter((pod) => world.voters.includes(pod.replica)).slice(0, 3))

    await deployment.settle()
    expect(world.voters).toHaveLength(3)
  })

  test('F11: replicas that are stopped within a second keep their votes', async () => {
    const { world, service, pods } = await deployed(3)
    const leader = world.leader!

    await Promise.all(
      pods
        .toReversed()
        .map((pod, at) => world.sleep(Math.max(0, 400 * at - 400)).then(() => service.close(pod))),
    )

    const { members } = leader.inside.started.core.announce().configuration!
    expect(members.filter(({ role }) => role === 'voter').length).toBeGreaterThan(1)
  })
})

describe('departures with volumes', () => {
  test.each([0, 1, 2])(
    'F11: after a full stop within a second, any two start again: without %i',
    async (index) => {
      const world = await settled(3)
      const all = world.running

      const tookMs = await Promise.all(
        all.map((one, at) => world.sleep(400 * at).then(() => timeOf(world, world.close(one)))),
      )
      world.lose(all[index]!)
      for (const replica of world.replicas) await world.start(replica)

      await world.settle()
      expect(tookMs.at(-1)).toBeLessThan(1_000)
    },
  )

  test.each([1, 2, 3, 4, 5, 6])(
    'in a full stop nobody waits for those that are gone, seed %i',
    async (seed) => {
      const world = await settled(3, {}, seed)

      const tookMs = await timeOf(world, Promise.all(world.running.map((one) => world.close(one))))

      expect(tookMs).toBeLessThan(1_000)
    },
  )

  test.each([4, 5])(
    'a full stop of %i waits for none of those that it has removed',
    async (count) => {
      const world = await settled(count)
      const { ports } = world
      world.dns = () => ports

      const tookMs = await timeOf(world, Promise.all(world.running.map((one) => world.close(one))))

      expect(tookMs).toBeLessThan(1_500)
    },
  )

  test.each([0, 3_000, 20_000])(
    'with static records, each of three that close %i ms apart goes within 10 s',
    async (paceMs) => {
      const world = newWorld()
      world.dns = () => [1, 2, 3]
      await world.addMany(3)
      await world.settle()

      for (const replica of world.running) {
        expect(await timeOf(world, world.close(replica))).toBeLessThan(10_000)
        await world.advance(paceMs)
      }
    },
  )

  test.each([0, 1, 2])('any two start again after a staggered stop: without %i', async (index) => {
    const world = await settled(3)
    const all = world.running
    for (const replica of all) await world.close(replica)

    world.lose(all[index]!)
    for (const replica of world.replicas) await world.start(replica)

    await world.settle()
  })
})

describe('rollouts', () => {
  test.each([
    [0, 3_000, plainHabits],
    [1_000, 3_000, plainHabits],
    [300, 3_000, { ...plainHabits, unlistsStopping: true, maxRecords: 2 }],
    [300, 3_000, { ...plainHabits, lookupMs: 2_000 }],
  ])(
    'F11: old replicas stop every %i ms, and new ones need %i ms to start: %j',
    async (paceMs, startMs, habits) => {
      const world = newWorld()
      const platform = new Platform(world, habits)
      const old = [0, 0, 0].map((ms) => platform.create(ms))
      await platform.idle()
      await world.settle()

      for (const pod of old) {
        platform.create(startMs)
        platform.stop(pod)
        await world.advance(paceMs)
      }
      await platform.idle()

      await world.settle()
      expect(world.oracle.ensembles.size).toBe(1)
    },
  )

  test('F11: the last two voters wait for slow successors, although the third has crashed', async () => {
    const world = newWorld()
    const platform = new Platform(world)
    const [crashing, ...leaving] = [0, 0, 0].map((ms) => platform.create(ms))
    await platform.idle()
    await world.settle()
    platform.crash(crashing!)
    await world.advance(1_500)

    for (const pod of leaving) {
      platform.create(5_000, { bootstrap: false })
      platform.stop(pod)
    }
    await platform.idle()

    await world.settle()
    expect(world.oracle.ensembles.size).toBe(1)
  })

  test('F11: a successor is awaited although the first samples of a slow DNS server miss it', async () => {
    const world = newWorld()
    const platform = new Platform(world)
    const pods = [0, 0, 0].map((ms) => platform.create(ms))
    await platform.idle()
    await world.settle()
    const { dns, nowMs } = world
    world.dns = async (asker) => {
      await world.sleep(300)
      const missing = Math.floor((world.nowMs - nowMs) / 300) % pods.length
      const sample = pods.filter((_, index) => index !== missing).map(({ port }) => port)
      return world.nowMs < nowMs + 1_500 ? sample : dns(asker)
    }

    for (const pod of pods) {
      platform.create(4_000, { bootstrap: false })
      platform.stop(pod)
    }
    await platform.idle()

    await world.settle()
    expect(world.oracle.ensembles.size).toBe(1)
  })

  test('F11: a successor that answers is awaited although the later samples of DNS miss it', async () => {
    const world = await settled(1, { bootstrap: 1 })
    const [old] = world.running as [Replica]
    const { nowMs } = world
    // The successor finds only itself, so nothing introduces the two until DNS lists both again.
    const isSample = (): boolean => world.nowMs > nowMs + 1_000 && world.nowMs < nowMs + 5_000
    world.dns = ({ place }) => (isSample() ? [place] : [1, 2])

    const started = world.sleep(2_000).then(() => world.add({ bootstrap: false }))
    await Promise.all([retire(world, [old]), started])

    await world.until('the successor leads', () => world.leader !== undefined, 1_000)
    await world.settle()
  })

  test.each([300, 3_000])(
    'F11: a single replica hands over to one that is listed in the same moment, and starts after %i ms',
    async (startMs) => {
      const world = newWorld()
      const platform = new Platform(world)
      const old = platform.create(0, { bootstrap: 1 })
      await platform.idle()
      await world.settle()

      platform.create(startMs, { bootstrap: false })
      platform.stop(old)
      await platform.idle()

      await world.until('the new replica leads', () => world.leader !== undefined, 1_000)
      await world.settle()
    },
  )

  test.each([0, 1_500, 3_000])(
    'F11: a slow successor is awaited at an address that was unlisted for 2.5 s, after a rollout at %i ms',
    async (atMs) => {
      const world = newWorld()
      const platform = new Platform(world, { ...plainHabits, reusesAddresses: true })
      const first = platform.create(0, { bootstrap: 1 })
      await platform.idle()
      await world.settle()
      const second = platform.create(0, { bootstrap: false })
      await platform.idle()
      await world.settle()
      await world.advance(atMs)
      platform.stop(first)
      await platform.idle()
      await world.advance(2_500)

      const third = platform.create(5_000, { bootstrap: false })
      platform.stop(second)
      await platform.idle()

      expect(third.port).toBe(first.port)
      await world.until('the new replica leads', () => world.leader !== undefined, 1_000)
      await world.settle()
    },
  )

  test.each([
    { timeoutMs: 20_000, seconds: 18 },
    { timeoutMs: undefined, seconds: 8 },
  ])(
    'F11: the last voter waits for a listed successor as long as close() allows: %j',
    async ({ timeoutMs, seconds }) => {
      const world = await settled(1, { bootstrap: 1 })
      const [last] = world.running
      world.dns = () => [...world.ports, 99]

      const tookMs = await timeOf(world, world.close(last!, timeoutMs))

      expect(Math.round(tookMs / 1_000)).toBe(seconds)
    },
  )
})

describe('voters that do not leave', () => {
  test.each(['is vacant', 'has another directory'])(
    'F12: a voter whose address %s loses its vote within two seconds, and its number later',
    async (evidence) => {
      const world = await settled(evidence === 'is vacant' ? 4 : 3)
      const [victim] = followersIn(world)
      const roleOf = (): unknown =>
        statusOf(world.leader!).members.find(({ id }) => id === victim!.id)?.role
      world.lose(victim!)
      if (evidence !== 'is vacant') await world.add({}, victim!.place)

      await world.advance(2_000)
      expect([roleOf(), statusOf(world.leader!).failuresTolerated]).toEqual(['observer', 1])
      await world.advance(replaceAfterMs)
      expect(roleOf()).toBeUndefined()
    },
  )

  test('F12: votes spread over the zones one at a time, each after a minute', async () => {
    const world = await settled(3, { zone: 'a' })
    const zones = (): string => {
      const voters = statusOf(world.leader!).members.filter(({ role }) => role === 'voter')
      return [...new Set(voters.map(({ zone }) => zone))].sort().join('')
    }
    for (const zone of ['b', 'c']) await addReady(world, { zone })

    const seen = []
    for (const ms of [55_000, 55_000, 15_000]) seen.push(await world.advance(ms).then(zones))

    expect(seen).toEqual(['a', 'ab', 'abc'])
  })

  test('F4: a replica that the leader cannot reach gets no vote, is not ready, and says why', async () => {
    const world = await settled(3)
    const hidden = await world.add({ address: 'memory:99' })
    await world.advance(4_000)
    const { id } = world.leader!
    expect(statusOf(hidden).waitsFor).toMatch(`peer ${id}, has not reached it at memory:99`)

    await retire(world, [followersIn(world)[0]!])
    await world.advance(1_000)

    expect(statusOf(hidden)).toMatchObject({ ready: false, membership: 'observer' })
  })
})

describe('few replicas', () => {
  test.each([1, 2])(
    '%i begin an ensemble with one voter, announce that, and grow to five',
    async (count) => {
      const world = await settled(count, { bootstrap: count, voters: 5 })
      const counts = [voterCountIn(world)]
      while (world.running.length < 5) {
        await addReady(world, { bootstrap: count, voters: 5 })
        await world.settle(5)
        counts.push(voterCountIn(world))
      }

      expect(counts).toEqual([1, 1, 3, 3, 5].slice(count - 1))
      expect([...world.warnings.values()]).toEqual([['CONCLAVE_BOOTSTRAP']])
    },
  )

  test('F3: a replica that may begin alone waits for several lookups first', async () => {
    const world = await settled(1, { bootstrap: 1 })
    const listedMs = world.nowMs + 2_800
    world.dns = ({ place }) => (world.nowMs < listedMs ? [place] : world.ports)

    await addReady(world, { bootstrap: 1 })

    expect(ensemblesIn(world)).toHaveLength(1)
  })
})

test('F21: a stale member is not elected by one that has a later configuration, and all name the missing voter', async () => {
  const world = await settled(4)
  const leader = world.leader!
  const [stale, later] = followersIn(world) as [Replica, Replica]
  const heir = world.running.find((one) => !world.voters.includes(one))!
  const { id, configurationVersion } = statusOf(leader)
  world.crash(stale)
  world.delays.dataLagMs = 100
  world.close(later).catch(() => undefined)
  const hasLogged = (): boolean => statusOf(later).configurationVersion > configurationVersion
  await world.until('the vote is about to move', hasLogged)
  world.lose(leader)
  world.lose(heir)
  world.crash(later)
  world.delays.dataLagMs = 0

  for (const replica of [stale, later]) await world.start(replica)
  await world.add()
  await world.advance(6_000)
  const { acceptedEpoch } = viewOf(stale)
  await world.advance(6_000)

  expect(viewOf(stale).acceptedEpoch).toBe(acceptedEpoch)
  expect(waitsIn(world)).toEqual([
    expect.stringContaining(`voters ${id}, ${heir.id} do not answer: start`),
  ])
  const [own, other] = [stale, later].map((one) => one.inside.started.core.announce())
  const survivor = { ...own!, configuration: own!.configuration! }
  expect(recoveryRefusal(survivor, [[other!.address!, other!]])).toContain('has a newer log')
})

test('voters whose elections repeat without an epoch say all the time that they have no leader', async () => {
  const world = await settled(3)
  // Votes arrive, but each elected leader gives up before it has the promises.
  world.delays.dataLagMs = 1_500
  world.lose(world.leader!)
  await world.advance(6_000)
  const phases = new Set<string>()

  const isUnexplained = (): boolean => {
    for (const replica of world.running) phases.add(viewOf(replica).status.phase)
    return world.statuses.some(({ waitsFor }) => waitsFor?.includes('has no leader') !== true)
  }

  expect(await world.reaches(isUnexplained, 4_000)).toBe(false)
  expect(phases).toContain('discovery')
})
