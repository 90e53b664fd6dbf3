/** C12 beside the shared storage: the casting vote, and a head that is closed. */
import { expect, onTestFinished, test, vi } from 'vitest'
import { NotedLeases } from '../../../../packages/core/src/zab/noted-leases.ts'
import { factsOf } from '../recovery/referee.ts'
import type { Pod } from '../recovery/service.ts'
import { deployed } from './steps.ts'

const leads = (pod: Pod): boolean => factsOf(pod).leader === factsOf(pod).id

function holdsLease({ replica }: Pod): boolean {
  const { core, driver } = replica.inside.started
  return driver.clock.nowMs() < core.reads.leaseEnd.nowMs
}

test('the one of a pair that gets the casting vote holds a lease again, and the other has none', async () => {
  const deployment = await deployed(2)
  const { world, pods } = deployment
  await deployment.becomePair()
  await world.until('two leases', () => pods.every(holdsLease))
  const [leader, follower] = [pods.find(leads)!, pods.find((one) => !leads(one))!]
  deployment.denyBucket([leader])
  deployment.cutOff([leader])
  await world.until('a new leader', () => leads(follower) && holdsLease(follower), 10_000)

  expect(holdsLease(leader)).toBe(false)
})

test('a leader closes the head only once every lease has ended', async () => {
  const { world, pods, service, bucket } = await deployed(1)
  // The last replicas give their leases back when they leave, so only a lost return would keep one noted.
  const isEmpty = vi.spyOn(NotedLeases.prototype, 'isEmpty', 'get').mockReturnValue(false)
  onTestFinished(() => isEmpty.mockRestore())
  service.close(pods[0]!).catch(() => undefined)
  await world.advance(1_500)
  expect(bucket.head?.isClosed).toBe(false)

  isEmpty.mockRestore()
  await world.until('a closed head', () => bucket.head?.isClosed === true, 1_000)
})
