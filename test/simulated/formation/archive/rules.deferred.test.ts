/** One scenario for each rule of the archive, as the registry or as the backup beside volumes. The auditor checks B1 to B6 in all of them. */
import { rewoundHead } from '@conclave/core/internal'
import { Archive } from '@conclave/storage'
import { describe, expect, test } from 'vitest'
import { encodeHead, headKey } from '../../../../packages/storage/src/archive/head-file.ts'
import { Service, type Pod } from '../recovery/service.ts'
import {
  allWaitFor,
  create,
  epochIn,
  has,
  loseMajority,
  reopeningsIn,
  three,
} from '../recovery/steps.ts'
import { newWorld } from '../steps.ts'
import type { Policy } from '../world.ts'
import { Bucket } from './bucket.ts'
import {
  addStrangers,
  allHave,
  backedUp,
  backupIn,
  loseAll,
  stopAll,
  type Backed,
} from './steps.ts'

describe('the loss of all replicas', () => {
  test('B1: an orderly stop loses nothing, and uses up few epochs', async () => {
    const service = await backedUp()
    const { world, bucket } = service
    bucket.uploadMs = 500
    await create(three(service)[0], '/last')
    const [epoch, stoppedMs] = [epochIn(service), world.nowMs]
    await stopAll(service)
    expect(world.nowMs - stoppedMs).toBeLessThan(3_000)
    expect(bucket.head?.isClosed).toBe(true)
    for (const pod of service.stopped) service.lose(pod)
    await service.addMany(3)
    await service.timeToWrite(15_000)
    await world.settle()

    expect(allHave(service, '/last')).toBe(true)
    expect(epochIn(service) - epoch).toBeLessThan(10)
  })

  test('a stop during an outage of the bucket says that it waits because of that', async () => {
    const service = await backedUp()
    service.bucket.outageOf = () => 'refuses'
    await stopAll(service)

    expect(service.world.warningTexts).toContainEqual(
      expect.stringMatching(/^close\(\) waits .* repair the shared storage: cannot use /),
    )
  })

  test('B3, B4: after a crash, new replicas wait for the hold, and skip epochs', async () => {
    const service = await backedUp()
    const { world } = service
    await create(three(service)[0], '/early')
    await world.advance(11_000)
    const epoch = epochIn(service)
    loseAll(service)
    await service.addMany(3)
    expect(await service.timeToWrite(45_000)).toBeGreaterThan(10_000)
    await world.settle()

    expect(allHave(service, '/early')).toBe(true)
    expect(epochIn(service)).toBeGreaterThanOrEqual(epoch + 100)
  })

  test('B3: with volumes, a restore outwaits the longest session', async () => {
    const service = await backedUp({ volumes: true })
    await create(three(service)[0], '/patient', 60_000)
    await service.world.advance(11_000)
    loseAll(service)
    await service.addMany(3)

    expect(await service.timeToWrite(100_000)).toBeGreaterThan(60_000)
  })

  test('B1: replicas that return after a closed head accept no write until they have reopened it', async () => {
    const service = await backedUp()
    const { world, bucket } = service
    const pods = await stopAll(service)
    bucket.outageOf = () => 'refuses'
    const count = world.oracle.writeCount
    for (const pod of pods) await service.start(pod)
    await world.advance(15_000)
    expect(world.oracle.writeCount).toBe(count)
    bucket.outageOf = () => undefined
    await world.settle()

    expect(bucket.head?.isClosed).toBe(false)
    expect(reopeningsIn(service)).toEqual([])
  })
})

describe('B5: nobody starts empty', () => {
  async function afterStop(change: (service: Backed) => void, policy?: Policy): Promise<Backed> {
    const service = await backedUp()
    for (const pod of await stopAll(service)) service.lose(pod)
    change(service)
    const count = service.world.oracle.writeCount
    await service.addMany(3, policy)
    await service.world.advance(40_000)
    expect(service.world.oracle.writeCount).toBe(count)
    return service
  }

  test('while the bucket does not answer', async () => {
    const service = await afterStop(({ bucket }) => (bucket.outageOf = () => 'hangs'))
    allWaitFor(service, 'has not answered within 5 s')
    service.bucket.outageOf = () => undefined
    await service.world.settle()

    expect(reopeningsIn(service)).toEqual(['restore'])
  })

  test('beside a chain whose head was deleted', async () => {
    allWaitFor(
      await afterStop(({ bucket }) => bucket.place.objects.delete(headKey)),
      'its head was deleted',
    )
  })

  test('beside a chain that cannot be restored, and the replica that has tried says why', async () => {
    const { world } = await afterStop(({ bucket: { place } }) => {
      for (const key of place.objects.keys())
        if (key.includes('snapshot')) place.objects.delete(key)
    })

    expect(world.statuses.map(({ waitsFor }) => waitsFor).sort()).toEqual([
      expect.stringContaining('another replica restores'),
      expect.stringContaining('another replica restores'),
      expect.stringContaining('no earlier chain can replace it'),
    ])
  })

  test('while a leader replaces a head that was deleted', async () => {
    const { world, bucket } = await backedUp()
    bucket.uploadMs = 2_000
    bucket.place.objects.delete(headKey)
    await world.until('a new head', () => bucket.head !== null)

    expect(bucket.head?.chain).not.toBeNull()
  })

  test('beside the backup of an ensemble with another name', async () => {
    allWaitFor(await afterStop(() => undefined, { name: 'other' }), 'belongs to another service')
  })
})

describe('B2: the newest data wins', () => {
  test('the log of a survivor beats the chain', async () => {
    const service = await backedUp()
    const session = await three(service)[0].replica.peer.session()
    service.bucket.outageOf = () => 'refuses'
    session.create('/not-uploaded').catch(() => undefined)
    await service.world.advance(500)
    await loseMajority(service)
    service.bucket.outageOf = () => undefined
    await service.timeToWrite(45_000)
    await service.world.settle()

    expect(allHave(service, '/not-uploaded')).toBe(true)
  })

  test('the chain beats a survivor that had fallen behind', async () => {
    const service = await backedUp()
    const { world } = service
    const behind = service.running.find(({ replica }) => replica !== world.leader)!
    service.crash(behind)
    await create(service.running[0]!, '/uploaded')
    await world.advance(11_000)
    loseAll(service)
    await service.start(behind)
    await service.addMany(2)
    await service.timeToWrite(60_000)
    await world.settle()

    expect(allHave(service, '/uploaded')).toBe(true)
  })

  test('a running ensemble goes back when an operator rewinds the head', async () => {
    const service = await backedUp()
    const { world, bucket, auditor } = service
    const { chain } = bucket.head!
    await create(three(service)[0], '/mistake')
    await world.advance(11_000)
    auditor.forgive()
    await bucket.place.put(headKey, encodeHead(rewoundHead(bucket.head!, chain!, 7)))
    await world.until('the restore', () => reopeningsIn(service).includes('restore'), 100_000)
    await world.settle()
    await world.until('a new chain', () => bucket.head?.chain?.generation === 2)

    expect(service.running.some((pod) => has(pod, '/mistake'))).toBe(false)
  })
})

describe('a survivor that an operator has recovered', () => {
  async function recovered(faults: Partial<Bucket>, policy?: Policy): Promise<Backed> {
    const service = await backedUp(policy)
    service.onOperator = (ensembleId) => service.auditor.forgive(ensembleId)
    service.world.writeMs = 100
    const survivor = await loseMajority(service)
    await service.world.advance(4_000)
    Object.assign(service.bucket, faults)
    expect(await service.recover(survivor)).toBe(true)
    return service
  }

  // With volumes, a write does not wait for the storage, so only the pause keeps it back.
  test.each([undefined, true] as const)(
    'B4: gives out no token before the head has its epoch, with volumes=%s',
    async (volumes) => {
      const service = await recovered({ maxDelayMs: 1_000 }, { volumes })
      await service.timeToWrite(20_000)

      expect(service.bucket.head?.epoch).toBe(service.world.leader?.peer.status().epoch)
    },
  )

  test.each(['refuses', 'read-only'] as const)('waits for the bucket: %s', async (outage) => {
    const service = await recovered({ outageOf: () => outage })
    const { world, bucket } = service
    await world.advance(10_000)
    expect(world.statuses.some(({ waitsFor }) => waitsFor?.includes('cannot use'))).toBe(true)
    bucket.outageOf = () => undefined

    expect(await service.timeToWrite(20_000)).toBeLessThan(8_000)
  })
})

describe('B7: pods that crash at every start', () => {
  function crashAll(service: Service): [Pod, Pod, Pod] {
    const pods = three(service)
    for (const pod of pods) service.crash(pod)
    return pods
  }

  test('let one new replica restore, and join it when they are repaired', async () => {
    const service = await backedUp()
    const { world } = service
    const old = crashAll(service)
    const { replica } = await service.add()
    await service.timeToWrite(40_000)
    expect(await world.isInService(replica)).toBe(true)
    for (const pod of old) await service.start(pod)
    await world.settle()

    expect(reopeningsIn(service)).toEqual(['restore', 'set-aside', 'set-aside', 'set-aside'])
  })

  test('keep all their writes if they return within the hold', async () => {
    const service = await backedUp()
    await create(three(service)[0], '/not-uploaded')
    const old = crashAll(service)
    await service.add()
    await service.world.advance(5_000)
    for (const pod of old) await service.start(pod)
    await service.world.settle()

    expect(allHave(service, '/not-uploaded')).toBe(true)
  })

  test('block new replicas that have volumes', async () => {
    const service = await backedUp({ volumes: true })
    crashAll(service)
    await service.addMany(3)
    await service.world.advance(50_000)

    expect(service.world.statuses.map(({ ensembleId }) => ensembleId)).toEqual([0, 0, 0])
  })

  test('allow no restore while a hidden majority renews the head', async () => {
    const service = await backedUp()
    const { world } = service
    const hidden = service.running
    const crashing = await addStrangers(service)
    for (const pod of crashing.slice(1)) service.crash(pod)
    await world.advance(50_000)

    expect(crashing[0]!.replica.peer.status().waitsFor).toContain('cannot reach the other replicas')
    expect(hidden.every(({ replica }) => replica.isReady)).toBe(true)
  })
})

describe('B8: corrupt stores', () => {
  async function corrupt(service: Service, pods: readonly Pod[]): Promise<void> {
    for (const pod of pods) service.crash(pod)
    for (const pod of pods) {
      pod.disk.isCorrupt = true
      await service.start(pod)
    }
  }

  test.each([1, 3])('are replaced by the chain if only %i of them are left', async (count) => {
    const service = await backedUp()
    for (const pod of service.running.slice(count)) service.lose(pod)
    await corrupt(service, service.running)
    await service.addMany(3 - count)
    await service.timeToWrite(60_000)
    await service.world.settle()

    expect(allHave(service, service.auditor.saved[0]!.path)).toBe(true)
  })

  test('are replaced although one has set older files aside', async () => {
    const service = await backedUp()
    const [pod] = three(service)
    service.crash(pod)
    pod.disk.order = { type: 'set-aside', successorId: 1 }
    await service.start(pod)
    await service.world.settle()
    await corrupt(service, service.running)
    await service.timeToWrite(60_000)
    await service.world.settle()

    expect(allHave(service, service.auditor.saved[0]!.path)).toBe(true)
  })

  test('leave the recovery to an intact store', async () => {
    const service = await backedUp()
    await create(three(service)[0], '/not-uploaded')
    await corrupt(service, service.running.slice(1))
    await service.timeToWrite(60_000)
    await service.world.settle()

    expect(allHave(service, '/not-uploaded')).toBe(true)
  })

  test.each([
    ['without a chain', { chain: null }],
    ['of other ensembles', { lineage: [7] }],
  ])('wait beside a head %s', async (_, change) => {
    const service = await backedUp()
    const { world, bucket } = service
    await corrupt(service, service.running)
    await bucket.place.put(headKey, encodeHead({ ...bucket.head!, ...change }))
    await world.advance(45_000)

    allWaitFor(service, 'cannot replace the corrupt store')
    expect(reopeningsIn(service)).toEqual([])
  })
})

describe('a second ensemble', () => {
  test('B3: does not begin while the first reaches the bucket', async () => {
    const service = await backedUp()
    const added = await addStrangers(service)
    await service.world.advance(70_000)

    expect(added.map(({ replica }) => replica.peer.status().ensembleId)).toEqual([0, 0, 0])
  })

  test('B6: stops the first, also under its next leader, once that reaches the bucket again', async () => {
    const service = await backedUp()
    const { world, bucket } = service
    const [first, leader] = [service.running, world.leader!]
    bucket.outageOf = (pod) => (first.includes(pod) ? 'hangs' : undefined)
    const added = await addStrangers(service)
    await world.until('the successor', () => added.every(({ replica }) => replica.isReady), 60_000)
    bucket.outageOf = () => undefined
    const serving = (): Pod[] =>
      first.filter(
        ({ replica }) => replica.isRunning && replica.peer.status().waitsFor === undefined,
      )
    await world.until('the first stops', () => serving().length === 0, 15_000)
    bucket.outageOf = (pod) => (first.includes(pod) ? 'hangs' : undefined)
    service.crash(first.find(({ replica }) => replica === leader)!)

    expect(await world.reaches(() => serving().length > 0, 10_000)).toBe(false)
  })

  test('B2: keeps its uploads, although the first has reached a higher epoch', async () => {
    const service = await backedUp({ volumes: true })
    const { world, bucket } = service
    const [first, leader] = [service.running, world.leader!]
    bucket.outageOf = (pod) => (first.includes(pod) ? 'hangs' : undefined)
    const added = await addStrangers(service)
    await world.until('the successor', () => added.every(({ replica }) => replica.isReady), 60_000)
    await create(added[0]!, '/uploaded')
    await world.advance(11_000)
    for (const pod of added) service.lose(pod)
    while (world.leader!.peer.status().epoch <= bucket.head!.epoch) {
      await world.leader!.peer.handOver()
      await world.until('a leader', () => world.leader !== undefined)
    }
    await create(first[0]!, '/in-the-higher-epoch')
    service.dns.apart = []
    bucket.outageOf = () => undefined
    await world.advance(60_000)

    expect(leader.peer.status().waitsFor).toContain('has newer data than this directory')
    expect(bucket.head?.uploader).not.toBe(leader.peer.status().ensembleId)
  })

  test('B6: takes in the replicas of a first that has uploaded nothing', async () => {
    const world = newWorld()
    world.writeMs = 2_000
    const bucket = new Bucket(world)
    bucket.uploadMs = 2_000
    const service = new Service(world, {}, bucket)
    const first = await service.addMany(3)
    await world.until('an owner', () => (bucket.head?.lineage.length ?? 0) > 0)
    await world.advance(1_000)
    bucket.outageOf = (pod) => (first.includes(pod) ? 'refuses' : undefined)
    const added = await addStrangers(service)
    await world.until('the successor', () => added.every(({ replica }) => replica.isReady), 120_000)
    bucket.outageOf = () => undefined
    service.dns.apart = []
    world.heal()
    await world.settle()

    expect(reopeningsIn(service)).toEqual(['set-aside', 'set-aside', 'set-aside'])
  })
})

describe('a running ensemble', () => {
  test('with volumes serves through an outage of the bucket, says so, and catches up', async () => {
    const service = await backedUp({ volumes: true })
    const { world, bucket } = service
    bucket.outageOf = () => 'hangs'
    await world.advance(60_000)
    expect(backupIn(service).ageMs).toBeGreaterThan(55_000)
    expect(backupIn(service).failure).toContain('has not answered')
    expect(world.warnings.get(world.leader!)).toContain('CONCLAVE_BACKUP_FAILED')
    bucket.outageOf = () => undefined
    await world.until('it has caught up', () => backupIn(service).ageMs! < 11_000, 30_000)

    expect(world.oracle.failures.size).toBe(0)
    expect(Math.max(...world.oracle.longestWriteMs.values())).toBeLessThan(100)
  })

  test('makes at most 7 requests a minute while it is idle', async () => {
    const service = await backedUp()
    const { world, bucket } = service
    world.writeMs = 1_000_000
    await world.advance(15_000)
    const count = bucket.requestCount
    await world.advance(120_000)

    expect(bucket.requestCount - count).toBeLessThanOrEqual(14)
    expect(backupIn(service).ageMs).toBe(0)
  })

  test.each([
    ['snapshot', 1_000_000],
    ['log', 20_000],
  ])('replaces a chain whose %s was deleted, and warns', async (kind, writeMs) => {
    const service = await backedUp()
    const { world, bucket } = service
    world.writeMs = writeMs
    await world.advance(25_000)
    const { id } = bucket.head!.chain!
    const { objects } = bucket.place
    objects.delete([...objects.keys()].find((key) => key.includes(`/${kind}-`))!)
    await world.until('a new chain', () => bucket.head?.chain?.id !== id, 130_000)
    expect(world.warnings.get(world.leader!)).toContain('CONCLAVE_BACKUP_FAILED')
    for (const pod of await stopAll(service)) service.lose(pod)
    await service.addMany(3)
    await world.until('the restore', () => world.isSettled())

    expect(allHave(service, service.auditor.saved.at(-1)!.path)).toBe(true)
  })

  test('repeats the upload of a snapshot that could not be read, and keeps its chain meanwhile', async () => {
    const service = await backedUp()
    const { world, bucket } = service
    const { snapshot } = world.leader!.inside.started.store
    const openReader = snapshot.openReader.bind(snapshot)
    snapshot.openReader = async () =>
      Object.assign(await openReader(), { read: () => Promise.reject(new Error('a wrong digest')) })
    const chain = bucket.head!.chain!
    // A backlog that is larger than the data is uploaded as a snapshot.
    const session = await world.leader!.peer.session()
    await session.create('/large')
    for (let count = 0; count < 6; count += 1) await session.set('/large', new Uint8Array(900_000))
    const archive = new Archive(bucket.place, () => 0)
    await world.until('a failure', () =>
      /no snapshot.+a wrong digest/.test(world.warningTexts.join()),
    )
    await archive.prune(Infinity)
    expect(await archive.isComplete(bucket.head!.chain!)).toBe(true)
    snapshot.openReader = openReader
    await world.until('a new chain', () => bucket.head?.chain?.id !== chain.id)

    expect(await archive.isComplete(bucket.head!.chain!)).toBe(true)
  })

  test('gets the option in a rollout, names the voters that lack it, and then survives the loss of all volumes', async () => {
    const world = newWorld()
    world.writeMs = 2_000
    const service = new Service(world, { volumes: true }, new Bucket(world))
    const old = await service.addMany(3, { backup: undefined })
    await world.settle()
    await create(old[0]!, '/old')
    const isLeader = ({ replica }: Pod): number => Number(replica === world.leader)
    const [last, ...others] = old.toSorted((a, b) => isLeader(a) - isLeader(b))
    const replace = async (pod: Pod): Promise<void> => {
      const { replica } = await service.add()
      await world.until('the newcomer is ready', () => replica.peer.status().waitsFor === undefined)
      await service.close(pod)
      service.lose(pod)
      await world.settle()
    }
    for (const pod of others) await replace(pod)
    if (world.leader === last!.replica) await world.leader.peer.handOver()
    await world.until(
      'the lack is named',
      () => world.leader?.peer.status().backup?.votersWithout.length === 1,
    )
    await replace(last!)
    await world.advance(11_000)
    for (const pod of await stopAll(service)) service.lose(pod)
    await service.addMany(3)
    await service.timeToWrite(60_000)
    await world.settle()

    expect(allHave(service, '/old')).toBe(true)
  })
})

test('little data gets a new snapshot after 100 runs, so that a restore needs few requests', async () => {
  const service = await backedUp()
  const { world, bucket } = service
  const pods = await stopAll(service)
  const chain = { ...bucket.head!.chain!, runCount: 98 }
  await bucket.place.put(headKey, encodeHead({ ...bucket.head!, chain }))
  for (const pod of pods) await service.start(pod)
  await world.advance(30_000)

  expect(bucket.head!.chain!.id).not.toBe(chain.id)
})
