/** The `Stream`s of the relay within one process. A write completes when the other end has read it. */
import { nextMicrotask } from '@conclave/runtime'
import type { Stream, StreamReceiver } from '../stream.ts'

export interface MemoryStreamOptions {
  /** Runs a task soon, but not inside the call. Tasks may run in any order. */
  readonly schedule: (task: () => void) => void
  /** While this returns true, data stays queued until `resume`. */
  readonly isSilent?: () => boolean
  readonly onEnded?: () => void
}

type Arrival = { readonly pieces: readonly Uint8Array[]; readonly onRead: () => void } | 'closed'

export class MemoryStream implements Stream {
  readonly #options: MemoryStreamOptions
  #other: MemoryStream = this
  #arrivals: Arrival[] = []
  #receiver: StreamReceiver | undefined
  #isEnded = false
  #isPaused = false

  /** Returns the two ends of a stream. Each end's options govern what arrives there. */
  static pair(a: MemoryStreamOptions, b = a): [MemoryStream, MemoryStream] {
    const [first, second] = [new MemoryStream(a), new MemoryStream(b)]
    first.#other = second
    second.#other = first
    return [first, second]
  }

  /** Call `pair`. */
  constructor(options: MemoryStreamOptions) {
    this.#options = options
  }

  start(receiver: StreamReceiver): void {
    this.#receiver = receiver
    this.resume()
  }

  write(pieces: readonly Uint8Array[], onWritten: () => void): void {
    if (this.#isEnded) return
    this.#other.#arrive({ pieces, onRead: () => (this.#isEnded ? undefined : onWritten()) })
  }

  setPaused(isPaused: boolean): void {
    this.#isPaused = isPaused
    if (!isPaused) this.resume()
  }

  /** Data in flight is lost, as it can be after a reset. */
  destroy(): void {
    if (this.#isEnded) return
    this.#isEnded = true
    this.#arrivals = []
    this.#options.onEnded?.()
    this.#other.cut()
  }

  /** Breaks this end, which then closes the other one. Data in flight is lost. */
  cut(): void {
    this.#arrivals = []
    this.#arrive('closed')
    // The ends within a peer have no network between them, and must notice even if its clock has stopped.
    if (this.#options.isSilent === undefined) nextMicrotask(this.#deliver)
  }

  /** Delivers what a silence has delayed. */
  resume(): void {
    this.#arrivals.forEach(() => this.#options.schedule(this.#deliver))
  }

  #arrive(arrival: Arrival): void {
    if (this.#isEnded) return
    this.#arrivals.push(arrival)
    this.#options.schedule(this.#deliver)
  }

  readonly #deliver = (): void => {
    const receiver = this.#receiver
    if (receiver === undefined || this.#options.isSilent?.() === true) return
    if (this.#isPaused && this.#arrivals[0] !== 'closed') return
    const arrival = this.#arrivals.shift()
    if (arrival === 'closed') {
      this.destroy()
      receiver.onClosed()
    } else if (arrival !== undefined) {
      for (const piece of arrival.pieces) if (!this.#isEnded) receiver.onData(Buffer.from(piece))
      arrival.onRead()
    }
  }
}
