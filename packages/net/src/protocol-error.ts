/** Errors in the data of an authenticated peer. Each of them breaks the link. */

export type ProtocolErrorCode =
  /** A frame is longer than its type allows. It is refused before any of its body is stored. */
  | 'FRAME_TOO_LONG'
  /** The lane does not accept this type of frame, or this version does not know it. */
  | 'FRAME_UNKNOWN'
  /** The other side begins TLS where frames are expected. */
  | 'TLS_UNEXPECTED'
  /** A frame has a wrong CRC or an impossible length. */
  | 'FRAME_CORRUPT'
  /** The connection ended in the middle of a frame. */
  | 'FRAME_TRUNCATED'
  /** A frame was begun, but not completed in time. */
  | 'FRAME_STALLED'
  /** A complete frame is not a message of this version. */
  | 'MESSAGE_MALFORMED'
  /** One of our own messages exceeds a limit of the other side. */
  | 'MESSAGE_TOO_LONG'
  /** The codec refuses a page. */
  | 'PAGE_INVALID'
  /** The queue of a lane would exceed its limit. */
  | 'QUEUE_OVERFLOW'
  /** Bytes that were sent do not arrive. */
  | 'DATA_LOST'

/** The message says what is wrong and how to fix it. The link adds the address. */
export class ProtocolError extends Error {
  override readonly name = 'ProtocolError'
  readonly code: ProtocolErrorCode

  constructor(code: ProtocolErrorCode, message: string, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause })
    this.code = code
  }
}
