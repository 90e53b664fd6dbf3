/**
 * Decodes the MessagePack body of a frame. Lone surrogates are preserved, so that the leader rejects the one request
 * that has them instead of breaking the link.
 */
import { lendData } from '@conclave/core/internal'
import { MessagePackReader, Tuple, type TupleFormat } from '@conclave/runtime'
import { maxListLength } from '../limits.ts'
import { ProtocolError } from '../protocol-error.ts'

export const wire: TupleFormat = {
  isStored: false,
  maxListLength,
  roles: ['voter', 'observer'],
  errorOf: (what) =>
    new ProtocolError('MESSAGE_MALFORMED', `${what}; run the same version on all peers`),
}

const reader = new MessagePackReader({
  isStored: false,
  takeData: lendData,
  errorOf: (what, at) => wire.errorOf(`${what} at byte ${String(at)}`),
})

/** Reads the value in `bytes`. Long binary fields are views into `bytes`, not copies. Throws `ProtocolError`. */
export function readTokens(bytes: Uint8Array, maxElements: number): unknown {
  return reader.whole(bytes, 0, bytes.length, maxElements)
}

/** Returns the reader of a value's fields. `what` is its name in errors. Throws `ProtocolError`. */
export function wireTuple(value: unknown, what: string): Tuple {
  return new Tuple(value, what, wire)
}
