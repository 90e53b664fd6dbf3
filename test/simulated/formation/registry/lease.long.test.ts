/** U1 and U2: with a registry, a partition never makes two owners. The warden fails each scenario in which they overlap. */
import { describe, expect, test } from 'vitest'
import { factsOf } from '../recovery/referee.ts'
import type { Pod } from '../recovery/service.ts'
import { create, has } from '../recovery/steps.ts'
import type { Deployment } from './deployment.ts'
import { deployed, deployedWithObserver, ownersIn, replaced, waitOf } from './steps.ts'

/** All but the last pod lose both that pod and the bucket. Returns the leader. */
function isolateVoters(deployment: Deployment): Pod {
  const voters = deployment.pods.slice(0, -1)
  deployment.cutOff(voters)
  deployment.denyBucket(voters, 'refuses')
  return voters[0]!
}

describe('isolated voters stop before the other member continues', () => {
  test('and say why, answer no linearizable read, and join it later', async () => {
    const deployment = await deployed(3)
    const { world, pods } = deployment
    const voters = pods.slice(0, 2)
    const sessions = await Promise.all(voters.map(({ replica }) => replica.peer.session()))
    isolateVoters(deployment)
    await replaced(deployment)
    const reads = await Promise.allSettled(sessions.map((one) => one.sync({ timeoutMs: 1_000 })))

    expect(reads.map(({ status }) => status)).toEqual(['rejected', 'rejected'])
    expect(voters.map(waitOf).sort()).toEqual([
      expect.stringContaining('because it cannot write to file:///memory'),
      expect.stringContaining('until the leader can write'),
    ])
    world.heal()
    deployment.denyBucket([])
    await deployment.settle(20_000)
  })

  test('although they restart after the time for its removal', async () => {
    const deployment = await deployedWithObserver()
    const leader = isolateVoters(deployment)
    await deployment.world.advance(25_000)
    await deployment.restart(leader)
    await replaced(deployment)

    expect(factsOf(leader).configuration?.members).toHaveLength(2)
  })

  test('although its last pongs have waited for a frozen leader', async () => {
    const deployment = await deployedWithObserver()
    const leader = deployment.pods[0]!
    leader.replica.pause()
    await deployment.world.advance(500)
    isolateVoters(deployment)
    await replaced(deployment)
    leader.replica.resume()
    await deployment.world.advance(8_000)

    expect(waitOf(leader)).toContain('cannot write to')
  })

  test('although their leader answers probes while its steps stall', async () => {
    const deployment = await deployed(3)
    const { world, pods } = deployment
    isolateVoters(deployment).replica.pause()
    await world.advance(19_000)

    expect(factsOf(pods[1]!).ownership?.leaseMs).toBe(0)
  })

  test('although a long session begins after the cut', async () => {
    const deployment = await deployedWithObserver()
    const leader = isolateVoters(deployment)
    deployment.useLongSession(leader)
    await replaced(deployment)

    expect(waitOf(leader)).toContain('cannot write to')
  })

  test('at once if their machine has slept', async () => {
    const deployment = await deployedWithObserver()
    const leader = isolateVoters(deployment)
    leader.clockErrorMs += 60_000
    await deployment.world.advance(1_500)

    expect(waitOf(leader)).toContain('cannot write to')
  })
})

test('a lone replica that was frozen asks the bucket before it serves again', async () => {
  const deployment = await deployed(1)
  const { world, service, bucket } = deployment
  const old = deployment.pods[0]!
  old.replica.pause()
  deployment.cutOff([await service.add()])
  await replaced(deployment)
  bucket.maxDelayMs = 2_000
  world.writeMs = 100
  old.replica.resume()
  await world.advance(10_000)

  expect(waitOf(old)).toContain('another ensemble uses')
})

test('a newcomer counts its hold from its last contact with a leader', async () => {
  const deployment = await deployed(1)
  const { world, service, bucket } = deployment
  deployment.denyBucket(deployment.pods, 'refuses')
  const newcomer = await service.add()
  // It is admitted, but never follows.
  world.stall(newcomer.replica, Infinity)
  await world.advance(28_000)
  deployment.cutOff([newcomer])
  await world.advance(25_000)

  expect(bucket.head?.claimant).toBe(0)
})

describe('the service continues', () => {
  async function expectSteadyWrites({ service, world }: Deployment, forMs: number): Promise<void> {
    for (const endMs = world.nowMs + forMs; world.nowMs < endMs;)
      expect(await service.timeToWrite(forMs)).toBeLessThan(3_000)
  }

  test('without a member', async () => {
    const deployment = await deployedWithObserver({ replaceAfterMs: 25_000 })
    deployment.service.lose(deployment.pods[1]!)

    await expectSteadyWrites(deployment, 30_000)
  })

  test('by itself once the bucket is back, also after a restart of all', async () => {
    const deployment = await deployed(3)
    const { pods, world } = deployment
    deployment.denyBucket(pods, 'refuses')
    await world.advance(25_000)
    await Promise.all(pods.map((pod) => deployment.restart(pod)))
    await world.advance(5_000)
    expect(pods.map(waitOf)).not.toContain(undefined)
    deployment.denyBucket([])
    await deployment.settle(10_000)

    expect(ownersIn(deployment)).toHaveLength(1)
  })

  test('under a voter that reaches the bucket', async () => {
    const deployment = await deployed(3)
    const { pods, world, service } = deployment
    deployment.denyBucket(pods, 'refuses')
    world.vanish(pods[2]!.replica)
    const added = await service.add()
    await world.until(
      'its lead',
      () => world.leader === added.replica && added.replica.isReady,
      25_000,
    )

    expect(ownersIn(deployment)).toHaveLength(1)
  })

  test('within 45 s after the loss of two of three machines, with the data of the third', async () => {
    const deployment = await deployed(3)
    const { pods, world, service } = deployment
    await create(pods[2]!, '/last')
    for (const { replica } of pods.slice(0, 2)) world.vanish(replica)
    await service.add()
    await world.advance(500)
    await service.timeToWrite(44_500)

    expect(has(pods[2]!, '/last')).toBe(true)
  })
})

test('a member that is stopped behind a partition does not recover without a claim', async () => {
  const deployment = await deployedWithObserver()
  const { pods, world, service } = deployment
  deployment.cutOff([pods[1]!])
  deployment.denyBucket([pods[1]!], 'read-only')
  await world.advance(20_000)
  await service.close(pods[1]!)

  expect(service.reopenings).toEqual([])
})
