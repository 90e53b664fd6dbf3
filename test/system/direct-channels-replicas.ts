/** Starts the processes of direct-channels-process.ts for a test, and ends them after it. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import type { Status } from 'conclave'
import { expect, onTestFinished } from 'vitest'
import { freePorts } from '../support/processes/free-ports.ts'
import { bundled } from '../support/processes/one-file.ts'
import { ServiceProcess } from '../support/processes/service-process.ts'
import { until } from '../support/processes/waiting.ts'
import type { Request } from './direct-channels-process.ts'

export type Process = ServiceProcess<Request>
interface Heard {
  readonly count: number
  readonly last: unknown
  readonly gaps: readonly string[]
}

const program = 'test/system/direct-channels-process.ts'
const secret = 'the secret of this test'

export function newFolder(): string {
  const folder = mkdtempSync(`${tmpdir()}/conclave-`)
  onTestFinished(() => rmSync(folder, { recursive: true, force: true, maxRetries: 3 }))
  return folder
}

export async function start(options: object): Promise<Process> {
  const all = JSON.stringify({ dir: newFolder(), secret, ...options })
  const command = [process.execPath, await bundled(program), all]
  const started = new ServiceProcess<Request>({ command, deadlineMs: 200_000 })
  onTestFinished(() => started.kill())
  await started.nextNotice()
  return started
}

/** Starts replicas that find each other by their addresses, or by a folder as their bucket. */
export async function startReplicas(count: number, bucket?: string) {
  const ports = await freePorts(count)
  const ensemble = bucket ?? `${ports.map((port) => `127.0.0.1:${port}`).join()}?volumes=true`
  const replicas = await Promise.all(
    ports.map((port) => start({ ensemble, listen: { host: '127.0.0.1', port } })),
  )
  await until('all replicas know each other', async () => {
    const statuses = await Promise.all(replicas.map(statusOf))
    return statuses.every(({ ready, members }) => ready && members.length === count)
  })
  return { replicas, ports, ensemble }
}

export const statusOf = (one: Process): Promise<Status> => one.ask(['status'])
export const heardBy = (one: Process): Promise<Heard> => one.ask(['heard'])

export async function expectToHear(
  listener: Process,
  publisher: Process,
  text: string,
): Promise<void> {
  await publisher.ask(['publish', text])
  await expect.poll(async () => (await heardBy(listener)).last).toBe(text)
}
