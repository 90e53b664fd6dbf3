/**
 * Tries to reach one listed peer until it is stopped: opens the connections, runs their handshakes, and
 * tries again if any of them fails. The delay doubles each time, with jitter.
 *
 * The peer with the larger id dials both connections of a link, so that a pair never makes two links. The
 * peer with the smaller id only knocks: after both have proved their identity, its connection asks the
 * other side to dial now. So after a restart it need not wait for the other side's delay. A peer that the
 * other side does not list learns that, and then dials even with a smaller id.
 *
 * A peer can have several addresses, for example if it has moved to another machine. Each failure changes to
 * the next one.
 */
import type { PeerId } from '@conclave/core/internal'
import { connect, type Socket } from 'node:net'
import type { CancelTimer, Clock } from '@conclave/runtime'
import { formatAddress, type Connection } from './connection.ts'
import { randomFraction, type RandomBytes } from '../entropy.ts'
import { Greeting, type GreetingEnd } from './greeting.ts'
import type { Acquaintance, DiallerHandshake } from '../handshake/handshake.ts'
import type { Purpose } from '../handshake/hello.ts'
import type { TransportLimits } from '../limits.ts'
import type { PeerTls } from './peer-tls.ts'
import type { RefusalCode, RefusalFacts } from '../refusal.ts'
import type { PeerAddress } from '../transport.ts'

/** The addresses of one peer, at least one. The first is tried first. */
export type PeerAddresses = readonly [PeerAddress, ...PeerAddress[]]

/** A connection whose other side has proved its identity. It is held until it is assigned. */
export interface ProvedConnection {
  readonly connection: Connection
  readonly remote: Acquaintance
}

export interface DiallerOptions {
  /** Returns the purposes of the connections for the next attempt. */
  readonly purposes: () => readonly Purpose[]
  readonly clock: Clock
  readonly random: RandomBytes
  readonly limits: TransportLimits
  /** `null` to use no TLS. */
  readonly tls: PeerTls | null
  /** Creates a handshake of an attempt. */
  readonly handshake: (
    socket: Socket,
    purpose: Purpose,
    attempt: { readonly counter: number; readonly failures: number },
  ) => DiallerHandshake
  /** Returns an increasing number for each attempt, shared by all diallers of a transport. */
  readonly nextCounter: () => number
  readonly factsOf: (code: RefusalCode, peer: PeerId) => RefusalFacts
  /** Called for every new connection, so that the transport can close them all. */
  readonly onConnection: (connection: Connection) => void
  /** All connections of an attempt are proved. The dialler continues to try until it is stopped. */
  readonly onProved: (proved: ReadonlyMap<Purpose, ProvedConnection>) => void
  readonly onRefused: (facts: RefusalFacts, address: string) => void
}

/** Time without a connection until it is reported. A peer that restarts is back earlier. */
const unreachableMs = 1_000

export const keepAlive = { noDelay: true, keepAlive: true, keepAliveInitialDelay: 10_000 } as const

export class Dialler {
  readonly #options: DiallerOptions
  #addresses: PeerAddresses
  #attempt: Attempt | null = null
  #cancelWait: CancelTimer | null = null
  /** Attempts since the delay was reset. Each one doubles it. */
  #repeats = 0
  /** All attempts that failed with these addresses. Decides which one is next. */
  #failures = 0
  /** Since when no connection could be opened; `undefined` if the last one could. */
  #unreachableSinceMs: number | undefined

  constructor(addresses: PeerAddresses, options: DiallerOptions) {
    this.#addresses = addresses
    this.#options = options
  }

  get hosts(): readonly string[] {
    return this.#addresses.map(({ host }) => host)
  }

  /** Changes the addresses for later attempts. Returns false if they are the same. */
  readdress(addresses: PeerAddresses): boolean {
    const shown = (all: PeerAddresses): string =>
      all.map(({ host, port }) => formatAddress(host, port)).join()
    if (shown(addresses) === shown(this.#addresses)) return false
    this.#addresses = addresses
    this.#failures = 0
    this.#unreachableSinceMs = undefined
    return true
  }

  /** Resets the delay. */
  forgetFailures(): void {
    this.#repeats = 0
  }

  /** Resets the delay and tries at once, unless an attempt is running. */
  dialNow(): void {
    this.forgetFailures()
    if (this.#attempt !== null) return
    this.#cancelWait?.()
    this.#cancelWait = null
    this.#dial()
  }

  /** Tries after the delay, unless an attempt is running or planned. */
  dialLater(): void {
    if (this.#attempt !== null || this.#cancelWait !== null) return
    const { clock, random, limits } = this.#options
    const backoffMs = Math.min(limits.maxBackoffMs, limits.minBackoffMs * 2 ** this.#repeats)
    this.#repeats = Math.min(this.#repeats + 1, 30)
    // At least half of the delay, so that it has an effect. The rest is random, so that peers do not try
    // at the same time.
    const delayMs = backoffMs * (0.5 + randomFraction(random) / 2)
    this.#cancelWait = clock.after(delayMs, () => {
      this.#cancelWait = null
      this.#dial()
    })
  }

  /** Ends the attempt and the delay. `dialNow` and `dialLater` begin again. */
  stop(): void {
    this.#cancelWait?.()
    this.#cancelWait = null
    this.#attempt?.abandon()
    this.#attempt = null
  }

  #dial(): void {
    const { onProved, onRefused } = this.#options
    const count = this.#addresses.length
    const address = this.#addresses[this.#failures % count] ?? this.#addresses[0]
    // Attempts with this address alone, so that it is tried with every secret.
    const failures = Math.floor(this.#failures / count)
    const attempt: Attempt = new Attempt(address, this.#options, failures, {
      onProved: (proved) => {
        if (this.#attempt !== attempt) return
        this.#attempt = null
        // In case the connections do not last. The code that makes a link of them calls `stop`.
        this.dialLater()
        onProved(proved)
      },
      onFailed: () => {
        if (this.#attempt !== attempt) return
        this.#failures += 1
        this.#attempt = null
        this.dialLater()
      },
      onRefused,
      onReached: () => {
        this.#unreachableSinceMs = undefined
      },
      onUnreachable: (systemError) => this.#onUnreachable(address, systemError),
    })
    this.#attempt = attempt
    attempt.begin()
  }

  #onUnreachable({ id, host, port }: PeerAddress, systemError: string | undefined): void {
    const { clock, factsOf, onRefused } = this.#options
    const nowMs = clock.nowMs()
    this.#unreachableSinceMs ??= nowMs
    if (nowMs - this.#unreachableSinceMs < unreachableMs) return
    const facts = factsOf('UNREACHABLE', id)
    onRefused(
      systemError === undefined ? facts : { ...facts, systemError },
      formatAddress(host, port),
    )
  }
}

interface AttemptOwner {
  onReached(): void
  /** No connection could be opened. `systemError` is the reason, if there is one. */
  onUnreachable(systemError: string | undefined): void
  onProved(proved: ReadonlyMap<Purpose, ProvedConnection>): void
  onFailed(): void
  onRefused(facts: RefusalFacts, address: string): void
}

/** All connections of one attempt. They succeed or fail together. */
class Attempt {
  readonly #peer: PeerAddress
  readonly #options: DiallerOptions
  readonly #owner: AttemptOwner
  readonly #counter: number
  readonly #failures: number
  readonly #purposes: readonly Purpose[]
  readonly #sockets = new Set<Socket>()
  readonly #greetings = new Set<Greeting>()
  readonly #proved = new Map<Purpose, ProvedConnection>()
  readonly #cancelConnect: CancelTimer
  #over = false

  /** `failures` is the number of attempts that have failed before. */
  constructor(peer: PeerAddress, options: DiallerOptions, failures: number, owner: AttemptOwner) {
    this.#peer = peer
    this.#options = options
    this.#failures = failures
    this.#owner = owner
    this.#counter = options.nextCounter()
    this.#purposes = options.purposes()
    this.#cancelConnect = options.clock.after(options.limits.connectDeadlineMs, () => {
      if (this.#sockets.size === 0) return
      this.#owner.onUnreachable(undefined)
      this.#fail()
    })
  }

  begin(): void {
    for (const purpose of this.#purposes) {
      if (this.#over) return
      this.#connect(purpose)
    }
  }

  /** Closes everything that was not handed over. No more events follow. */
  abandon(): void {
    this.#over = true
    this.#cancelConnect()
    for (const socket of this.#sockets) socket.destroy()
    for (const greeting of this.#greetings) greeting.abandon()
    for (const { connection } of this.#proved.values()) connection.destroy()
  }

  #connect(purpose: Purpose): void {
    const { host, port } = this.#peer
    let socket: Socket
    try {
      socket = connect({ host, port, ...keepAlive })
    } catch {
      // The port is invalid. The check of the options reports that; here the peer is only out of reach.
      this.#fail()
      return
    }
    this.#sockets.add(socket)
    const onClose = (): void => {
      this.#fail()
    }
    // `close` follows every `error`. Without this listener, the error would end the process.
    socket.on('error', ({ code }: NodeJS.ErrnoException) => {
      if (!this.#over && this.#sockets.has(socket)) this.#owner.onUnreachable(code)
    })
    socket.once('close', onClose)
    socket.once('connect', () => {
      socket.off('close', onClose)
      this.#sockets.delete(socket)
      this.#owner.onReached()
      if (this.#over) socket.destroy()
      else this.#greet(this.#secured(socket), purpose)
    })
  }

  /** Returns the connection, over TLS if that is used. Writes wait for the handshake of TLS. */
  #secured(socket: Socket): Socket {
    const { tls, factsOf } = this.#options
    if (tls === null) return socket
    const { id, host, port } = this.#peer
    const secured = tls.dial(socket)
    secured.once('error', ({ code }: NodeJS.ErrnoException) => {
      if (this.#over || code?.startsWith('ERR_SSL') !== true) return
      const isPlain = code === 'ERR_SSL_WRONG_VERSION_NUMBER'
      const facts = factsOf(isPlain ? 'TLS_MISMATCH' : 'NOT_A_PEER', id)
      this.#owner.onRefused(facts, formatAddress(host, port))
    })
    return secured
  }

  #greet(socket: Socket, purpose: Purpose): void {
    const { clock, limits, handshake, factsOf, onConnection } = this.#options
    const greeting = new Greeting({
      socket,
      address: formatAddress(this.#peer.host, this.#peer.port),
      handshake: handshake(socket, purpose, { counter: this.#counter, failures: this.#failures }),
      clock,
      deadlineMs: limits.helloDeadlineMs,
      farewellMs: limits.farewellMs,
      factsOf: (code) => factsOf(code, this.#peer.id),
      onEnd: (ended, end) => {
        this.#onGreeted(purpose, ended, end)
      },
    })
    this.#greetings.add(greeting)
    onConnection(greeting.connection)
  }

  #onGreeted(purpose: Purpose, greeting: Greeting, end: GreetingEnd): void {
    this.#greetings.delete(greeting)
    if (end.type === 'refused') this.#owner.onRefused(end.facts, greeting.connection.address)
    if (end.type !== 'proved') return this.#fail()

    const { connection } = greeting
    this.#proved.set(purpose, { connection, remote: end.remote })
    const onLost = (): void => {
      this.#fail()
    }
    connection.assign({ onReadable: () => undefined, onFault: onLost, onEnded: onLost }, {})
    if (this.#proved.size < this.#purposes.length || !this.#ofOneLife()) return
    this.#over = true
    this.#cancelConnect()
    this.#owner.onProved(this.#proved)
  }

  /** Returns true if one process has answered on all connections. Otherwise fails the attempt. */
  #ofOneLife(): boolean {
    const boots = [...this.#proved.values()].map(({ remote }) => remote.hello.incarnation.boot)
    if (boots.every((boot) => boot === boots[0])) return true
    this.#fail()
    return false
  }

  #fail(): void {
    if (this.#over) return
    this.abandon()
    this.#owner.onFailed()
  }
}
