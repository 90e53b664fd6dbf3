/** A recovery finishes although probes restart pods, survivors are stopped, and dead pods stay listed. */
import { describe, expect, test } from 'vitest'
import { factsOf } from './referee.ts'
import type { Pod, Service } from './service.ts'
import { create, deployed, has, loseMajority, reopeningsIn, three } from './steps.ts'

const emptyIn = ({ running }: Service): Pod[] => running.filter((pod) => !factsOf(pod).hasData)
const waitOf = ({ replica }: Pod): string | undefined => replica.peer.status().waitsFor

/** Cuts one of three off until a new pod has replaced it. It stays listed. Returns the three members. */
async function replaceUnreachable(service: Service): Promise<Pod[]> {
  await service.add()
  const [former, ...members] = service.running
  service.world.cutOff([former!.replica])
  await service.world.advance(10_000)
  return members
}

describe('a manual recovery', () => {
  test('F16: the seed serves although dead pods stay listed', async () => {
    const service = await deployed()
    const [survivor, ...dead] = three(service)
    for (const { replica } of dead) service.world.vanish(replica)
    await service.addMany(2)
    await service.world.advance(4_000)

    expect(await service.recover(survivor)).toBe(true)

    await service.timeToWrite(5_000)
    await service.world.settle()
  })

  test('F16: after a long stop, the seed waits for silent replicas again', async () => {
    const service = await deployed()
    const [seed, other, lost] = three(service)
    service.lose(lost)
    service.crash(other)
    await service.world.advance(4_000)
    expect(await service.recover(seed)).toBe(true)
    await service.timeToWrite(5_000)
    await service.world.advance(1_000)
    service.crash(seed)
    service.unlist(seed)
    await service.start(other)
    await service.addMany(2)
    await service.timeToWrite(45_000)

    service.world.cutOff([seed.replica])
    await service.start(seed)
    await service.world.advance(6_000)

    expect(waitOf(seed)).toContain('does not vote until')
  })

  test('F16: the seed of an automatic recovery has no such right', async () => {
    const service = await deployed()
    service.onReopening = () => false
    const survivor = await loseMajority(service)
    await service.world.until('a recovery', () => !survivor.replica.isRunning)

    service.world.cutOff([survivor.replica])
    await service.start(survivor)
    await service.world.advance(6_000)

    expect(waitOf(survivor)).toContain('does not vote until')
  })
})

describe('the replicas with data return just before the next lookup', () => {
  function crashAndUnlist(service: Service, pods: readonly Pod[]): void {
    for (const pod of pods) {
      service.crash(pod)
      service.unlist(pod)
    }
  }

  async function expectOneEnsemble(service: Service, returning: readonly Pod[]): Promise<void> {
    let bootstrapCount = 0
    service.referee.onBootstrap = () => (bootstrapCount += 1)
    for (const pod of returning) await service.start(pod)
    await service.world.settle()
    expect(bootstrapCount).toBe(0)
  }

  test('F3: their probes prevent a first bootstrap', async () => {
    const service = await deployed()
    const former = three(service)
    crashAndUnlist(service, former)
    const empty = await service.addMany(3)
    await service.world.until('they agree', () =>
      empty.some((pod) => waitOf(pod)!.includes('agree')),
    )
    await service.world.advance(1_850)

    await expectOneEnsemble(service, former)
  })

  test('F15: their probes prevent a bootstrap after the hold', async () => {
    const service = await deployed()
    const former = three(service)
    crashAndUnlist(service, former.slice(1))
    const empty = await service.addMany(3)
    await service.world.advance(4_000)
    crashAndUnlist(service, former.slice(0, 1))
    const isAboutToAgree = (pod: Pod): boolean => (factsOf(pod).healing!.leftMs ?? Infinity) < 150
    await service.world.until('the hold ends', () => empty.every(isAboutToAgree), 60_000)

    await expectOneEnsemble(service, former)
  })
})

describe('empty replicas', () => {
  test('F14: restarts by a liveness probe do not delay the recovery', async () => {
    const service = await deployed()
    await loseMajority(service)

    for (const pod of emptyIn(service)) {
      service.probeLiveness(pod, { upMs: 20_000, downMs: 500 }).catch(() => undefined)
    }

    expect(await service.timeToWrite(37_000)).toBeGreaterThan(30_000)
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

    service.dns.staleMs = 8_000
    for (const pod of emptyIn(service)) {
      service.world.vanish(pod.replica)
      service.lose(pod)
    }
    await service.world.advance(10_000)
    await service.addMany(2)

    await service.timeToWrite(12_000)
  })

  test('F14: one that is cut off blocks the recovery', async () => {
    const service = await deployed()
    await loseMajority(service)
    await service.world.advance(15_000)

    service.world.cutOff(emptyIn(service).map(({ replica }) => replica))
    await service.world.advance(25_000)

    expect(reopeningsIn(service)).toEqual([])
  })

  test('F14: an address that is listed for a while and never answers begins the wait again', async () => {
    const service = await deployed()
    await loseMajority(service)
    await service.world.advance(15_000)
    const unknown = service.pods[1]!

    unknown.unlistedMs = service.world.nowMs + 3_000

    expect(await service.timeToWrite(40_000)).toBeGreaterThan(32_000)
  })
})

describe('members that restart together', () => {
  test('F16: they do not wait for the silent address of a former member', async () => {
    const service = await deployed()
    const members = await replaceUnreachable(service)

    for (const pod of members) service.crash(pod)
    await service.world.advance(14_000)
    for (const pod of members) await service.start(pod)

    await service.timeToWrite(5_000)
  })

  test('F16: after a longer stop they wait, because that address can hide a successor', async () => {
    const service = await deployed()
    const members = await replaceUnreachable(service)
    for (const pod of members) service.crash(pod)
    for (const pod of members) service.unlist(pod)
    const helpers = await service.addMany(2)
    await service.world.until('a recovery', () => service.reopenings.length > 0)
    for (const pod of helpers) service.lose(pod)

    for (const pod of members) await service.start(pod)
    await service.world.advance(8_000)

    expect(service.world.leader).toBe(service.pods[0]!.replica)
    for (const pod of members) expect(waitOf(pod)).toContain('does not vote until')
  })

  test('F16: they wait for a silent member, which an operator may have recovered', async () => {
    const service = await deployed()
    const [survivor, ...majority] = three(service)
    for (const pod of majority) service.crash(pod)
    await service.world.advance(2_000)
    await service.recover(survivor)

    service.world.cutOff([survivor.replica])
    for (const pod of majority) await service.start(pod)
    await service.world.advance(8_000)

    expect(waitOf(majority[0])).toContain('does not vote until')
  })
})

describe('the last copy', () => {
  test.each([5_000, 15_000, 33_000])(
    'F19: stopped %i ms after the loss, it recovers and hands over within its deadline',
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
      await service.timeToWrite(3_000)
      expect(has(service.running[0]!, '/kept')).toBe(true)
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

    await service.timeToWrite(5_000)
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

  test('F19: it goes at once if no empty replica waits', async () => {
    const service = await deployed()
    const [survivor, ...lost] = three(service)
    for (const pod of lost) service.lose(pod)
    await service.world.advance(6_000)
    const fromMs = service.world.nowMs

    await service.close(survivor)

    expect(service.world.nowMs - fromMs).toBeLessThan(500)
  })
})
