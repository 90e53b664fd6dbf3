/** Three peers in this process, each with a port for clients of ZooKeeper. */
import { open, type Peer, type ZooKeeperOptions } from 'conclave'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { freePorts } from '../support/processes/free-ports.ts'

export interface ServingEnsemble {
  readonly peers: readonly Peer[]
  /** The port for clients of each peer. */
  readonly ports: readonly number[]
  /** The connection string for clients: `host:port,host:port,…`. */
  readonly servers: string
  close(): Promise<void>
}

/** Starts the peers. Resolves once they are ready. */
export async function servingEnsemble(more: ZooKeeperOptions = {}): Promise<ServingEnsemble> {
  const folder = await mkdtemp(join(tmpdir(), 'conclave-compat-'))
  const own = await freePorts(6)
  const ensemble = [1, 2, 3].map((id) => ({ id, host: '127.0.0.1', port: own[id - 1] ?? 0 }))
  const ports = own.slice(3)
  const peers = await Promise.all(
    ensemble.map(({ id }) =>
      open({
        id,
        dir: join(folder, String(id)),
        ensemble,
        timing: { silentPeerMs: 1_000 },
        zookeeper: {
          port: ports[id - 1] ?? 0,
          fourLetterWords: ['ruok', 'srvr', 'envi', 'isro'],
          ...more,
        },
      }),
    ),
  )
  await Promise.all(peers.map((peer) => peer.ready({ timeoutMs: 60_000 })))
  return {
    peers,
    ports,
    servers: ports.map((port) => `127.0.0.1:${String(port)}`).join(','),
    async close() {
      await Promise.all(peers.map((peer) => peer.close({ timeoutMs: 1_000 })))
      await rm(folder, { recursive: true, force: true })
    },
  }
}
