/**
 * Simulates the network between peers. Each pair has a link with two FIFO lanes, one for liveness messages and one for
 * data. Like TCP, a link breaks rather than lose messages, and is then dialled again.
 *
 * A fault can block one direction. Its messages then wait until it is unblocked, or until the ends detect the silence,
 * each at its own time. A full send queue also breaks the link.
 */
import { laneOf, type Message, type PeerId } from '@conclave/core/internal'
import {
  Random,
  streamNames,
  millisecondUs,
  secondUs,
  type StreamName,
  type Microseconds,
  type Scheduler,
} from '@conclave/sim'
import { Hindrances } from './hindrances.ts'
import { Link, linkDownReasons, type Connection, type Lane, type Parting } from './link.ts'

/** The speed and reliability of the network, drawn for each run. */
export interface NetworkProfile {
  /** The minimum delay of a message, and the mean of the random delay that is added. */
  readonly delayUs: Microseconds
  readonly jitterUs: Microseconds
  /** Probability that a message takes longer, by `slowUs` on average. */
  readonly slowChance: number
  readonly slowUs: Microseconds
  /** Mean time between two attempts to connect. */
  readonly backOffUs: Microseconds
  /** Minimum and maximum time until a transport detects that nothing arrives. */
  readonly noticeFromUs: Microseconds
  readonly noticeUpToUs: Microseconds
  /** Probability that a dial is refused, and that messages of one `send` arrive in two parts. */
  readonly refusalChance: number
  readonly splitChance: number
  /** Bandwidth of one direction of a link, and the limit of the queue of one lane. */
  readonly bytesPerSecond: number
  readonly maxQueueBytes: number
}

/** Receives the events of all ends. */
export interface NetworkListener {
  onLinkUp(peer: PeerId, remote: PeerId): void
  onLinkDown(peer: PeerId, remote: PeerId, reason: string): void
  onMessages(peer: PeerId, from: PeerId, messages: readonly Message[]): void
}

export interface NetworkDependencies {
  readonly seed: number
  readonly peers: readonly PeerId[]
  readonly scheduler: Scheduler
  readonly profile: NetworkProfile
  readonly listener: NetworkListener
}

const laneNames = ['liveness', 'data'] as const
/** The bandwidth of every link after the faults have ended. */
const healedBytesPerSecond = 1e9

export class Network {
  readonly #dependencies: NetworkDependencies
  readonly #links: Link[] = []
  readonly #byPair = new Map<number, Link>()
  readonly #running = new Set<PeerId>()
  /** The number of active faults for each blocked direction. An entry's identity marks one uninterrupted blockage. */
  readonly #blocked = new Map<number, { count: number }>()
  readonly #streams = new Map<number, Random>()
  readonly hindrances = new Hindrances()
  #isHealed = false

  constructor(dependencies: NetworkDependencies) {
    this.#dependencies = dependencies
    const { peers } = dependencies
    for (const a of peers) {
      for (const b of peers.filter((one) => one > a)) {
        const link = new Link(a, b)
        this.#links.push(link)
        this.#byPair.set(pairOf(a, b), link)
        this.#byPair.set(pairOf(b, a), link)
      }
    }
  }

  /** All pairs of peers. */
  get pairs(): readonly (readonly [PeerId, PeerId])[] {
    return this.#links.map((link) => link.peers)
  }

  /** Starts a peer: from now on it dials and can be dialled. */
  start(peer: PeerId): void {
    this.#running.add(peer)
    for (const link of this.#linksOf(peer)) this.#dialAfter(link, 20 * millisecondUs)
  }

  /** Stops a peer. Its messages may still arrive until the other end detects that it is gone. */
  stop(peer: PeerId, parting: Parting): void {
    this.#running.delete(peer)
    for (const link of this.#linksOf(peer)) {
      const other = link.other(peer)
      if (link.newest !== null) link.newest.broken = true
      link.detach(peer)
      const connection = link.connectionAt(other)
      if (connection === undefined) continue
      const isReset = parting === 'reset' && !this.#isBlocked(peer, other)
      const delay = isReset ? this.#drawResetDelay(link) : this.#drawDetectionDelay(link)
      this.#scheduleLinkDown(link, other, connection, delay, `peer ${peer} is gone`)
    }
  }

  /** Returns the connection that the peer's transport has now. */
  connectionAt(peer: PeerId, remote: PeerId): Connection | undefined {
    return this.#byPair.get(pairOf(peer, remote))?.connectionAt(peer)
  }

  /** Returns true if both ends have the same connection, so that messages can arrive. */
  isShared(a: PeerId, b: PeerId): boolean {
    const connection = this.connectionAt(a, b)
    return connection !== undefined && connection === this.connectionAt(b, a)
  }

  /** Sends messages, in order on each lane. Drops them if the sender has no connection. */
  send(from: PeerId, to: PeerId, messages: readonly Message[]): void {
    const link = this.#byPair.get(pairOf(from, to))
    const connection = link?.connectionAt(from)
    const end = connection?.ends.get(from)
    if (link === undefined || connection === undefined || end === undefined) return
    for (const name of laneNames) {
      const share = messages.filter((message) => laneOf(message) === name)
      if (share.length === 0) continue
      const lane = end[name]
      const bytes = bytesOf(share)
      if (this.#exceedsQueue(lane, bytes)) {
        this.disconnect(from, to, linkDownReasons.queueFull)
        return
      }
      if (this.#isBlocked(from, to)) {
        lane.held.push(share)
        lane.heldBytes += bytes
      } else this.#deliverLater(link, connection, from, lane, share)
    }
  }

  /**
   * Returns true if the queue of a lane would exceed its limit. An empty queue accepts any message.
   */
  #exceedsQueue(lane: Lane, bytes: number): boolean {
    const { scheduler, profile } = this.#dependencies
    const backlogUs = Math.max(0, lane.busyUntil - scheduler.now)
    const waiting = lane.heldBytes + (backlogUs * lane.bytesPerSecond) / secondUs
    return waiting > 0 && waiting + bytes > profile.maxQueueBytes
  }

  #bandwidthOf(from: PeerId): number {
    const usual = this.#isHealed ? healedBytesPerSecond : this.#dependencies.profile.bytesPerSecond
    return this.hindrances.bandwidthOf(from, usual)
  }

  /** Breaks the link for `peer`: at once at its own end, later at the other one. */
  disconnect(peer: PeerId, remote: PeerId, reason: string): void {
    const link = this.#byPair.get(pairOf(peer, remote))
    const connection = link?.connectionAt(peer)
    if (link === undefined || connection === undefined) return
    connection.broken = true
    this.#scheduleLinkDown(link, peer, connection, 0, reason)
    // Usually the other end still receives what was sent before, but not always.
    const sent = connection.ends.get(peer)
    const drained = Math.max(sent?.liveness.arrivesAt ?? 0, sent?.data.arrivesAt ?? 0)
    const drainUs = Math.max(0, drained - this.#dependencies.scheduler.now)
    const isGraceful = this.#random('break', link).chance(0.7)
    const delay = this.#isBlocked(peer, remote)
      ? this.#drawDetectionDelay(link)
      : (isGraceful ? drainUs : 0) + this.#drawResetDelay(link)
    this.#scheduleLinkDown(link, remote, connection, delay, 'closed by the other peer')
  }

  /** Breaks a link, like a reset by the network. */
  breakLink(a: PeerId, b: PeerId): void {
    const link = this.#byPair.get(pairOf(a, b))
    if (link !== undefined) this.#reset(link, () => this.#drawResetDelay(link))
  }

  #reset(link: Link, delay: () => Microseconds): void {
    for (const peer of link.peers) {
      const connection = link.connectionAt(peer)
      if (connection === undefined) continue
      connection.broken = true
      this.#scheduleLinkDown(link, peer, connection, delay(), 'connection reset')
    }
  }

  /** Makes a second connection between two connected peers. It replaces the first at each end. */
  dialAgain(a: PeerId, b: PeerId): void {
    const link = this.#byPair.get(pairOf(a, b))
    if (link !== undefined && !link.dialling && link.isWhole) this.#connect(link)
  }

  /** Blocks one direction. No new link between the two peers can be made either. */
  block(from: PeerId, to: PeerId): void {
    const direction = pairOf(from, to)
    const blockage = this.#blocked.get(direction) ?? { count: 0 }
    blockage.count += 1
    this.#blocked.set(direction, blockage)
    const link = this.#byPair.get(direction)
    const connection = link?.connectionAt(to)
    if (link === undefined || connection === undefined) return
    // If this lasts, both ends detect it: one receives nothing, the other gets no answers.
    for (const peer of link.peers) {
      this.#dependencies.scheduler.after(this.#drawDetectionDelay(link), () => {
        const lasts = this.#blocked.get(direction) === blockage
        if (!lasts || link.connectionAt(peer) !== connection) return
        connection.broken = true
        this.#scheduleLinkDown(link, peer, connection, 0, linkDownReasons.silence)
      })
    }
  }

  /** Ends one `block`. The messages that waited are sent in order. */
  unblock(from: PeerId, to: PeerId): void {
    const direction = pairOf(from, to)
    const blockage = this.#blocked.get(direction)
    if (blockage !== undefined && (blockage.count -= 1) > 0) return
    this.#blocked.delete(direction)
    const link = this.#byPair.get(direction)
    const connection = link?.connectionAt(from)
    const end = connection?.ends.get(from)
    if (link === undefined || connection === undefined || end === undefined) return
    for (const name of laneNames) {
      const lane = end[name]
      lane.heldBytes = 0
      for (const share of lane.held.splice(0)) {
        this.#deliverLater(link, connection, from, lane, share)
      }
    }
  }

  /** Ends all faults: nothing is blocked or slow. Links with a long queue are reset. */
  heal(): void {
    this.#isHealed = true
    this.hindrances.clear()
    const { now } = this.#dependencies.scheduler
    for (const link of this.#links) if (link.isBackedUp(now)) this.#reset(link, () => 0)
    for (const direction of [...this.#blocked.keys()]) {
      this.#blocked.set(direction, { count: 1 })
      this.unblock(Math.floor(direction / 256), direction % 256)
    }
    for (const link of this.#links) this.#dialAfter(link, 20 * millisecondUs)
  }

  #linksOf(peer: PeerId): readonly Link[] {
    return this.#links.filter((link) => link.peers.includes(peer))
  }

  #isBlocked(from: PeerId, to: PeerId): boolean {
    return this.#blocked.has(pairOf(from, to))
  }

  /**
   * Schedules the arrival of messages: after the lane's backlog, their own transmission time and a random latency, and
   * never before earlier messages. Sometimes splits them into several deliveries.
   */
  #deliverLater(
    link: Link,
    connection: Connection,
    from: PeerId,
    lane: Lane,
    messages: readonly Message[],
  ): void {
    const { scheduler, listener, profile } = this.#dependencies
    const to = link.other(from)
    const isData = lane === connection.ends.get(from)?.data
    const random = this.#stream(isData ? 'delay-data' : 'delay-liveness', pairOf(from, to))
    const cut =
      profile.splitChance > 0 && random.chance(profile.splitChance)
        ? random.integer(1, messages.length)
        : messages.length
    const first = cut === messages.length ? messages : messages.slice(0, cut)
    const bandwidth = this.#bandwidthOf(from)
    const sendUs = Math.floor((bytesOf(first) * secondUs) / bandwidth)
    const isIdle = lane.busyUntil <= scheduler.now
    lane.bytesPerSecond = isIdle ? bandwidth : Math.min(bandwidth, lane.bytesPerSecond)
    lane.busyUntil = Math.max(lane.busyUntil, scheduler.now) + sendUs
    const arrival = lane.busyUntil + this.#drawDelay(random)
    // The receiver must see its link-up first.
    lane.arrivesAt = Math.max(lane.arrivesAt, arrival, connection.ends.get(to)?.upAt ?? 0)
    scheduler.at(lane.arrivesAt, () => {
      if (link.connectionAt(to) === connection) listener.onMessages(to, from, first)
    })
    if (cut < messages.length) {
      this.#deliverLater(link, connection, from, lane, messages.slice(cut))
    }
  }

  /** Reports the end of a connection to one end after `delay`, and dials again. */
  #scheduleLinkDown(
    link: Link,
    peer: PeerId,
    connection: Connection,
    delay: Microseconds,
    reason: string,
  ): void {
    const { scheduler, listener } = this.#dependencies
    scheduler.after(delay, () => {
      if (link.connectionAt(peer) !== connection) return
      link.detach(peer)
      listener.onLinkDown(peer, link.other(peer), reason)
      this.#dialAfter(link, this.#dependencies.profile.backOffUs)
    })
  }

  #dialAfter(link: Link, meanUs: Microseconds): void {
    if (link.dialling) return
    link.dialling = true
    const delay = millisecondUs + this.#random('connect', link).exponential(meanUs)
    this.#dependencies.scheduler.after(delay, () => {
      link.dialling = false
      this.#dial(link)
    })
  }

  #dial(link: Link): void {
    const [a, b] = link.peers
    // If a peer is stopped, its next start dials.
    if (link.isWhole || !this.#running.has(a) || !this.#running.has(b)) return
    if (link.isBeingMade(this.#dependencies.scheduler.now)) return
    const { refusalChance, backOffUs } = this.#dependencies.profile
    const isRefused =
      this.#isBlocked(a, b) ||
      this.#isBlocked(b, a) ||
      link.peers.some((peer) => this.hindrances.refusesDials(peer)) ||
      (!this.#isHealed && this.#random('connect', link).chance(refusalChance))
    if (isRefused) this.#dialAfter(link, backOffUs)
    else this.#connect(link)
  }

  #connect(link: Link): void {
    const [a, b] = link.peers
    link.dialling = true
    const connection = link.newConnection()
    const slowUs = this.hindrances.dialDelayOf(a) + this.hindrances.dialDelayOf(b)
    const [there, back] = [pairOf(a, b), pairOf(b, a)].map((way) => this.#stream('connect', way))
    const roundTrip = this.#drawDelay(there as Random) + this.#drawDelay(back as Random)
    const { scheduler } = this.#dependencies
    scheduler.after(slowUs + roundTrip, () => {
      link.dialling = false
      for (const [peer, end] of connection.ends) {
        const way = this.#stream('connect', pairOf(link.other(peer), peer))
        end.upAt = scheduler.now + this.#drawDelay(way)
        scheduler.at(end.upAt, () => this.#attach(link, peer, connection))
      }
    })
  }

  /** Brings a new connection up at one end, replacing any older one. Dials again if it broke during the handshake. */
  #attach(link: Link, peer: PeerId, connection: Connection): void {
    const { listener } = this.#dependencies
    const other = link.other(peer)
    if (!this.#running.has(peer) || connection.broken) {
      // The other end may already be up: it must detect that this one is not.
      connection.broken = true
      this.#scheduleLinkDown(
        link,
        other,
        connection,
        this.#drawResetDelay(link),
        'connection reset',
      )
      // If neither end was up, no link-down will cause a new dial.
      this.#dialAfter(link, this.#dependencies.profile.backOffUs)
      return
    }
    const stale = link.connectionAt(peer)
    if (stale !== undefined && stale.incarnation > connection.incarnation) return
    if (stale !== undefined) {
      stale.broken = true
      link.detach(peer)
      listener.onLinkDown(peer, other, linkDownReasons.replaced)
    }
    link.attach(peer, connection)
    listener.onLinkUp(peer, other)
  }

  #drawDelay(random: Random): number {
    const { profile } = this.#dependencies
    const slow = random.chance(profile.slowChance) && !this.#isHealed
    const extra = slow ? random.exponential(profile.slowUs) : 0
    return profile.delayUs + random.exponential(profile.jitterUs) + extra
  }

  #drawResetDelay(link: Link): Microseconds {
    return this.#random('break', link).integer(0, 5 * millisecondUs)
  }

  #drawDetectionDelay(link: Link): Microseconds {
    const { noticeFromUs, noticeUpToUs } = this.#dependencies.profile
    return this.#random('break', link).integer(noticeFromUs, noticeUpToUs)
  }

  #random(stream: StreamName, link: Link): Random {
    return this.#stream(stream, pairOf(...link.peers))
  }

  #stream(stream: StreamName, owner: number): Random {
    const key = streamNames.indexOf(stream) * 65_536 + owner
    let random = this.#streams.get(key)
    if (random === undefined) {
      random = new Random(this.#dependencies.seed, stream, owner)
      this.#streams.set(key, random)
    }
    return random
  }
}

/** Returns the number of a direction. Peer ids are at most 255. */
function pairOf(from: PeerId, to: PeerId): number {
  return from * 256 + to
}

/** A frame without pages, chunks or requests. */
const plainBytes = 60
/** The assumed size of a snapshot chunk. The simulated message carries only a handle. */
const chunkBytes = 1_000
const requestBytes = 150

/** Estimates the size of messages on the wire, for limits of bandwidth and queues. */
function bytesOf(messages: readonly Message[]): number {
  let bytes = 0
  for (const message of messages) bytes += plainBytes + contentBytes(message)
  return bytes
}

function contentBytes(message: Message): number {
  switch (message.type) {
    case 'proposal':
      return message.page.bytes.length
    case 'snap-chunk':
      return chunkBytes
    case 'requests':
    case 'session-requests':
    case 'session-moves':
      return message.requests.length * requestBytes
    default:
      return 0
  }
}
