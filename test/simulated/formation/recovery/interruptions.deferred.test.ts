/** A recovery finishes although probes restart pods, survivors are stopped, and machines are dead. */
import { describe, expect, test } from 'vitest'
import { factsOf } from './referee.ts'
import type { Pod, Service } from './service.ts'
import { create, deployed, has, loseMajority, reopeningsIn, three } from './steps.ts'

const emptyIn = ({ running }: Service): Pod[] => running.filter((pod) => !factsOf(pod).hasData)

describe('a manual recovery', () => {
  test('F16: the seed serves beside dead pods', async () => {
    const service = await deployed()
    const [survivor, ...dead] = three(service)
    for (const { replica } of dead) service.world.vanish(replica)
    await service.addMany(2)
    await service.world.advance(4_000)

    expect(await service.recover(survivor)).toBe(true)

    await service.timeToWrite(5_000)
    await service.world.settle()
  })
})

describe('empty replicas', () => {
  test('F14: restarts by a liveness probe do not delay the recovery', async () => {
    const service = await deployed()
    await loseMajority(service)

    for (const pod of emptyIn(service)) {
      service.probeLiveness(pod, { upMs: 20_000, downMs: 500 }).catch(() => undefined)
    }

    await service.timeToWrite(37_000)
  })

  test('F14: they need not run at the same time', async () => {
    const service = await deployed()
    await loseMajority(service)
    const [first, second] = emptyIn(service) as [Pod, Pod]
    service.crash(second)
    await service.world.advance(8_000)

    service.crash(first)
    await service.start(second)

    await service.timeToWrite(35_000)
  })

  test('F14: their replacement by other empty ones does not delay the recovery', async () => {
    const service = await deployed()
    await loseMajority(service)
    await service.world.advance(15_000)

    for (const pod of emptyIn(service)) {
      service.world.vanish(pod.replica)
      service.lose(pod)
    }
    await service.world.advance(10_000)
    await service.addMany(2)

    await service.timeToWrite(12_000)
  })
})

describe('the last copy', () => {
  test.each([5_000, 15_000])(
    'F19: stopped %i ms after the loss, it recovers within its deadline',
    async (afterMs) => {
      const service = await deployed()
      const { world } = service
      await create(service.pods[0]!, '/kept')
      const survivor = await loseMajority(service)
      await world.advance(afterMs)
      const fromMs = world.nowMs

      await service.close(survivor)
      service.lose(survivor)

      expect(world.nowMs - fromMs).toBeLessThan(25_000)
      expect(reopeningsIn(service)).toEqual(['recover'])
      await service.timeToWrite(130_000)
      await world.settle()
      expect(service.running.map((pod) => has(pod, '/kept'))).toEqual([true, true])
    },
  )

  test('F19: it does not rely on a replica whose store is corrupt', async () => {
    const service = await deployed()
    const [survivor, corrupt, lost] = three(service)
    await create(survivor, '/kept')
    service.lose(lost)
    service.crash(corrupt)
    corrupt.disk.isCorrupt = true
    await service.world.advance(3_000)
    await service.start(corrupt)
    const empty = await service.add()
    await service.world.advance(10_000)

    await service.close(survivor)
    service.lose(survivor)

    await service.timeToWrite(130_000)
    await service.world.until('the empty replica has synced', () => empty.replica.isReady)
    expect(has(empty, '/kept')).toBe(true)
  })

  test('F19: two survivors that are stopped together do not rely on each other', async () => {
    const service = await deployed(5)
    const { voters } = service.world
    await create(service.pods[0]!, '/kept')
    await service.world.advance(500)
    for (const pod of service.running) if (voters.includes(pod.replica)) service.lose(pod)
    const survivors = service.running
    await service.addMany(3)
    await service.world.advance(10_000)

    await Promise.all(survivors.map((pod) => service.close(pod).then(() => service.lose(pod))))

    await service.timeToWrite(130_000)
    await service.world.settle()
    expect(has(service.running[0]!, '/kept')).toBe(true)
  })

  test('F19: it does not recover before the longest session has ended', async () => {
    const service = await deployed()
    await create(service.pods[1]!, '/held', 40_000)
    await service.world.advance(500)
    const survivor = await loseMajority(service)
    await service.world.advance(10_000)

    await service.close(survivor)

    expect(reopeningsIn(service)).toEqual([])
    expect(service.world.warnings.get(survivor.replica)).toContain('CONCLAVE_NO_HANDOVER')
  })
})
