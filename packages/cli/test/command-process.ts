/** Runs `conclave` as a process, with stdout and stderr apart. */
import { spawn, type ChildProcess } from 'node:child_process'
import { onTestFinished } from 'vitest'
import { bundled } from '../../../test/support/processes/one-file.ts'

const main = await bundled('packages/cli/src/main.ts')

export interface Ended {
  readonly code: number | null
  readonly out: string
  readonly notes: string
}

export interface CommandProcess {
  readonly child: ChildProcess
  readonly ended: Promise<Ended>
}

/** Returns the arguments with which Node runs the command. */
export function commandLine(args: readonly string[]): readonly string[] {
  return [main, ...args]
}

/** Starts the command, without a terminal. `onOutput` gets stdout so far, after each part. */
export function startCommand(
  args: readonly string[],
  { input, onOutput }: { readonly input?: string; readonly onOutput?: (out: string) => void } = {},
): CommandProcess {
  const child = spawn(process.execPath, commandLine(args), { detached: true })
  onTestFinished(() => void child.kill('SIGKILL'))
  const texts = { out: '', notes: '' }
  child.stdout.on('data', (chunk: Buffer) => {
    texts.out += chunk.toString()
    onOutput?.(texts.out)
  })
  child.stderr.on('data', (chunk: Buffer) => {
    texts.notes += chunk.toString()
  })
  child.stdin.end(input)
  const ended = new Promise<Ended>((resolve) => {
    child.once('close', (code) => resolve({ code, ...texts }))
  })
  return { child, ended }
}
