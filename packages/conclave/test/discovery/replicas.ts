/** Replicas with real directories and sockets, which discover each other by a function. */
import { open, type EnsembleDiscovery, type Peer, type ReplicaOptions } from 'conclave'
import { onTestFinished } from 'vitest'
import { freePorts, temporaryFolder, thread, timing } from '../workspace.ts'

export const secret = 'the secret of this test'
export const patience = { timeout: 60_000, interval: 20 }
/** Lets `close` stop a peer at once, as a crash does. */
export const atOnce = { signal: AbortSignal.abort() }

export interface Replica {
  readonly peer: Peer
  readonly options: ReplicaOptions
}

export class Replicas {
  /** What discovery returns. */
  readonly addresses = new Set<string>()
  readonly #more: Partial<ReplicaOptions>

  constructor(more: Partial<ReplicaOptions> = {}) {
    this.#more = more
  }

  /** Returns the options of a new replica, which discovery returns from now on. */
  async next(ensemble: Partial<EnsembleDiscovery> = {}): Promise<ReplicaOptions> {
    const [port = 0] = await freePorts(1)
    const isShared = typeof ensemble.discover === 'string'
    this.addresses.add(`127.0.0.1:${port}`)
    return {
      dir: await temporaryFolder(),
      ensemble: {
        discover: () => [...this.addresses],
        ...(!isShared && { volumes: true }),
        ...ensemble,
      },
      listen: { host: '127.0.0.1', port },
      secret,
      ...this.#more,
    }
  }

  /** Opens new replicas, and does not wait until they are ready. */
  async start(count: number): Promise<readonly Replica[]> {
    const all = await Promise.all(Array.from({ length: count }, () => this.next()))
    return Promise.all(all.map(async (options) => ({ options, peer: await openReplica(options) })))
  }

  /** Opens new replicas, and waits until they are ready. */
  async add(count: number): Promise<readonly Replica[]> {
    const replicas = await this.start(count)
    await Promise.all(replicas.map(({ peer }) => peer.ready()))
    return replicas
  }

  /** Takes a replica out of discovery, and closes it. */
  async remove({ peer, options }: Replica, call?: typeof atOnce): Promise<void> {
    this.addresses.delete(`127.0.0.1:${options.listen?.port ?? 0}`)
    await peer.close(call)
  }
}

/** Opens a peer that is closed after the test. */
export async function openReplica(options: ReplicaOptions): Promise<Peer> {
  const peer = await open({ timing, thread, onWait: () => undefined, ...options })
  onTestFinished(() => peer.close(atOnce))
  return peer
}

/** Returns the text of a znode, as the leader has it. */
export async function textAt(peer: Peer, path: string): Promise<string> {
  await using session = await peer.session()
  const { data } = await session.get(path, { read: 'linearizable' })
  return new TextDecoder().decode(data)
}

/** Returns a list that receives the messages of the process warnings with this code, until the test ends. */
export function warningsOf(wanted: string): readonly string[] {
  const messages: string[] = []
  const note = ({ code, message }: Error & { code?: string }): void => {
    if (code === wanted) messages.push(message)
  }
  process.on('warning', note)
  onTestFinished(() => void process.off('warning', note))
  return messages
}
