/**
 * Starts threads that run the program of thread/program.ts: for a peer, or for reading a large snapshot. A peer's
 * thread also starts the second kind, so the text of the program is in memory that all threads share.
 */
import { Worker } from 'node:worker_threads'
import { heapFlags, heapFlagsVariable } from './heap-limit.ts'

/** What a thread of the program does: it opens a peer at once, or waits for one, or reads a snapshot. */
export type ThreadJob = 'peer' | 'spare' | 'reader'

/** The program, as a thread needs it to start another one. */
export interface ThreadProgram {
  /** The path of LevelDB's native addon, which the program loads first. */
  readonly addon: string
  /** UTF-8. */
  readonly text: SharedArrayBuffer
}

/** The `workerData` of the program. */
export interface ThreadData extends ThreadProgram {
  readonly job: ThreadJob
}

/** Puts a text into memory that threads share. */
export function sharedText(text: string): SharedArrayBuffer {
  const bytes = Buffer.from(text)
  const shared = new SharedArrayBuffer(bytes.length)
  new Uint8Array(shared).set(bytes)
  return shared
}

/** Starts a thread. The caller handles its events. */
export function startProgramThread(job: ThreadJob, id: number, program: ThreadProgram): Worker {
  const { addon, text } = program
  return new Worker(Buffer.from(text).toString(), {
    eval: true,
    name: job === 'reader' ? `conclave ${String(id)} reader` : `conclave ${String(id)}`,
    workerData: { addon, text, job } satisfies ThreadData,
    // Options of the application's process, such as loaders, must not affect the thread.
    execArgv: [],
    env: { ...withoutNodeOptions(), [heapFlagsVariable]: heapFlags() },
  })
}

function withoutNodeOptions(): NodeJS.ProcessEnv {
  return Object.fromEntries(Object.entries(process.env).filter(([name]) => name !== 'NODE_OPTIONS'))
}
