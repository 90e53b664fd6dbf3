/** U2, U7 and U8: failures that follow each other make no second owner. The warden fails each scenario with an overlap. */
import { entriesFolder } from '@conclave/storage'
import { describe, expect, test } from 'vitest'
import { factsOf } from '../recovery/referee.ts'
import type { Pod } from '../recovery/service.ts'
import { deployed, deployedWithObserver, replaced, waitOf } from './steps.ts'

const memberCountOf = (pod: Pod): number | undefined => factsOf(pod).configuration?.members.length

describe('a silent member', () => {
  test('stays while it has an entry, so a later loss of the bucket stops the leader', async () => {
    const deployment = await deployedWithObserver()
    const { world, pods } = deployment
    deployment.cutOff([pods[0]!])
    await world.advance(130_000)
    deployment.denyBucket([pods[0]!], 'refuses')
    await replaced(deployment, 35_000)

    expect(waitOf(pods[0]!)).toContain('reaches neither')
  })

  test('stays while its entry cannot be read', async () => {
    const deployment = await deployedWithObserver()
    const { world, bucket, pods } = deployment
    bucket.outageOf = (pod, key = '') =>
      pod === pods[0] && /^replicas\/./.test(key) ? 'refuses' : undefined
    deployment.cutOff([pods[0]!])
    await world.advance(25_000)

    expect(memberCountOf(pods[0]!)).toBe(2)
  })

  test('stays after a failed renewal of its entry, and goes once that has expired', async () => {
    const deployment = await deployedWithObserver()
    const { world, bucket, service, pods } = deployment
    deployment.cutOff([pods[0]!])
    await world.advance(7_000)
    const [first] = deployment.entryKeys
    bucket.outageOf = (pod, key) => (pod === pods[1] && key !== first ? 'read-only' : undefined)
    await world.advance(20_000)
    expect(memberCountOf(pods[0]!)).toBe(2)
    service.lose(pods[1]!)
    await world.advance(30_000)

    expect(memberCountOf(pods[0]!)).toBe(1)
  })
})

describe('a replica whose bucket fails', () => {
  test.each(['frozen', 'asleep', 'stopped'])(
    '%s while it was replaced, does not serve',
    async (how) => {
      const deployment = await deployed(1)
      const { world, service, pods } = deployment
      const old = pods[0]!
      deployment.denyBucket(pods, 'refuses')
      const wake = how === 'asleep' ? service.suspend(old) : () => old.replica.resume()
      if (how === 'stopped') service.crash(old)
      else old.replica.pause()
      deployment.cutOff([await service.add()])
      await replaced(deployment)
      if (how === 'stopped') await service.start(old)
      else wake()
      await world.advance(15_000)

      expect(waitOf(old)).toContain('503')
    },
  )

  test('B6: stops serving when a listing names its successor, although its own reads hang', async () => {
    const deployment = await deployed(1)
    const { world, bucket, service, warden, pods } = deployment
    const old = pods[0]!
    // Without the bucket, nothing tells the old owner of the takeover.
    warden.isStrict = false
    deployment.denyBucket(pods)
    deployment.cutOff([await service.add()])
    await replaced(deployment, 100_000)
    expect(old.replica.isReady).toBe(true)

    // A listing asks for the head and the entries together. All other requests for the head still get no answer in time.
    let listedMs = -Infinity
    bucket.outageOf = (pod, key) => {
      if (pod === old && key === entriesFolder) listedMs = world.nowMs
      return undefined
    }
    bucket.delayMsOf = (pod, key) =>
      pod === old && key === 'head' && world.nowMs > listedMs + bucket.maxDelayMs ? 60_000 : 0

    await world.until('the old owner stops', () => !old.replica.isReady, 15_000)
  })

  test('forgets an outage that was long ago', async () => {
    const deployment = await deployed(1)
    const { world, service, pods } = deployment
    deployment.denyBucket(pods, 'refuses')
    for (const upMs of [15_000, 0]) {
      service.crash(pods[0]!)
      await world.sleep(600_000)
      await service.start(pods[0]!)
      await world.advance(upMs)
    }

    expect(await service.timeToWrite(30_000)).toBeGreaterThan(18_000)
  })

  test('serves at once after a quick restart, and after a long stop despite a watchdog', async () => {
    const deployment = await deployed(1)
    const { world, service, pods } = deployment
    deployment.denyBucket(pods, 'refuses')
    const restartAfter = async (ms: number): Promise<void> => {
      service.crash(pods[0]!)
      await world.advance(ms)
      await service.start(pods[0]!)
    }
    await restartAfter(20_000)
    expect(await service.timeToWrite(30_000)).toBeLessThan(3_000)
    await restartAfter(60_000)
    deployment.watchOver(pods, 9_000)

    expect(await service.timeToWrite(30_000)).toBeGreaterThan(18_000)
  })
})

describe('with bucketOutage=stop', () => {
  test('the replicas pause before a new one takes over, and say why', async () => {
    const deployment = await deployed(3, { bucketOutage: 'stop' })
    const { service, pods } = deployment
    deployment.denyBucket(pods, 'refuses')
    deployment.cutOff([await service.add()])
    await replaced(deployment)

    for (const pod of pods) expect(waitOf(pod)).toContain('bucketOutage is stop')
  })

  test('a failover does not wait for the bucket', async () => {
    const deployment = await deployed(3, { bucketOutage: 'stop' })
    const { service, world, pods } = deployment
    deployment.denyBucket(pods)
    service.lose(pods[0]!)
    await world.advance(100)

    expect(await service.timeToWrite(30_000)).toBeLessThan(3_000)
  })

  test('a leader does not inherit a lease that pings have renewed', async () => {
    const deployment = await deployed(1)
    const { service, world, pods } = deployment
    const next = await service.add({ bucketOutage: 'stop' })
    await deployment.settle()
    deployment.denyBucket(deployment.pods, 'refuses')
    await world.advance(20_000)
    await deployment.retire(pods)
    await world.advance(1_000)
    expect(waitOf(next)).toContain('bucketOutage is stop')
    deployment.denyBucket([])

    expect(await service.timeToWrite(30_000)).toBeLessThan(4_000)
  })
})
