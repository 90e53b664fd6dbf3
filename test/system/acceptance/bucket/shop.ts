/** Three real replicas with a bucket. Each start has new directories and ports. */
import assert from 'node:assert/strict'
import { fork, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { freePorts } from '../../../support/processes/free-ports.ts'
import { bundled } from '../../../support/processes/one-file.ts'
import { nowMs, until } from '../../../support/processes/waiting.ts'
import { releasedProgram } from '../released-program.ts'
import type { Report } from './replica.ts'
import { Server } from '../harness/storage/server.ts'

type Environment = Readonly<Record<string, string | undefined>>
type Version = keyof typeof settings

const script = 'test/system/acceptance/bucket/replica.ts'
/** The last release runs without the option `backup`. */
const settings = { current: {}, released: { BACKUP: undefined } }

const programOf = (version: Version): Promise<string | URL> =>
  version === 'current' ? bundled(script) : releasedProgram(script)
const isRunning = ({ exitCode, signalCode }: ChildProcess): boolean =>
  exitCode === null && signalCode === null
const isReady = (status: Report | undefined): boolean =>
  status !== undefined && status.waitsFor === undefined

export class Shop {
  readonly server: Server
  /** What the replicas of the last start have acknowledged, failed, reported and printed. */
  counts: { readonly count: number; readonly atMs: number }[] = []
  failures: string[] = []
  statuses: Report[] = []
  output = ''
  readonly #folder: string
  readonly #children: ChildProcess[] = []
  #ports: readonly number[] = []

  constructor(folder: string, server: Server) {
    this.#folder = folder
    this.server = server
  }

  /** Runs `work` with a new server, and ends all processes afterwards. */
  static async run(work: (shop: Shop) => Promise<void>): Promise<void> {
    const folder = mkdtempSync(join(tmpdir(), 'conclave-bucket-'))
    const shop = new Shop(folder, await Server.start(folder))
    try {
      await work(shop)
    } catch (cause) {
      throw new Error(`${String(cause)}\n${JSON.stringify(shop.statuses)}\n${shop.output}`, {
        cause,
      })
    } finally {
      await shop.stop('SIGKILL')
      shop.server.stop()
      rmSync(folder, { recursive: true, force: true, maxRetries: 5 })
    }
  }

  get highestCount(): number {
    return Math.max(...this.counts.map(({ count }) => count))
  }

  async start(env: Environment = {}, version: Version = 'current'): Promise<void> {
    const program = await programOf(version)
    this.#list(await freePorts(3))
    Object.assign(this, { counts: [], failures: [], statuses: [], output: '' })
    for (const port of this.#ports) this.#fork(program, port, { ...settings[version], ...env })
  }

  /** Replaces the replicas one at a time, as a Deployment does: an old one stops when a new one is ready. */
  async roll(version: Version): Promise<void> {
    const program = await programOf(version)
    for (const old of this.#children.filter(isRunning)) {
      const [port = 0] = await freePorts(1)
      this.#list([...this.#ports, port])
      const index = this.#fork(program, port, settings[version])
      await until('the new replica is ready', () => isReady(this.statuses[index]))
      old.kill('SIGTERM')
      assert.deepEqual(await once(old, 'close'), [0, null])
      this.#list(this.#ports.slice(1))
      const { length } = this.counts
      await until('the replicas write', () => this.counts.length > length + 50)
    }
  }

  /** Waits until the replicas have written for a while, and the backup has data. Returns the value that they have found. */
  async serving(): Promise<number> {
    const areReady = (): boolean => this.statuses.filter(isReady).length === 3
    await until('all replicas write', () => this.counts.length > 20 && areReady(), 180_000)
    return Math.min(...this.counts.map(({ count }) => count)) - 1
  }

  waitingFor(text: string): Promise<void> {
    return until(
      `a replica says ${text}`,
      () => this.statuses.some(({ waitsFor }) => waitsFor?.includes(text)),
      120_000,
    )
  }

  /** Returns the exit codes. */
  async stop(signal: NodeJS.Signals): Promise<unknown[]> {
    const running = this.#children.splice(0).filter(isRunning)
    const ends = running.map((child) => once(child, 'close'))
    for (const child of running) child.kill(signal)
    return (await Promise.all(ends)).map(([code]) => code as unknown)
  }

  /** Makes discovery return these ports. */
  #list(ports: readonly number[]): void {
    const file = join(this.#folder, 'dns')
    writeFileSync(`${file}.next`, ports.map((port) => `127.0.0.1:${port}`).join())
    renameSync(`${file}.next`, file)
    this.#ports = ports
  }

  /** Starts a replica, and returns the index of its status. */
  #fork(program: string | URL, port: number, env: Environment): number {
    const own = {
      DNS: join(this.#folder, 'dns'),
      DIR: mkdtempSync(join(this.#folder, 'data-')),
      PORT: String(port),
      BACKUP: this.server.urlOf('shop'),
    }
    const child = fork(program, {
      execArgv: [],
      stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
      env: { HOME: this.#folder, ...this.server.credentials, ...own, ...env },
    })
    const index = this.#children.push(child) - 1
    child.stderr?.on('data', (chunk: Buffer) => (this.output += chunk.toString()))
    child.on('message', ({ count, failure, ...status }: Report) => {
      if (count !== undefined) this.counts.push({ count, atMs: nowMs() })
      else if (failure === undefined) this.statuses[index] = status
      // A replica that closes rejects its calls.
      else if (!child.killed) this.failures.push(failure)
    })
    return index
  }
}
