/** Starts, stalls, kills and ends the processes of the workers. */
import { fork, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { asOneFile } from '../../test/support/processes/one-file.ts'
import type { WorkerOptions } from './worker.ts'

/** From the sources, each start would take seconds on a busy machine. */
const program = await asOneFile('examples/streams/worker.ts')
/** The time that a worker has to end, before it is killed. */
const endingMs = 6_000

export class Launcher {
  readonly #children = new Map<number, ChildProcess>()
  readonly #say: (line: string) => void
  readonly #onLost: (error: Error) => void

  /** `onLost` is called if a process ends by itself. */
  constructor(say: (line: string) => void, onLost: (error: Error) => void) {
    this.#say = say
    this.#onLost = onLost
  }

  start(options: WorkerOptions): void {
    const { id } = options
    // Each run of the demo is meant to begin without data.
    const execArgv = [...process.execArgv, '--disable-warning=CONCLAVE_BOOTSTRAP']
    const child = fork(program, [JSON.stringify(options)], { execArgv })
    this.#children.set(id, child)
    child.on('message', (line) => {
      if (typeof line === 'string') this.#say(`worker ${id} ${line}`)
    })
    child.once('exit', (code) => {
      if (this.#children.get(id) === child) {
        this.#onLost(new Error(`worker ${id} ended with exit code ${String(code)}`))
      }
    })
  }

  /** Blocks the event loop of a worker. */
  stall(id: number, forMs: number): void {
    this.#children.get(id)?.send(forMs)
  }

  /** Ends a process with `kill -9`. */
  async kill(id: number): Promise<void> {
    await this.#end(id, (child) => child.kill('SIGKILL'))
  }

  /** Lets a process close its peer and end. */
  async close(id: number): Promise<void> {
    await this.#end(id, (child) => {
      if (child.connected) child.disconnect()
      setTimeout(() => child.kill('SIGKILL'), endingMs).unref()
    })
  }

  /** Ends all processes. */
  async end(): Promise<void> {
    await Promise.all([...this.#children.keys()].map((id) => this.close(id)))
  }

  async #end(id: number, end: (child: ChildProcess) => void): Promise<void> {
    const child = this.#children.get(id)
    this.#children.delete(id)
    if (child === undefined || child.exitCode !== null || child.signalCode !== null) return
    const gone = once(child, 'exit')
    end(child)
    await gone
  }
}
