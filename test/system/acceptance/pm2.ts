/**
 * Eight processes of a service under PM2 share one peer. `pm2 reload` replaces them all, and `kill -9` ends the one that
 * has the peer, again and again while all of them write and read. No call may fail, and another process must have the
 * peer soon.
 */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { loadavg, tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { Project, run } from '../../package/install/project.ts'
import { installed } from '../../support/processes/installed.ts'
import { asOneFile } from '../../support/processes/one-file.ts'
import { nowMs, sleep, until } from '../../support/processes/waiting.ts'
import type { Line } from './process-of-pm2.ts'
import type { Program } from './programs.ts'

const version = 'pm2@7.0.4'
const instances = 8
/** The time from `kill -9` until another process has the peer. */
const maxTakeoverMs = 2_000

class Services {
  readonly #pm2: string
  readonly #scratch: string

  /** For `start`. */
  constructor(pm2: string, scratch: string) {
    this.#pm2 = pm2
    this.#scratch = scratch
  }

  /** Starts all processes, and waits until they work. */
  static async start(): Promise<Services> {
    const folder = await installed('pm2', version, (into) =>
      new Project(join(into, 'project')).install([version]),
    )
    const script = fileURLToPath(await asOneFile('test/system/acceptance/process-of-pm2.ts'))
    const scratch = mkdtempSync(join(tmpdir(), 'conclave-pm2-'))
    const services = new Services(join(folder, 'project/node_modules/.bin/pm2'), scratch)
    writeFileSync(join(scratch, 'report'), '')
    const app = {
      name: 'service',
      script,
      exec_mode: 'cluster',
      instances,
      wait_ready: true,
      listen_timeout: 20_000,
      kill_timeout: 10_000,
      env: { PM2_DIR: join(scratch, 'peer'), PM2_REPORT: join(scratch, 'report') },
    }
    const file = join(scratch, 'service.config.json')
    writeFileSync(file, JSON.stringify({ apps: [app] }))
    await services.run('start', file)
    return services
  }

  run(...args: readonly string[]): Promise<string> {
    const env = { PM2_HOME: join(this.#scratch, 'home'), PM2_DISABLE_VERSION_CHECK: 'true' }
    return run(this.#pm2, args, { cwd: this.#scratch, env })
  }

  /** What all processes have reported so far. */
  lines(): readonly Line[] {
    const text = readFileSync(join(this.#scratch, 'report'), 'utf8')
    return text
      .split('\n')
      .slice(0, -1)
      .map((line) => JSON.parse(line) as Line)
  }

  /** The process that has taken the peer last. */
  host(): Line {
    const found = this.lines().findLast((line) => line.type === 'hosts')
    if (found === undefined) throw new Error('no process has the peer')
    return found
  }

  async end(): Promise<void> {
    await this.run('kill')
    rmSync(this.#scratch, { recursive: true })
  }
}

/** Returns what has failed, except in processes that were killed. */
function failuresIn(lines: readonly Line[]): readonly string[] {
  return lines.flatMap((line) => {
    return line.type === 'failed' ? [`${line.what} (${line.outcome ?? 'wrong answer'})`] : []
  })
}

function longestCall(lines: readonly Line[]): number {
  return Math.max(0, ...lines.map((line) => (line.type === 'calls' ? line.longestMs : 0)))
}

export const pm2: Program = async ({ rounds, checksTime }, say) => {
  const reloads = Math.ceil(rounds / 4)
  const services = await Services.start()
  try {
    await sleep(2_000)
    const takeovers: number[] = []
    for (let round = 0; round < rounds; round += 1) {
      const before = services.lines().length
      const host = services.host()
      const killedMs = nowMs()
      process.kill(host.pid, 'SIGKILL')
      await until('another process has the peer', () => services.host().atMs > killedMs)
      takeovers.push(services.host().atMs - killedMs)
      // PM2 starts another process for it.
      const isReady = (line: Line): boolean => line.type === 'ready' && line.atMs > killedMs
      await until('all processes work', () => services.lines().some(isReady))
      await sleep(1_500)
      const longestMs = longestCall(services.lines().slice(before))
      say(
        `kill ${round + 1}: ${takeovers.at(-1)?.toFixed(0)} ms, longest call ${longestMs.toFixed(0)} ms`,
      )
    }
    for (let round = 0; round < reloads; round += 1) {
      const before = services.lines().length
      await services.run('reload', 'service')
      await sleep(1_500)
      const lines = services.lines().slice(before)
      const ended = lines.filter(({ type }) => type === 'ended').length
      const hosts = lines.filter(({ type }) => type === 'hosts').length
      const longestMs = longestCall(lines).toFixed(0)
      say(`reload ${round + 1}: ${ended} ended, ${hosts} new hosts, longest call ${longestMs} ms`)
      if (ended !== instances) throw new Error(`${ended} of ${instances} processes ended in order`)
    }
    const lines = services.lines()
    const failures = failuresIn(lines)
    const calls = lines.reduce((sum, line) => sum + (line.type === 'calls' ? line.count : 0), 0)
    say(`${calls} calls, ${failures.length} failed; load average ${loadavg()[0]?.toFixed(1)}`)
    if (failures.length > 0) throw new Error(failures.slice(0, 20).join('\n'))
    const worstMs = Math.max(...takeovers)
    if (checksTime && worstMs > maxTakeoverMs) throw new Error(`a takeover took ${worstMs} ms`)
  } finally {
    await services.end()
  }
}
