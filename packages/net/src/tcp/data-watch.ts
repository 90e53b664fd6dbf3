/**
 * Detects lost bytes on a data connection that looks alive, for example if the network drops everything
 * in one direction, or if a middlebox has forgotten the connection. Each heartbeat says how many bytes
 * its sender has sent and received there. Bytes are lost if they do not arrive within the silent-peer
 * deadline, and no others arrive either.
 *
 * A link between two peers has one connection for data and one for heartbeats. For example, if heartbeats say "5,000
 * sent" while our received count stays at 4,000 for the whole deadline (`silentPeerMs`), inbound bytes are lost.
 * Outbound bytes are checked in the same way, against the other side's received count.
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
  #theirSent = 0
  #lastOurReceived = 0
  /** Consecutive ticks with missing bytes and without new ones. */
  #missingTicks = 0
  /** The bytes that the other side says it has received, and whether it said so since the last tick. */
  #theirReceived = 0
  #hasNewReport = false
  /** The other side's received count and our sent count, at the last tick with a report. */
  #lastTheirReceived = 0
  #lastOurSent = 0
  /** Consecutive ticks with a report in which the other side has received none of our outstanding bytes. */
  #undeliveredTicks = 0

  /** Takes the byte counts of a heartbeat. Throws if they are impossible. */
  onCount(theirs: DataCount, sentByUs: number): void {
    if (theirs.received > sentByUs) {
      throw new ProtocolError(
        'MESSAGE_MALFORMED',
        `${theirs.received} bytes are said to have arrived, but only ${sentByUs} were sent`,
      )
    }
    this.#theirSent = Math.max(this.#theirSent, theirs.sent)
    this.#theirReceived = Math.max(this.#theirReceived, theirs.received)
    this.#hasNewReport = true
  }

  /**
   * Throws if the length of the frame that is arriving is corrupt. The other side writes whole frames,
   * so its count of sent bytes never lies inside one.
   */
  checkLength({ start, end }: FrameSpan): void {
    if (this.#theirSent <= start || this.#theirSent >= end) return
    throw new ProtocolError(
      'FRAME_CORRUPT',
      `a frame of the data connection claims ${end - start} bytes, but its sender has begun ` +
        `another within ${this.#theirSent - start}: it was corrupted in transit; check the network`,
    )
  }

  /** Returns true if no bytes are known to be in flight, in either direction. */
  hasAllArrived(ours: DataCount): boolean {
    return this.#theirSent <= ours.received && this.#theirReceived >= ours.sent
  }

  /**
   * Must be called `ticksPerDeadline` times within the deadline, until all has arrived. Returns true if bytes were
   * lost.
   */
  tick(ours: DataCount): boolean {
    const missing = this.#theirSent > ours.received && ours.received === this.#lastOurReceived
    this.#missingTicks = missing ? this.#missingTicks + 1 : 0
    this.#lastOurReceived = ours.received

    // Without a new report there is nothing to judge by: then the peer itself is silent, which the core
    // detects.
    if (this.#hasNewReport) {
      const undelivered =
        this.#theirReceived < this.#lastOurSent && this.#theirReceived === this.#lastTheirReceived
      this.#undeliveredTicks = undelivered ? this.#undeliveredTicks + 1 : 0
      this.#lastTheirReceived = this.#theirReceived
      this.#lastOurSent = ours.sent
      this.#hasNewReport = false
    }
    return this.#missingTicks > ticksPerDeadline || this.#undeliveredTicks > ticksPerDeadline
  }
}
