/** What PostgreSQL and PgBouncer have in common: a temporary folder, a user other than root, and a process that ends with the test. */
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { chownSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { until } from '../processes/waiting.ts'

export class ServerProcess {
  readonly folder = mkdtempSync(join(tmpdir(), 'conclave-postgres-'))
  /** Options for `spawn`. Both servers refuse to run as root, so root runs them as the user that Debian's package creates. */
  readonly context = {
    cwd: this.folder,
    ...(process.getuid?.() === 0 && { uid: idOfUser('-u'), gid: idOfUser('-g') }),
  }
  #stop: ((signal: NodeJS.Signals) => Promise<void>) | undefined

  constructor() {
    this.#own(this.folder)
  }

  /** Writes a file that only the server can read, and returns its path. */
  write(name: string, content: string | Uint8Array): string {
    const path = join(this.folder, name)
    writeFileSync(path, content, { mode: 0o600 })
    this.#own(path)
    return path
  }

  /** Resolves once `answers` returns true. */
  async start(
    program: string,
    args: readonly string[],
    answers: () => Promise<boolean>,
  ): Promise<void> {
    const child = spawn(program, args, { ...this.context, stdio: 'ignore' })
    await once(child, 'spawn')
    const ended = new Promise((resolve) => child.once('exit', resolve))
    const kill = (): boolean => child.kill('SIGQUIT')
    process.once('exit', kill)
    this.#stop = async (signal) => {
      process.off('exit', kill)
      child.kill(signal)
      await ended
    }
    await until(`${program} answers`, answers, 30_000)
  }

  async stop(signal: NodeJS.Signals): Promise<void> {
    await this.#stop?.(signal)
  }

  /** Ends the process at once, and deletes the folder. */
  async close(): Promise<void> {
    await this.stop('SIGQUIT')
    rmSync(this.folder, { recursive: true, force: true })
  }

  #own(path: string): void {
    const { uid, gid } = this.context
    if (uid !== undefined && gid !== undefined) chownSync(path, uid, gid)
  }
}

function idOfUser(option: string): number {
  return Number(execFileSync('id', [option, 'postgres']))
}
