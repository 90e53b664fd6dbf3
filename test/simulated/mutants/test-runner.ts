/** Runs the tests of one mutant after the other in a separate process (run-tests.ts). */
import { fork, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import { root } from './plant.ts'

/** A failed test, with the class and message of its first error. */
export interface FailedTest {
  readonly name: string
  readonly error: string
}

/** The results of a mutant's tests. */
export interface TestedMutant {
  readonly failed: readonly FailedTest[]
  readonly passed: number
}

const program = fileURLToPath(new URL('run-tests.ts', import.meta.url))
const maxTestMs = 900_000

export class TestRunner {
  #child: ChildProcess | null = null

  /**
   * Runs the tests of one mutant; only one at a time. Throws if the process ends or takes too long.
   * The next call then starts a new process.
   */
  async run(id: string): Promise<TestedMutant> {
    const child = (this.#child ??= start())
    child.send(id)
    const isDone = new AbortController()
    const signal = AbortSignal.any([isDone.signal, AbortSignal.timeout(maxTestMs)])
    try {
      const [tested] = (await Promise.race([
        once(child, 'message', { signal }),
        once(child, 'exit', { signal }).then(([code]) => {
          throw new Error(`the tests of ${id} ended with ${String(code)}`)
        }),
      ])) as [TestedMutant]
      return tested
    } catch (error) {
      this.close()
      throw error
    } finally {
      isDone.abort()
    }
  }

  close(): void {
    this.#child?.kill('SIGKILL')
    this.#child = null
  }
}

function start(): ChildProcess {
  return fork(program, { cwd: root, stdio: ['ignore', 'ignore', 'inherit', 'ipc'] })
}
