/** A server of Apache ZooKeeper with all features that the programs use. */
import { mkdtemp } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { startApacheZooKeeper, type ApacheVersion } from '../support/processes/apache-zookeeper.ts'
import { freePorts } from '../support/processes/free-ports.ts'

/** Starts the server. `servers` lists it three times, because some programs connect to three. */
export async function apacheEnsemble(
  version: ApacheVersion = '3.9.5',
): Promise<{ servers: string; close(): Promise<void> }> {
  const [clientPort = 0] = await freePorts(1)
  const server = await startApacheZooKeeper(await mkdtemp(join(tmpdir(), 'conclave-apache-')), {
    settings: {
      tickTime: 1_000,
      clientPort,
      clientPortAddress: '127.0.0.1',
      maxSessionTimeout: 60_000,
      extendedTypesEnabled: true,
      enforceQuota: true,
    },
    version,
    // Checks for empty containers every two seconds. Default: once a minute.
    java: ['-Xmx512m', '-Dznode.container.checkIntervalMs=2000'],
  })
  return { servers: Array(3).fill(`127.0.0.1:${clientPort}`).join(), close: () => server.close() }
}
