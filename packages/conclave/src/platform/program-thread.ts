/** Starts threads that run thread/worker-side/program.ts: for a peer, or for reading a large snapshot. */
import { createRequire } from 'node:module'
import { Worker } from 'node:worker_threads'
import { ownHandle, processMemory } from '@conclave/runtime'
import { heapFlags, heapFlagsVariable } from './heap-limit.ts'
import { workerScript, type WorkerScript } from './worker-script.ts'

/** The `workerData` of the program: it opens a peer at once, or waits for one, or reads a snapshot. */
export type ThreadJob = 'peer' | 'spare' | 'reader'

/**
 * Caps the thread's young generation. Under load it would grow to the default limit of 192 MiB.
 * A smaller one frees dead buffers sooner, which matters more than speed for a reader, and in a small container.
 */
function youngMibOf(job: ThreadJob): number {
  const limitBytes = processMemory()?.().limitBytes ?? Infinity
  return job === 'reader' || limitBytes <= 512 * 1024 * 1024 ? 6 : 24
}

/** Starts a thread. The caller handles its events. */
export async function startProgramThread(job: ThreadJob, id: number): Promise<Worker> {
  const script = withPlugAndPlay(await workerScript())
  return ownHandle(
    new Worker('file' in script ? script.file : script.text, {
      eval: 'text' in script,
      name: job === 'reader' ? `conclave ${String(id)} reader` : `conclave ${String(id)}`,
      workerData: job,
      // Deno applies limits differently, and kills the whole process when one is reached.
      ...('Deno' in globalThis
        ? {}
        : { resourceLimits: { maxYoungGenerationSizeMb: youngMibOf(job) } }),
      // Options of the application's process, such as loaders, must not affect the thread.
      execArgv: process.execArgv.filter((flag) => flag === '--enable-source-maps'),
      env: { ...environment(), [heapFlagsVariable]: heapFlags() },
    }),
  )
}

/**
 * Sets up Yarn's Plug'n'Play loader in the thread if the process uses it, so that packages resolve. The loader also
 * patches `fs/promises` with file handles that cannot sync, so Node's original functions are restored.
 */
function withPlugAndPlay(script: WorkerScript): WorkerScript {
  if (!('pnp' in process.versions && 'file' in script)) return script
  const loader = createRequire(script.file).resolve('pnpapi')
  const text = `
    const { promises } = require('node:fs')
    const original = { ...promises }
    require(${JSON.stringify(loader)}).setup()
    Object.assign(promises, original)
    require(${JSON.stringify(script.file)})`
  return { text }
}

function environment(): NodeJS.ProcessEnv {
  return Object.fromEntries(Object.entries(process.env).filter(([name]) => name !== 'NODE_OPTIONS'))
}
