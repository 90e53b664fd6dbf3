/**
 * A frame writer shared by all client connections. Consecutive frames for one connection, the current owner, form one
 * contiguous buffer. The owner receives that buffer when it flushes, or when another connection starts writing.
 */
import { JuteWriter } from '../jute/writer.ts'

/** A connection, which takes the buffers with its own frames. */
export interface OutputOwner {
  addPiece(piece: Buffer): void
}

export class Output {
  readonly #writer = new JuteWriter()
  #owner: OutputOwner | null = null

  /** Begins a frame for this owner. The caller writes it, then calls `end`. */
  begin(owner: OutputOwner): JuteWriter {
    if (this.#owner !== owner) {
      this.flushToOwner()
      this.#owner = owner
    }
    this.#writer.begin()
    return this.#writer
  }

  /** Ends the frame and returns its length. */
  end(): number {
    return this.#writer.end()
  }

  /** Removes the last `count` bytes of the frame that has just ended. The result is valid until the next frame. */
  retract(count: number): Buffer {
    return this.#writer.retract(count)
  }

  /** Discards the open frame, if there is one. */
  abandon(): void {
    this.#writer.abandon()
  }

  /** Number of written bytes that the owner has not received yet. */
  pendingOf(owner: OutputOwner): number {
    return this.#owner === owner ? this.#writer.pendingBytes : 0
  }

  /** Gives the written bytes to their owner. */
  flushToOwner(): void {
    const owner = this.#owner
    this.#owner = null
    if (owner !== null && this.#writer.pendingBytes > 0) owner.addPiece(this.#writer.take())
  }
}
