/** U3, U4, U5 and U6: how replicas find each other through a registry, and what that costs. */
import { describe, expect, test } from 'vitest'
import { memoryBackup } from '../../../../packages/testing/src/memory-archive.ts'
import { encodeHead, headKey } from '../../../../packages/storage/src/archive/head-file.ts'
import { factsOf } from '../recovery/referee.ts'
import type { Pod } from '../recovery/service.ts'
import { create, has, reopeningsIn } from '../recovery/steps.ts'
import { newWorld } from '../steps.ts'
import { Deployment } from './deployment.ts'
import { deployed, deployedWithObserver, onDatabase, ownersIn, replaced, waitOf } from './steps.ts'

const dns = { discover: () => [], volumes: true }

describe('a start', () => {
  test('takes no time for agreement, on an empty bucket and after an orderly stop', async () => {
    const deployment = new Deployment(newWorld())
    const { service, world } = deployment
    world.writeMs = 100
    const first = await service.add()
    expect(await service.timeToWrite(10_000)).toBeLessThanOrEqual(1_500)
    await deployment.retire([first])
    world.vanish(first.replica)
    await service.add()

    expect(await service.timeToWrite(10_000)).toBeLessThanOrEqual(2_000)
    expect(reopeningsIn(service)).toEqual(['restore'])
  })

  test('of replicas that cannot reach each other makes one ensemble, and the other says why it waits', async () => {
    const deployment = new Deployment(newWorld())
    const pods = await deployment.service.addMany(2)
    deployment.cutOff([pods[0]!])
    await deployment.world.advance(45_000)
    const [owner, other] = deployment.pods

    expect(ownersIn(deployment)).toHaveLength(1)
    expect(waitOf(other!)).toMatch(
      new RegExp(
        `cannot reach .+:${owner!.port},.+ran on pod-${owner!.port}.+allow TCP port ${owner!.port}`,
      ),
    )
  })

  test('names the replica that restores', async () => {
    const deployment = await deployed(1)
    const { service, world, bucket } = deployment
    const old = deployment.pods[0]!
    await deployment.retire([old])
    world.vanish(old.replica)
    // Without its snapshot, the restore lasts.
    for (const key of bucket.place.objects.keys())
      if (key.includes('snapshot')) bucket.place.objects.delete(key)
    const restorer = await service.add()
    await world.advance(5_000)
    const other = await service.add()
    await world.advance(5_000)

    expect(waitOf(other)).toContain(`, on pod-${restorer.port}. That is normal`)
  })

  test('tries the last members before it restores a closed head', async () => {
    const deployment = await deployed(1)
    const { service, world, bucket } = deployment
    const old = deployment.pods[0]!
    await service.close(old)
    deployment.denyBucket([old])
    await service.start(old)
    await service.add()
    await world.advance(5_000)

    expect(bucket.head?.claimant).toBe(0)
    expect(reopeningsIn(service)).toEqual([])
  })

  test('gives a silent member a moment to answer', async () => {
    const deployment = await deployed(1)
    const { service, world, bucket, pods } = deployment
    await deployment.retire(pods)
    world.vanish(pods[0]!.replica)
    bucket.maxDelayMs = 2
    await service.add()
    await world.advance(450)

    expect(bucket.head).toMatchObject({ isClosed: true, claimant: 0 })
  })

  test('with bootstrap=false only restores', async () => {
    const { service, world } = new Deployment(newWorld(), { bootstrap: false })
    const pod = await service.add()
    await world.advance(5_000)

    expect(waitOf(pod)).toContain('is empty, and bootstrap is false')
  })
})

describe('a rollout keeps the ensemble', () => {
  test.each([1, 2, 3])('of %i replicas whose key is revoked', async (count) => {
    const deployment = await deployed(count)
    deployment.denyBucket(deployment.pods, 'refuses')
    await deployment.world.advance(20_000)

    expect(await deployment.rollOut()).toBe(true)
    await deployment.settle(5_000)
    expect(ownersIn(deployment)).toHaveLength(1)
    expect(Math.max(...deployment.world.oracle.longestWriteMs.values())).toBeLessThan(1_000)
  })

  test.each([
    { storage: 'a bucket', deploy: deployed },
    { storage: 'a database', deploy: onDatabase },
  ])('of one voter that has just lost $storage, and cannot end its session', async (row) => {
    const deployment = await row.deploy(2, { voters: 1 })
    const [voter] = deployment.pods as [Pod]
    await deployment.world.during(voter.replica.peer.session({ sessionTimeoutMs: 30_000 }))
    deployment.denyBucket([voter], 'refuses')

    await deployment.retire([voter])

    await deployment.settle(5_000)
    expect(ownersIn(deployment)).toHaveLength(1)
  })

  test('from DNS to the registry, and back', async () => {
    const deployment = await deployed(3, dns)

    expect(await deployment.rollOut({ discover: memoryBackup, volumes: undefined })).toBe(true)
    expect(await deployment.rollOut(dns)).toBe(true)
    await deployment.settle(5_000)
    expect(ownersIn(deployment)).toHaveLength(1)
    expect(Math.max(...deployment.world.oracle.longestWriteMs.values())).toBeLessThan(1_000)
  })

  test('of replicas whose first address leads nowhere', async () => {
    const deployment = new Deployment(newWorld())
    const { service, world } = deployment
    service.portsOf = ({ port }) => [90, port]
    await service.add()
    await world.advance(10_000)
    await service.addMany(2)
    await deployment.settle(10_000)

    expect(await deployment.rollOut()).toBe(true)
    expect(service.running.map((pod) => factsOf(pod).address?.port)).toEqual([4, 5, 6])
  })
})

test('a leader returns to its address after its interface was down', async () => {
  const { service, world, pods } = await deployed(1)
  service.portsOf = () => [90]
  await world.advance(6_000)
  service.portsOf = ({ port }) => [port, 90]
  await world.advance(6_000)

  expect(factsOf(pods[0]!).address?.port).toBe(1)
})

describe('another service is not joined', () => {
  test('at the address of a stale entry', async () => {
    const deployment = new Deployment(newWorld())
    await deployment.addStranger(50)
    await deployment.plantEntry(50)
    const pod = await deployment.service.add()
    await deployment.world.advance(5_000)

    expect(ownersIn(deployment)).toEqual([factsOf(pod).ensembleId])
  })

  test('if it has an entry of its own', async () => {
    const deployment = await deployed(1)
    const replica = await deployment.addStranger(50)
    await deployment.plantEntry(50, factsOf({ replica }).directoryId)
    await deployment.retire(deployment.pods)
    await deployment.service.add()
    await replaced(deployment, 5_000)

    expect(reopeningsIn(deployment.service)).toEqual(['restore'])
  })

  test('and its head ends the service', async () => {
    const deployment = await deployed(1)
    const { bucket, world } = deployment
    await bucket.place.put(headKey, encodeHead({ ...bucket.head!, service: 7 }))
    await world.advance(12_000)

    expect(waitOf(deployment.pods[0]!)).toContain('belongs to another service')
  })
})

describe('an entry', () => {
  test('is removed when its replica has a leader, or stops', async () => {
    const deployment = await deployed(3)
    expect(deployment.entryKeys).toEqual([])
    const stray = await deployment.service.add()
    deployment.cutOff([stray])
    await deployment.world.advance(45_000)
    expect(deployment.entryKeys).toHaveLength(1)
    await deployment.retire([stray])

    expect(deployment.entryKeys).toEqual([])
  })

  test('expires after 30 s of listings without a failure', async () => {
    const deployment = new Deployment(newWorld(), { bootstrap: false })
    const { world, service } = deployment
    await deployment.plantEntry(50)
    const pod = await service.add()
    await world.advance(20_000)
    deployment.denyBucket([pod], 'refuses')
    await world.advance(2_000)
    deployment.denyBucket([])
    await world.advance(28_000)
    expect(deployment.entryKeys).toContain('replicas/50-1')
    await world.advance(5_000)

    expect(deployment.entryKeys).not.toContain('replicas/50-1')
  })

  test('of a lost member that arrives late delays its replacement only until it expires', async () => {
    const deployment = await deployed(1)
    const { world, service, pods } = deployment
    const { directoryId } = factsOf(pods[0]!)
    service.lose(pods[0]!)
    const next = await service.add()
    await world.advance(12_000)
    await deployment.plantEntry(pods[0]!.port, directoryId)
    await world.advance(22_000)
    expect(waitOf(next)).toContain('lets other replicas go first')

    await replaced(deployment, 15_000)
  })

  test('that is corrupt or cannot be read hides nobody', async () => {
    const deployment = await deployed(1)
    const { place } = deployment.bucket
    await deployment.plantEntry(50)
    await place.put('replicas/51-1', Buffer.from('{"addresses":'))
    const get = place.get.bind(place)
    place.get = (key) => (key === 'replicas/50-1' ? Promise.reject(new Error('403')) : get(key))
    const { replica } = await deployment.service.add()

    expect(await deployment.world.reaches(() => replica.isReady, 6_000)).toBe(true)
  })

  test('still counts after that while its replica answers', async () => {
    const deployment = new Deployment(newWorld(), { bootstrap: false })
    const [revoked, other] = await deployment.service.addMany(2)
    await deployment.world.advance(3_000)
    deployment.denyBucket([revoked!], 'refuses')
    await deployment.world.advance(52_000)

    expect(deployment.entryKeys).toHaveLength(1)
    expect(factsOf(other!).sightings.map(({ address }) => address.port)).toContain(revoked!.port)
  })

  test('is swept by an idle service, which makes fewer than 10 requests a minute', async () => {
    const deployment = await deployedWithObserver()
    const { world, bucket } = deployment
    world.writeMs = 1_000_000
    await world.advance(12_000)
    await deployment.plantEntry(50)
    bucket.requestCount = 0
    await world.advance(240_000)

    expect(bucket.requestCount / 4).toBeLessThan(10)
    expect(deployment.entryKeys).toEqual([])
  })
})

describe('an empty replica', () => {
  test('that nobody can reach leaves the restore to the others', async () => {
    const deployment = await deployed(1)
    const { service, world } = deployment
    service.lose(deployment.pods[0]!)
    service.portsOf = ({ port }) => [port === 2 ? 90 : port]
    const hidden = await service.add()
    await world.advance(5_000)
    const other = await service.add()
    await world.advance(5_000)
    expect(waitOf(hidden)).toContain('no other replica has reached this one')
    await replaced(deployment)

    expect(service.reopenings.map(({ pod }) => pod.port)).toEqual([other.port])
  })

  test('that could not reach the service lets its replicas go first after a full stop', async () => {
    const deployment = await deployed(1)
    const { service, world, pods } = deployment
    const stray = await service.add()
    deployment.cutOff([stray])
    await world.advance(20_000)
    await deployment.retire(pods)
    await world.advance(20_000)
    expect(waitOf(stray)).toContain('lets other replicas go first')
    const next = await service.add()
    deployment.cutOff([stray])
    await replaced(deployment, 3_000)

    expect(service.reopenings.map(({ pod }) => pod.port)).toEqual([next.port])
  })

  test('does not beat a survivor that it cannot reach', async () => {
    const deployment = await deployedWithObserver()
    const { service, pods } = deployment
    service.lose(pods[0]!)
    deployment.cutOff([await service.add()])
    await replaced(deployment)

    expect(reopeningsIn(service)).toEqual(['recover'])
  })

  test('without the bucket does not delay a survivor', async () => {
    const deployment = await deployedWithObserver()
    const { service, world, pods } = deployment
    service.lose(pods[0]!)
    const empty = await service.add()
    await world.advance(6_000)
    deployment.denyBucket([empty])
    await replaced(deployment, 39_000)

    expect(reopeningsIn(service)).toEqual(['recover'])
  })
})

test('a replaced replica keeps its files aside while it cannot read the registry', async () => {
  const deployment = await deployedWithObserver()
  const { service, world, pods } = deployment
  service.crash(pods[0]!)
  await replaced(deployment)
  await world.advance(20_000)
  service.onReopening = (pod) => {
    deployment.denyBucket([pod], 'refuses')
    return true
  }
  await service.start(pods[0]!)
  await world.advance(25_000)
  deployment.denyBucket([])
  await deployment.settle(10_000)

  expect(reopeningsIn(service)).toEqual(['recover', 'set-aside'])
})

describe('an ensemble that has lost its claim joins the owner', () => {
  test('although it was recovered from that', async () => {
    const deployment = await deployedWithObserver()
    const { service, world, pods } = deployment
    service.onReopening = (_, { type }) => type !== 'recover'
    deployment.cutOff([pods[0]!])
    deployment.denyBucket([pods[0]!])
    await world.until('a recovery', () => service.reopenings.length > 0, 45_000)
    world.heal()
    deployment.denyBucket([])
    await service.timeToWrite(10_000)
    await create(pods[0]!, '/later')
    const { deadIds } = deployment
    await service.start(pods[1]!)
    await deployment.settle(15_000, deadIds)

    expect(ownersIn(deployment)).toHaveLength(1)
    expect(has(pods[1]!, '/later')).toBe(true)
  })

  test('although it was begun first', async () => {
    const deployment = new Deployment(newWorld())
    const { service, world, bucket } = deployment
    const first = await service.add()
    bucket.outageOf = (pod) => (pod === first && bucket.head !== null ? 'refuses' : undefined)
    await world.advance(2_000)
    deployment.cutOff([await service.add()])
    await service.timeToWrite(40_000)
    world.heal()
    deployment.denyBucket([])
    await deployment.settle(15_000)

    expect(reopeningsIn(service)).toEqual(['set-aside'])
  })
})
