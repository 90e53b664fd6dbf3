/** Records a life: runs its processes one after the other under strace, and reads the reports. */
import { spawnSync } from 'node:child_process'
import { mkdirSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { asOneFile } from '../../support/processes/one-file.ts'
import { lives } from './lives.ts'
import type { Recording } from './operations.ts'
import { Recorder } from './recorder.ts'
import { parseReport, tracedCalls } from './strace.ts'

const program = fileURLToPath(await asOneFile('test/system/crash-states/lived.ts'))

/** The peer's directory within the recorded one. The store has to create its parent, too. */
export const peerPath = 'peer/data'

/**
 * Returns how to start a process of a life. With one thread in libuv's pool its calls have an
 * order; strace cannot see the writes of io_uring.
 */
export function lived(
  life: string,
  number: number,
  dir: string,
  facts: string,
): { readonly args: readonly string[]; readonly env: NodeJS.ProcessEnv } {
  return {
    args: [process.execPath, ...process.execArgv, program, life, String(number), dir, facts],
    env: { ...process.env, UV_THREADPOOL_SIZE: '1', UV_USE_IO_URING: '0' },
  }
}

/** Runs the life below `scratch` and returns all its operations. */
export function record(name: string, scratch: string): Recording {
  const directory = join(scratch, `${name}-disk`)
  const facts = join(scratch, `${name}-facts`)
  const report = join(scratch, `${name}-report`)
  mkdirSync(directory)
  const recorder = new Recorder(directory, facts)
  for (const number of (lives[name] ?? []).keys()) {
    const traced = ['-f', '-xx', '-s', '200000000', '--seccomp-bpf', '-o', report]
    // Node 26 sets up a ring for epoll despite the variable. Without one, no write can pass unseen.
    traced.push('-e', 'inject=io_uring_setup:error=ENOSYS')
    const { args, env } = lived(name, number, join(directory, peerPath), facts)
    const { status, signal, stderr, error } = spawnSync(
      'strace',
      [...traced, '-e', `trace=${tracedCalls}`, ...args],
      { env, encoding: 'utf8' },
    )
    if (error !== undefined) throw new Error('strace is needed', { cause: error })
    if (status !== 0 && signal !== 'SIGKILL' && status !== 137) {
      throw new Error(`process ${number} of life ${name} failed: ${stderr}`)
    }
    recorder.take(parseReport(readFileSync(report, 'latin1')))
  }
  rmSync(directory, { recursive: true })
  return recorder.recording(name)
}
