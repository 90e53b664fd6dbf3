/** What the replicas log in an outage, and that ordinary operations log nothing. */
import { rewoundHead } from '@conclave/core/internal'
import { describe, expect, test } from 'vitest'
import { memoryBackup } from '../../../../packages/testing/src/memory-archive.ts'
import { encodeHead, headKey } from '../../../../packages/storage/src/archive/head-file.ts'
import { Bucket } from '../archive/bucket.ts'
import { Service, type Pod } from '../recovery/service.ts'
import { newWorld } from '../steps.ts'
import type { World } from '../world.ts'
import { deployed, waitOf } from './steps.ts'

const time = String.raw`\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z`

const alarmsOf = (world: World, { replica }: Pod): string[] =>
  (world.warnings.get(replica) ?? []).filter((code) => code !== 'CONCLAVE_BOOTSTRAP')
const alarmsIn = ({ warningTexts }: World): string[] =>
  warningTexts.filter((text) => !text.startsWith('this service begins empty'))

describe('no alarm is logged', () => {
  test.each([1, 2, 3])('in the first start, the rollouts and the stop of %i', async (count) => {
    const deployment = await deployed(count)
    const { world, service } = deployment

    expect(await deployment.rollOut()).toBe(true)
    await world.advance(5_000)
    for (const old of service.running) {
      await deployment.retire([old])
      await world.advance(5_000)
      const { replica } = await service.add()
      await world.until('the newcomer is ready', () => replica.isReady)
    }
    await world.advance(5_000)
    await deployment.retire(service.running)

    expect(alarmsIn(world)).toEqual([])
  })

  test('in scaling from 1 to 4 and back', async () => {
    const deployment = await deployed(1)
    const { world, service } = deployment

    await service.addMany(3)
    await deployment.settle()
    while (service.running.length > 1) {
      await deployment.retire(deployment.pods.slice(0, 1))
      await world.advance(6_000)
    }

    expect(alarmsIn(world)).toEqual([])
  })
})

describe('a lost voter', () => {
  test.each([
    { count: 2, lost: 'leader', writes: String.raw`Writes paused for [12]\.\d s, and continue` },
    { count: 2, lost: 'follower', writes: 'Writes .*continue' },
    { count: 3, lost: 'follower', writes: String.raw`Writes continue\. ` },
  ])('gets one line on each survivor: the $lost of $count', async ({ count, lost, writes }) => {
    const deployment = await deployed(count)
    const { world, service } = deployment
    const pod = deployment.pods[lost === 'leader' ? 0 : 1]!

    service.lose(pod)
    await world.advance(20_000)

    for (const one of service.running)
      expect(alarmsOf(world, one)).toEqual(['CONCLAVE_VOTER_MISSING'])
    expect(alarmsIn(world)[0]).toMatch(
      new RegExp(`^voter \\d at .+:${pod.port} has been missing since ${time}\\. ${writes}`),
    )
  })

  test('that was only frozen does not blame the others', async () => {
    const deployment = await deployed(3)
    const { world } = deployment
    const pod = deployment.pods[0]!

    pod.replica.pause()
    await world.advance(10_000)
    pod.replica.resume()
    await world.advance(10_000)

    expect(alarmsOf(world, pod)).toEqual([])
  })
})

describe('a pause', () => {
  test('is logged once with its cause, and its end with the duration', async () => {
    const deployment = await deployed(3)
    const { world, service } = deployment
    const [survivor, ...others] = deployment.pods as [Pod, Pod, Pod]

    for (const pod of others) service.crash(pod)
    await world.advance(15_000)
    const { pausedSinceMs = 0 } = survivor.replica.peer.status()
    const wait = waitOf(survivor)
    for (const pod of others) await service.start(pod)
    await deployment.settle()

    expect(alarmsOf(world, survivor)).toEqual(['CONCLAVE_PAUSED', 'CONCLAVE_RESUMED'])
    expect(alarmsIn(world)).toEqual([
      `writes have paused on this replica since ${new Date(pausedSinceMs).toISOString()}: ${wait}`,
      expect.stringMatching(`since ${time}, after a pause of 1\\d\\.\\d s. It has lost no`),
    ])
    expect(wait).toMatch(/^cannot reach the other replicas at .+ 15 to 40 s; .+ allow TCP port/)
    expect(wait?.split('. ')).toHaveLength(2)
    expect(survivor.replica.peer.status().pausedSinceMs).toBeUndefined()
  })

  test('of a pair without its bucket names both', async () => {
    const deployment = await deployed(2)

    deployment.denyBucket(deployment.pods, 'refuses')
    deployment.service.crash(deployment.pods[0]!)
    await deployment.world.sleep(10_000)

    expect(alarmsIn(deployment.world)).toEqual([expect.stringMatching(/reaches neither .+503/)])
  })

  test('after a rewind names the operator', async () => {
    const world = Object.assign(newWorld(), { writeMs: 1_000, lookMs: 250 })
    const bucket = new Bucket(world)
    await new Service(world, { discover: memoryBackup }, bucket).addMany(1)
    await world.settle()
    await world.advance(11_000)
    const head = bucket.head!

    await bucket.place.put(headKey, encodeHead(rewoundHead(head, head.chain!, 7)))
    await world.sleep(20_000)

    expect(alarmsIn(world)).toEqual([expect.stringContaining(': an operator has rewound')])
  })
})
