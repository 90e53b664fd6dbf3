/** The processes of a bench: scripts of this folder, each compiled into one file like a deployed application. */
import { readFileSync } from 'node:fs'
import type { OpenOptions, ReplicaOptions } from 'conclave'
import { Ensemble } from '../test/support/processes/ensemble.ts'
import { asOneFile } from '../test/support/processes/one-file.ts'
import {
  nodeCommand,
  ServiceProcess,
  type Launch,
} from '../test/support/processes/service-process.ts'
import { benchDirectory } from './harness.ts'

/** The requests that `startPeers` needs from a script. */
export type HostRequest =
  /** Answers when the peer is ready. */
  | { readonly type: 'open'; readonly options: OpenOptions | ReplicaOptions }
  | { readonly type: 'role' }

export async function benchLaunch(
  script: string,
  nodeArgs: readonly string[] = [],
): Promise<Launch> {
  return launchOf(await asOneFile(`bench/${script}`), nodeArgs)
}

/** The same for a program that is bundled already. */
export function launchOf(program: URL, nodeArgs: readonly string[] = []): Launch {
  // Without source maps: both threads would hold that of the whole bundle, which is no memory of Conclave.
  const command = nodeCommand(program).filter((word) => word !== '--enable-source-maps')
  command.splice(-1, 0, ...nodeArgs)
  // With `BENCH_DIR`, its files are deleted with ours.
  return { command, env: { ...process.env, BENCH_DIR: benchDirectory() }, deadlineMs: Infinity }
}

export async function startScript<Request>(script: string): Promise<ServiceProcess<Request>> {
  return new ServiceProcess(await benchLaunch(script))
}

/** Starts three processes with a peer each. Resolves when the peers are ready. */
export function startPeers<Request>(
  script: string,
  options: Partial<OpenOptions>,
): Promise<Ensemble<Request | HostRequest>> {
  return Ensemble.start<Request | HostRequest>({
    parent: benchDirectory(),
    launch: () => benchLaunch(script),
    started: (member) => member.ask({ type: 'open', options: { ...member.options, ...options } }),
    leads: async (member) => (await member.ask({ type: 'role' })) === 'leader',
  })
}

/** Returns the memory that the kernel cannot reclaim from a process. Linux only. */
export function anonymousMibOf(pid: number): number {
  const status = readFileSync(`/proc/${String(pid)}/status`, 'utf8')
  return Number(/^RssAnon:\s*(\d+)/m.exec(status)?.[1]) / 1_024
}
