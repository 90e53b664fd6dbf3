/**
 * Detects lost bytes on a data connection that looks alive, for example if the network drops everything
 * in one direction, or if a middlebox has forgotten the connection. Each heartbeat says how many bytes
 * its sender has sent and received there. Bytes are lost if they do not arrive within the silent-peer
 * deadline, and no others arrive either.
 *
 * This code counts ticks, not time. After our own event loop was blocked there is one tick and not many,
 * so that our own pause is not mistaken for a fault of the network.
 */
import type { DataCount } from '../codec/codec.ts'
import type { FrameSpan } from '../frame.ts'
import { ProtocolError } from '../protocol-error.ts'

/** Number of ticks in a silent-peer deadline. */
export const ticksPerDeadline = 8

export class DataWatch {
  /** The bytes that the other side says it has sent, and those that we had received at the last tick. */
  #claimed = 0
  #received = 0
  /** Consecutive ticks with missing bytes and without new ones. */
  #missingTicks = 0
  /** The bytes that the other side says it has received, and whether it said so since the last tick. */
  #reported = 0
  #fresh = false
  /** The other side's received count and our sent count, at the last tick with a report. */
  #lastReported = 0
  #sent = 0
  #undeliveredTicks = 0

  /** Takes the byte counts of a heartbeat. Throws if they are impossible. */
  onCount(theirs: DataCount, sentByUs: number): void {
    if (theirs.received > sentByUs) {
      throw new ProtocolError(
        'MESSAGE_MALFORMED',
        `${theirs.received} bytes are said to have arrived, but only ${sentByUs} were sent`,
      )
    }
    this.#claimed = Math.max(this.#claimed, theirs.sent)
    this.#reported = Math.max(this.#reported, theirs.received)
    this.#fresh = true
  }

  /**
   * Throws if the length of the frame that is arriving is corrupt. The other side writes whole frames,
   * so its count of sent bytes never lies inside one.
   */
  checkLength({ start, end }: FrameSpan): void {
    if (this.#claimed <= start || this.#claimed >= end) return
    throw new ProtocolError(
      'FRAME_CORRUPT',
      `a frame of the data connection claims ${end - start} bytes, but its sender has begun ` +
        `another within ${this.#claimed - start}: it was corrupted in transit; check the network, ` +
        'or use TLS',
    )
  }

  /** Returns true if no bytes are known to be in flight, in either direction. */
  hasAllArrived(ours: DataCount): boolean {
    return this.#claimed <= ours.received && this.#reported >= ours.sent
  }

  /**
   * Must be called `ticksPerDeadline` times within the deadline, until all has arrived. Returns true if bytes were
   * lost.
   */
  tick(ours: DataCount): boolean {
    const missing = this.#claimed > ours.received && ours.received === this.#received
    this.#missingTicks = missing ? this.#missingTicks + 1 : 0
    this.#received = ours.received

    // Without a new report there is nothing to judge by: then the peer itself is silent, which the core
    // detects.
    if (this.#fresh) {
      const undelivered = this.#reported < this.#sent && this.#reported === this.#lastReported
      this.#undeliveredTicks = undelivered ? this.#undeliveredTicks + 1 : 0
      this.#lastReported = this.#reported
      this.#sent = ours.sent
      this.#fresh = false
    }
    return this.#missingTicks > ticksPerDeadline || this.#undeliveredTicks > ticksPerDeadline
  }
}
