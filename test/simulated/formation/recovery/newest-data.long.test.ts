/** Automatic recovery gives up neither the newer data nor the last copy, and restarts do not keep it from starting over. */
import { describe, expect, test } from 'vitest'
import { newWorld } from '../steps.ts'
import { factsOf } from './referee.ts'
import { Service, type Pod } from './service.ts'
import {
  allWaitFor,
  create,
  deployed,
  epochIn,
  has,
  loseMajority,
  reopeningsIn,
  three,
} from './steps.ts'

/** Stops the pods in order. They keep their directories. The last one creates `/newest` before it stops. */
async function stopInTurn(service: Service, pods: readonly Pod[]): Promise<void> {
  for (const pod of pods) {
    if (pod === pods.at(-1)) await create(pod, '/newest')
    await service.close(pod)
    service.unlist(pod)
    await service.world.advance(2_000)
  }
}

/** Loses two of three pods, and the third once their replacements have met it. Three empty pods run afterwards. */
async function loseAllData(service: Service): Promise<void> {
  const survivor = await loseMajority(service)
  await service.world.advance(4_000)
  service.lose(survivor)
  await service.add()
}

async function restartAll(service: Service): Promise<void> {
  const pods = service.running
  await Promise.all(pods.map((pod) => service.close(pod)))
  for (const pod of pods) await service.start(pod)
}

describe('replicas that have left', () => {
  test.each([
    { early: [1], emptyCount: 0 },
    { early: [0, 1], emptyCount: 0 },
    { early: [0], emptyCount: 1 },
  ])(
    'F14: they do not recover before the last voter returns: %j',
    async ({ early, emptyCount }) => {
      const service = await deployed()
      const pods = three(service)
      await stopInTurn(service, pods)

      for (const index of early) await service.start(pods[index]!)
      await service.addMany(emptyCount)
      await service.world.advance(40_000)

      allWaitFor(service, 'of 3 replicas answer')
      for (const pod of service.stopped) await service.start(pod)
      await service.world.settle()
      expect(reopeningsIn(service)).toEqual([])
      expect(has(pods[1], '/newest')).toBe(true)
    },
  )

  test('F14: they recover once the service has all its replicas again', async () => {
    const service = await deployed()
    const [first, second, last] = three(service)
    await stopInTurn(service, [first, second, last])
    service.lose(last)

    for (const pod of [first, second]) await service.start(pod)
    await service.add()

    await service.timeToWrite(36_000)
  })
})

describe('a survivor that is stopped early in the hold', () => {
  async function besideCorruptStore(): Promise<[Service, survivor: Pod, corrupt: Pod]> {
    const service = await deployed()
    const [survivor, corrupt, lost] = three(service)
    await create(survivor, '/kept')
    service.lose(lost)
    service.crash(corrupt)
    corrupt.disk.isCorrupt = true
    await service.world.advance(3_000)
    await service.start(corrupt)
    await service.add()
    return [service, survivor, corrupt]
  }

  test('F19: a corrupt store does not make it wait beyond its deadline', async () => {
    const [service, survivor] = await besideCorruptStore()
    await service.world.advance(3_000)

    await service.close(survivor)
    service.lose(survivor)

    await service.add()
    await service.world.settle()
    expect(has(service.running[0]!, '/kept')).toBe(true)
  })

  test('F14: restarts of the corrupt replica do not delay the recovery', async () => {
    const [service, , corrupt] = await besideCorruptStore()
    await service.world.advance(20_000)

    await service.close(corrupt)
    await service.start(corrupt)

    await service.timeToWrite(16_000)
  })

  test('F19: it does not leave its data to an older log', async () => {
    const service = await deployed(4)
    const { world } = service
    const older = service.running.find(({ replica }) => !world.voters.includes(replica))!
    const [survivor, ...lost] = service.running.filter((pod) => pod !== older) as [Pod, Pod, Pod]
    world.cutOff([older.replica])
    await create(survivor, '/newest')
    service.crash(older)
    for (const pod of lost) service.lose(pod)
    await world.advance(3_000)
    world.heal()
    await service.start(older)
    await service.addMany(2)
    await world.advance(3_000)

    await service.close(survivor)
    service.lose(survivor)

    await world.settle()
    expect(has(older, '/newest')).toBe(true)
  })
})

test.each([
  { corruptCount: 1, text: 'do not answer: start a quorum' },
  { corruptCount: 2, text: 'too many voters have corrupt stores' },
])('F21: the status counts no vote of a corrupt store: $text', async ({ corruptCount, text }) => {
  const service = new Service(newWorld(), { volumes: true })
  // The referee knows only the rules without volumes.
  service.world.oracle.also = () => undefined
  const [survivor, ...others] = await service.addMany(3)
  await service.world.settle()
  for (const pod of others) service.crash(pod)

  for (const pod of others.slice(0, corruptCount)) {
    pod.disk.isCorrupt = true
    await service.start(pod)
  }
  await service.world.advance(8_000)

  allWaitFor(service, text)
  expect(await service.recover(survivor!)).toBe(true)
})

describe('empty replicas that are restarted during the hold', () => {
  test.each([8_000, 25_000])(
    'F14: they add up their time, with a restart every %i ms, and tokens rise',
    async (upMs) => {
      const service = await deployed()
      const { world } = service
      const epoch = epochIn(service)
      await loseAllData(service)
      const fromMs = world.nowMs

      while (!(await world.reaches(() => world.leader !== undefined, upMs))) {
        expect(world.nowMs - fromMs).toBeLessThan(45_000)
        await restartAll(service)
      }

      expect(world.nowMs - fromMs).toBeGreaterThan(30_000)
      expect(epochIn(service)).toBe(epoch + 20)
    },
  )

  const breaks: Record<string, (service: Service, survivor: Pod) => Promise<void>> = {
    async 'the survivor answers'(service, survivor) {
      await service.start(survivor)
      await service.world.advance(2_000)
      service.crash(survivor)
    },
    async 'an unknown address is listed'({ world }, survivor) {
      survivor.unlistedMs = Infinity
      await world.advance(3_000)
    },
    async 'lookups fail'({ dns, world }) {
      dns.isFailing = true
      await world.advance(3_000)
      dns.isFailing = false
    },
  }

  test.each(Object.keys(breaks))('F14: their time begins again if %s', async (what) => {
    const service = await deployed()
    const survivor = await loseMajority(service)
    await service.world.advance(4_000)
    service.crash(survivor)
    service.unlist(survivor)
    await service.add()
    await service.world.advance(25_000)
    await restartAll(service)

    await breaks[what]!(service, survivor)
    service.unlist(survivor)
    await restartAll(service)

    expect(await service.timeToWrite(36_000)).toBeGreaterThan(30_000)
  })

  test('F14: their time begins again if one of four is gone', async () => {
    const service = await deployed()
    await loseAllData(service)
    const fourth = await service.add()
    await service.world.advance(25_000)
    expect(factsOf(fourth).healing!.leftMs).toBeLessThan(15_000)

    service.lose(fourth)
    await restartAll(service)

    expect(await service.timeToWrite(36_000)).toBeGreaterThan(30_000)
  })
})
