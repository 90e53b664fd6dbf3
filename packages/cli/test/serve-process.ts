/** Runs `conclave serve` as a process, reads its log and sends it signals. */
import { spawn, type ChildProcess, type SpawnOptions } from 'node:child_process'
import { connect } from 'node:net'

export class ServeProcess {
  /** Everything that the process has printed. */
  text = ''
  /** The exit code or the signal that ended it. Resolves when its output is complete. */
  readonly ended: Promise<number | string>
  readonly #child: ChildProcess
  readonly #isGroup: boolean

  /** With `detached`, signals go to all processes that it starts, as those of a terminal do. */
  constructor(program: string, args: readonly string[], options: SpawnOptions) {
    this.#isGroup = options.detached === true
    this.#child = spawn(program, args, { ...options, stdio: ['ignore', 'pipe', 'pipe'] })
    const note = (chunk: Buffer): void => {
      this.text += chunk.toString()
    }
    this.#child.stdout?.on('data', note)
    this.#child.stderr?.on('data', note)
    this.ended = new Promise((resolve) => {
      this.#child.once('close', (code, signal) => resolve(code ?? signal ?? 'nothing'))
    })
  }

  signal(signal: NodeJS.Signals): void {
    const { pid } = this.#child
    if (this.#isGroup && pid !== undefined) process.kill(-pid, signal)
    else this.#child.kill(signal)
  }

  /** Stops reading its output, as a log collector does that ends. */
  hangUp(): void {
    this.#child.stdout?.destroy()
    this.#child.stderr?.destroy()
  }

  /** The port for clients, from the log. */
  get port(): number {
    return Number(/serves clients at \S+:(\d+)/.exec(this.text)?.[1] ?? 0)
  }

  /** The latest role in the log. */
  get role(): string {
    return (
      /.* info (leader|follower|observer|looking), epoch \d+\n/s.exec(this.text)?.[1] ?? 'looking'
    )
  }
}

/** Sends a four-letter word. Returns the answer, or an empty text if nothing listens at the port. */
export async function word(port: number, letters: string): Promise<string> {
  const socket = connect(port, '127.0.0.1')
  socket.end(letters)
  const chunks: Buffer[] = []
  try {
    for await (const chunk of socket) chunks.push(chunk as Buffer)
  } catch {
    return ''
  }
  return Buffer.concat(chunks).toString()
}

export { freePorts } from '../../../test/processes/free-ports.ts'
