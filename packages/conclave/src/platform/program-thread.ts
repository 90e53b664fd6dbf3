/** Starts threads that run thread/worker-side/program.ts: for a peer, or for reading a large snapshot. */
import { createRequire } from 'node:module'
import { Worker } from 'node:worker_threads'
import { heapFlags, heapFlagsVariable } from './heap-limit.ts'
import { workerScript, type WorkerScript } from './worker-script.ts'

/** The `workerData` of the program: it opens a peer at once, or waits for one, or reads a snapshot. */
export type ThreadJob = 'peer' | 'spare' | 'reader'

/** The young generation of the thread. Under load it grows to its limit, which is 48 MiB by default, or 192 from Node 24 on. */
const youngMib = 24

/** Starts a thread. The caller handles its events. */
export async function startProgramThread(job: ThreadJob, id: number): Promise<Worker> {
  const script = withPlugAndPlay(await workerScript())
  return new Worker('file' in script ? script.file : script.text, {
    eval: 'text' in script,
    name: job === 'reader' ? `conclave ${String(id)} reader` : `conclave ${String(id)}`,
    workerData: job,
    // Deno applies limits differently, and ends the process at them.
    ...('Deno' in globalThis ? {} : { resourceLimits: { maxYoungGenerationSizeMb: youngMib } }),
    // Options of the application's process, such as loaders, must not affect the thread.
    execArgv: process.execArgv.filter((flag) => flag === '--enable-source-maps'),
    env: { ...environment(), [heapFlagsVariable]: heapFlags() },
  })
}

/**
 * Under Yarn's Plug'n'Play, the thread finds no package without Yarn's loader. That loader also replaces the functions
 * of `fs/promises`, and its file handles cannot sync, so the thread gets Node's own back.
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
