/** Turns errors from decoding a snapshot into `CorruptionError`s that include the database's directory. */
import { messageOf } from '@conclave/core/internal'
import { readEntry, type KeyspaceEntry } from './keyspace.ts'
import { CorruptionError } from './snapshot.ts'

/** The part of a database that error messages need. */
export interface NamedDatabase {
  readonly directory: string
}

/** Reads an entry. Throws `CorruptionError`. */
export function checkedEntry(
  database: NamedDatabase,
  key: Uint8Array,
  value: Uint8Array,
): KeyspaceEntry {
  return orCorruption(database, () => readEntry(key, value))
}

/** Runs `read`. Throws all its errors as `CorruptionError`. */
export function orCorruption<R>(database: NamedDatabase, read: () => R): R {
  try {
    return read()
  } catch (error) {
    throw corruptionIn(database, messageOf(error), error)
  }
}

/** Returns the error for corruption in a database. */
export function corruptionIn(
  database: NamedDatabase,
  what: string,
  cause?: unknown,
): CorruptionError {
  return new CorruptionError(`the snapshot in ${database.directory}: ${what}`, { cause })
}
