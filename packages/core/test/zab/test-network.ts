/**
 * Links between peers that do what the test says. Each direction has two lanes. Each lane keeps its
 * order, but one can overtake the other. Messages that are in flight when a link breaks may
 * still arrive before the receiver notices, or never. Each end of a link notices separately that it
 * is up or down.
 */
import type { PeerId } from '../../src/ids.ts'
import { laneOf, type Message } from '../../src/step/messages.ts'

/** Something that can happen to a peer next. */
export interface Move {
  /** Moves are numbered as they become possible. Without delays they would happen in this order. */
  readonly order: number
  readonly peer: PeerId
  /** Runs within a step of that peer. */
  readonly act: () => void
}

/** Receives what the network delivers. */
export interface NetworkListener {
  onLinkUp(peer: PeerId, other: PeerId): void
  onLinkDown(peer: PeerId, other: PeerId): void
  onMessage(peer: PeerId, from: PeerId, message: Message): void
}

interface Link {
  broken: boolean
  brokenBy: PeerId
}

type LaneName = 'liveness' | 'data'

/**
 * Returns a key for a direction between two peers, or for one lane of it. A number, because that is
 * fast.
 */
function wayKey(from: PeerId, to: PeerId, lane?: LaneName): number {
  return (from * 256 + to) * 3 + (lane === undefined ? 0 : lane === 'liveness' ? 1 : 2)
}

interface LinkEnd {
  readonly link: Link
  readonly owner: PeerId
  readonly other: PeerId
  readonly lanes: { readonly liveness: Move[]; readonly data: Move[] }
  /** The move in which this peer notices that the link is up, if still to come. */
  up: Move | null
  /** The move in which this peer notices that the link is down, if still to come. */
  down: Move | null
}

export class TestNetwork {
  readonly #listener: NetworkListener
  /** The link ends at each peer, oldest first. Only the first can be in use. */
  readonly #ends = new Map<number, LinkEnd[]>()
  readonly #held = new Set<number>()
  #order = 0

  constructor(listener: NetworkListener) {
    this.#listener = listener
  }

  /** Returns the next number for a move. Peers use it too. */
  nextOrder(): number {
    this.#order += 1
    return this.#order
  }

  /** Returns true if the pair needs no new link: it is up, or not yet noticed to be down. */
  isLinked(a: PeerId, b: PeerId): boolean {
    return this.#endsAt(a, b).length > 0 && this.#endsAt(b, a).length > 0
  }

  /** Links two peers, unless they are linked or cut off from one another. */
  connect(a: PeerId, b: PeerId): void {
    if (this.isLinked(a, b) || this.#isHeld(a, b) || this.#isHeld(b, a)) return
    const link: Link = { broken: false, brokenBy: 0 }
    for (const [owner, other] of [
      [a, b],
      [b, a],
    ] as const) {
      const end: LinkEnd = {
        link,
        owner,
        other,
        lanes: { liveness: [], data: [] },
        up: null,
        down: null,
      }
      end.up = this.#move(owner, () => {
        end.up = null
        this.#listener.onLinkUp(owner, other)
      })
      this.#endsAt(owner, other).push(end)
    }
  }

  /** Breaks a link. Each end notices in its own time. `by` notices even if the link is held. */
  breakLink(a: PeerId, b: PeerId, by: PeerId = 0): void {
    for (const [owner, other] of [
      [a, b],
      [b, a],
    ] as const) {
      const end = this.#endsAt(owner, other).at(-1)
      if (end === undefined || end.down !== null) continue
      end.link.broken = true
      end.link.brokenBy ||= by
      end.down = this.#move(owner, () => {
        this.#endsAt(owner, other).shift()
        if (end.up === null) this.#listener.onLinkDown(owner, other)
      })
    }
  }

  /** Drops all link ends of a stopped peer. The other peers will notice. */
  crash(peer: PeerId, others: Iterable<PeerId>): void {
    for (const other of others) {
      if (other === peer) continue
      this.breakLink(other, peer)
      this.#endsAt(peer, other).length = 0
    }
  }

  /** Sends a message. Returns whether it is in flight, held, or lost. */
  send(from: PeerId, to: PeerId, message: Message): 'sent' | 'held' | 'lost' {
    const own = this.#endsAt(from, to)[0]
    if (own === undefined || own.up !== null || own.link.broken) return 'lost'
    const end = this.#endsAt(to, from).find(({ link }) => link === own.link)
    const lane = end?.lanes[laneOf(message)]
    lane?.push(
      this.#move(to, () => {
        lane.shift()
        this.#listener.onMessage(to, from, message)
      }),
    )
    return this.#isHeld(from, to) || this.#isHeld(from, to, laneOf(message)) ? 'held' : 'sent'
  }

  /** Holds everything from one peer to another, even the news that a link is down. */
  hold(from: PeerId, to: PeerId): void {
    this.#held.add(wayKey(from, to))
  }

  /** Holds the messages of one lane. */
  holdLane(from: PeerId, to: PeerId, lane: LaneName): void {
    this.#held.add(wayKey(from, to, lane))
  }

  release(from: PeerId, to: PeerId): void {
    for (const lane of [undefined, 'liveness', 'data'] as const) {
      this.#held.delete(wayKey(from, to, lane))
    }
  }

  releaseAll(): void {
    this.#held.clear()
  }

  /** Returns all possible moves. A move that has run is not returned again. */
  moves(): Move[] {
    const moves: Move[] = []
    for (const ends of this.#ends.values()) {
      if (ends[0] !== undefined) this.#addMoves(moves, ends[0])
    }
    return moves
  }

  #addMoves(moves: Move[], { up, down, lanes, link, owner, other }: LinkEnd): void {
    const held = this.#isHeld(other, owner)
    if (up !== null) {
      if (down === null || link.brokenBy !== owner) moves.push(up)
    } else if (!held) {
      const [vote] = lanes.liveness
      const [page] = lanes.data
      if (vote !== undefined && !this.#isHeld(other, owner, 'liveness')) moves.push(vote)
      if (page !== undefined && !this.#isHeld(other, owner, 'data')) moves.push(page)
    }
    if (down !== null && (!held || link.brokenBy === owner)) moves.push(down)
  }

  #isHeld(from: PeerId, to: PeerId, lane?: LaneName): boolean {
    return this.#held.size > 0 && this.#held.has(wayKey(from, to, lane))
  }

  #endsAt(owner: PeerId, other: PeerId): LinkEnd[] {
    const key = wayKey(owner, other)
    let ends = this.#ends.get(key)
    if (ends === undefined) this.#ends.set(key, (ends = []))
    return ends
  }

  #move(peer: PeerId, act: () => void): Move {
    return { order: this.nextOrder(), peer, act }
  }
}
