/** U15: the last replicas exit, and their successor waits only for the sessions. The warden fails a run at any overlap. */
import { describe, expect, test } from 'vitest'
import { factsOf } from '../recovery/referee.ts'
import type { Pod } from '../recovery/service.ts'
import type { Deployment } from './deployment.ts'
import { deployed, deployedWithObserver, replaced } from './steps.ts'

const driverOf = ({ replica }: Pod): Pod['replica']['inside']['started']['driver'] =>
  replica.inside.started.driver
const leads = (pod: Pod): boolean => factsOf(pod).leader === factsOf(pod).id
const isFinal = ({ bucket: { head } }: Deployment): boolean => head!.finalAt === head!.counter

/** Begins the exits of all pods, whose processes then live on. */
async function finalize(deployment: Deployment): Promise<void> {
  for (const pod of deployment.pods) void driverOf(pod).prepareExit()
  await deployment.world.until('a final head', () => isFinal(deployment), 1_000)
  await deployment.world.advance(100)
}

/** Starts a replacement that reaches only the bucket. */
async function addApart(deployment: Deployment): Promise<void> {
  deployment.cutOff([await deployment.service.add()])
}

describe('after the exit of all replicas', () => {
  test.each([1, 2, 3])('a replacement serves within 15 s: %i replicas', async (count) => {
    const deployment = await deployed(count)
    await deployment.exit(deployment.pods, 20)
    deployment.auditor.require()
    await deployment.service.add()

    expect(await deployment.service.timeToWrite(15_000)).toBeGreaterThan(12_000)
    await deployment.settle()
  })

  test('two of three serve without the one that had all votes', async () => {
    const deployment = await deployed(3)
    const { world, service, auditor, pods } = deployment
    for (const pod of pods) {
      await service.exit(pod)
      await world.advance(1_000)
    }
    service.lose(pods[2]!)
    auditor.require()
    for (const pod of pods.slice(0, 2)) await service.start(pod)

    await service.timeToWrite(20_000)
    await deployment.settle()
  })

  test('a replacement waits for a long session', async () => {
    const deployment = await deployed(1)
    await deployment.pods[0]!.replica.peer.session({ sessionTimeoutMs: 25_000 })
    await deployment.exit(deployment.pods)
    await deployment.service.add()

    expect(await deployment.service.timeToWrite(30_000)).toBeGreaterThan(27_000)
  })

  test.each(['up', 'down'])('a restart serves at once while the bucket is %s', async (state) => {
    const deployment = await deployed(1)
    const { service, pods } = deployment
    await service.exit(pods[0]!)
    if (state === 'down') deployment.denyBucket(pods, 'refuses')
    await service.start(pods[0]!)
    await service.timeToWrite(3_000)

    expect(isFinal(deployment)).toBe(state === 'down')
  })

  test('a late restart does not take one failed request for an outage', async () => {
    const deployment = await deployed(1)
    const { world, service, pods } = deployment
    await service.exit(pods[0]!)
    await addApart(deployment)
    await replaced(deployment, 15_000)
    deployment.denyBucket(pods, 'refuses')
    await service.start(pods[0]!)
    deployment.cutOff(pods)
    await world.advance(8_000)

    expect(pods[0]!.replica.isReady).toBe(false)
  })

  test('a member that has followed a later leader waits for its lease', async () => {
    const deployment = await deployedWithObserver()
    const { service, pods } = deployment
    await Promise.all(pods.map((pod) => service.exit(pod)))
    deployment.denyBucket(pods.slice(0, 1), 'refuses')
    for (const pod of pods) await service.start(pod)
    await service.timeToWrite(5_000)
    expect(isFinal(deployment)).toBe(true)
    deployment.cutOff(pods.slice(1))

    await replaced(deployment)
  })
})

describe('after a final head, processes that live on', () => {
  test('serve again once they have written the head', async () => {
    const deployment = await deployed(2)
    await finalize(deployment)
    for (const pod of deployment.pods) driverOf(pod).cancelExit()
    await deployment.service.timeToWrite(2_000)

    expect(isFinal(deployment)).toBe(false)
  })

  test('serve in a new epoch if the bucket is down', async () => {
    const deployment = await deployed(1)
    const { world, service, bucket, pods } = deployment
    await finalize(deployment)
    deployment.denyBucket(pods, 'refuses')
    driverOf(pods[0]!).cancelExit()
    await service.timeToWrite(5_000)

    expect(world.leader?.peer.status().epoch).toBeGreaterThan(bucket.head!.epoch)
  })

  test('do not use the lease that they have surrendered', async () => {
    const deployment = await deployed(1, { bucketOutage: 'stop' })
    await finalize(deployment)
    deployment.denyBucket(deployment.pods)
    await addApart(deployment)

    await replaced(deployment, 15_000)
  })

  test('do not use the copies of that lease under a new leader', async () => {
    const deployment = await deployed(3, { bucketOutage: 'stop' })
    const { world, service, pods } = deployment
    await finalize(deployment)
    deployment.denyBucket(pods)
    service.lose(pods[0]!)
    for (const pod of pods.slice(1)) driverOf(pod).cancelExit()
    await world.until('a new leader', () => pods.slice(1).some(leads), 3_000)

    await expect(service.timeToWrite(4_000)).rejects.toThrow('not within')
  })
})

describe('the head does not become final', () => {
  test('if the bucket hangs, which delays the exit by a second', async () => {
    const deployment = await deployed(1)
    const { world, pods } = deployment
    world.writeMs = 60_000
    await world.advance(15_000)
    deployment.denyBucket(pods)
    const sinceMs = world.nowMs
    await deployment.exit(pods)

    expect(world.nowMs - sinceMs).toBeLessThan(1_200)
    expect(isFinal(deployment)).toBe(false)
  })

  test('beside a standby, whose writes wait only a second for a slow upload', async () => {
    const deployment = await deployed(1)
    const { world, bucket, pods } = deployment
    const session = await pods[0]!.replica.peer.session()
    bucket.uploadMs = 2_000
    driverOf(pods[0]!).clients.hasStandbys = () => true
    const [sinceMs, exiting] = [world.nowMs, driverOf(pods[0]!).prepareExit()]
    await world.advance(10)
    await session.create('/late', '', { timeoutMs: 1_200 })
    expect(world.nowMs - sinceMs).toBeGreaterThanOrEqual(1_000)
    await Promise.race([exiting, world.sleep(5_000)])

    expect(isFinal(deployment)).toBe(false)
  })
})
