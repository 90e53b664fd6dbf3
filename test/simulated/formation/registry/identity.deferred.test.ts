/** U22: whose data it is. The network in memory has no handshake, so only the rule keeps a process with another secret out. */
import { describe, expect, test } from 'vitest'
import { factsOf } from '../recovery/referee.ts'
import type { Pod } from '../recovery/service.ts'
import { create, has } from '../recovery/steps.ts'
import { newWorld } from '../steps.ts'
import { Deployment } from './deployment.ts'
import { deployed, onDatabase, waitOf } from './steps.ts'

const own = ['3f9c1e7a5b2d8064c7e1a9f35d0b6248']
const other = ['b81d4f06a2c95e37d6f8130c7a4e92b5']
const database = 'postgres://db/shop?sslmode=disable'
const inDatabase = { discover: database, backup: '' }

const memberCountOf = (pod: Pod): number | undefined => factsOf(pod).configuration?.members.length
const adoptionFor = (pod: Pod): string => /(conclave\.)?adopt=\w+/.exec(waitOf(pod) ?? '')![0]

/** Makes all later pods use a copy. */
function copy({ bucket, pods }: Deployment): void {
  bucket.makeCopy()
  bucket.originOf = (pod) => (pods.includes(pod) ? 'bucket' : 'copy')
}

describe('a replica with another secret', () => {
  async function besideStopped(): Promise<[Deployment, Pod]> {
    const deployment = await onDatabase(1, { ...inDatabase, secret: own })
    await create(deployment.pods[0]!, '/private')
    await deployment.retire(deployment.pods)
    const stranger = await deployment.service.add({ secret: other })
    await deployment.world.advance(20_000)
    return [deployment, stranger]
  }

  test('leaves a stopped service its data, and no entry', async () => {
    const [deployment, stranger] = await besideStopped()
    expect(waitOf(stranger)).toContain('belongs to a service with another secret')
    expect(deployment.entryKeys).toEqual([])
    const next = await deployment.service.add()
    await deployment.world.until('the service', () => next.replica.isReady, 15_000)
    await deployment.world.advance(5_000)

    expect([has(next, '/private'), memberCountOf(next)]).toEqual([true, 1])
  })

  test('adopts the data by the setting that it has printed, which then opens nothing', async () => {
    const [deployment, stranger] = await besideStopped()
    const { world, service } = deployment
    const discover = `${database}&${adoptionFor(stranger)}`
    service.lose(stranger)
    const heir = await service.add({ discover, secret: other })
    await world.until('the heir', () => heir.replica.isReady, 15_000)
    expect(has(heir, '/private')).toBe(true)
    await deployment.retire([heir])
    const former = await service.add({ discover, secret: own })
    await world.advance(20_000)

    expect(waitOf(former)).toContain('another secret')
  })

  test('does not open the original by the setting for a copy', async () => {
    const deployment = await onDatabase(1, { ...inDatabase, secret: own })
    const { world, service, bucket } = deployment
    copy(deployment)
    const staging = await service.add({ secret: other })
    await world.advance(2_000)
    const discover = `${database}&${adoptionFor(staging)}`
    bucket.originOf = () => 'bucket'
    const astray = await service.add({ discover, secret: other })
    await world.advance(5_000)

    expect(waitOf(astray)).toContain('another secret')
  })
})

describe('a replica with another schema', () => {
  const preview = { discover: `${database}&schema=preview` }

  test('does not join, and is told both schemas', async () => {
    const { world, service, pods } = await onDatabase(1, inDatabase)
    const added = await service.add(preview)
    await world.advance(10_000)

    expect(waitOf(added)).toContain('the schema "public", while this URL has "preview"')
    expect(memberCountOf(pods[0]!)).toBe(1)
  })

  test('stays apart if both start on an empty database', async () => {
    const { world, service } = new Deployment(newWorld(), inDatabase).onDatabase()
    const pods = [await service.add(), await service.add(preview)]
    await world.advance(5_000)
    expect(pods.flatMap((pod) => factsOf(pod).sightings.map((one) => one.directoryId))).toEqual(
      pods.map((pod) => factsOf(pod).directoryId),
    )
    await world.advance(20_000)

    expect(pods.filter(({ replica }) => replica.isReady).map(memberCountOf)).toEqual([1])
  })
})

describe('a replica by another route', () => {
  test('neither joins nor starts on a copy of a bucket, even if that is copied again', async () => {
    const deployment = await deployed(1)
    const { world, service, bucket, pods } = deployment
    await deployment.plantEntry(pods[0]!.port, factsOf(pods[0]!).directoryId)
    copy(deployment)
    const staging = await service.add()
    await world.advance(35_000)
    bucket.makeCopy()
    await world.advance(35_000)

    expect(waitOf(staging)).toContain('so it may be a copy')
    expect(memberCountOf(pods[0]!)).toBe(1)
  })

  test('joins once the leader has written to its bucket', async () => {
    const { world, service, bucket, pods } = await deployed(1)
    bucket.originOf = (pod) => (pods.includes(pod) ? 'bucket' : 'proxy')
    const added = await service.add()
    await world.until('the new replica', () => added.replica.isReady, 13_000)

    expect(factsOf(added).ensembleId).toBe(factsOf(pods[0]!).ensembleId)
  })

  test('continues from the database, without the members that have lost it under another user', async () => {
    const deployment = await onDatabase(1)
    const { world, service, bucket, pods } = deployment
    await create(pods[0]!, '/invoice')
    bucket.routeOf = (pod) => (pods.includes(pod) ? 'bucket' : 'another user')
    deployment.denyBucket(pods, 'refuses')
    deployment.goBack()
    const added = await service.add()
    await world.advance(30_000)
    expect(memberCountOf(pods[0]!)).toBe(1)
    await world.until('the new replica', () => added.replica.isReady, 75_000)

    expect(has(added, '/invoice')).toBe(true)
  })
})

test('a replica with the former URL of a move does not join', async () => {
  const deployment = await deployed(1)
  const { world, service, bucket, pods } = deployment
  bucket.setBack({ ...bucket.head!, movedTo: { label: 's3://next/shop', isSealed: false } })
  const added = await service.add()
  await world.advance(15_000)

  expect(waitOf(added)).toContain('has been moved to s3://next/shop')
  expect(memberCountOf(pods[0]!)).toBe(1)
})

test('a bucket that is emptied as a replica starts gets no second service', async () => {
  const deployment = await deployed(1, { discover: 's3://bucket/shop', backup: '' })
  const { world, service, bucket, pods } = deployment
  world.writeMs = 600_000
  await world.advance(3_000)
  const { counter } = bucket.head!
  await world.until('a renewal', () => bucket.head!.counter > counter)
  deployment.goBack(new Map())
  const added = await service.add()
  await world.until('the new replica', () => added.replica.isReady, 14_000)

  expect(factsOf(added).ensembleId).toBe(factsOf(pods[0]!).ensembleId)
})
