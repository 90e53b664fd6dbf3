/**
 * Several reader processes that work at the same time. If one hangs or dies, that is reported, and
 * it is replaced.
 */
import { fork, type ChildProcess } from 'node:child_process'
import type { Found } from './facts.ts'
import { asOneFile } from '../../support/processes/one-file.ts'
import { bytesOfContent, type Image } from './operations.ts'

const program = await asOneFile('test/system/crash-states/reader.ts')
/** Much longer than a small store needs to open, even on a busy machine. Counted, so that it stops with the machine. */
const patienceSeconds = 30

export class Readers {
  readonly #scratch: string
  readonly #idle: ChildProcess[] = []
  readonly #waiting: ((reader: ChildProcess) => void)[] = []
  readonly #started: ChildProcess[] = []

  constructor(count: number, scratch: string) {
    this.#scratch = scratch
    for (let index = 0; index < count; index += 1) this.#idle.push(this.#start())
  }

  #start(): ChildProcess {
    const reader = fork(program, [this.#scratch], { serialization: 'advanced' })
    this.#started.push(reader)
    return reader
  }

  /** Opens the image as a restart would. `path` is the peer's directory in it. */
  async read(image: Image, path: string): Promise<Found> {
    const reader = this.#idle.pop() ?? (await this.#nextIdle())
    const found = await answerOf(reader, image, path)
    // A killed one is connected until its end is noticed.
    const next = reader.connected && !reader.killed ? reader : this.#start()
    const waiting = this.#waiting.shift()
    if (waiting === undefined) this.#idle.push(next)
    else waiting(next)
    return found
  }

  #nextIdle(): Promise<ChildProcess> {
    return new Promise((resolve) => {
      this.#waiting.push(resolve)
    })
  }

  close(): void {
    for (const reader of this.#started) reader.kill()
  }
}

function answerOf(reader: ChildProcess, image: Image, path: string): Promise<Found> {
  return new Promise((resolve) => {
    const end = (found: Found): void => {
      clearInterval(timer)
      reader.off('message', onMessage)
      reader.off('exit', onExit)
      resolve(found)
    }
    const onMessage = (found: unknown): void => end(found as Found)
    const onExit = (code: number | null, signal: string | null): void =>
      end({ type: 'broken', message: `the process ended: ${String(signal ?? code)}` })
    let seconds = 0
    const timer = setInterval(() => {
      seconds += 1
      if (seconds < patienceSeconds) return
      reader.kill('SIGKILL')
      end({ type: 'broken', message: `no answer within ${patienceSeconds} s` })
    }, 1_000)
    reader.on('message', onMessage)
    reader.on('exit', onExit)
    const files = [...image].map(([name, content]): [string, Buffer | null] => [
      name,
      content === null ? null : bytesOfContent(content),
    ])
    reader.send({ files: new Map(files), path })
  })
}
