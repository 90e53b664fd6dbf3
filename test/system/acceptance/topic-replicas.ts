/** Replicas that find each other on this machine, for the programs about topics. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { freePorts } from '../../support/processes/free-ports.ts'
import { asOneFile } from '../../support/processes/one-file.ts'
import { nodeCommand, ServiceProcess } from '../../support/processes/service-process.ts'

export interface Replicas<Request> extends AsyncDisposable {
  /** Starts a replica with an empty directory. Resolves when it has sent its first notice. */
  start(): Promise<ServiceProcess<Request> & { readonly dir: string }>
}

/** The program gets its directory and the addresses of three peers. */
export async function replicasOf<Request>(program: string): Promise<Replicas<Request>> {
  const file = await asOneFile(program)
  const folder = await mkdtemp(join(tmpdir(), 'conclave-'))
  const ensemble = `${(await freePorts(3)).map((port) => `127.0.0.1:${port}`).join()}?volumes=true`
  const started: ServiceProcess<Request>[] = []
  return {
    async start() {
      const dir = join(folder, String(started.length))
      const replica = new ServiceProcess<Request>({ command: nodeCommand(file, dir, ensemble) })
      started.push(replica)
      await replica.nextNotice()
      return Object.assign(replica, { dir })
    },
    async [Symbol.asyncDispose]() {
      await Promise.all(started.map((replica) => replica.kill()))
      await rm(folder, { recursive: true, force: true })
    },
  }
}
