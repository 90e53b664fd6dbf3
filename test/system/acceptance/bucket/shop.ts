/** Three real replicas with a bucket. Each start has new directories and ports. */
import { fork, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { freePorts } from '../../../support/processes/free-ports.ts'
import { bundled } from '../../../support/processes/one-file.ts'
import { nowMs, until } from '../../../support/processes/waiting.ts'
import type { Report } from './replica.ts'
import { credentials, Server } from './server.ts'

export class Shop {
  readonly server: Server
  /** What the replicas of the last start have acknowledged, failed, reported and printed. */
  counts: { readonly count: number; readonly atMs: number }[] = []
  failures: string[] = []
  statuses: Report[] = []
  output = ''
  readonly #folder: string
  #children: ChildProcess[] = []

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

  async start(env: Record<string, string | undefined> = {}): Promise<void> {
    const [program, ports] = [
      await bundled('test/system/acceptance/bucket/replica.ts'),
      await freePorts(3),
    ]
    const DNS = join(this.#folder, 'dns')
    writeFileSync(`${DNS}.next`, ports.map((port) => `127.0.0.1:${port}`).join())
    renameSync(`${DNS}.next`, DNS)
    Object.assign(this, { counts: [], failures: [], statuses: [], output: '' })
    this.#children = ports.map((port, index) => {
      const own = {
        DNS,
        DIR: mkdtempSync(join(this.#folder, 'data-')),
        PORT: String(port),
        BACKUP: this.server.urlOf('shop'),
      }
      const child = fork(program, {
        execArgv: [],
        stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
        env: { HOME: this.#folder, ...credentials, ...own, ...env },
      })
      child.stderr?.on('data', (chunk: Buffer) => (this.output += chunk.toString()))
      return child.on('message', (report: Report) => {
        if (report.count !== undefined) this.counts.push({ count: report.count, atMs: nowMs() })
        else if (report.failure !== undefined) this.failures.push(report.failure)
        else this.statuses[index] = report
      })
    })
  }

  /** Waits until the replicas have written for a while, and the backup has data. Returns the value that they have found. */
  async serving(): Promise<number> {
    const isReady = (): boolean =>
      this.statuses.filter(({ waitsFor }) => waitsFor === undefined).length === 3
    await until('all replicas write', () => this.counts.length > 20 && isReady(), 180_000)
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
    const running = this.#children
      .splice(0)
      .filter(({ exitCode, signalCode }) => exitCode === null && signalCode === null)
    const ends = running.map((child) => once(child, 'close'))
    for (const child of running) child.kill(signal)
    return (await Promise.all(ends)).map(([code]) => code as unknown)
  }
}
