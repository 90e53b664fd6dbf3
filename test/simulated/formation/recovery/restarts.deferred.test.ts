/** Replicas with a registry start a lost ensemble again, and never one that is only out of reach. */
import { describe, expect, test } from 'vitest'
import { Bucket } from '../archive/bucket.ts'
import { viewOf } from '../oracle.ts'
import { ensemblesIn, newWorld, waitsIn } from '../steps.ts'
import { Service, type Pod } from './service.ts'
import { create, deployed, epochIn, has, loseMajority, reopeningsIn, three } from './steps.ts'

const dayMs = 86_400_000

/** Cuts two of three off, also from the bucket, and waits until the third has recovered with two new ones. */
async function split(service: Service): Promise<readonly Pod[]> {
  const { world } = service
  const [, ...majority] = three(service)
  service.bucket.outageOf = (pod) => (majority.includes(pod) ? 'hangs' : undefined)
  await service.addMany(2)
  world.cutOff(majority.map(({ replica }) => replica))
  await world.until('a recovery', () => world.oracle.ensembles.size === 2, 100_000)
  return majority
}

function meet(service: Service): void {
  service.bucket.outageOf = () => undefined
  service.world.heal()
}

describe('a survivor', () => {
  test('F14: two of three are lost, and the third continues after 30 s with its data and higher tokens', async () => {
    const service = await deployed()
    await create(service.pods[0]!, '/kept')
    const epoch = epochIn(service)

    const survivor = await loseMajority(service)
    await service.world.advance(17_000)
    expect(viewOf(survivor.replica).formation?.restart?.type).toBe('recover')
    expect(await service.timeToWrite(21_000)).toBeGreaterThan(15_000)

    await service.world.settle()
    expect(service.running.every((pod) => has(pod, '/kept'))).toBe(true)
    expect(epochIn(service)).toBe(epoch + 101)
  })

  test('F14: the observer of two continues when their voter is replaced', async () => {
    const service = await deployed(2, { voters: 1 })

    service.lose(service.pods.find(({ replica }) => replica === service.world.leader)!)
    await service.add({ bootstrap: false })

    await service.timeToWrite(35_000)
    expect(reopeningsIn(service)).toEqual(['recover'])
  })

  test('F14: the replicas wait until the longest session has ended', async () => {
    const service = await deployed()
    await create(service.pods[1]!, '/held', 40_000)
    await service.world.advance(500)

    await loseMajority(service)

    expect(await service.timeToWrite(47_000)).toBeGreaterThan(42_000)
  })

  test('F14: one replica with a volume blocks the restart, and is named', async () => {
    const service = await deployed()

    const { replica } = await loseMajority(service, { volumes: true })
    await service.world.advance(36_000)

    expect(replica.peer.status().waitsFor).toContain('does not have the shared storage')
    expect(reopeningsIn(service)).toEqual([])
  })

  test('F14: a majority that is cut off and listed is not replaced, and nobody advises a recovery', async () => {
    const service = await deployed(5)
    const { world } = service
    const majority = world.voters.slice(0, 2)

    world.cutOff(majority)
    const isAdvised = (): boolean =>
      waitsIn(world).some((one) => /conclave recover/.test(String(one)))

    expect(await world.reaches(isAdvised, 45_000)).toBe(false)
    expect(reopeningsIn(service)).toEqual([])
  })

  test('F15: the newest log continues, even if it is an observer that is not listed', async () => {
    const service = await deployed(5)
    const { world } = service
    const observers = service.running.filter(({ replica }) => !world.voters.includes(replica))
    const [behind, ahead] = observers as [Pod, Pod]
    service.crash(behind)
    await create(ahead, '/newest')
    await world.advance(100)

    for (const pod of service.running.filter((one) => one !== ahead)) service.lose(pod)
    service.unlist(ahead)
    await service.start(behind)
    await service.addMany(2)
    await service.timeToWrite(40_000)

    expect(service.reopenings[0]?.pod).toBe(ahead)
    expect(has(ahead, '/newest')).toBe(true)
  })
})

describe('replicas without data', () => {
  test.each([0, 3_000 * dayMs, -200 * dayMs, 30_000 * dayMs])(
    'F18: a day after a total loss the epoch is 144 higher, if one clock errs by %i ms',
    async (errorMs) => {
      const service = await deployed()
      const epoch = epochIn(service)

      for (const pod of service.running) service.lose(pod)
      service.bucket.place.objects.clear()
      service.originMs += dayMs
      await service.add({}, errorMs)
      await service.addMany(2)
      await service.world.settle()

      expect(epochIn(service)).toBe(epoch + 144)
    },
  )

  test('F18: a clock in the next century uses up no epochs', async () => {
    const world = newWorld()
    const service = new Service(world, {}, new Bucket(world))

    await service.add({}, 30_000 * dayMs)
    await service.world.settle()

    expect(epochIn(service)).toBe(1)
  })
})

describe('two ensembles', () => {
  test('F16: a majority that returns behind a partition does not serve, and joins afterwards', async () => {
    const service = await deployed()
    const { world } = service
    const [, ...majority] = three(service)
    for (const pod of majority) service.crash(pod)
    for (const pod of majority) service.unlist(pod)
    await service.addMany(2)
    await service.timeToWrite(36_000)

    world.cutOff(majority.map(({ replica }) => replica))
    for (const pod of majority) await service.start(pod)
    await world.advance(10_000)
    expect(majority[0].replica.peer.status().waitsFor).toContain('previous replicas')
    world.heal()

    await world.settle()
    expect(reopeningsIn(service)).toEqual(['recover', 'set-aside', 'set-aside'])
  })

  test('F16: a voter without a leader resigns when a successor answers', async () => {
    const service = await deployed()
    const { world } = service
    const [survivor, voter] = three(service)
    service.crash(voter)
    service.unlist(voter)
    service.onReopening = () => false
    await loseMajority(service)
    await service.add()
    await world.until('a recovery', () => !survivor.replica.isRunning)
    await service.start(voter)
    await world.until('it votes', () => voter.replica.id !== 0)

    await service.start(survivor)

    await world.until('it resigns', () => voter.replica.id === 0, 3_000)
  })

  test('F16: a voter that restarts beside a dead node votes, because a running member answers', async () => {
    const service = await deployed()
    const [, restarted, dead] = three(service)
    service.world.vanish(dead.replica)

    service.crash(restarted)
    await service.world.advance(2_000)
    await service.start(restarted)

    await service.timeToWrite(5_000)
  })

  test('F17: the recovered one wins, with an epoch above that of the other', async () => {
    const service = await deployed()
    const { world } = service
    const majority = await split(service)
    const recoveredId = viewOf(service.pods[0]!.replica).ensembleId
    const lostEpoch = viewOf(majority[0]!.replica).currentEpoch

    meet(service)

    await world.until('a loser joins', () => reopeningsIn(service).includes('set-aside'), 20_000)
    await world.settle()
    expect(ensemblesIn(world)).toEqual([recoveredId])
    expect(epochIn(service)).toBeGreaterThan(lostEpoch)
  })

  test('F17: of two that were recovered from the same one, the later one wins', async () => {
    const service = await deployed()
    const { world } = service
    const [first, second, third] = three(service)
    service.onReopening = (pod) => pod !== first || service.reopenings.length > 1
    service.lose(third)
    service.crash(second)
    service.unlist(second)
    await service.addMany(2)
    await world.until('a recovery', () => !first.replica.isRunning)
    service.unlist(first)
    await service.start(second)
    await service.timeToWrite(36_000)
    const laterId = viewOf(second.replica).ensembleId

    await service.start(first)

    await world.settle()
    expect(ensemblesIn(world)).toEqual([laterId])
    expect(reopeningsIn(service)).toEqual(['recover', 'recover', 'set-aside'])
  })

  test('F15: files that are set aside are taken back if the winner is lost before they are replaced', async () => {
    const service = await deployed()
    const { world } = service
    await create(service.pods[0]!, '/aside')
    const majority = await split(service)
    service.onReopening = (_, { type }) => {
      const winners = service.running.filter((pod) => !majority.includes(pod))
      if (type === 'set-aside') for (const pod of winners) service.lose(pod)
      return true
    }
    service.lose(majority[1]!)

    meet(service)
    await world.until('the files are set aside', () => reopeningsIn(service).includes('set-aside'))
    await service.addMany(2)
    await service.timeToWrite(130_000)
    await world.settle()

    // The winner has saved later writes, so the bucket then replaces the files.
    const reopenings = ['recover', 'set-aside', 'take-back', 'restore']
    expect(reopeningsIn(service).slice(0, 4)).toEqual(reopenings)
    expect(has(majority[0]!, '/aside')).toBe(true)
  })

  test('F17: empty members of a successor that is lost end in one ensemble with the replicas of its ancestor', async () => {
    const service = await deployed()
    const { world } = service
    const [survivor, ...majority] = three(service)
    const { ensembleId } = viewOf(survivor.replica)
    for (const pod of majority) {
      service.crash(pod)
      service.unlist(pod)
    }
    await service.addMany(2)
    const isEmptyHeir = ({ replica }: Pod): boolean => {
      const { configuration, hasData } = replica.inside.started.core.announce()
      return !hasData && configuration?.supersedes?.includes(ensembleId) === true
    }
    await world.until('a recovery', () => service.reopenings.length > 0)
    // A new member is empty for only a few milliseconds.
    for (let ms = 0; ms < 5_000 && !service.running.some(isEmptyHeir); ms += 1) await world.sleep(1)
    expect(service.running.some(isEmptyHeir)).toBe(true)

    service.lose(survivor)
    for (const pod of majority) await service.start(pod)

    // The successor has owned the head, so its hold must pass first.
    await world.until('one ensemble of all replicas', () => world.isSettled(), 130_000)
    await world.settle()
    expect(world.leader!.peer.status().members).toHaveLength(4)
  })
})
