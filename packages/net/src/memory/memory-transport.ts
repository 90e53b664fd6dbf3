/**
 * An in-memory `Transport`: links without sockets, for tests and simulations. Handshake and codec are those of TCP. So
 * a peer that TCP would refuse is refused here, too, and every message is really packed, checked and unpacked.
 *
 * `memory-network.ts` decides which peers can reach each other, and when.
 */
import {
  assert,
  formatAddress,
  type Announcement,
  type MemberAddress,
  type Message,
  type Page,
  type PeerId,
  type ProbeResult,
} from '@conclave/core/internal'
import { machineClock, type Clock } from '@conclave/runtime'
import { decodeAnnouncement, encodeAnnouncement } from '../codec/announcement-codec.ts'
import { Codec } from '../codec/codec.ts'
import { systemEntropy, type RandomBytes } from '../entropy.ts'
import {
  AcceptorHandshake,
  DiallerHandshake,
  protocolVersions,
  sameEnsemble,
  type RemoteHello,
  type HandshakeSelf,
  type HandshakeStep,
} from '../handshake/handshake.ts'
import { bootBytes } from '../handshake/hello.ts'
import { defaultTransportLimits, type TransportLimits } from '../limits.ts'
import { MemoryLinkEnd, type Lane } from './memory-link.ts'
import { Notices } from '../tcp/notices.ts'
import { describeRefusal, type RefusalFacts, type VersionRange } from '../refusal.ts'
import type { DialFailure, Stream } from '../stream.ts'
import { MemoryStream, type MemoryStreamOptions } from './memory-stream.ts'
import {
  rosterOf,
  type Identity,
  type PeerAddress,
  type Transport,
  type TransportListener,
} from '../transport.ts'

export interface MemoryTransportOptions {
  readonly identity: Identity
  /** The other peers. Their hosts are ignored, and without discovery their ports too. */
  readonly peers: readonly PeerAddress[]
  /** With discovery: this peer's port, and what it says in a probe. */
  readonly discovery?: { readonly port: number; readonly announce: () => Announcement } | undefined
  readonly secret?: string | Uint8Array
  readonly parsePage: (bytes: Uint8Array) => Page
  readonly limits?: Partial<TransportLimits>
  readonly clock?: Clock
  readonly random?: RandomBytes
  readonly versions?: VersionRange
}

/** One direction of one connection of a link, between two network addresses (`place`). */
export interface Route {
  readonly from: number
  readonly to: number
  readonly lane: Lane
}

/** The network, as a transport uses it. */
export interface NetworkOfTransports {
  /** Runs a task soon, but not inside the call. A task that delivers data has its route. */
  schedule(task: () => void, route?: Route): void
  /** True while data between two places is neither delivered nor lost. */
  isSilent(a: number, b: number): boolean
  /** True while no connection can be made between two places. */
  isCut(a: number, b: number): boolean
  at(place: number): MemoryTransport | undefined
  /** Removes a transport that was closed. */
  forget(transport: MemoryTransport): void
  /** Called after a change that may allow peers to make missing links. */
  attemptLinks(): void
}

/** The transport of a peer in a `MemoryNetwork`. */
export class MemoryTransport implements Transport {
  readonly port: number
  /** This transport's address in the network: its server id, or its port if it uses discovery. */
  readonly place: number
  readonly #discovery: MemoryTransportOptions['discovery']
  readonly #clock: Clock
  readonly #network: NetworkOfTransports
  readonly #limits: TransportLimits
  readonly #codec: Codec
  readonly #notices: Notices
  readonly #boot: string
  readonly #secret: Uint8Array
  readonly #versions: VersionRange
  readonly #random: RandomBytes
  readonly #ends = new Map<PeerId, MemoryLinkEnd>()
  /** The server id at each network address, as learned from links. */
  readonly #peersAt = new Map<number, PeerId>()
  /** This side's ends of the streams between relays, with the place of the other side. */
  readonly #streams = new Map<MemoryStream, number>()
  #identity: Identity
  #listed: readonly PeerAddress[]
  #counter = 0
  #closed = false

  constructor(
    network: NetworkOfTransports,
    port: number,
    options: MemoryTransportOptions,
    listener: TransportListener,
  ) {
    this.port = port
    this.place = options.discovery?.port ?? options.identity.id
    this.#discovery = options.discovery
    this.#clock = options.clock ?? machineClock
    this.#network = network
    this.#limits = { ...defaultTransportLimits, ...options.limits }
    this.#codec = new Codec({ limits: this.#limits, parsePage: options.parsePage })
    this.#notices = new Notices(listener, this.#clock, (task) => {
      network.schedule(task)
    })
    this.#random = options.random ?? systemEntropy
    this.#boot = Buffer.from(this.#random(bootBytes)).toString('hex')
    const secret = options.secret ?? ''
    this.#secret = typeof secret === 'string' ? Buffer.from(secret, 'utf8') : secret
    this.#versions = options.versions ?? protocolVersions
    this.#identity = options.identity
    this.#listed = options.peers
  }

  get id(): PeerId {
    return this.#identity.id
  }

  send(to: PeerId, messages: readonly Message[]): void {
    const end = this.#ends.get(to)
    if (end?.announced === true) end.send(messages)
  }

  roster(): ReturnType<Transport['roster']> {
    return rosterOf(this.#identity, this.#listed)
  }

  /** As over TCP, an attempt across a partition times out. */
  dialRelay(peer: PeerId): Promise<Stream | DialFailure> {
    const listed = this.#listed.find(({ id }) => id === peer)
    const place = this.#discovery === undefined ? peer : (listed?.port ?? 0)
    return new Promise((resolve) => {
      this.#network.schedule(() => {
        const other = this.#network.at(place)
        if (this.#closed) return
        if (this.#network.isCut(this.place, place)) {
          this.#clock.after(this.#limits.connectDeadlineMs, () => resolve('unreachable'))
        } else if (other === undefined) resolve('vacant')
        else resolve(other.id === peer ? this.#openStream(other) : 'unreachable')
      })
    })
  }

  disconnect(peer: PeerId, reason: string): void {
    this.#ends.get(peer)?.conclude(reason)
  }

  setIdentity(identity: Identity): void {
    if (identity.id !== this.id) {
      this.#listed = []
      for (const end of this.#ends.values()) end.conclude('we have another number')
      for (const stream of this.#streams.keys()) stream.cut()
    }
    this.#identity = identity
    this.#notices.forgetRefusals()
    for (const [peer, end] of this.#ends) {
      if (sameEnsemble(identity.ensembleId, end.remote.hello.ensembleId)) continue
      this.refused({
        code: 'OTHER_ENSEMBLE',
        by: 'us',
        ownId: this.id,
        peer,
        ourVersions: this.#versions,
        theirVersions: null,
      })
      end.conclude('we belong to another ensemble')
    }
    this.#network.attemptLinks()
  }

  setPeers(peers: readonly PeerAddress[]): void {
    this.#listed = peers
    this.#notices.forgetRefusals()
    this.#network.attemptLinks()
  }

  /**
   * Exchanges announcements (descriptions of each peer's state) with the peer at `address`. As over TCP, a probe across
   * a partition times out, and a probe of an unused port fails at once, with `isVacant`.
   */
  probe(address: MemberAddress): Promise<ProbeResult> {
    const own = this.#announcement()
    const failure = `${formatAddress(address)} cannot be reached`
    return new Promise((resolve) => {
      const fail = (isVacant: boolean): void => resolve({ failure, isRefused: false, isVacant })
      this.#network.schedule(() => {
        const other = this.#network.at(address.port)
        if (this.#network.isCut(this.place, address.port)) {
          this.#clock.after(this.#limits.connectDeadlineMs, () => fail(false))
        } else if (other === undefined || other.#discovery === undefined || this.#closed) {
          fail(other === undefined)
        } else {
          other.#notices.add((listener) => listener.onAnnounced?.(own))
          const announcement = other.#announcement()
          const ownAddress = { host: address.host, port: this.place }
          this.#network.schedule(() => resolve({ announcement, ownAddress }))
        }
      })
    })
  }

  close(): Promise<void> {
    if (!this.#closed) {
      this.#closed = true
      this.#notices.close()
      this.#network.forget(this)
      for (const end of this.#ends.values()) end.conclude(`peer ${this.id} closes`)
      for (const stream of this.#streams.keys()) stream.destroy()
    }
    return Promise.resolve()
  }

  /** Returns true if this peer lists `other`. With discovery, the listed port must match too. */
  finds(other: MemoryTransport): boolean {
    const isThere = (port: number): boolean => this.#discovery === undefined || port === other.place
    return this.#listed.some(({ id, port }) => id === other.id && isThere(port))
  }

  isLinked(peer: PeerId): boolean {
    return this.#ends.has(peer)
  }

  /** Breaks the link. Data in flight to this peer is lost. */
  cut(place: number, reason: string): void {
    this.#ends.get(this.#peersAt.get(place) ?? 0)?.break(reason)
    for (const [stream, there] of this.#streams) if (there === place) stream.cut()
  }

  /** Delivers the data that was held back while the link to `place` was stalled (`isSilent`). */
  resume(place: number): void {
    this.#ends.get(this.#peersAt.get(place) ?? 0)?.resume()
    for (const [stream, there] of this.#streams) if (there === place) stream.resume()
  }

  crash(): void {
    this.#closed = true
    this.#notices.close()
    for (const end of this.#ends.values()) end.vanish()
    this.#ends.clear()
    for (const stream of this.#streams.keys()) stream.destroy()
  }

  /** Runs the handshake with a peer. Both get a link, or both learn why not. */
  dial(other: MemoryTransport): void {
    this.#counter += 1
    const dialler = new DiallerHandshake(this.#self(), other.id, 'data', this.#counter)
    const acceptor = new AcceptorHandshake(other.#self(), (peer) =>
      other.#listed.some(({ id }) => id === peer),
    )
    let ours: HandshakeStep = { type: 'continue', frame: dialler.open() }
    // Pass frames back and forth until both sides are done. A refusal is delivered too, so that both sides report it.
    for (;;) {
      if (ours.type === 'done') break
      if (ours.type === 'refused') this.refused(ours.facts)
      if (ours.frame === null) return
      const theirs = acceptor.onFrame(ours.frame)
      if (theirs.type === 'refused') other.refused(theirs.facts)
      if (theirs.frame === null || ours.type === 'refused') return
      const proved: HandshakeStep = theirs
      ours = dialler.onFrame(theirs.frame)
      if (ours.type === 'done' && proved.type === 'done') {
        this.#link(other, ours.remote, proved.remote)
      }
    }
  }

  refused(facts: RefusalFacts): void {
    const { code, by, peer } = facts
    const address = `memory:${peer}`
    this.#notices.addRefusal({ code, by, peer, address, reason: describeRefusal(facts, address) })
  }

  /** Returns this peer's announcement, packed and unpacked. */
  #announcement(): Announcement {
    assert(this.#discovery !== undefined, 'only a peer with discovery probes')
    return decodeAnnouncement(encodeAnnouncement(this.#discovery.announce()))
  }

  #openStream(other: MemoryTransport): Stream | DialFailure {
    if (!sameEnsemble(this.#identity.ensembleId, other.#identity.ensembleId)) return 'unreachable'
    const arriving = (at: MemoryTransport, from: number): MemoryStreamOptions => ({
      schedule: (task) => this.#network.schedule(task, { from, to: at.place, lane: 'data' }),
      isSilent: () => this.#network.isSilent(from, at.place),
      onEnded: () => at.#streams.delete(at === this ? here : there),
    })
    const [here, there] = MemoryStream.pair(
      arriving(this, other.place),
      arriving(other, this.place),
    )
    this.#streams.set(here, other.place)
    other.#streams.set(there, this.place)
    const { id } = this
    other.#notices.add((listener) => listener.onRelayStream?.(id, there))
    return here
  }

  #self(): HandshakeSelf {
    return {
      identity: this.#identity,
      versions: this.#versions,
      boot: this.#boot,
      secret: this.#secret,
      needsTls: false,
      tlsFaultOf: () => null,
      random: this.#random,
    }
  }

  #link(other: MemoryTransport, theirHello: RemoteHello, ourHello: RemoteHello): void {
    const here = this.#openEnd(theirHello, other.place)
    const there = other.#openEnd(ourHello, this.place)
    here.join(there)
    there.join(here)
  }

  #openEnd(remote: RemoteHello, place: number): MemoryLinkEnd {
    const peer = remote.hello.from
    for (const [other, there] of this.#peersAt) if (there === peer) this.#peersAt.delete(other)
    this.#peersAt.set(place, peer)
    const end: MemoryLinkEnd = new MemoryLinkEnd({
      remote,
      codec: this.#codec,
      limits: this.#limits,
      ownId: this.id,
      schedule: (task, lane) => this.#network.schedule(task, { from: place, to: this.place, lane }),
      isSilent: () => this.#network.isSilent(this.place, place),
      onMessages: (messages) => {
        this.#notices.add((listener) => listener.onMessages(peer, messages))
      },
      onBroken: (reason) => {
        if (this.#ends.get(peer) === end) this.#ends.delete(peer)
        this.#notices.add((listener) => listener.onLinkDown(peer, reason))
        this.#network.attemptLinks()
      },
    })
    this.#ends.set(peer, end)
    this.#notices.forgetRefusals()
    this.#notices.add((listener) => {
      end.announced = true
      const { hello, version } = remote
      listener.onLinkUp(peer, {
        address: `memory:${peer}`,
        protocolVersion: version,
        ensembleId: hello.ensembleId,
        configurationVersion: hello.configurationVersion,
        directoryId: hello.directoryId,
      })
    })
    return end
  }
}
