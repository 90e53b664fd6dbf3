/**
 * Sessions of `connect()` on a test ensemble: the real client and the real endpoints, joined by sockets in memory that
 * run in virtual time.
 */
import { EventEmitter } from 'node:events'
import { Socket } from 'node:net'
import { defaultLimits } from '@conclave/core/internal'
import { Random } from '@conclave/sim'
import {
  Chroot,
  Client,
  defaultClientLimits,
  xids,
  type Dial,
  type Endpoint,
  type Server,
  type WireListener,
} from '@conclave/zookeeper'
import type { Session } from 'conclave'
import type { TestEnsemble } from 'conclave/testing'
import type { Clock } from '@conclave/runtime'
import type { StartedPeer } from '../../../packages/conclave/src/peer/start-peer.ts'
import { openZooKeeperPort } from '../../../packages/conclave/src/peer/ports/zookeeper-port.ts'
import { RemoteSession } from '../../../packages/conclave/src/session/remote/remote-session.ts'
import { ApplicationSession } from '../../../packages/conclave/src/session/application-session.ts'
import { PeerClock } from '../../../packages/testing/src/peer-clock.ts'

/**
 * `port` is `zk://` with all peers. `socket` is `unix:` and `share()`: the member's own peer, which counts its writes.
 * A leaseless server tells no lease, like Apache ZooKeeper.
 */
export const wireKinds = ['port', 'socket', 'leaseless-port'] as const
/** `leaseless-socket` stands for a client that knows only one server of ZooKeeper. It does not model that server's restart. */
export type WireKind = (typeof wireKinds)[number] | 'leaseless-socket'

/** A peer without a quorum serves its clients for longer than the shorter one. */
const sessionTimeoutsMs = [3_000, 10_000]

/** What the sessions need of a test ensemble. */
type Group = Pick<TestEnsemble, 'seed' | 'inside'> & {
  readonly peers: readonly { readonly id: number }[]
}

export class WireSessions {
  /** Called before a client sends a frame other than a ping. */
  onRequest: (() => void) | undefined
  readonly #group: Group
  readonly #kind: WireKind
  readonly #random: Random
  readonly #endpoints = new WeakMap<StartedPeer['driver'], Promise<Endpoint>>()
  readonly #members = new Map<number, MemberClocks>()

  constructor(group: Group, kind: WireKind) {
    this.#group = group
    this.#kind = kind
    this.#random = new Random(group.seed, 'connect', 0)
    for (const { id } of group.peers) {
      const clock = (): PeerClock => new PeerClock(group.inside(id).time, this.#random)
      this.#members.set(id, { process: clock(), network: clock(), latencyMs: 0.2 })
    }
  }

  /** Returns the clocks of a member. Pause `process` to block its event loop, and `network` to cut it off. */
  clocksOf(member: number): MemberClocks {
    return this.#members.get(member)!
  }

  /** Blocks a member, so that not even what it sends gets out. Returns the function that ends this, unless it is stopped already. */
  block(member: number): (() => void) | undefined {
    const { process, network } = this.clocksOf(member)
    if (process.isPaused || network.isPaused) return undefined
    process.pause()
    network.pause()
    return () => {
      process.resume()
      network.resume()
    }
  }

  /** Opens a session for this member, as soon as a server grants one. */
  connect(
    member: number,
    sessionTimeoutMs = this.#random.pick(sessionTimeoutsMs),
  ): Promise<Session> {
    const clock = this.clocksOf(member).process
    const servers: Server[] = this.#kind.endsWith('socket')
      ? [{ name: String(member), connect: () => new Socket() }]
      : Array.from(this.#members.keys(), (id) => ({ host: 'peer', port: id }))
    const { maxFrameBytes } = defaultClientLimits
    return new Promise((resolve) => {
      let session: RemoteSession | undefined
      const client = new Client(
        { servers, sessionTimeoutMs, proofs: [], limits: defaultClientLimits },
        { clock, random: () => this.#random.unit(), dial: this.#dialOf(member) },
        {
          onOpened: () => {
            const options = { clock, limits: defaultLimits, maxFrameBytes, chroot: new Chroot('/') }
            session = new RemoteSession(client, options)
            resolve(new ApplicationSession(session))
          },
          onTime: () => session?.onTime(),
          onEnded: (ending) => session?.onEnding(ending),
        },
      )
      client.start()
    })
  }

  #dialOf(member: number): Dial {
    return (server, listener) => {
      const id = 'name' in server ? member : server.port
      if (!this.#group.peers.some((peer) => peer.id === id)) {
        // The replicas are being replaced.
        const { process, latencyMs } = this.clocksOf(member)
        const close = process.after(latencyMs, () => listener.onClosed('closed'))
        return { write: () => undefined, close }
      }
      const { started, isRunning } = this.#group.inside(id)
      const address = 'name' in server ? undefined : '127.0.0.1'
      const socket = new MemorySocket(
        address,
        started.driver.clock,
        this.clocksOf(member),
        listener,
      )
      if (!isRunning) socket.destroy()
      else void this.#endpointOf(id).then((endpoint) => socket.open(endpoint))
      return {
        write: (frame) => {
          if (frame.readInt32BE(4) >= 0) this.onRequest?.()
          socket.fromClient(this.#kind.startsWith('leaseless') ? withoutLease(frame) : frame)
        },
        close: () => socket.closeByClient(),
      }
    }
  }

  #endpointOf(id: number): Promise<Endpoint> {
    const { started, options } = this.#group.inside(id)
    const entropy = {
      seed: () => this.#random.bits(),
      password: () => Uint8Array.from({ length: 16 }, () => this.#random.integer(0, 255)),
    }
    const endpoint =
      this.#endpoints.get(started.driver) ?? openZooKeeperPort(started, entropy, options)
    this.#endpoints.set(started.driver, endpoint)
    return endpoint
  }
}

/** Turns a ping that asks for the lease into an ordinary one. */
function withoutLease(frame: Buffer): Buffer {
  if (frame.length === 12 && frame.readInt32BE(4) === xids.leasePing)
    frame.writeInt32BE(xids.ping, 4)
  return frame
}

interface MemberClocks {
  readonly process: PeerClock
  readonly network: PeerClock
  /** The network's delay in each direction. Lowering it would reorder the frames in flight. */
  latencyMs: number
}

/** One connection. To the endpoint it is a socket, with the members that it uses. */
class MemorySocket extends EventEmitter {
  readonly remoteAddress: string | undefined
  readonly writableLength = 0
  destroyed = false
  readonly #peer: Clock
  readonly #member: MemberClocks
  #listener: WireListener | undefined
  /** What has arrived at the peer; `null` is the end. */
  readonly #unread: (Buffer | null)[] = []
  #isPaused = true

  constructor(
    address: string | undefined,
    peer: Clock,
    member: MemberClocks,
    listener: WireListener,
  ) {
    super()
    this.remoteAddress = address
    this.#peer = peer
    this.#member = member
    this.#listener = listener
  }

  open(endpoint: Endpoint): void {
    this.#peer.after(0, () => endpoint.onSocket(this as unknown as Socket, null))
    this.#toClient((listener) => listener.onOpen())
  }

  fromClient(frame: Buffer | null): void {
    const bytes = frame && Buffer.from(frame)
    this.#member.network.after(this.#member.latencyMs, () => {
      this.#unread.push(bytes)
      this.#readSoon()
    })
  }

  closeByClient(): void {
    this.#listener = undefined
    this.fromClient(null)
  }

  setNoDelay(): void {
    // Nothing is delayed.
  }

  pause(): void {
    this.#isPaused = true
  }

  resume(): void {
    this.#isPaused = false
    this.#readSoon()
  }

  write(chunk: Buffer): boolean {
    const bytes = Buffer.from(chunk)
    if (!this.destroyed) this.#toClient((listener) => listener.onData(bytes))
    return true
  }

  end(): void {
    this.destroy()
  }

  destroy(): void {
    if (this.destroyed) return
    this.destroyed = true
    this.#toClient((listener) => listener.onClosed('closed'))
    this.#peer.after(0, () => this.emit('close'))
  }

  #readSoon(): void {
    this.#peer.after(0, () => {
      while (!this.#isPaused && !this.destroyed && this.#unread.length > 0) {
        const bytes = this.#unread.shift()
        if (bytes === null) this.destroy()
        else this.emit('data', bytes)
      }
    })
  }

  #toClient(tell: (listener: WireListener) => void): void {
    const { network, process, latencyMs } = this.#member
    network.after(latencyMs, () => process.after(0, () => this.#listener && tell(this.#listener)))
  }
}
