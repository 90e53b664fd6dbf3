/**
 * The state of the simulated link between two peers. Each end has at most one connection at a time. A connection has
 * two FIFO lanes, for liveness and for data. Like TCP, it breaks rather than lose, duplicate or reorder messages. The
 * two ends can notice at different times that a connection is up or broken.
 *
 * network.ts decides when links are dialled and when they break.
 */
import type { Message, PeerId } from '@conclave/core/internal'
import { secondUs, type Microseconds } from '@conclave/sim'

/** When the faults end, a link that needs longer than this to send its queue is reset. */
const maxBacklogUs = secondUs / 2

/** How a peer leaves a connection: the other end receives a reset, or nothing. */
export type Parting = 'reset' | 'silence'

/** Reasons for a link-down that this peer's own transport has found. */
export const linkDownReasons = {
  silence: 'nothing arrives',
  replaced: 'replaced by a new connection',
  queueFull: 'the send queue is full',
} as const

/** One lane of a connection, in one direction. */
export interface Lane {
  /** When the newest message arrives. Later messages never arrive earlier. */
  arrivesAt: Microseconds
  /** When the newest message is completely sent. */
  busyUntil: Microseconds
  /** The speed at which the queue is sent: the lowest one since it was last empty. */
  bytesPerSecond: number
  /** Messages sent while the direction was blocked, in order. */
  held: (readonly Message[])[]
  heldBytes: number
}

/** One incarnation of a link. Its messages never reach another incarnation. */
export interface Connection {
  readonly incarnation: number
  readonly ends: ReadonlyMap<PeerId, ConnectionEnd>
  /** True if it is broken, even if its ends have not detected that yet. */
  broken: boolean
}

export interface ConnectionEnd {
  /** When this end detects that the connection is up. */
  upAt: Microseconds
  /** The lanes that this end sends on. */
  readonly liveness: Lane
  readonly data: Lane
}

function newEnd(): ConnectionEnd {
  return {
    upAt: Infinity,
    liveness: newLane(),
    data: newLane(),
  }
}

function newLane(): Lane {
  return { arrivesAt: 0, busyUntil: 0, bytesPerSecond: 0, held: [], heldBytes: 0 }
}

export class Link {
  readonly peers: readonly [PeerId, PeerId]
  readonly #attached = new Map<PeerId, Connection>()
  #incarnation = 0
  #newest: Connection | null = null
  /** True during a dial. There is never more than one. */
  dialling = false

  constructor(a: PeerId, b: PeerId) {
    this.peers = [a, b]
  }

  other(peer: PeerId): PeerId {
    return this.peers[0] === peer ? this.peers[1] : this.peers[0]
  }

  /** Returns the connection that this end considers to be up. */
  connectionAt(peer: PeerId): Connection | undefined {
    return this.#attached.get(peer)
  }

  /** True if both ends have the same unbroken connection. */
  get isWhole(): boolean {
    const connection = this.#attached.get(this.peers[0])
    return (
      connection !== undefined &&
      !connection.broken &&
      this.#attached.get(this.peers[1]) === connection
    )
  }

  /**
   * Returns true if either end has a long queue, which would still delay messages after the faults.
   */
  isBackedUp(now: Microseconds): boolean {
    const ends = this.peers.map((peer) => this.#attached.get(peer)?.ends.get(peer))
    const lanes = ends.flatMap((end) => (end === undefined ? [] : [end.liveness, end.data]))
    return lanes.some((lane) => lane.busyUntil > now + maxBacklogUs)
  }

  /** The connection that was made last, whether or not an end has it. */
  get newest(): Connection | null {
    return this.#newest
  }

  /** Returns true if the newest connection is not broken, but not yet up at both ends. */
  isBeingMade(now: Microseconds): boolean {
    if (this.#newest === null || this.#newest.broken) return false
    return [...this.#newest.ends.values()].some((end) => end.upAt >= now)
  }

  /** Creates a new incarnation. Neither end has it yet. */
  newConnection(): Connection {
    this.#incarnation += 1
    const ends = new Map(this.peers.map((peer) => [peer, newEnd()]))
    this.#newest = { incarnation: this.#incarnation, ends, broken: false }
    return this.#newest
  }

  attach(peer: PeerId, connection: Connection): void {
    this.#attached.set(peer, connection)
  }

  detach(peer: PeerId): void {
    this.#attached.delete(peer)
  }
}
