/** U16: the place is a database, which restarts, goes back in time, is emptied and is copied. The warden fails a run at any overlap. */
import { describe, expect, test } from 'vitest'
import { memoryBackup } from '../../../../packages/testing/src/memory-archive.ts'
import { Bucket } from '../archive/bucket.ts'
import { factsOf } from '../recovery/referee.ts'
import { Service } from '../recovery/service.ts'
import { create, has } from '../recovery/steps.ts'
import { newWorld } from '../steps.ts'
import type { Policy } from '../world.ts'
import { losePrimary } from './database-mishaps.ts'
import { Deployment } from './deployment.ts'
import { onDatabase, waitOf } from './steps.ts'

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

function countOf({ world }: Deployment, code: string): number {
  return [...world.warnings.values()].flat().filter((one) => one === code).length
}

describe('a database', () => {
  test('delays the first start, because it may have forgotten an owner', async () => {
    const { service } = new Deployment(newWorld()).onDatabase()
    await service.add()

    expect(await service.timeToWrite(14_000)).toBeGreaterThan(12_000)
  })

  test('that loses an upload before the head names it gets that again', async () => {
    const deployment = await onDatabase(1)
    const { world, bucket, pods } = deployment
    await rest(deployment)
    const dump = bucket.dump()
    bucket.delayMsOf = (_, key) => (key === 'head' ? 500 : 0)
    await create(pods[0]!, '/invoice')
    deployment.goBack(dump)
    await world.advance(6_000)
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
    const saved = session.saved().then(() => world.nowMs)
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
    expect(countOf(deployment, 'CONCLAVE_TABLE_REPLACED')).toBe(1)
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

  test('is not taken back from an ancestor that has replaced the owner in order', async () => {
    // The warden would take the ancestor's return for an overlap.
    const world = Object.assign(newWorld(), { writeMs: 1_000, lookMs: 250 })
    const bucket = Object.assign(new Bucket(world), { database: { isMoveTarget: false } })
    const service = new Service(world, { discover: memoryBackup }, bucket)
    const first = await service.add()
    await service.timeToWrite(35_000)
    await world.advance(2_000)
    const { ensembleId } = factsOf(first)
    // The successor serves, but uploads nothing. So the first keeps its data, and its id.
    bucket.outageOf = (pod) => (pod === first ? 'refuses' : undefined)
    bucket.uploadMs = 600_000
    const second = await service.add()
    world.cutOff([first.replica])
    await world.until('the successor', () => second.replica.isReady, 130_000)
    bucket.outageOf = (pod) => (pod === second ? 'refuses' : undefined)
    await world.until('the first', () => bucket.head?.lineage.at(-1) === ensembleId, 60_000)
    bucket.outageOf = () => undefined
    await world.advance(8_000)

    expect(bucket.head?.lineage.at(-1)).toBe(ensembleId)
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

describe("another service's inherited head", () => {
  /** Returns the deployment, and a function that tells whether the head is still the other service's. */
  async function withDump(count: number, policy?: Policy) {
    const deployment = await onDatabase(count, policy)
    const { service } = deployment.bucket.head!
    await rest(deployment)
    const dump = deployment.bucket.foreignDump()
    return { deployment, dump, isForeign: () => deployment.bucket.head?.service !== service }
  }

  test('gives way to the ensemble that was serving, which warns once and keeps its data', async () => {
    const { deployment, dump, isForeign } = await withDump(2)
    const { world, pods } = deployment
    await create(pods[0]!, '/staging')
    deployment.goBack(dump)
    await world.advance(12_000)
    expect(isForeign()).toBe(true)
    await world.until('a new head', () => !isForeign(), 3_000)
    await world.until('a pair', () => deployment.isPair)
    expect(countOf(deployment, 'CONCLAVE_TABLE_REPLACED')).toBe(1)
    expect(countOf(deployment, 'CONCLAVE_PREFIX_TAKEN')).toBe(0)
    await world.advance(3_000)
    await replaceAll(deployment)

    expect(has(deployment.pods[0]!, '/staging')).toBe(true)
  })

  test('gives way too if the ensemble has begun from an earlier dump of that service', async () => {
    const deployment = await onDatabase(1)
    await replaceAll(deployment)
    const { world, bucket, pods } = deployment
    await create(pods[0]!, '/staging')
    await rest(deployment)
    const { lineage } = bucket.head!
    deployment.goBack(bucket.strangersDump([lineage[0]!, 7]))
    await world.until('a new head', () => bucket.head!.lineage.at(-1) === lineage.at(-1), 25_000)
    await world.advance(3_000)
    expect(countOf(deployment, 'CONCLAVE_TABLE_REPLACED')).toBe(1)
    await replaceAll(deployment)

    expect(has(deployment.pods[0]!, '/staging')).toBe(true)
  })

  test('stays if it is that of a successor with a new secret', async () => {
    const deployment = await onDatabase(1)
    const { world, bucket } = deployment
    await rest(deployment)
    deployment.goBack(bucket.strangersDump([...bucket.head!.lineage, 7]))
    await world.advance(30_000)

    expect(bucket.head!.lineage.at(-1)).toBe(7)
  })

  test('stays once its owner has renewed it, even after a further restart', async () => {
    const { deployment, dump, isForeign } = await withDump(1)
    const { world, bucket } = deployment
    deployment.goBack(dump)
    await world.advance(8_000)
    bucket.setBack(bucket.head!)
    await world.advance(3_000)
    deployment.goBack()
    await world.advance(30_000)

    expect(isForeign()).toBe(true)
    expect(countOf(deployment, 'CONCLAVE_PREFIX_TAKEN')).toBe(1)
  })

  test('stays if the lease had ended, because the ensemble may have a successor', async () => {
    const { deployment, dump, isForeign } = await withDump(1)
    deployment.denyBucket(deployment.pods, 'refuses')
    await deployment.world.advance(20_000)
    deployment.goBack(dump)
    deployment.denyBucket([])
    await deployment.world.advance(30_000)

    expect(isForeign()).toBe(true)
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

    expect(waitOf(staging)).toContain('To work on a copy, use another SECRET')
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
