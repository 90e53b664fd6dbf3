/**
 * A backlog that outgrows the memory, in containers of 512 MiB. While a client adds to its tail, the replicas are replaced, both are
 * killed, and the database fails over to a synchronous standby. They are killed again while it drains. Every job must run.
 */
import assert from 'node:assert/strict'
import { mkdtempSync, readFileSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, relative } from 'node:path'
import type { QueueCounts } from 'conclave/recipes'
import { Container, newVolume } from '../../../support/containers.ts'
import { startPostgres, type PostgresServer } from '../../../support/postgres/postgres-server.ts'
import { freePorts } from '../../../support/processes/free-ports.ts'
import { nowMs, sleep, until } from '../../../support/processes/waiting.ts'
import { root } from '../../../support/source-files.ts'
import { seconds } from '../harness/history.ts'
import { withBuiltPackage } from '../harness/fleet.ts'
import type { ProgramOf, Say } from '../harness/runner.ts'
import type { Request } from './backlog-replica.ts'

export interface BacklogExtent {
  /** Five eighths of them must not fit into the default `maxBytes`. */
  readonly backlog: { readonly jobCount: number; readonly jobBytes: number }
}

interface Pod {
  readonly container: Container
  readonly port: number
}

/** Outlasts the takeover after a failover. */
const deadlineMs = 900_000
/** Each kill repeats at most the jobs that the workers have claimed. */
const maxRepeatCount = 2_000

class Service {
  replicas: Pod[] = []
  peakMib = 0
  readonly #running = new Set<Pod>()
  readonly #folder = mkdtempSync(join(tmpdir(), 'conclave-backlog-'))
  readonly #journal = newVolume(this.#folder)
  readonly #program = withBuiltPackage('test/system/acceptance/queue/backlog-replica.ts')
  readonly #url: string

  constructor(servers: readonly PostgresServer[]) {
    const hosts = servers.map(({ port }) => `127.0.0.1:${port}`).join()
    this.#url = `postgres://postgres@${hosts}/postgres`
  }

  get runCount(): number {
    return statSync(join(this.#journal, 'runs')).size / Uint32Array.BYTES_PER_ELEMENT
  }

  /** The numbers of the jobs that have run. */
  get runs(): Uint32Array {
    return new Uint32Array(Uint8Array.from(readFileSync(join(this.#journal, 'runs'))).buffer)
  }

  /** Resolves once the process has joined. */
  async start(role: 'replica' | 'client'): Promise<Pod> {
    const [port = 0, peerPort = 0] = await freePorts(2)
    const env =
      role === 'client'
        ? { ENSEMBLE: this.#url, CLIENT: 'true' }
        : { ENSEMBLE: `${this.#url}?conclave.address=127.0.0.1:${peerPort}` }
    const container = new Container({
      project: root,
      args: ['node', relative(root, this.#program)],
      env: { ...env, SECRET: 'a'.repeat(64), HTTP_PORT: String(port) },
      volumes: { '/data': newVolume(this.#folder), '/journal': this.#journal },
      memoryBytes: 512 * 2 ** 20,
    })
    const pod = { container, port }
    this.#running.add(pod)
    if (role === 'replica') this.replicas.push(pod)
    await this.until('a process joins', () => ask(pod, 'peak').then(() => true))
    return pod
  }

  async stop(pods: readonly Pod[], signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    for (const pod of pods) this.peakMib = Math.max(this.peakMib, await ask<number>(pod, 'peak'))
    for (const pod of pods) this.#running.delete(pod)
    this.replicas = this.replicas.filter((pod) => !pods.includes(pod))
    await Promise.all(pods.map(({ container }) => container.stop(signal)))
  }

  /** Replaces the oldest replica. Returns the time in which the new one has joined. */
  async replaceOne(): Promise<number> {
    const beganMs = nowMs()
    await this.start('replica')
    const joinMs = nowMs() - beganMs
    await this.stop(this.replicas.slice(0, 1), 'SIGTERM')
    return joinMs
  }

  async killBoth(): Promise<void> {
    await this.stop(this.replicas, 'SIGKILL')
    await Promise.all([this.start('replica'), this.start('replica')])
  }

  /** A check that rejects does not hold. Throws if a process ends by itself, as for lack of memory. */
  until(what: string, holds: () => Promise<boolean> | boolean): Promise<void> {
    const check = async (): Promise<boolean> => {
      const ends = this.#running.values().map(({ container }) => container.ended)
      const code = await Promise.race([...ends, sleep(250)])
      assert.equal(code, undefined, `a process has ended with ${String(code)} before ${what}`)
      return Promise.try(holds).catch(() => false)
    }
    return until(what, check, deadlineMs)
  }

  /** Kills all processes, and returns what they have printed. */
  async end(): Promise<string> {
    const containers = Array.from(this.#running, ({ container }) => container)
    await Promise.all(containers.map((one) => one.stop('SIGKILL')))
    rmSync(this.#folder, { recursive: true, force: true })
    return containers.map(({ text }) => text).join('\n')
  }
}

async function ask<Answer>({ port }: Pod, request: Request): Promise<Answer> {
  const [body, signal] = [JSON.stringify(request), AbortSignal.timeout(60_000)]
  const response = await fetch(`http://127.0.0.1:${port}`, { method: 'POST', body, signal })
  if (!response.ok) throw new Error(await response.text())
  return (await response.json()) as Answer
}

async function fillAndDrain(
  service: Service,
  failOver: () => Promise<void>,
  { jobCount, jobBytes }: BacklogExtent['backlog'],
  say: Say,
): Promise<void> {
  await Promise.all([service.start('replica'), service.start('replica')])
  const client = await service.start('client')
  const counts = (): Promise<QueueCounts> => ask(client, 'counts')
  await ask(client, 'pause')
  const emptyJoinMs = await service.replaceOne()

  let from = 0
  const whileAdding = async (eighths: number, what: string, fault?: () => Promise<unknown>) => {
    const [count, beganMs] = [(eighths * jobCount) / 8, nowMs()]
    await ask(client, { from, count, jobBytes })
    from += count
    await fault?.()
    await service.until('the adds end', async () => (await ask(client, 'added')) === from)
    await service.until(`${from} jobs wait`, async () => (await counts()).waiting === from)
    say(`${from} jobs wait, after ${what} in ${seconds(nowMs() - beganMs)}`)
  }
  await whileAdding(5, 'adds in bulk and singly')
  const earlyJoinMs = await service.replaceOne()
  await whileAdding(1, 'a rollout', () => service.replaceOne().then(() => service.replaceOne()))
  await whileAdding(1, 'a kill of both replicas', () => service.killBoth())
  await whileAdding(1, 'a failover', failOver)
  const lateJoinMs = await service.replaceOne()
  const joins = [emptyJoinMs, earlyJoinMs, lateJoinMs].map(seconds).join(', ')
  say(`a replica joins beside none, five eighths and all of the jobs in ${joins}`)
  // It loads the jobs that are in memory, and their number is the same both times.
  assert(lateJoinMs < 2 * earlyJoinMs + 10_000, 'the tail delays a new replica')

  await ask(client, 'resume')
  await service.until('a third has run', () => service.runCount >= jobCount / 3)
  await service.killBoth()
  await service.until('all jobs have run', () => service.runCount >= jobCount)
  await service.until('the queue is empty', async () => {
    const { waiting, delayed, running } = await counts()
    return waiting + delayed + running === 0
  })
  await service.stop(service.replicas, 'SIGTERM')
  const { runs } = service
  assert.equal(new Set(runs).size, jobCount, 'acknowledged jobs have not run')
  say(
    `each job has run, with ${runs.length - jobCount} repeats. The peak of a replica was ${service.peakMib} MiB`,
  )
  assert(runs.length - jobCount <= maxRepeatCount, 'too many jobs were repeated')
}

export const backlog: ProgramOf<BacklogExtent> = async (extent, say) => {
  await using servers = new AsyncDisposableStack()
  const primary = servers.adopt(await startPostgres(), (one) => one.close())
  const standby = servers.adopt(await startPostgres({ standbyOf: primary }), (one) => one.close())
  await primary.query("ALTER SYSTEM SET synchronous_standby_names = '*'")
  await primary.query('SELECT pg_reload_conf()')
  const failOver = async (): Promise<void> => {
    await primary.stop('SIGQUIT')
    await standby.query('SELECT pg_promote()')
  }
  const service = new Service([primary, standby])
  try {
    await fillAndDrain(service, failOver, extent.backlog, say)
  } catch (cause) {
    throw new Error(`${String(cause)}\n${await service.end()}`, { cause })
  }
  await service.end()
}
