/** Replicas that are short of CPU: like a container at a tenth of its quota, they run for 10 ms of every 100. */
import { expect, test } from 'vitest'
import { watchLateness } from '../../../../packages/conclave/src/peer/resources/lateness-watch.ts'
import type { Pod } from '../recovery/service.ts'
import type { Deployment } from './deployment.ts'
import { onDatabase } from './steps.ts'

const statusOf = ({ replica }: Pod) => replica.peer.status()
const leaderOf = ({ pods }: Deployment): Pod => pods[0]!

/** Only peers with a real clock measure by themselves. */
function measure({ replica }: Pod): void {
  const { driver } = replica.inside.started
  watchLateness(driver.clock, driver)
}

async function measured(count: number): Promise<Deployment> {
  const deployment = await onDatabase(count)
  deployment.bucket.pausePollMs = 7
  deployment.pods.forEach(measure)
  return deployment
}

async function starve({ world }: Deployment, pods: readonly Pod[], ms: number): Promise<void> {
  for (const endMs = world.nowMs + ms; world.nowMs < endMs;) {
    for (const { replica } of pods) replica.pause()
    await world.advance(90)
    for (const { replica } of pods) replica.resume()
    await world.advance(10)
  }
}

/** Returns how long a write of `writer` takes while `starved` does not run. Rejects if it waits for that one. */
async function writeMsBeside({ world }: Deployment, writer: Pod, starved: Pod): Promise<number> {
  starved.replica.pause()
  const [sinceMs, session] = [world.nowMs, await writer.replica.peer.session({ timeoutMs: 90 })]
  await session.create('/order-', '', { sequential: true, timeoutMs: 90 })
  starved.replica.resume()
  return world.nowMs - sinceMs
}

test('a starved leader hands over after 10 s, is named, and then holds no read lease', async () => {
  const deployment = await measured(3)
  const first = leaderOf(deployment)
  const reader = await first.replica.peer.session()
  await reader.exists('/', { read: 'linearizable' })
  await starve(deployment, [first], 9_000)
  expect(leaderOf(deployment)).toBe(first)
  await starve(deployment, [first], 8_000)

  const next = leaderOf(deployment)
  expect(next).not.toBe(first)
  expect(deployment.world.warningTexts.join()).toMatch(/short of CPU: this replica, peer \d+ at /)
  expect(await writeMsBeside(deployment, next, first)).toBeLessThan(90)
})

test('a leader hands over for that at most once a minute', async () => {
  const deployment = await measured(2)
  const [first, other] = [leaderOf(deployment), deployment.pods[1]!]
  await starve(deployment, [first], 15_000)
  await starve(deployment, [other], 18_000)
  expect(leaderOf(deployment)).toBe(first)
  await starve(deployment, [first], 25_000)

  expect(leaderOf(deployment)).toBe(first)
})

test('nothing changes if all replicas are starved alike', async () => {
  const deployment = await measured(3)
  const { epoch } = statusOf(leaderOf(deployment))
  await starve(deployment, deployment.pods, 25_000)

  expect(statusOf(leaderOf(deployment)).epoch).toBe(epoch)
  expect(deployment.world.warningTexts.join()).not.toContain('short of CPU')
})

test('a leader that leaves is followed by the voter that is not starved', async () => {
  const deployment = await measured(3)
  const [first, healthy, newest] = deployment.pods as [Pod, Pod, Pod]
  await starve(deployment, [newest], 5_000)
  const closed = first.replica.peer.close()
  await starve(deployment, [newest], 5_000)
  await closed

  expect(statusOf(healthy).role).toBe('leader')
})

test('a free vote goes to the observer that is not starved', async () => {
  const deployment = await measured(5)
  const withRole = (role: string): Pod[] =>
    deployment.pods.filter((one) => statusOf(one).role === role)
  const [[starved, healthy], [follower]] = [withRole('observer'), withRole('follower')]
  await starve(deployment, [starved!], 5_000)
  const closed = follower!.replica.peer.close()
  await starve(deployment, [starved!], 3_000)
  await closed

  expect([statusOf(starved!).role, statusOf(healthy!).role]).toEqual(['observer', 'follower'])
})
