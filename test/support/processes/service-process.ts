/**
 * Runs a program for a test or a bench: sends it requests and signals, reads its output, and kills it. It never outlives
 * this process, even after an error or `process.exit` in a signal's handler. ipc.ts is the other end.
 */
import { spawn, type ChildProcess, type StdioOptions } from 'node:child_process'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import type { ToParent, ToService } from './ipc.ts'

const channels = {
  /** Requests and notices, with ipc.ts at the other end. The program prints to our output. */
  ipc: ['ignore', 'inherit', 'inherit', 'ipc'],
  /** One request at a time: a line of JSON on its input for one on its output. */
  lines: ['pipe', 'pipe', 'inherit'],
  /** No requests. Its output is collected in `text`. */
  text: ['ignore', 'pipe', 'pipe'],
  none: 'ignore',
} satisfies Record<string, StdioOptions>

export interface Launch {
  /** The program and its arguments. A wrapper such as `ip netns exec` must replace itself, so that signals arrive. */
  readonly command: readonly string[]
  /** Default: `ipc`. */
  readonly channel?: keyof typeof channels
  /** The whole environment. Default: ours. */
  readonly env?: NodeJS.ProcessEnv
  readonly cwd?: string
  /** Whether signals go to all processes that it starts, as those of a terminal do. */
  readonly isGroup?: boolean
  /** The default deadline of a request, or `Infinity`. Default: 60 s. */
  readonly deadlineMs?: number
  readonly onNotice?: (notice: never) => void
  /** Called when the process has ended. `isKilled` is true after `kill()`. */
  readonly onExit?: (how: number | string, isKilled: boolean) => void
}

interface Waiting {
  resolve(value: unknown): void
  reject(why: Error): void
}

const running = new Set<ChildProcess>()
process.once('exit', () => {
  for (const child of running) child.kill('SIGKILL')
})

/** Returns the command that runs a bundled program with the options of this Node. */
export function nodeCommand(file: URL, ...args: readonly string[]): string[] {
  return [process.execPath, ...process.execArgv, fileURLToPath(file), ...args]
}

export class ServiceProcess<Request = never> {
  /** Everything that the process has printed, with the channel `text`. */
  text = ''
  /** The exit code or the signal that ended it. Resolves when its output is complete. */
  readonly ended: Promise<number | string>
  readonly #child: ChildProcess
  readonly #launch: Launch
  readonly #waiting = new Map<number, Waiting>()
  #lastNumber = 0
  #onNotice: (() => void) | undefined
  #isKilled = false

  constructor(launch: Launch) {
    const { command, channel = 'ipc', env, cwd, isGroup } = launch
    const [program = '', ...args] = command
    const stdio = channels[channel]
    // Unlike JSON, this serialization keeps the NaN of a figure.
    const child = spawn(program, args, {
      stdio,
      env,
      cwd,
      detached: isGroup,
      serialization: 'advanced',
    })
    this.#child = child
    this.#launch = launch
    running.add(child)
    child.on('message', (message) => this.#onMessage(message as ToParent))
    if (channel === 'lines') {
      // `ended` reports why the process does not read.
      child.stdin?.on('error', () => undefined)
      createInterface(child.stdout!).on('line', (line) => {
        this.#onMessage({ type: 'answer', number: this.#lastNumber, value: JSON.parse(line) })
      })
    } else {
      for (const output of [child.stdout, child.stderr]) {
        output?.setEncoding('utf8').on('data', (text: string) => (this.text += text))
      }
    }
    this.ended = new Promise((resolve) => {
      const end = (how: number | string): void => {
        if (!running.delete(child)) return
        resolve(how)
        const why = new Error(`the process ended before it answered: ${how}`)
        for (const waiting of this.#waiting.values()) waiting.reject(why)
        launch.onExit?.(how, this.#isKilled)
      }
      child.on('error', (error) => end(error.message))
      child.once('close', (code, signal) => end(code ?? String(signal)))
    })
  }

  get isUp(): boolean {
    return running.has(this.#child)
  }

  get pid(): number {
    return this.#child.pid ?? 0
  }

  /** Resolves with the answer. Rejects if the program throws, if the process ends, or after the deadline. */
  ask<Answer>(request: Request, deadlineMs = this.#launch.deadlineMs ?? 60_000): Promise<Answer> {
    const number = ++this.#lastNumber
    let late: NodeJS.Timeout | undefined
    return new Promise<Answer>((resolve, reject) => {
      const fail = (why: string): void => reject(new Error(`${why}: ${JSON.stringify(request)}`))
      if (!this.isUp) return fail('the process has ended, and cannot answer')
      if (deadlineMs < Infinity) {
        late = setTimeout(fail, deadlineMs, `no answer in ${deadlineMs / 1_000} s`)
      }
      this.#waiting.set(number, { resolve, reject })
      if (this.#launch.channel === 'lines') this.#child.stdin?.write(`${JSON.stringify(request)}\n`)
      else this.#child.send({ number, request } satisfies ToService<Request>, () => undefined)
    }).finally(() => {
      clearTimeout(late)
      this.#waiting.delete(number)
    })
  }

  /** Resolves with the next notice. Rejects if the process ends before it. */
  nextNotice(): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#onNotice = resolve
      void this.ended.then((how) => reject(new Error(`the process has ended: ${how}`)))
    })
  }

  signal(signal: NodeJS.Signals): void {
    if (!this.isUp) return
    if (this.#launch.isGroup === true && this.pid > 0) process.kill(-this.pid, signal)
    else this.#child.kill(signal)
  }

  /** Sends SIGKILL before it returns. Resolves when the process has ended. */
  async kill(): Promise<void> {
    this.#isKilled = true
    this.signal('SIGKILL')
    await this.ended
  }

  /** Stops reading its output, as a log collector does that ends. */
  hangUp(): void {
    this.#child.stdout?.destroy()
    this.#child.stderr?.destroy()
  }

  #onMessage(message: ToParent): void {
    if (message.type === 'notice') {
      this.#launch.onNotice?.(message.notice as never)
      this.#onNotice?.()
    } else if (message.type === 'answer') this.#waiting.get(message.number)?.resolve(message.value)
    else this.#waiting.get(message.number)?.reject(new Error(message.message))
  }
}
