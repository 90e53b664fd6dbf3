/** U16: the place is a database, which restarts, goes back in time, is emptied and is copied. The warden fails a run at any overlap. */
import { describe, expect, test } from 'vitest'
import { factsOf } from '../recovery/referee.ts'
import { create, has } from '../recovery/steps.ts'
import { newWorld } from '../steps.ts'
import type { Policy } from '../world.ts'
import { losePrimary } from './database-mishaps.ts'
import { Deployment } from './deployment.ts'
import { waitOf } from './steps.ts'

async function onDatabase(count: number, policy?: Policy): Promise<Deployment> {
  const deployment = new Deployment(newWorld(), policy).onDatabase()
  await deployment.service.addMany(count)
  await deployment.settle()
  await deployment.world.advance(3_000)
  return deployment
}

/** Lets the service rest until just after a renewal, so that the next one is as late as can be. */
async function rest({ world, bucket }: Deployment): Promise<void> {
  world.writeMs = 600_000
  await world.advance(3_000)
  const { counter } = bucket.head!
  await world.until('a renewal', () => bucket.head!.counter > counter)
}

async function replaceAll(deployment: Deployment): Promise<void> {
  for (const pod of deployment.pods) deployment.service.lose(pod)
  deployment.world.writeMs = 1_000
  await deployment.service.add()
  await deployment.settle()
}

describe('a database', () => {
  test.each([
    ['continue', 12_000],
    ['stop', 30_000],
  ] as const)('delays the first start: bucketOutage=%s', async (bucketOutage, waitMs) => {
    const { service } = new Deployment(newWorld(), { bucketOutage }).onDatabase()
    await service.add()

    expect(await service.timeToWrite(waitMs + 2_000)).toBeGreaterThan(waitMs)
  })

  test('has a plain write within a second, and confirms durable ones without a gap', async () => {
    const { world, bucket, pods } = await onDatabase(3)
    const session = await pods[1]!.replica.peer.session()
    const sinceMs = world.nowMs
    for (let count = 0; count < 10; count += 1) {
      await session.create('/durable-', '', { sequential: true })
      await session.saved!()
    }
    expect(world.nowMs - sinceMs).toBeLessThan(2_000)
    const { stat } = await session.create('/plain')
    await world.advance(1_000)

    expect(bucket.head?.chain?.end.last).toBeGreaterThanOrEqual(stat.czxid)
  })

  test('that loses an upload before the head names it gets that again', async () => {
    const deployment = await onDatabase(1)
    const { world, bucket, pods } = deployment
    await rest(deployment)
    const dump = bucket.dump()
    bucket.delayMsOf = (_, key) => (key === 'head' ? 500 : 0)
    await create(pods[0]!, '/invoice')
    await world.until('the run', () => bucket.place.objects.size > dump.size)
    deployment.goBack(dump)
    await world.advance(3_000)
    await replaceAll(deployment)

    expect(has(deployment.pods[0]!, '/invoice')).toBe(true)
  })

  test('that shows a head which its standby lacks confirms no write by that', async () => {
    const covered: string[] = []
    // One of the two cuts falls between an upload and its head.
    for (const writeCount of [4, 5]) {
      const deployment = await onDatabase(1)
      await losePrimary(deployment, writeCount)
      covered.push(...deployment.world.covered)
    }

    expect(covered).toContain('a head that the standby lacks')
  })

  test('whose standby returns confirms the waiting write before the next renewal', async () => {
    const deployment = await onDatabase(1)
    const { world, bucket, pods } = deployment
    const session = await pods[0]!.replica.peer.session()
    await rest(deployment)
    bucket.replicatedWriteCount = 1
    await session.create('/invoice')
    const saved = session.saved!().then(() => world.nowMs)
    await world.advance(2_000)
    Object.assign(bucket, { standby: undefined, replicatedWriteCount: Infinity })
    const returnedMs = world.nowMs

    expect((await saved) - returnedMs).toBeLessThan(5_000)
  })

  test('that is emptied as a replica starts gets no second service', async () => {
    const deployment = await onDatabase(1)
    const { world, service, pods } = deployment
    await rest(deployment)
    deployment.goBack(new Map())
    const added = await service.add()
    await world.advance(1_000)
    expect(waitOf(added)).toContain('has no data')
    await world.until('the new replica', () => added.replica.isReady, 14_000)

    expect(factsOf(added).ensembleId).toBe(factsOf(pods[0]!).ensembleId)
  })

  test('that goes back to a closed head of an ancestor is taken back, without a pause', async () => {
    const deployment = await onDatabase(1)
    const { world, service, bucket } = deployment
    await deployment.retire(deployment.pods)
    const dump = bucket.dump()
    const owner = await service.add()
    await deployment.settle()
    await create(owner, '/later')
    const { ensembleId, epoch } = factsOf(owner)
    await rest(deployment)
    deployment.goBack(dump)
    const added = await service.add()
    await world.until('the new replica', () => added.replica.isReady, 14_000)
    expect([factsOf(added).ensembleId, factsOf(owner).epoch]).toEqual([ensembleId, epoch])
    await world.advance(2_000)
    await replaceAll(deployment)

    expect(has(deployment.pods[0]!, '/later')).toBe(true)
  })

  test('that forgets the casting vote does not give it again', async () => {
    const deployment = await onDatabase(2)
    const { world, bucket, pods } = deployment
    const dump = bucket.dump()
    deployment.cutOff(pods.slice(1))
    deployment.denyBucket(pods.slice(1), 'refuses')
    await world.until('the vote', () => bucket.head?.pairing?.vote !== undefined, 4_000)
    deployment.goBack(dump)
    deployment.denyBucket(pods.slice(0, 1), 'refuses')
    await world.advance(8_000)
    expect(pods[1]!.replica.isReady).toBe(false)
    deployment.calmDown()

    await world.until('a pair', () => deployment.isPair)
  })

  test('that restarts lets a pair fail over again after its next renewal', async () => {
    const deployment = await onDatabase(2)
    deployment.goBack()
    await deployment.world.advance(3_000)
    deployment.service.lose(deployment.pods[0]!)

    await deployment.service.timeToWrite(4_000)
  })
})

describe('a replica on a copy of the database', () => {
  test('neither joins nor starts while the original serves, and says what to do', async () => {
    const deployment = await onDatabase(1)
    const { world, service, bucket, pods } = deployment
    await deployment.plantEntry(pods[0]!.port, factsOf(pods[0]!).directoryId)
    bucket.makeCopy()
    bucket.originOf = (pod) => (pod === pods[0] ? 'bucket' : 'copy')
    const staging = await service.add()
    await world.advance(100_000)

    expect(waitOf(staging)).toContain('For a copy, use another SECRET')
    expect(factsOf(pods[0]!).configuration?.members).toHaveLength(1)
  })

  test('does not join at the same URL while the leader reaches its own database', async () => {
    const deployment = await onDatabase(2)
    const { world, service, bucket, pods } = deployment
    bucket.makeCopy()
    deployment.denyBucket([pods[1]!], 'refuses')
    bucket.usesCopy = (pod) => !pods.includes(pod)
    await service.add()
    await world.advance(20_000)

    expect(factsOf(pods[0]!).configuration?.members).toHaveLength(2)
  })

  test('joins the original if the copy is the target of a move', async () => {
    const deployment = await onDatabase(1)
    const { world, service, bucket, pods } = deployment
    bucket.makeCopy()
    bucket.originOf = (pod) => (pod === pods[0] ? 'bucket' : 'copy')
    bucket.database = { isMoveTarget: true }
    const moved = await service.add()
    await world.until('the new replica', () => moved.replica.isReady, 3_000)

    expect(factsOf(moved).ensembleId).toBe(factsOf(pods[0]!).ensembleId)
  })
})
