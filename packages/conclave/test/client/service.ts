/** A service with real replicas in this process, and its clients. */
import { pathToFileURL } from 'node:url'
import type { Peer, ReplicaOptions } from 'conclave'
import { join, type App, type ClientOptions, type JoinOptions } from 'conclave/recipes'
import { onTestFinished } from 'vitest'
import { openReplica, secret } from '../discovery/replicas.ts'
import { freePorts, temporaryFolder } from '../workspace.ts'

export interface TestService {
  readonly folder: string
  readonly client: ClientOptions
  /** Opens a replica on a new directory, and waits until it is ready. */
  readonly add: (more?: Partial<ReplicaOptions>) => Promise<Peer>
}

/** Returns a service whose bucket is a folder. No replica runs yet. */
export async function newService(shared: Partial<ReplicaOptions> = {}): Promise<TestService> {
  const folder = await temporaryFolder()
  const options = { ensemble: pathToFileURL(folder).href, secret, ...shared }
  const add: TestService['add'] = async (more) => {
    const [port] = await freePorts(1)
    const own = { dir: await temporaryFolder(), listen: { host: '127.0.0.1', port } }
    const peer = await openReplica({ ...own, ...options, ...more })
    await peer.ready()
    return peer
  }
  return { folder, client: { ...options, replica: false }, add }
}

/** Joins, and closes the app after the test. */
export async function joined(client: ClientOptions, options?: JoinOptions): Promise<App> {
  const app = await join(client, '/shop', {
    onError: () => undefined,
    onWait: () => undefined,
    ...options,
  })
  onTestFinished(() => app.close({ timeoutMs: 200 }).catch(() => undefined))
  return app
}

export function portOf(peer: Peer): number {
  return peer.status().members.find(({ id }) => id === peer.id)?.port ?? 0
}
