/**
 * Reads the MessagePack of a frame, and the tuples in it. Half a surrogate pair, which peers of earlier versions forward, is
 * read as it is: the leader refuses that request, and the link stays.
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

/** Reads the value in `bytes`. Long data is lent: it is a view of them. Throws `ProtocolError`. */
export function readTokens(bytes: Uint8Array, maxElements: number): unknown {
  return reader.whole(bytes, 0, bytes.length, maxElements)
}

/** Returns the reader of a value's fields. `what` is its name in errors. Throws `ProtocolError`. */
export function wireTuple(value: unknown, what: string): Tuple {
  return new Tuple(value, what, wire)
}
