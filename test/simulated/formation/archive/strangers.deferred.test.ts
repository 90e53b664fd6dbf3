/** B10, B11: only the service takes its bucket. */
import { rewoundHead, type Head } from '@conclave/core/internal'
import { describe, expect, test } from 'vitest'
import { encodeHead, headKey } from '../../../../packages/storage/src/archive/head-file.ts'
import type { Pod } from '../recovery/service.ts'
import { create, has } from '../recovery/steps.ts'
import { backedUp, type Backed } from './steps.ts'

const [old, next] = ['3f9c1e7a5b2d8064c7e1a9f35d0b6248', 'b81d4f06a2c95e37d6f8130c7a4e92b5']
const waitOf = ({ replica }: Pod): string | undefined => replica.peer.status().waitsFor
const warningsOf = ({ world }: Backed, { replica }: Pod): readonly string[] =>
  world.warnings.get(replica) ?? []

/** Keeps the pod from finding and reaching the service. */
function isolate(service: Backed, pod: Pod): Pod {
  service.dns.apart = [pod]
  service.world.cutOff([pod.replica])
  return pod
}

/** Stops all pods but the isolated one in order, and deletes them. */
async function stopService(service: Backed): Promise<void> {
  const pods = service.running.filter((pod) => !service.dns.apart.includes(pod))
  await Promise.all(pods.map((pod) => service.close(pod)))
  for (const pod of pods) service.lose(pod)
}

async function changeHead({ bucket }: Backed, change: (head: Head) => Head): Promise<void> {
  await bucket.place.put(headKey, encodeHead(change(bucket.head!)))
}

describe('B10: a replica beside a service with a backup', () => {
  async function afterOverlap(owners?: string[], own?: string[]): Promise<[Backed, Pod]> {
    const service = await backedUp({ secret: owners })
    const stranger = isolate(service, await service.add({ secret: own }))
    await service.world.advance(1_000)
    await stopService(service)
    return [service, stranger]
  }

  test('stays out if it lacks the secret, even after a restart and a rewind', async () => {
    const [service, stranger] = await afterOverlap([old])
    const { world } = service
    await world.advance(3_000)
    service.crash(stranger)
    await service.start(stranger)
    await world.advance(3_000)
    await changeHead(service, (head) => rewoundHead(head, head.chain!, 7))
    await world.advance(15_000)
    expect(waitOf(stranger)).toContain('another secret')
    await service.addMany(3)
    await service.timeToWrite(15_000)

    expect(stranger.replica.isReady).toBe(false)
  })

  test.each([
    ['shares one of its secrets', [old, next], [next]],
    ['has an owner without secrets', undefined, [next]],
  ])('does not wait if it %s', async (_, owners, own) => {
    const [service] = await afterOverlap(owners, own)

    expect(await service.timeToWrite(40_000)).toBeLessThan(15_000)
  })

  test('ignores the fingerprints of another epoch', async () => {
    const [service] = await afterOverlap([old], [next])
    await changeHead(service, (head) => ({ ...head, epoch: head.epoch + 1 }))

    expect(await service.timeToWrite(40_000)).toBeLessThan(15_000)
  })
})

test('B10: a new secret after a full stop waits, and names the step that adopts the data', async () => {
  const service = await backedUp({ secret: [old] })
  await stopService(service)
  const pod = await service.add({ secret: [next] })
  await service.world.advance(40_000)

  expect(waitOf(pod)).toMatch(
    /another secret.*Only if no other service needs.*add adopt=\w{8} to the URL/,
  )
})

describe('B11: data that an operator has put in place', () => {
  /** Returns a stopped pod with data that lacks `/newer`. */
  async function withOlderData(origin: 'file' | 'survivor'): Promise<[Backed, Pod]> {
    const service = await backedUp()
    const { world, bucket } = service
    const pod = service.running.find(({ replica }) => replica !== world.leader)!
    service.crash(isolate(service, pod))
    const seed = { ensembleId: 8, epoch: bucket.head!.epoch + 10_000, isManual: true }
    pod.disk.order = { type: 'recover', ...seed, ...(origin === 'file' && { fileEnsembleId: 7 }) }
    await create(service.running[0]!, '/newer')
    await world.advance(11_000)
    return [service, pod]
  }

  test('stays out for good once a file has seen the service alive', async () => {
    const [service, drill] = await withOlderData('file')
    const { world } = service
    await service.start(drill)
    await world.advance(3_000)
    await stopService(service)
    await world.advance(3_000)
    service.crash(drill)
    // An operator's rewind would make any other directory restore the chain, and serve it.
    await changeHead(service, (head) => rewoundHead(head, head.chain!, 9))
    await service.start(drill)
    await world.advance(40_000)
    expect(waitOf(drill)).toContain('`conclave backups restore`')
    const pod = await service.add()
    await service.timeToWrite(15_000)

    expect(has(pod, '/newer')).toBe(true)
  })

  test('replaces the chain of an earlier restore of the same file, whose epoch is higher', async () => {
    const service = await backedUp()
    const { world, bucket } = service
    const { epoch } = bucket.head!
    const pods = service.running.slice(0, 2)
    for (const pod of service.running) service.crash(pod)

    for (const [index, pod] of pods.entries()) {
      const seed = { ensembleId: 8 + index, epoch: epoch + 10_000 - 50 * index, isManual: true }
      pod.disk.order = { type: 'recover', ...seed, fileEnsembleId: 7 }
      service.auditor.forgive(seed.ensembleId)
      service.dns.apart = [pod]
      await service.start(pod)
      await service.timeToWrite(120_000)
      expect(has(pod, '/spoilt')).toBe(false)
      await create(pod, '/spoilt')
      await world.advance(11_000)
      expect(bucket.head!.uploader).toBe(seed.ensembleId)
      service.lose(pod)
    }
  })

  test.each(['file', 'survivor'] as const)(
    'replaces the newer chain of a stopped service, and warns: a %s',
    async (origin) => {
      const [service, pod] = await withOlderData(origin)
      await stopService(service)
      service.auditor.forgive(8)
      await service.start(pod)
      await service.timeToWrite(15_000)

      expect(has(pod, '/newer')).toBe(false)
      expect(warningsOf(service, pod).filter((code) => code === 'CONCLAVE_RESTARTED')).toHaveLength(
        1,
      )
    },
  )
})
