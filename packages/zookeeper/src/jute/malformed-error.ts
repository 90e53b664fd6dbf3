/** The error for invalid bytes from the other side. It never reports a fault in our own state. */

export type MalformedReason =
  /** The length of a frame is negative or over the limit. */
  | 'FRAME_LENGTH'
  /** A field is longer than the rest of its frame. */
  | 'TRUNCATED'
  /** The length of a field is less than -1. */
  | 'FIELD_LENGTH'
  /** The fields can be read, but no valid request or response has such values. */
  | 'RECORD'

export class MalformedError extends Error {
  override readonly name = 'MalformedError'
  readonly reason: MalformedReason
  /** For `FRAME_LENGTH`: the four bytes read as a length. They may instead be an admin command, such as `ruok`. */
  readonly prefix: number

  constructor(reason: MalformedReason, message: string, prefix = 0) {
    super(message)
    this.reason = reason
    this.prefix = prefix
  }
}
