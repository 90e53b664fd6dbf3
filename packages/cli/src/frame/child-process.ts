/** Runs the child process of `conclave watch PATH -- PROGRAM`. It inherits stdout and stderr. */
import { spawn, type ChildProcess } from 'node:child_process'
import { constants } from 'node:os'
import { setTimeout } from 'node:timers/promises'
import { UsageError } from '../configuration/usage.ts'

export interface ChildOptions {
  readonly program: readonly string[]
  /** Added to the environment. */
  readonly environment: Readonly<Record<string, string>>
  /** Written to stdin. */
  readonly input: Uint8Array
  /** Ends the program when it aborts: first with SIGTERM, and after `killAfterMs` with SIGKILL. */
  readonly signal: AbortSignal
  readonly killAfterMs: number
}

/** Runs the program and returns its exit code, or 128 plus the signal number if it was killed. */
export async function runChild(options: ChildOptions): Promise<number> {
  const { program, environment, input, signal, killAfterMs } = options
  signal.throwIfAborted()
  const [name = '', ...args] = program
  const child = spawn(name, args, {
    stdio: ['pipe', 'inherit', 'inherit'],
    env: { ...process.env, ...environment },
  })
  const over = new AbortController()
  const end = (): void => {
    child.kill('SIGTERM')
    setTimeout(killAfterMs, undefined, { signal: over.signal }).then(
      () => child.kill('SIGKILL'),
      () => undefined,
    )
  }
  signal.addEventListener('abort', end, { once: true })
  // A program need not read its input.
  child.stdin.on('error', () => undefined)
  child.stdin.end(input)
  try {
    return await endOf(child, name)
  } finally {
    over.abort()
    signal.removeEventListener('abort', end)
  }
}

/** Waits for the end of a process, and returns its exit code. Rejects with a `UsageError` if it cannot start. */
export function endOf(child: ChildProcess, name: string): Promise<number> {
  return new Promise((resolve, reject: (error: Error) => void) => {
    child.once('error', (error) => reject(new UsageError(`cannot run ${name}: ${error.message}`)))
    child.once('exit', (code, by) => {
      resolve(code ?? 128 + (by === null ? 0 : constants.signals[by]))
    })
  })
}
