/** The byte streams under the relay's connections: sockets, or pairs in memory. Both are already authenticated. */
import type { PeerId } from '@conclave/core/internal'

export interface StreamReceiver {
  /** The chunk belongs to the receiver. */
  onData(chunk: Uint8Array): void
  /** The other side or the network has closed the stream. */
  onClosed(): void
}

/** A stream never calls back inside a call to it, or after `destroy`. */
export interface Stream {
  start(receiver: StreamReceiver): void
  /** `onWritten` follows once the pieces have left this process. It does not follow if the stream breaks first. */
  write(pieces: readonly Uint8Array[], onWritten: () => void): void
  /** Stops reading, so that the other side has to wait, or continues. Some chunks may still follow a pause. */
  setPaused(isPaused: boolean): void
  /** Closes the stream at once. Data in flight may be lost. */
  destroy(): void
}

/** Why no stream was opened. `vacant`: no replica runs there. `unreachable`: it may be running. */
export type DialFailure = 'vacant' | 'unreachable'

/** What a relay needs from its peer's transport. */
export interface RelayNetwork {
  /** The server id of this peer, which is 0 until it is a member, and the other members that have not left. */
  roster(): { readonly id: PeerId; readonly peers: readonly PeerId[] }
  /** Makes one attempt to reach the relay of another member. Never rejects, and may not settle after `close`. */
  dialRelay(peer: PeerId): Promise<Stream | DialFailure>
}
