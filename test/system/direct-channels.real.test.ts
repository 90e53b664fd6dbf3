/** Direct channels between real processes, of which some are killed. Reads /proc, so it needs Linux. */
import { readFileSync, rmSync } from 'node:fs'
import { pathToFileURL } from 'node:url'
import { expect, test } from 'vitest'
import {
  expectToHear,
  heardBy,
  newFolder,
  startReplicas,
  statusOf,
  type Process,
} from './direct-channels-replicas.ts'

/** Counts the established connections that were accepted on these ports. */
function connectionCount(ports: readonly number[]): number {
  const rows = readFileSync('/proc/net/tcp', 'utf8').split('\n').slice(1)
  const fields = rows.map((row) => row.trim().split(/[\s:]+/))
  return fields.filter((one) => one[5] === '01' && ports.includes(parseInt(one[2] ?? '', 16)))
    .length
}

test('five replicas connect their relays at the first use, and two survivors continue without the bucket', async () => {
  const bucket = newFolder()
  const { replicas, ports } = await startReplicas(5, pathToFileURL(bucket).href)
  const statuses = await Promise.all(replicas.map(statusOf))
  // Three of the five vote. The observers survive.
  const [a, b] = replicas.filter((_, at) => statuses[at]?.role === 'observer') as [Process, Process]
  // Each of the ten links has two connections. A probe adds one for a moment.
  await expect.poll(() => connectionCount(ports)).toBe(20)
  await a.ask(['listen'])
  await expect.poll(() => connectionCount(ports)).toBe(24)

  await Promise.all(replicas.filter((one) => one !== a && one !== b).map((one) => one.kill()))
  rmSync(bucket, { recursive: true })
  await expect.poll(async () => (await heardBy(a)).gaps.length).toBeGreaterThanOrEqual(3)
  await expect.poll(async () => (await statusOf(b)).ready).toBe(false)
  await b.ask(['listen'])
  await expectToHear(a, b, 'to a')
  await expectToHear(b, a, 'to b')
  expect([await a.ask(['count']), (await statusOf(a)).leader]).toEqual([2, undefined])
})
