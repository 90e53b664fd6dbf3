/** Direct channels between real processes, of which some are killed or frozen. Reads /proc, so it needs Linux. */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { pathToFileURL } from 'node:url'
import type { Status } from 'conclave'
import { expect, onTestFinished, test } from 'vitest'
import { freePorts } from '../support/processes/free-ports.ts'
import { bundled } from '../support/processes/one-file.ts'
import { ServiceProcess } from '../support/processes/service-process.ts'
import { sleep, until } from '../support/processes/waiting.ts'
import type { Request } from './direct-channels-process.ts'

type Process = ServiceProcess<Request>
interface Heard {
  readonly count: number
  readonly last: unknown
  readonly gaps: readonly string[]
}

const program = 'test/system/direct-channels-process.ts'
const secret = 'the secret of this test'
const mib = 1024 * 1024

function newFolder(): string {
  const folder = mkdtempSync(`${tmpdir()}/conclave-`)
  onTestFinished(() => rmSync(folder, { recursive: true, force: true, maxRetries: 3 }))
  return folder
}

async function start(options: object): Promise<Process> {
  const all = JSON.stringify({ dir: newFolder(), secret, ...options })
  const command = [process.execPath, await bundled(program), all]
  const started = new ServiceProcess<Request>({ command, deadlineMs: 200_000 })
  onTestFinished(() => started.kill())
  await started.nextNotice()
  return started
}

/** Starts replicas that find each other by their addresses, or by a folder as their bucket. */
async function startReplicas(count: number, bucket?: string) {
  const ports = await freePorts(count)
  const ensemble = bucket ?? ports.map((port) => `127.0.0.1:${port}`).join()
  const replicas = await Promise.all(
    ports.map((port) => start({ ensemble, listen: { host: '127.0.0.1', port } })),
  )
  await until('all replicas know each other', async () => {
    const statuses = await Promise.all(replicas.map(statusOf))
    return statuses.every(({ ready, members }) => ready && members.length === count)
  })
  return { replicas, ports, ensemble }
}

const statusOf = (one: Process): Promise<Status> => one.ask(['status'])
const heardBy = (one: Process): Promise<Heard> => one.ask(['heard'])

async function expectToHear(listener: Process, publisher: Process, text: string): Promise<void> {
  await publisher.ask(['publish', text])
  await expect.poll(async () => (await heardBy(listener)).last).toBe(text)
}

/** Counts the established connections that were accepted on these ports. */
function connectionCount(ports: readonly number[]): number {
  const rows = readFileSync('/proc/net/tcp', 'utf8').split('\n').slice(1)
  const fields = rows.map((row) => row.trim().split(/[\s:]+/))
  return fields.filter((one) => one[5] === '01' && ports.includes(parseInt(one[2] ?? '', 16)))
    .length
}

function residentBytesOf({ pid }: Process): number {
  return Number(/VmRSS:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]) * 1_024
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

test('a minute of flood beside a frozen replica and client adds at most 64 MiB, and costs no leader and no lock', async () => {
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
  expect(Math.max(...added)).toBeLessThanOrEqual(64)
  expect(await Promise.all([leader, follower].map((one) => one.ask(['hasLock'])))).toEqual([
    true,
    true,
  ])
  expect(await statusOf(follower)).toMatchObject({ epoch, role: 'follower' })
  for (const one of all) await expectToHear(one, leader, `to ${one.pid}`)
  for (const one of [frozen, client]) expect((await heardBy(one)).gaps).toContain('reconnected')
})
