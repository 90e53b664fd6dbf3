/**
 * What one connection has yet to write. It gives its stream only a window at a time, because a socket takes nothing back,
 * and TLS copies all that it gets. So the messages behind the window can still be skipped.
 *
 * Invariant: pieces leave in order, and a `gap` stands where the last skipped one stood. So what a listener reloads is
 * newer than all that it has missed.
 */
import type { Stream } from '../stream.ts'
import type { RelayBudget } from './budget.ts'
import { release } from './buffers.ts'
import { encodeControl } from './frames.ts'
import { maxBacklogBytes, pieceOverheadBytes, windowBytes } from './limits.ts'

/** One or more whole frames. */
export interface Piece {
  readonly bytes: Uint8Array
  readonly isSkippable: boolean
  readonly onWritten?: (() => void) | undefined
}

interface Entry {
  readonly piece: Piece
  readonly ticket: number
  /** How much of it the stream has. */
  givenBytes: number
}

export class SendQueue {
  /** The size of the pieces that have not left this process in full. */
  queuedBytes = 0
  readonly #stream: Stream
  readonly #budget: RelayBudget | undefined
  /** The entries that the stream has in full, and the others. Only the first of those can be begun. */
  readonly #given: Entry[] = []
  #waiting: Entry[] = []
  #writingBytes = 0
  /** The largest piece since the queue was empty. */
  #largestBytes = 0
  /** True from a `skip` until the stream takes something. A receiver that has stopped gains nothing from a second backlog. */
  #isStalled = false

  constructor(stream: Stream, budget: RelayBudget | undefined) {
    this.#stream = stream
    this.#budget = budget
  }

  get oldestTicket(): number {
    return (this.#given[0] ?? this.#waiting[0])?.ticket ?? Infinity
  }

  /** The largest piece does not count, so that it costs those behind it nothing. */
  get isOverfull(): boolean {
    const waitingBytes = this.queuedBytes - (this.#waiting[0]?.givenBytes ?? 0)
    return waitingBytes - this.#largestBytes > (this.#isStalled ? 2 * windowBytes : maxBacklogBytes)
  }

  /** Writes the pieces after all earlier ones, and releases them. */
  add(pieces: readonly Piece[]): void {
    if (this.queuedBytes === 0) this.#largestBytes = 0
    for (const piece of pieces) {
      this.#waiting.push(this.#enter(piece))
      this.#largestBytes = Math.max(this.#largestBytes, piece.bytes.length)
    }
    this.#write()
  }

  /** Replaces the waiting messages with a gap. Returns false if there were none. */
  skip(): boolean {
    const isSkipped = ({ piece, givenBytes }: Entry): boolean =>
      piece.isSkippable && givenBytes === 0
    const last = this.#waiting.findLast(isSkipped)
    if (last === undefined) return false
    this.#isStalled = true
    const gap = { bytes: encodeControl({ type: 'gap', reason: 'overflow' }), isSkippable: true }
    this.#waiting = this.#waiting.flatMap((entry) => {
      if (!isSkipped(entry)) return [entry]
      this.#leave(entry)
      release(entry.piece.bytes)
      return entry === last ? [this.#enter(gap)] : []
    })
    return true
  }

  /** Forgets everything. The stream may still read what it was given, so that is left to the garbage collector. */
  close(): void {
    for (const entry of [...this.#given.splice(0), ...this.#waiting.splice(0)]) {
      this.#leave(entry)
      if (entry.givenBytes === 0) release(entry.piece.bytes)
    }
  }

  #enter(piece: Piece): Entry {
    this.queuedBytes += sizeOf(piece)
    return { piece, ticket: this.#budget?.hold(piece.bytes) ?? 0, givenBytes: 0 }
  }

  #leave({ piece }: Entry): void {
    this.queuedBytes -= sizeOf(piece)
    this.#budget?.drop(piece.bytes)
  }

  /** Fills the window with one write. */
  #write(): void {
    const slices: Uint8Array[] = []
    let [size, wholeCount] = [0, 0]
    for (const entry of this.#waiting) {
      const room = windowBytes - this.#writingBytes - size
      if (room <= 0) break
      const { bytes } = entry.piece
      const start = entry.givenBytes
      entry.givenBytes = Math.min(start + room, bytes.length)
      const length = entry.givenBytes - start
      slices.push(length === bytes.length ? bytes : bytes.subarray(start, start + length))
      size += length + pieceOverheadBytes
      if (entry.givenBytes === bytes.length) wholeCount += 1
    }
    if (size === 0) return
    this.#given.push(...this.#waiting.splice(0, wholeCount))
    this.#writingBytes += size
    this.#stream.write(slices, () => this.#onWritten(size, wholeCount))
  }

  #onWritten(size: number, wholeCount: number): void {
    this.#writingBytes -= size
    this.#isStalled = false
    for (const entry of this.#given.splice(0, wholeCount)) {
      this.#leave(entry)
      release(entry.piece.bytes)
      entry.piece.onWritten?.()
    }
    this.#write()
  }
}

function sizeOf({ bytes }: Piece): number {
  return bytes.length + pieceOverheadBytes
}
