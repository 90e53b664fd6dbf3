/** Reads the tuples that `packTuple` writes. */
import { copyOfData } from '@conclave/core/internal'
import { MessagePackReader } from '@conclave/runtime'

/** The bytes are no tuple, or a field has the wrong type or range. */
export class TupleError extends Error {
  override readonly name = 'TupleError'
}

/** Returns a reader that throws `TupleError`. By default, the bytes of fields share no memory with the tuple. */
export function tupleReader(takeData = copyOfData): MessagePackReader {
  const errorOf = (what: string): Error => new TupleError(`invalid tuple: ${what}`)
  return new MessagePackReader({ isStored: true, takeData, errorOf })
}
