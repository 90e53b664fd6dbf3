/**
 * Starts the two servers: Apache ZooKeeper in its own process, and a standalone peer in this one.
 * Both have the same limits for timeouts, enforce quotas, support TTLs, and let nothing expire
 * during a run.
 */
import { existsSync } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { open } from 'conclave'
import {
  startApacheZooKeeper,
  type ZooKeeperVersion,
} from '../../support/processes/apache-zookeeper.ts'
import { freePorts } from '../../support/processes/free-ports.ts'

export interface Server {
  readonly port: number
  close(): Promise<void>
}

/** The limits of session timeouts, for both servers. */
const timeouts = { leastMs: 3_000, mostMs: 60_000 }
/** Longer than any run. */
const neverMs = 86_400_000

/** Returns a new folder, in memory if possible: disks are not tested here. */
async function newFolder(name: string): Promise<string> {
  const parent = existsSync('/dev/shm') ? '/dev/shm' : tmpdir()
  return mkdtemp(join(parent, `zookeeper-diff-${name}-`))
}

/** Starts a server of Apache ZooKeeper. */
export async function startZooKeeper(version: ZooKeeperVersion): Promise<Server> {
  const [clientPort = 0] = await freePorts(1)
  return startApacheZooKeeper(await newFolder('apache'), {
    version,
    settings: {
      tickTime: 1_000,
      clientPort,
      clientPortAddress: '127.0.0.1',
      minSessionTimeout: timeouts.leastMs,
      maxSessionTimeout: timeouts.mostMs,
      extendedTypesEnabled: true,
      enforceQuota: true,
    },
    java: [
      ...['-Xmx256m', '-XX:+UseSerialGC', '-XX:TieredStopAtLevel=1'],
      ...['-Dzookeeper.forceSync=no', `-Dznode.container.checkIntervalMs=${neverMs}`],
    ],
  })
}

/** Starts a standalone peer with a port for clients of ZooKeeper. */
export async function startConclave(): Promise<Server> {
  const folder = await newFolder('conclave')
  const [port = 0] = await freePorts(1)
  const peer = await open({
    id: 1,
    dir: folder,
    ensemble: 'standalone',
    timing: { silentPeerMs: timeouts.leastMs / 3 },
    limits: { reapMs: neverMs },
    zookeeper: { port, maxClientCnxns: 0 },
  })
  peer.on('failed', (error) => {
    throw error
  })
  await peer.ready({ timeoutMs: 60_000 })
  return {
    port,
    async close() {
      await peer.close({ timeoutMs: 1_000 })
      await rm(folder, { recursive: true, force: true })
    },
  }
}
