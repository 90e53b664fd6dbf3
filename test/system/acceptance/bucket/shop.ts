/** Three real replicas with a bucket. Each start has new directories and ports. */
import { fork, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { freePorts } from '../../../support/processes/free-ports.ts'
import { bundled } from '../../../support/processes/one-file.ts'
import { nowMs, until } from '../../../support/processes/waiting.ts'
import type { Report } from './replica.ts'
import { Server } from '../harness/storage/server.ts'

type Environment = Readonly<Record<string, string | undefined>>

const script = 'test/system/acceptance/bucket/replica.ts'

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

  async start(env: Environment = {}): Promise<void> {
    const [program, ports] = [await bundled(script), await freePorts(3)]
    Object.assign(this, { counts: [], failures: [], statuses: [], output: '' })
    for (const port of ports) this.#fork(program, port, env)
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

  #fork(program: string, port: number, env: Environment): void {
    const own = {
      DIR: mkdtempSync(join(this.#folder, 'data-')),
      PORT: String(port),
      ENSEMBLE: this.server.urlOf('shop'),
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
  }
}
