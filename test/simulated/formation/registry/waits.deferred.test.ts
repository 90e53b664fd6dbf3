/** B14, U4, U9 and U10: only a replica that works gets a duty, and every wait ends. */
import { describe, expect, test } from 'vitest'
import { chainsFolder } from '../../../../packages/storage/src/archive/chain-objects.ts'
import { headKey } from '../../../../packages/storage/src/archive/head-file.ts'
import { factsOf } from '../recovery/referee.ts'
import type { Pod } from '../recovery/service.ts'
import { create, epochIn, has } from '../recovery/steps.ts'
import { newWorld } from '../steps.ts'
import { Deployment } from './deployment.ts'
import { deployed, deployedWithObserver, ownersIn, replaced, waitOf } from './steps.ts'

describe('the hold of a survivor', () => {
  test('outlasts its restarts', async () => {
    const deployment = await deployedWithObserver()
    const { service, pods } = deployment
    await create(pods[1]!, '/last', 20_000)
    service.lose(pods[0]!)
    deployment.watchOver([pods[1]!], 20_000)
    await replaced(deployment, 70_000)

    expect(has(pods[1]!, '/last')).toBe(true)
  })

  test('outlasts a brief failure, but ends only after 10 s without one', async () => {
    const deployment = await deployedWithObserver()
    const { service, world, bucket, pods } = deployment
    service.lose(pods[0]!)
    await world.advance(30_000)
    deployment.denyBucket(pods, 'refuses')
    await world.advance(3_000)
    deployment.calmDown()
    await world.advance(9_900)
    expect(bucket.head).toMatchObject({ claimant: 0, lineage: [expect.any(Number)] })

    await replaced(deployment, 12_000)
  })

  test('begins again after an outage', async () => {
    const deployment = await deployedWithObserver()
    const { service, world, pods } = deployment
    service.lose(pods[0]!)
    await world.advance(28_000)
    deployment.denyBucket(pods, 'refuses')
    await world.advance(15_000)
    deployment.denyBucket([])

    expect(await service.timeToWrite(40_000)).toBeGreaterThan(30_000)
  })

  test('is not brought back by a power failure once the member has followed a leader', async () => {
    const deployment = await deployedWithObserver()
    const { service, world, pods } = deployment
    service.adapt = (_, given) => ({
      ...given,
      openStore: async (...all) => {
        const store = await given.openStore(...all)
        return {
          ...store,
          // The records that end a hold are the unsynced ones that get lost.
          noteWatch: (record) => {
            if (record.unchangedMs > 0) store.noteWatch(record)
          },
        }
      },
    })
    deployment.denyBucket([pods[0]!], 'refuses')
    deployment.cutOff([pods[0]!])
    await deployment.restart(pods[1]!)
    await world.advance(28_000)
    world.heal()
    await world.advance(5_000)
    deployment.cutOff([pods[0]!])
    await deployment.restart(pods[1]!)
    await replaced(deployment)

    expect(waitOf(pods[0]!)).toContain('cannot write to')
  })
})

describe('a worker behind a firewall', () => {
  test.each([0, 45_000])(
    'leaves the service to a replica that starts %i ms after a stop',
    async (ms) => {
      const deployment = await deployed(1)
      const { service, world, bucket, pods } = deployment
      await deployment.addBehindFirewall()
      await world.advance(8_000)
      await deployment.retire(pods)
      expect(bucket.head?.isClosed).toBe(true)
      await world.advance(ms)
      const next = await service.add()
      await replaced(deployment, 10_000)

      expect(world.leader).toBe(next.replica)
    },
  )

  test.each([0, 4_000])(
    'leaves it to a replica with another route too, whose reads of the chain take %i ms',
    async (ms) => {
      const deployment = await deployed(1)
      const { service, world, bucket, pods } = deployment
      await deployment.addBehindFirewall()
      await world.advance(8_000)
      await deployment.retire(pods)
      await world.advance(15_000)
      const earlier = [...service.pods]
      bucket.originOf = (pod) => (earlier.includes(pod) ? 'bucket' : 'proxy')
      bucket.delayMsOf = (_, key) => (key.startsWith(chainsFolder) ? ms : 0)
      const next = await service.add()
      await replaced(deployment, 10_000 + 6 * ms)

      expect(world.leader).toBe(next.replica)
    },
  )

  test('does not make one more leader of the last voters open the head again', async () => {
    const deployment = await deployed(3)
    const { world, bucket, pods } = deployment
    await deployment.addBehindFirewall()
    await world.advance(8_000)
    const retiring = deployment.retire(pods)
    const isEnded = (pod: Pod): boolean =>
      factsOf(pod).configuration!.members.every((one) => one.role !== 'voter' || one.hasLeft)
    while (!isEnded(pods[0]!)) await world.sleep(0.2)
    pods[0]!.replica.inside.started.driver.request({ type: 'hand-over-requested', to: undefined })
    await retiring

    expect(bucket.head?.isClosed).toBe(true)
  })

  test('continues the service if no other replica does', async () => {
    const deployment = await deployed(1)
    const { service, world, pods } = deployment
    const worker = await deployment.addBehindFirewall()
    await world.advance(8_000)
    service.lose(pods[0]!)
    await world.advance(60_000)
    expect(waitOf(worker)).toContain('Allow connections to its port')

    await replaced(deployment, 40_000)
  })
})

test('a full stop leaves the head closed, although the last voters elect one more leader', async () => {
  for (let seed = 1; seed <= 12; seed += 1) {
    const deployment = new Deployment(newWorld(seed))
    deployment.bucket.maxDelayMs = 2
    deployment.world.delays.maxLagMs = 100
    await deployment.service.addMany(3)
    await deployment.settle()
    await deployment.retire(deployment.pods)

    expect(deployment.bucket.head?.isClosed).toBe(true)
  }
})

test('a leader that the head cannot name introduces itself to a replica with a good key', async () => {
  const deployment = await deployed(1)
  deployment.bucket.outageOf = () => 'read-only'
  const { service, world, pods } = deployment
  await service.add()
  await world.until('two voters', () => world.voters.length === 2)
  await deployment.retire(pods)
  deployment.denyBucket(deployment.pods, 'read-only')

  expect(await deployment.rollOut({}, 20_000)).toBe(true)
  expect(ownersIn(deployment)).toHaveLength(1)
})

describe('a leader whose uploads fail', () => {
  test('hands over to the voter that reaches the bucket', async () => {
    const deployment = await deployed(3)
    const { service, world, pods } = deployment
    const epoch = epochIn(service)
    deployment.denyBucket(pods.slice(0, 2), 'read-only')
    await world.advance(10_000)

    expect(world.leader).toBe(pods[2]!.replica)
    expect(epochIn(service)).toBe(epoch + 1)
  })

  test('stays if no voter can write', async () => {
    const deployment = await deployed(3)
    const epoch = epochIn(deployment.service)
    deployment.denyBucket(deployment.pods, 'read-only')
    await deployment.world.advance(55_000)

    expect(epochIn(deployment.service)).toBe(epoch)
  })

  test('hands over only once a minute if nothing but probes succeed', async () => {
    const { service, world, bucket } = await deployed(3)
    const epoch = epochIn(service)
    bucket.outageOf = (_, key) => (key === headKey ? 'read-only' : undefined)
    await world.advance(55_000)

    // Each may also stand aside once, before it is established.
    expect(factsOf(service.running[0]!).epoch - epoch).toBeOneOf([1, 2, 3, 4, 5, 6])
  })
})

test('a replica that waits for long makes fewer requests, and takes over as quickly', async () => {
  const deployment = await deployedWithObserver()
  const { service, world, bucket, pods } = deployment
  deployment.cutOff([pods[0]!])
  await world.advance(70_000)
  const keys: string[] = []
  bucket.delayMsOf = (pod, key) => {
    if (pod === pods[1]) keys.push(key)
    return 0
  }
  await world.advance(60_000)
  expect(keys.length).toBeLessThan(70)
  const { counter } = bucket.head!
  await world.until('a renewal', () => bucket.head?.counter !== counter)
  service.lose(pods[0]!)
  await replaced(deployment, 36_000)

  // It has proved again that it can write.
  expect(keys.filter((key) => key.startsWith('probes/')).length).toBeGreaterThan(3)
})
