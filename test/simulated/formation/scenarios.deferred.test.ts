/** The ways in which other systems have formed two clusters or lost a quorum, and the scenarios of docs/deployments/volumes.md. */
import { describe, expect, test } from 'vitest'
import { inspected } from '../../../packages/conclave/src/peer/monitoring/inspection.ts'
import { viewOf } from './oracle.ts'
import { runKinds, runSeed } from './random-runs.ts'
import {
  addReady,
  ensemblesIn,
  followersIn,
  newWorld,
  portsOf,
  retire,
  settled,
  statusOf,
  waitsIn,
} from './steps.ts'
import { replaceAfterMs, type Policy, type Replica } from './world.ts'

describe('bootstrap', () => {
  test.each([1, 2, 3])(
    'F3: ten replicas that start at once choose one founder (rabbitmq-server#3075), seed %i',
    async (seed) => {
      const world = await settled(10, {}, seed)

      expect(world.oracle.ensembles.size).toBe(1)
      expect(world.voters).toHaveLength(3)
    },
  )

  test('F3: empty newcomers do not outvote a survivor (hashicorp/raft#122), even once it is stopped', async () => {
    const world = await settled(3)
    const [survivor, ...lost] = world.running
    for (const replica of lost) world.lose(replica)
    const empty = await world.addMany(3)
    await world.advance(6_000)
    expect(waitsIn(world)).toEqual([expect.stringContaining('conclave recover --dir')])

    world.crash(survivor!)
    for (const replica of empty) world.crash(replica)
    for (const replica of empty) await world.start(replica)
    await world.advance(20_000)

    expect(ensemblesIn(world)).toEqual([0])
    expect(waitsIn(world)).toEqual([expect.stringContaining('conclave recover --dir')])
  })

  test('with bootstrap off, empty disks begin no second ensemble (elasticsearch#47809), but join one', async () => {
    const world = await settled(3)
    await addReady(world, { bootstrap: false })
    for (const replica of world.running) world.lose(replica)
    await world.addMany(3, { bootstrap: false })
    await world.advance(10_000)

    expect(waitsIn(world)).toEqual(['no ensemble answers, and bootstrap is false'])
  })

  test('F3: replicas that find different others wait until they agree (cluster-operator#662)', async () => {
    const world = newWorld()
    const all = await world.addMany(7)
    // Each finds its neighbours in a row. The two ends have no replica in common, also with what they are told.
    world.dns = (asker) => {
      const from = Math.min(Math.max(all.indexOf(asker) - 1, 0), all.length - 3)
      return portsOf(all.slice(from, from + 3))
    }
    await world.advance(10_000)
    expect(ensemblesIn(world)).toEqual([0])
    expect(waitsIn(world)).toContainEqual(
      expect.stringContaining('does not find the same replicas'),
    )

    world.dns = () => world.ports
    await world.settle()
  })

  test('F3: a discovered address that does not answer may have the data, so nobody bootstraps', async () => {
    const world = newWorld()
    await world.addMany(3)
    world.dns = () => [...world.ports, 99]
    await world.advance(10_000)

    expect(waitsIn(world)).toEqual([expect.stringContaining('memory:99 cannot be reached')])
  })

  test('F3: replicas that see only themselves wait, and say how many are missing', async () => {
    const world = newWorld()
    await world.addMany(3)
    world.dns = ({ place }) => [place]
    await world.advance(10_000)

    expect(waitsIn(world)).toEqual([expect.stringContaining('discovery finds 1 of 3')])
  })

  test('F3: replicas with different counts of voters do not bootstrap (dkron#673)', async () => {
    const world = newWorld()
    await world.addMany(3)
    await world.add({ voters: 1 })
    await world.advance(10_000)

    expect(waitsIn(world)).toEqual(Array(2).fill(expect.stringContaining('has other settings')))
  })

  test('F3: an agreement must last, so that discovery can catch up with replicas that start', async () => {
    const world = newWorld()
    const all = await world.addMany(6)
    const halfOf = (asker: Replica): Replica[] =>
      all.indexOf(asker) < 3 ? all.slice(0, 3) : all.slice(3)
    world.dns = (asker) => portsOf(world.nowMs < 1_500 ? halfOf(asker) : all)
    await world.settle()

    expect(world.oracle.ensembles.size).toBe(1)
  })

  test('two groups that cannot discover each other both bootstrap, and fail their health once they can', async () => {
    const world = newWorld()
    const all = await world.addMany(6)
    world.dns = (asker) => portsOf(all.indexOf(asker) < 3 ? all.slice(0, 3) : all.slice(3))
    await world.until('both work', () => world.statuses.every(({ ready }) => ready))

    world.dns = () => world.ports
    await world.advance(11_000)

    for (const { peer } of all) {
      const health = await inspected(peer).inspect({ about: 'health' })
      expect(health).toMatchObject({ isReady: false, hasFailed: false })
      expect(health.reason).toMatch('a second ensemble')
    }
    expect(world.oracle.ensembles.size).toBe(2)
  })

  test.each([1, 2, 3])(
    'F2: a bootstrap resumes without its first founder (k3s#1391), seed %i',
    async (seed) => {
      const world = newWorld(seed)
      await world.addMany(4)
      const entered = (): Replica[] => world.running.filter((one) => viewOf(one).ensembleId !== 0)
      await world.until('the first founder has entered', () => entered().length > 0)
      const founders = statusOf(entered()[0]!).members.map(({ directoryId }) =>
        world.running.find((one) => statusOf(one).directoryId === directoryId),
      )
      const [first, second, third] = founders as [Replica, Replica, Replica]
      // So the three never meet, and the last one learns of the bootstrap from the second.
      world.cutOff([first], [third])
      await world.until('the second founder has entered', () => entered().includes(second))

      world.lose(first)

      await world.settle()
      expect(world.oracle.ensembles.size).toBe(1)
    },
  )

  test('a bootstrap that had to wait for its replicas never advises a recovery', async () => {
    const world = newWorld()
    await world.addMany(2)
    await world.advance(10_000)
    await world.addMany(2)
    await world.settle()

    expect(world.trace.filter((line) => line.includes('recover'))).toEqual([])
  })

  test('founders are spread over the zones', async () => {
    const world = newWorld()
    for (const zone of ['a', 'a', 'a', 'a', 'b', 'c']) await world.add({ zone })
    await world.until('a bootstrap', () => ensemblesIn(world).some((id) => id !== 0))

    const { members } = world.statuses.find(({ ensembleId }) => ensembleId !== 0)!
    expect(
      members
        .slice(0, 3)
        .map(({ zone }) => zone)
        .sort(),
    ).toEqual(['a', 'b', 'c'])
  })
})

describe('members', () => {
  test('F4: a silent voter is swapped for an observer in one step, and not before its time', async () => {
    const world = await settled(4)
    const [victim] = followersIn(world)
    const version = statusOf(world.leader!).configurationVersion
    world.vanish(victim!)
    await world.advance(replaceAfterMs - 200)
    expect(statusOf(world.leader!)).toMatchObject({
      configurationVersion: version,
      failuresTolerated: 0,
    })

    await world.until('full tolerance', () => world.isSettled(), 1_500)

    expect(statusOf(world.leader!).configurationVersion).toBe(version + 1)
    expect(statusOf(world.leader!).changes[0]?.cause).toMatch('which was silent for 3000 ms')
  })

  test('F4: with volumes, scaling to one replica stops writes and says so, and two tolerate no crash (rqlite#1133)', async () => {
    const world = await settled(3)
    const [last, second, first] = world.running
    await world.close(first!)
    await world.advance(2 * replaceAfterMs)
    expect(statusOf(last!)).toMatchObject({ ready: true, failuresTolerated: 0 })
    expect(
      statusOf(last!)
        .members.map(({ hasLeft }) => hasLeft)
        .sort(),
    ).toEqual([false, false, true])

    await world.close(second!)
    await world.advance(2 * replaceAfterMs)
    expect(statusOf(last!).waitsFor).toMatch(/has no leader, and voters \d, \d do not answer/)

    for (const replica of [first!, second!]) await world.start(replica)
    await world.settle()
    expect(statusOf(last!).members.some(({ hasLeft }) => hasLeft)).toBe(false)
  })

  test('a removed replica stays removed, even after a snapshot and a new leader (KAFKA-19850)', async () => {
    const world = await settled(5)
    const observer = world.running.find((one) => !world.voters.includes(one))!
    await retire(world, [observer])
    await retire(world, [world.leader!])
    await addReady(world)
    await world.advance(31_000)

    expect(statusOf(world.leader!).members.map(({ directoryId }) => directoryId)).not.toContain(
      statusOf(observer).directoryId,
    )
    await world.settle()
  })

  test('a leader that has given its vote away does not continue leading (canonical/raft#234)', async () => {
    const world = await settled(4)
    const leader = world.leader!

    await retire(world, [leader])

    await world.until('another leader', () => world.leader !== undefined, 300)
    expect(statusOf(world.leader!).changes[0]?.cause).toMatch(
      `instead of voter ${leader.id}, which leaves`,
    )
  })

  test.each([1, 2, 3])(
    'F5: three old replicas stop at once, and the new ones restart right after, seed %i',
    async (seed) => {
      const world = await settled(3, {}, seed)
      const old = world.running
      const fresh = [await addReady(world), await addReady(world), await addReady(world)]

      await retire(world, old)
      for (const replica of fresh) world.crash(replica)
      for (const replica of fresh) await world.start(replica)

      await world.settle()
    },
  )

  test.each([1, 2, 3])(
    'F5: ten replicas become three, although successors are stopped too, seed %i',
    async (seed) => {
      const world = await settled(10, {}, seed)
      const voters = world.voters
      const observers = world.running
        .filter((one) => !voters.includes(one))
        .sort((a, b) => a.id - b.id)

      const late = observers
        .slice(0, 4)
        .map((one, index) => world.sleep(10 * index).then(() => retire(world, [one])))
      await Promise.all([retire(world, voters), ...late])

      await world.until('three voters', () => world.isSettled(), 1_500)
      await world.settle()
    },
  )

  test('F6: a newcomer is not ready while a voter is silent, until it has that vote; then it stays ready', async () => {
    const world = await settled(3)
    world.vanish(followersIn(world)[0]!)
    await world.until('the leader misses it', () => statusOf(world.leader!).failuresTolerated === 0)
    await world.advance(500)
    const newcomer = await world.add()
    await world.until('it is synced', () => statusOf(newcomer).role === 'observer')
    await world.advance(1_000)
    expect(statusOf(newcomer).waitsFor).toMatch('waits until it votes')

    await world.until('it is ready', () => statusOf(newcomer).ready)
    expect(statusOf(newcomer).membership).toBe('voter')

    const observer = await addReady(world)
    world.vanish(followersIn(world)[0]!)
    await world.advance(2_500)
    expect(statusOf(observer)).toMatchObject({ ready: true, membership: 'observer' })
  })

  test('replicas that all come back at each other’s addresses find each other by their directories', async () => {
    const world = await settled(4)
    const all = world.running
    const ports = portsOf(all)
    await Promise.all(all.map(async (one) => world.crash(one)))

    for (const [index, one] of all.entries())
      await world.start(one, ports[(index + 1) % all.length])

    await world.settle()
    const shown = statusOf(world.leader!).members.map(({ id, port }) => [id, port])
    expect(shown).toEqual(all.map(({ id, place }) => [id, place]).sort())
  })

  test('F1: a voter that was replaced while cut off returns as a newcomer, and its sessions have ended', async () => {
    const world = newWorld(1, 5)
    await world.addMany(4)
    await world.settle()
    const [away] = followersIn(world)
    const { id } = away!
    const session = await away!.peer.session({ sessionTimeoutMs: 3_000 })
    world.cutOff([away!])
    world.dns = (asker) => world.ports.filter((port) => port !== away!.place || asker === away)
    const holder = (): Replica | undefined =>
      world.running.find((one) => one !== away && one.id === id)
    await world.advance(2 * replaceAfterMs)
    while (holder() === undefined) {
      const passing = await world.add()
      world.cutOff([away!], [passing])
      await world.until('it is ready', () => statusOf(passing).ready)
      if (passing.id !== id) await retire(world, [passing])
    }

    world.heal()
    await world.settle()

    expect(away!.id).not.toBe(id)
    expect(session.state).toBe('expired')
    expect(world.oracle.reusedCount).toBeGreaterThan(0)
  })

  test('F4: five voters stay five under the default, and become three only by the option', async () => {
    const world = await settled(5, { voters: 5 })
    const roll = async (policy: Policy): Promise<void> => {
      for (const replica of world.running)
        await addReady(world, policy).then(() => retire(world, [replica]))
    }

    await roll({})
    await world.settle(5)
    await roll({ voters: 3 })
    await world.settle(3)

    expect(world.voters).toHaveLength(3)
  })

  test('an ensemble continues while discovery fails, is empty or hangs, and shows the failure', async () => {
    const world = await settled(3)
    world.dns = () => Promise.reject(new Error('SERVFAIL'))
    await world.advance(6_000)
    expect(statusOf(world.leader!).discoveryFailure).toBe('SERVFAIL')

    for (const dns of [() => [], () => new Promise<never>(() => undefined)]) {
      world.dns = dns
      const leader = world.leader!
      world.crash(leader)
      await world.start(leader)
      await world.settle()
    }
  })
})

describe('random runs', () => {
  test.each(runKinds)('two runs of one seed pass, and are equal: %s', async (kind) => {
    const { failure, world } = await runSeed(5, kind)

    expect(failure).toBeUndefined()
    expect((await runSeed(5, kind)).world.trace).toEqual(world.trace)
  })
})

test('a leader that is the first of seven to close gives its vote to one that stays, so there is one election', async () => {
  const world = await settled(10)
  const leader = world.leader!
  const { epoch } = statusOf(leader)
  const observers = world.running.filter((one) => !world.voters.includes(one))
  observers.sort((a, b) => a.peer.id - b.peer.id)
  const later = [...followersIn(world), ...observers.slice(0, 4)]

  const closed = world.close(leader)
  await world.advance(300)
  await Promise.all([closed, retire(world, later)])
  world.lose(leader)
  await world.settle()

  expect(world.statuses.map((one) => one.epoch)).toEqual(Array(3).fill(epoch + 1))
})
