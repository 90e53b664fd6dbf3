/** Starts threads that run thread/program.ts: for a peer, or for reading a large snapshot. */
import { Worker } from 'node:worker_threads'
import { heapFlags, heapFlagsVariable } from './heap-limit.ts'
import { workerScript } from './worker-script.ts'

/** The `workerData` of the program: it opens a peer at once, or waits for one, or reads a snapshot. */
export type ThreadJob = 'peer' | 'spare' | 'reader'

/** Starts a thread. The caller handles its events. */
export async function startProgramThread(job: ThreadJob, id: number): Promise<Worker> {
  const script = await workerScript()
  return new Worker('file' in script ? script.file : script.text, {
    eval: 'text' in script,
    name: job === 'reader' ? `conclave ${String(id)} reader` : `conclave ${String(id)}`,
    workerData: job,
    // Options of the application's process, such as loaders, must not affect the thread.
    execArgv: process.execArgv.filter((flag) => flag === '--enable-source-maps'),
    env: { ...environment(), [heapFlagsVariable]: heapFlags() },
  })
}

function environment(): NodeJS.ProcessEnv {
  // Without the loader of Yarn's Plug'n'Play, the thread would find no package.
  if ('pnp' in process.versions) return process.env
  return Object.fromEntries(Object.entries(process.env).filter(([name]) => name !== 'NODE_OPTIONS'))
}
