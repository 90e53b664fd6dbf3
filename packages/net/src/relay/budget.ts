/**
 * The memory of a relay, which all its connections share in both directions (ADR 0083).
 *
 * A large frame is read only once it has room, so its sender waits. It waits only briefly for receivers, and a small frame
 * not at all: the connection that is furthest behind gives way.
 */
import type { CancelTimer, Clock } from '@conclave/runtime'
import {
  drainMs,
  headroomBytes,
  maxIncomingBytes,
  maxRelayBytes,
  pieceOverheadBytes,
  windowBytes,
} from './limits.ts'

/** A connection, as the budget sees it. */
export interface Spender {
  /** The size of its outgoing frames. */
  readonly queuedBytes: number
  /** The ticket of its oldest outgoing frame. */
  readonly oldestTicket: number
  /** Replaces its waiting messages with a gap. */
  skip(): void
  /** Closes it, which alone frees a frame that is partly written. */
  evict(): void
  /** A `reserve` that returned false has its room now. */
  onReserved(): void
}

export class RelayBudget {
  readonly #clock: Clock
  readonly #spenders = new Set<Spender>()
  /** The number of uses of each outgoing buffer. A frame counts once, however many connections send it. */
  readonly #useCounts = new Map<ArrayBufferLike, number>()
  readonly #reserved = new Map<Spender, number>()
  /** In the order of their arrival. */
  readonly #waiting = new Map<Spender, number>()
  #incomingBytes = 0
  #outgoingBytes = 0
  #lastTicket = 0
  /** Set while the first waiting frame lacks only the room of outgoing ones. */
  #cancelDrain: CancelTimer | undefined

  constructor(clock: Clock) {
    this.#clock = clock
  }

  get usedBytes(): number {
    return this.#incomingBytes + this.#outgoingBytes
  }

  add(spender: Spender): void {
    this.#spenders.add(spender)
  }

  remove(spender: Spender): void {
    this.#spenders.delete(spender)
    if (this.#waiting.keys().next().value === spender) this.#endDrain()
    this.#waiting.delete(spender)
    this.unreserve(spender)
  }

  /** Counts an outgoing piece until `drop`. Returns its ticket, which grows with each call. */
  hold({ buffer }: Uint8Array): number {
    const count = this.#useCounts.get(buffer) ?? 0
    this.#useCounts.set(buffer, count + 1)
    this.#outgoingBytes += pieceOverheadBytes + (count === 0 ? buffer.byteLength : 0)
    return (this.#lastTicket += 1)
  }

  drop({ buffer }: Uint8Array): void {
    const count = (this.#useCounts.get(buffer) ?? 0) - 1
    if (count > 0) this.#useCounts.set(buffer, count)
    else this.#useCounts.delete(buffer)
    this.#outgoingBytes -= pieceOverheadBytes + (count === 0 ? buffer.byteLength : 0)
    if (this.#cancelDrain !== undefined) this.#admit()
  }

  /** Asks for the room of one incoming frame. Returns true if the connection has it. */
  reserve(spender: Spender, bytes: number): boolean {
    if (this.#reserved.has(spender)) return true
    if (this.#waiting.size === 0 && this.#mayRead(bytes) && this.#hasRoomFor(bytes)) {
      this.#take(spender, bytes)
      return true
    }
    this.#waiting.set(spender, bytes)
    this.#admit()
    return false
  }

  unreserve(spender: Spender): void {
    this.#incomingBytes -= this.#reserved.get(spender) ?? 0
    this.#reserved.delete(spender)
    this.#admit()
  }

  /** True if other connections wait for room that this one has. */
  isInTheWay(spender: Spender): boolean {
    return this.#waiting.size > 0 && this.#reserved.has(spender)
  }

  /** Brings the total back within the budget. */
  enforce(): void {
    this.#giveWay(() => this.usedBytes <= maxRelayBytes)
  }

  /** A connection that holds little is spared, so slow ones cost it nothing. */
  #giveWay(isEnough: () => boolean): void {
    if (isEnough()) return
    const holdsMuch = ({ queuedBytes }: Spender): boolean => queuedBytes > 2 * windowBytes
    const behind = [...this.#spenders].filter(holdsMuch)
    for (const spender of behind.sort((a, b) => a.oldestTicket - b.oldestTicket)) {
      spender.skip()
      if (!isEnough() && holdsMuch(spender)) spender.evict()
      if (isEnough()) return
    }
  }

  /** Gives the waiting frames their room, in order. */
  #admit(): void {
    for (const [spender, bytes] of this.#waiting) {
      if (!this.#mayRead(bytes)) return
      if (!this.#hasRoomFor(bytes)) {
        this.#cancelDrain ??= this.#clock.after(drainMs, () => this.#onDrainOver(spender, bytes))
        return
      }
      this.#grant(spender, bytes)
    }
  }

  #onDrainOver(spender: Spender, bytes: number): void {
    this.#giveWay(() => !this.#waiting.has(spender))
    // Only spared connections hold memory now.
    if (this.#waiting.has(spender)) this.#grant(spender, bytes)
    this.#admit()
  }

  #grant(spender: Spender, bytes: number): void {
    this.#endDrain()
    this.#waiting.delete(spender)
    this.#take(spender, bytes)
    spender.onReserved()
  }

  #endDrain(): void {
    this.#cancelDrain?.()
    this.#cancelDrain = undefined
  }

  #mayRead(bytes: number): boolean {
    return this.#incomingBytes + bytes <= maxIncomingBytes
  }

  #hasRoomFor(bytes: number): boolean {
    return this.usedBytes + bytes <= maxRelayBytes - headroomBytes
  }

  #take(spender: Spender, bytes: number): void {
    this.#incomingBytes += bytes
    this.#reserved.set(spender, bytes)
  }
}
