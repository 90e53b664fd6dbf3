/** U1 and U2: failures that follow each other make no second owner. The warden fails each scenario with an overlap. */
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

    expect(waitOf(pods[0]!)).toContain('cannot write to')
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

  test('the replicas pause before a new one takes over, and say why', async () => {
    const deployment = await deployed(3)
    const { service, pods } = deployment
    deployment.denyBucket(pods, 'refuses')
    deployment.cutOff([await service.add()])
    await replaced(deployment)

    for (const pod of pods) expect(waitOf(pod)).toContain('file:///memory')
  })
})
