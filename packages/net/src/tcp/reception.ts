/**
 * Accepts incoming connections, runs their handshakes, and pairs the two connections (*halves*) of a link.
 * Unauthenticated connections are limited in number, get frames of a kilobyte and five seconds each, and cannot affect
 * an existing link.
 *
 * A link joins two peers, with one connection for heartbeats and one for data. Two kinds of short connections also
 * arrive here: a *knock* asks this peer to dial back, and a *probe* asks for its state, for discovery. So do
 * *clients*: processes that are no replica.
 */
import type { PeerId } from '@conclave/core/internal'
import type { Socket } from 'node:net'
import type { CancelTimer, Clock } from '@conclave/runtime'
import { remoteAddressOf, type Connection } from './connection.ts'
import type { ProvedConnection } from './attempt.ts'
import { Greeting, type GreetingEnd } from './greeting.ts'
import type { AcceptorHandshake, RemoteHello } from '../handshake/handshake.ts'
import { isAnonymous, isClient, type Purpose } from '../handshake/hello.ts'
import type { TransportLimits } from '../limits.ts'
import type { PeerTls } from './peer-tls.ts'
import type { RefusalCode, RefusalFacts } from '../refusal.ts'
import { TlsEntrance } from './tls-entrance.ts'

export interface ReceptionOptions {
  /** `null` without the option `tls`. */
  readonly tls: PeerTls | null
  readonly clock: Clock
  readonly limits: TransportLimits
  readonly handshake: (socket: Socket) => AcceptorHandshake
  readonly factsOf: (code: RefusalCode, peer: PeerId) => RefusalFacts
  /** True if the peer has a link that makes this connection obsolete. */
  readonly isObsolete: (remote: RemoteHello) => boolean
  /** Called for every new connection, so that the transport can close them all. */
  readonly onConnection: (connection: Connection) => void
  /** Any connection is authenticated. `peer` is 0 for a probe or a client. */
  readonly onProved: (peer: PeerId, address: string) => void
  /** Both connections of a link are authenticated. */
  readonly onPair: (pair: ReadonlyMap<Purpose, ProvedConnection>) => void
  readonly onKnock: (remote: RemoteHello) => void
  /** The connection of a probe is authenticated. */
  readonly onProbe: (connection: Connection) => void
  /** The connection of a client is authenticated. */
  readonly onClient: (connection: Connection, purpose: Purpose) => void
  /** The connection of another peer's relay is authenticated. */
  readonly onRelay: (proved: ProvedConnection) => void
  readonly onRefused: (facts: RefusalFacts, address: string) => void
}

/** The first connection of a link, until the second one follows. */
interface Half extends ProvedConnection {
  readonly cancel: CancelTimer
}

export class Reception {
  readonly #options: ReceptionOptions
  /** Runs the handshake of TLS first, with the option `tls`. */
  readonly #entrance: TlsEntrance | null
  /**
   * Connections that have not proved their identity, oldest first, including those that are being
   * refused.
   */
  readonly #unauthenticated = new Map<Greeting, AcceptorHandshake>()
  /** At most one per peer. */
  readonly #halves = new Map<PeerId, Half>()
  #clientCount = 0
  #closed = false

  constructor(options: ReceptionOptions) {
    this.#options = options
    const { tls, clock, limits, factsOf, onRefused } = options
    this.#entrance =
      tls === null
        ? null
        : new TlsEntrance({
            tls,
            clock,
            limits,
            onSocket: (socket) => {
              this.#greet(socket)
            },
            onRefused: (code, address) => {
              onRefused(factsOf(code, 0), address)
            },
          })
  }

  accept(socket: Socket): void {
    if (this.#closed) socket.destroy()
    else if (this.#entrance === null) this.#greet(socket)
    else this.#entrance.accept(socket)
  }

  /** Closes every connection that belongs to no link. */
  close(): void {
    this.#closed = true
    this.#entrance?.close()
    for (const greeting of this.#unauthenticated.keys()) greeting.abandon()
    for (const peer of [...this.#halves.keys()]) this.#dropHalf(peer)
  }

  #greet(socket: Socket): void {
    const { clock, limits, factsOf, onConnection } = this.#options
    const handshake = this.#options.handshake(socket)
    const greeting = new Greeting({
      socket,
      address: remoteAddressOf(socket),
      handshake,
      clock,
      deadlineMs: limits.helloDeadlineMs,
      farewellMs: limits.farewellMs,
      factsOf: (code) => factsOf(code, handshake.claimed),
      onEnd: (ended, end) => {
        this.#onGreeted(ended, end, handshake)
      },
    })
    this.#unauthenticated.set(greeting, handshake)
    void greeting.connection.gone.then(() => this.#unauthenticated.delete(greeting))
    onConnection(greeting.connection)
    this.#makeRoom()
  }

  /**
   * At the limit, closes the oldest unauthenticated connection, not the newest. Otherwise a flood of silent connections
   * would keep every peer out, while an honest handshake takes only milliseconds.
   */
  #makeRoom(): void {
    if (this.#unauthenticated.size <= this.#options.limits.maxUnauthenticated) return
    const [oldest] = this.#unauthenticated
    if (oldest === undefined) return
    const [greeting, handshake] = oldest
    this.#unauthenticated.delete(greeting)
    greeting.abandon()
    const facts = this.#options.factsOf('CROWDED', handshake.claimed)
    this.#options.onRefused(facts, greeting.connection.address)
  }

  /**
   * Handles the end of a handshake: refuses a stale or duplicate connection, and dispatches others by their purpose.
   */
  #onGreeted(greeting: Greeting, end: GreetingEnd, handshake: AcceptorHandshake): void {
    if (end.type === 'refused') this.#options.onRefused(end.facts, greeting.connection.address)
    if (end.type !== 'proved') return

    const { remote } = end
    const { purpose, from } = remote.hello
    this.#options.onProved(from, greeting.connection.address)
    const refusal = this.#refusalOf(remote)
    if (refusal !== null) {
      const step = handshake.refuse(refusal)
      greeting.refuse(step)
      if (step.type === 'refused') {
        this.#options.onRefused(step.facts, greeting.connection.address)
      }
      return
    }
    this.#unauthenticated.delete(greeting)
    greeting.welcome()
    if (purpose === 'probe') {
      this.#options.onProbe(greeting.connection)
    } else if (purpose === 'relay') {
      this.#options.onRelay({ connection: greeting.connection, remote })
    } else if (isClient(purpose)) {
      this.#clientCount += 1
      void greeting.connection.gone.then(() => (this.#clientCount -= 1))
      this.#options.onClient(greeting.connection, purpose)
    } else if (purpose === 'knock') {
      greeting.connection.end(this.#options.clock, this.#options.limits.farewellMs)
      this.#options.onKnock(remote)
    } else {
      this.#join({ connection: greeting.connection, remote })
    }
  }

  /** Returns why an authenticated connection is not wanted, or `null`. */
  #refusalOf(remote: RemoteHello): RefusalCode | null {
    const { purpose } = remote.hello
    const isFull = this.#clientCount >= this.#options.limits.maxClients
    if (isAnonymous(purpose)) return isClient(purpose) && isFull ? 'TOO_MANY_CLIENTS' : null
    if (purpose === 'relay') return null
    return this.#options.isObsolete(remote) || !this.#supersedesHalf(remote) ? 'DUPLICATE' : null
  }

  /**
   * Returns false if a waiting half from the same process makes this connection redundant: that half is from a later
   * dial attempt, or from the same attempt and for the same purpose.
   */
  #supersedesHalf({ hello }: RemoteHello): boolean {
    const half = this.#halves.get(hello.from)?.remote.hello
    if (half === undefined || half.incarnation.boot !== hello.incarnation.boot) return true
    return half.incarnation.counter === hello.incarnation.counter
      ? half.purpose !== hello.purpose
      : half.incarnation.counter < hello.incarnation.counter
  }

  /** Completes a link if its other half is waiting. Otherwise this connection waits, for up to `helloDeadlineMs`. */
  #join(proved: ProvedConnection): void {
    const { hello } = proved.remote
    const half = this.#halves.get(hello.from)
    if (half !== undefined && isOtherHalf(half.remote, proved.remote)) {
      half.cancel()
      this.#halves.delete(hello.from)
      this.#options.onPair(
        new Map([
          [half.remote.hello.purpose, half],
          [hello.purpose, proved],
        ]),
      )
      return
    }
    this.#dropHalf(hello.from)
    const drop = (): void => {
      if (this.#halves.get(hello.from)?.connection === proved.connection) {
        this.#dropHalf(hello.from)
      }
    }
    const cancel = this.#options.clock.after(this.#options.limits.helloDeadlineMs, drop)
    this.#halves.set(hello.from, { ...proved, cancel })
    proved.connection.assign({ onReadable: () => undefined, onFault: drop, onEnded: drop }, {})
  }

  #dropHalf(peer: PeerId): void {
    const half = this.#halves.get(peer)
    if (half === undefined) return
    this.#halves.delete(peer)
    half.cancel()
    half.connection.destroy()
  }
}

function isOtherHalf(a: RemoteHello, b: RemoteHello): boolean {
  const { boot, counter } = a.hello.incarnation
  return boot === b.hello.incarnation.boot && counter === b.hello.incarnation.counter
}
