/** Cuts the bytes of a snapshot into the parts of its upload. */
import { freeBuffer } from '@conclave/runtime'

/** The size of a part before compression. It bounds the memory of a transfer. */
export const partBytes = 2 * 1024 * 1024

export interface SnapshotPart {
  /** Valid until the caller asks for the next part, or ends its loop. */
  readonly bytes: Uint8Array
  readonly isLast: boolean
}

/** Yields at least one part, all in the same buffer. Copies each chunk before it asks for the next. */
export async function* partsOf(
  chunks: AsyncIterable<Uint8Array>,
): AsyncGenerator<SnapshotPart, void, undefined> {
  const part = Buffer.allocUnsafeSlow(partBytes)
  let end = 0
  try {
    for await (const chunk of chunks) {
      for (let at = 0; at < chunk.length;) {
        if (end === partBytes) {
          yield { bytes: part, isLast: false }
          end = 0
        }
        const piece = chunk.subarray(at, at + partBytes - end)
        part.set(piece, end)
        at += piece.length
        end += piece.length
      }
    }
    yield { bytes: part.subarray(0, end), isLast: true }
  } finally {
    freeBuffer(part.buffer)
  }
}
