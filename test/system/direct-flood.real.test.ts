/** A flood of direct messages beside frozen processes. Reads /proc, so it needs Linux. */
import { readFileSync } from 'node:fs'
import { expect, onTestFinished, test, vi } from 'vitest'
import { maxBacklogBytes } from '../../packages/net/src/relay/limits.ts'
import { sleep, until } from '../support/processes/waiting.ts'
import {
  expectToHear,
  heardBy,
  start,
  startReplicas,
  statusOf,
  type Process,
} from './direct-channels-replicas.ts'

const mib = 1024 * 1024
/** What a process adds outside the relay: V8 lets 32 MiB of a listener's dead messages collect, and the heaps grow. */
const runtimeBytes = (32 + 16) * mib
/** As in a small container. Otherwise V8 enlarges the young generation of any busy process, by about 20 MiB. */
const smallHeap = '--max-semi-space-size=2'

function residentBytesOf({ pid }: Process): number {
  return Number(/VmRSS:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]) * 1_024
}

test('a minute of flood beside a frozen replica and client takes the memory of one backlog, and costs no leader and no lock', async () => {
  vi.stubEnv('NODE_OPTIONS', smallHeap)
  onTestFinished(() => void vi.unstubAllEnvs())
  const { replicas, ensemble } = await startReplicas(3)
  await until('all vote', async () => (await statusOf(replicas[0]!)).failuresTolerated === 1)
  const roles = (await Promise.all(replicas.map(statusOf))).map(({ role }) => role)
  const leader = replicas[roles.indexOf('leader')]!
  const [follower, frozen] = replicas.filter((one) => one !== leader) as [Process, Process]
  const client = await start({ ensemble, replica: false })
  const all = [leader, follower, frozen, client]
  for (const one of all) await one.ask(['listen'])
  for (const one of [leader, follower]) await one.ask(['lock'])
  const { epoch } = await statusOf(leader)
  const before = all.map(residentBytesOf)

  for (const one of [frozen, client]) one.signal('SIGSTOP')
  const flood = leader.ask<number>(['flood', 60_000])
  let added = all.map(() => 0)
  const watch = async (isOver: Promise<unknown>): Promise<void> => {
    while ((await Promise.race([isOver, sleep(100)])) === undefined)
      added = all.map((one, at) => Math.max(added[at]!, (residentBytesOf(one) - before[at]!) / mib))
  }
  await watch(flood)
  for (const one of [frozen, client]) one.signal('SIGCONT')
  await watch(
    until('all listen again', async () => (await leader.ask(['count'])) === 4).then(() => true),
  )
  console.log(
    `${Math.round((await flood) / mib)} MiB were published; added MiB: ${added.map(Math.round).join(', ')}`,
  )

  // Much more than any queue holds.
  expect(await flood).toBeGreaterThan(128 * mib)
  expect(await Promise.all([leader, follower].map((one) => one.ask(['hasLock'])))).toEqual([
    true,
    true,
  ])
  expect(await statusOf(follower)).toMatchObject({ epoch, role: 'follower' })
  for (const one of all) await expectToHear(one, leader, `to ${one.pid}`)
  for (const one of [frozen, client]) expect((await heardBy(one)).gaps).toContain('reconnected')
  // Last, so that an excess hides no other failure. All connections wait with the same frames.
  expect(Math.max(...added)).toBeLessThanOrEqual((maxBacklogBytes + runtimeBytes) / mib)
})
