/**
 * Three peers as processes, on a network and on disks that can be disturbed, with clients inside
 * each process. The ensemble knows all its processes, namespaces, mounts and files by pid, name or
 * path, and removes them at the end.
 */
import { execFileSync } from 'node:child_process'
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { Ensemble as Launcher, type Member } from '../../support/processes/ensemble.ts'
import { until } from '../../support/processes/waiting.ts'
import { Namespaces } from './namespaces.ts'
import { loopback, type Network, type NetworkType } from './network.ts'
import { PeerProcess } from './peer-process.ts'
import { Proxies } from './proxies.ts'
import type { OpenOptions, Request, ServiceOptions } from './service.ts'
import { compileShim, Shim } from './shim.ts'

/** The requirements of a fault for its ensemble. */
export interface EnsembleShape {
  readonly network: NetworkType
  /** Loads shim.c into the services. */
  readonly shim?: boolean
  /** Gives each peer's directory a file system of its own, of this size. Needs root. */
  readonly diskMib?: number
  /** Lets the services use `share()` instead of `open()`. */
  readonly shares?: boolean
  readonly valueBytes?: number
  readonly limits?: OpenOptions['limits']
}

export interface EnsembleOptions extends EnsembleShape {
  readonly seed: number
  /** The program that contains a peer: service.ts, bundled into one file. */
  readonly service: URL
  readonly say: (line: string) => void
}

export const peerIds = [1, 2, 3] as const
/** Short, so that many faults fit into a run, but in the same proportion as the defaults. */
export const timing = { silentPeerMs: 1_000 } as const
export const sessionTimeoutMs = 4_000
/** Small, so that checkpoints and SNAPs happen during the faults. */
const smallLimits: OpenOptions['limits'] = {
  checkpointZnodes: 200,
  checkpointMs: 2_000,
  maxRetainedBytes: 256 * 1024,
  maxWindowBytes: 128 * 1024,
}

let madeCount = 0
const open = new Set<Ensemble>()

/** Ends the ensembles that are still open, for example after a signal. */
export async function endEnsembles(): Promise<void> {
  await Promise.all([...open].map((ensemble) => ensemble.end()))
}

export class Ensemble {
  readonly network: Network
  /** Errors that no fault excuses. */
  readonly violations: string[] = []
  readonly say: (line: string) => void
  readonly #options: EnsembleOptions
  readonly #launcher: Launcher<Request, PeerProcess>
  readonly #mounts: string[] = []

  /** Only for `found`. */
  constructor(options: EnsembleOptions, network: Network) {
    this.#options = options
    this.say = options.say
    this.#launcher = new Launcher<Request, PeerProcess>({
      parent: process.env['FAULTS_DIR'],
      stateOf: (member) => this.#peerOf(member),
      launch: ({ state }) => state.launch(),
      async leads({ state }) {
        const status = await state.status(1_000).catch(() => undefined)
        return status?.role === 'leader' && status.ready
      },
    })
    this.network = network
    open.add(this)
  }

  /**
   * Starts three peers, waits until they are ready, and creates the znodes that the clients use.
   */
  static async found(options: EnsembleOptions): Promise<Ensemble> {
    madeCount += 1
    const network = await openNetwork(options.network, options.seed)
    const ensemble = new Ensemble(options, network)
    try {
      if (options.shim === true) compileShim(ensemble.#library)
      await ensemble.#launcher.add(peerIds.length)
      await Promise.all(ensemble.peers.map((peer) => peer.start()))
      await ensemble.ready()
      await ensemble.peers[0]?.prepare()
      return ensemble
    } catch (error) {
      await ensemble.end()
      throw error
    }
  }

  get #library(): string {
    return join(this.#launcher.directory, 'shim.so')
  }

  #peerOf(member: Member<Request, PeerProcess>): PeerProcess {
    mkdirSync(member.dir)
    this.#mount(member.dir)
    // Below the mount: faults delete the directory, and fill the disk with a file next to it.
    const dir = join(member.dir, 'peer')
    const orders = join(this.#launcher.directory, `orders-${member.id}`)
    return new PeerProcess({
      member,
      dir,
      service: this.#options.service,
      optionsOf: (start) => this.#serviceOptions(member, dir, start),
      command: this.network.commandOf(member.id),
      shim: this.#options.shim === true ? new Shim(this.#library, orders, dir) : undefined,
      keepIn: this.#launcher.directory,
      onViolation: (what) => this.violations.push(what),
    })
  }

  #mount(directory: string): void {
    const { diskMib } = this.#options
    if (diskMib === undefined) return
    execFileSync('mount', ['-t', 'tmpfs', '-o', `size=${diskMib}m`, 'tmpfs', directory])
    this.#mounts.push(directory)
  }

  #serviceOptions(
    { id, options }: Member<Request, PeerProcess>,
    dir: string,
    start: number,
  ): ServiceOptions {
    const { seed, limits, valueBytes = 0, shares = false } = this.#options
    return {
      shares,
      open: {
        ...options,
        dir,
        // Peers must survive a fault in both modes.
        thread: seed % 2 === 0 ? 'worker' : 'inline',
        timing,
        limits: { ...smallLimits, ...limits },
        ...this.network.optionsOf(id),
      },
      workload: { seed: seed * 64 + id * 16 + start, sessionTimeoutMs, valueBytes, thinkMs: 12 },
      recording: join(this.#launcher.directory, `recording-${id}-${start}.jsonl`),
    }
  }

  get peers(): readonly PeerProcess[] {
    return this.#launcher.members.map(({ state }) => state)
  }

  get up(): readonly PeerProcess[] {
    return this.peers.filter((peer) => peer.isUp)
  }

  get namespaces(): Namespaces {
    if (this.network instanceof Namespaces) return this.network
    throw new Error('this ensemble has no namespaces')
  }

  get proxies(): Proxies {
    if (this.network instanceof Proxies) return this.network
    throw new Error('this ensemble has no proxies')
  }

  others(peer: PeerProcess): readonly PeerProcess[] {
    return this.peers.filter((one) => one !== peer)
  }

  /** Starts the peer and its clients again. */
  async start(peer: PeerProcess): Promise<void> {
    await peer.start()
    if (peer.refusal !== undefined) {
      const { code, message } = peer.refusal
      throw new Error(`peer ${peer.id} does not open: ${code}: ${message}`)
    }
    if (peer.damaged !== undefined) this.say(`peer ${peer.id} opens damaged: ${peer.damaged}`)
    await peer.begin()
  }

  /** Waits until every peer is synced with a leader, and none reports corruption. */
  async ready(deadlineMs = 40_000): Promise<void> {
    const told = new Map<number, string>()
    const isReady = async (peer: PeerProcess): Promise<boolean> => {
      const status = await peer.status(2_000).catch(() => undefined)
      const { role, epoch, lastApplied, reason, damaged, refusals } = status ?? {}
      told.set(peer.id, JSON.stringify({ role, epoch, lastApplied, reason, damaged, refusals }))
      return status?.ready === true && status.damaged === undefined
    }
    try {
      await until(
        'every peer is ready',
        async () => (await Promise.all(this.peers.map(isReady))).every((one) => one),
        deadlineMs,
      )
    } catch (error) {
      for (const [id, status] of told) this.say(`peer ${id} has the status ${status}`)
      throw error
    }
  }

  /** Returns the established leader among these peers. */
  async leader(among: readonly PeerProcess[] = this.up, deadlineMs = 20_000): Promise<PeerProcess> {
    const members = among.map(({ member }) => member)
    return (await this.#launcher.leader(members, deadlineMs)).state
  }

  async follower(): Promise<PeerProcess> {
    const leader = await this.leader()
    let follower: PeerProcess | undefined
    await until('there is a follower', async () => {
      const others = this.others(leader)
      const statuses = await Promise.all(others.map((peer) => peer.status()))
      follower = others[statuses.findIndex(({ role, ready }) => role === 'follower' && ready)]
      return follower !== undefined
    })
    if (follower === undefined) throw new Error('there is no follower')
    return follower
  }

  /** Waits until all peers have the same zxid and the same digest. Returns that zxid. */
  async converged(deadlineMs = 30_000): Promise<number> {
    let lastApplied = 0
    await until(
      'all peers have the same state',
      async () => {
        const statuses = await Promise.all(this.peers.map((peer) => peer.status()))
        const [first] = statuses
        lastApplied = first?.lastApplied ?? 0
        return statuses.every(
          (status) => status.lastApplied === lastApplied && status.digest === first?.digest,
        )
      },
      deadlineMs,
    )
    return lastApplied
  }

  get recordings(): readonly string[] {
    return this.peers.flatMap((peer) => peer.recordings)
  }

  /**
   * Ends every process and removes everything. Returns the directory of the files if it keeps them.
   */
  async end(keepsFiles = false): Promise<string | undefined> {
    if (!open.delete(this)) return undefined
    await Promise.all(this.peers.map((peer) => peer.kill()))
    for (const peer of this.peers) peer.shim?.close()
    await this.network.close()
    for (const mount of this.#mounts) execFileSync('umount', [mount])
    if (!keepsFiles) await this.#launcher.end()
    return keepsFiles ? this.#launcher.directory : undefined
  }
}

async function openNetwork(type: NetworkType, seed: number): Promise<Network> {
  switch (type) {
    case 'loopback':
      return loopback
    case 'proxies':
      return Proxies.open(peerIds, seed)
    case 'namespaces':
      return new Namespaces(`conclave${process.pid}.${madeCount}`, peerIds)
  }
}
