/**
 * The target of the fuzzer: three peers in this process, opened as by an application, each with a
 * port for clients. Records failures and changes of roles, and measures the memory.
 */
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { existsSync } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { open, type Peer, type Session } from 'conclave'
import { freePorts } from '../../support/processes/free-ports.ts'

export const secret = 'the secret of the fuzzer'
export const witnessPath = '/fuzz-witness'
const mib = 1024 * 1024
/** Small, so that all buffers soon have their maximum size. */
const limits = {
  maxWindowBytes: mib,
  maxRetainedBytes: 4 * mib,
  checkpointLogBytes: 4 * mib,
  maxRecentChanges: 1_024,
  maxRecentBytes: mib,
}

export class FuzzedEnsemble {
  readonly peers: readonly Peer[]
  /** The ports of each peer: for clients, and for other peers. */
  readonly clientPorts: readonly number[]
  readonly peerPorts: readonly number[]
  readonly failures: string[] = []
  /** Every change of a role. Frames should never cause one. */
  readonly roles: string[] = []
  readonly #folder: string
  readonly #session: Session

  constructor(
    peers: readonly Peer[],
    clientPorts: readonly number[],
    peerPorts: readonly number[],
    folder: string,
    session: Session,
  ) {
    this.peers = peers
    this.clientPorts = clientPorts
    this.peerPorts = peerPorts
    this.#folder = folder
    this.#session = session
    for (const peer of peers) {
      peer.on('role', (role, epoch) => {
        this.roles.push(`peer ${peer.id} is ${role} of epoch ${epoch}: ${peer.status().reason}`)
      })
      peer.on('failed', (error, record) => {
        const cause = error.cause instanceof Error ? error.cause.stack : ''
        this.failures.push(
          `peer ${peer.id}: ${error.message}\n${cause ?? ''}\n${record.join('\n')}`,
        )
      })
    }
  }

  static async start(): Promise<FuzzedEnsemble> {
    const folder = await mkdtemp(join(existsSync('/dev/shm') ? '/dev/shm' : tmpdir(), 'fuzz-'))
    const ports = await freePorts(6)
    const peerPorts = ports.slice(0, 3)
    const clientPorts = ports.slice(3)
    const ensemble = peerPorts.map((port, index) => ({ id: index + 1, host: '127.0.0.1', port }))
    const peers = await Promise.all(
      ensemble.map(({ id }) =>
        open({
          id,
          dir: join(folder, String(id)),
          ensemble,
          secret,
          limits,
          zookeeper: { port: clientPorts[id - 1] ?? 0, maxClientCnxns: 0, fourLetterWords: ['*'] },
        }),
      ),
    )
    await Promise.all(peers.map((peer) => peer.ready({ timeoutMs: 60_000 })))
    const session = await (peers[0] as Peer).session({ superuser: true })
    return new FuzzedEnsemble(peers, clientPorts, peerPorts, folder, session)
  }

  /** Deletes the znodes that the frames have created. */
  async clean(): Promise<void> {
    for (const parent of ['/', '/zookeeper', '/zookeeper/quota']) {
      for (const name of await this.#session.children(parent)) {
        const path = `${parent === '/' ? '' : parent}/${name}`
        if (['/zookeeper', '/zookeeper/quota', '/zookeeper/config', witnessPath].includes(path)) {
          continue
        }
        await this.#session.delete(path, { recursive: true }).catch(() => undefined)
      }
    }
  }

  async close(): Promise<void> {
    await this.#session.close()
    await Promise.all(this.peers.map((peer) => peer.close({ timeoutMs: 1_000 })))
    await rm(this.#folder, { recursive: true, force: true })
  }
}

setFlagsFromString('--expose-gc')
const collect = runInNewContext('gc') as () => void

/** Returns the used memory after a garbage collection, in MiB: heap and external. */
export function usedMiB(): number {
  collect()
  const { heapUsed, external } = process.memoryUsage()
  return (heapUsed + external) / mib
}
