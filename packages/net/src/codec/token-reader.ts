/**
 * Reads the MessagePack of a frame. Half a surrogate pair, which peers of earlier versions forward, is read as it is: the
 * leader refuses that request, and the link stays.
 */
import { lendData } from '@conclave/core/internal'
import { MessagePackReader } from '@conclave/runtime'
import { ProtocolError } from '../protocol-error.ts'

const reader = new MessagePackReader({
  isStored: false,
  takeData: lendData,
  errorOf: (what, at) =>
    new ProtocolError(
      'MESSAGE_MALFORMED',
      `${what} at byte ${String(at)}; run the same version on all peers`,
    ),
})

/** Reads the value in `bytes`. Long data is lent: it is a view of them. Throws `ProtocolError`. */
export function readTokens(bytes: Uint8Array, maxElements: number): unknown {
  return reader.whole(bytes, 0, bytes.length, maxElements)
}
