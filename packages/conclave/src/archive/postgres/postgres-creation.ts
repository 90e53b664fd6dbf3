/** Creates one of Conclave's tables at its first use. */
import type { PostgresTable } from '../url/postgres-options.ts'
import {
  adviceOnPublications,
  isLostCreation,
  isMissingTable,
  isSerializationFailure,
  postgresFailure,
} from './postgres-errors.ts'
import type { PostgresLane } from './postgres-lane.ts'
import { statementsFor } from './postgres-statements.ts'

/** A table, and the statement that creates it with its schema. */
export interface Creation {
  readonly place: PostgresTable
  readonly statement: string
}

const maxAttempts = 4

/** Repeats a query after a serialization failure, and after `create` if its table is missing. Rejects with `failureOf` any other error. */
export async function queryOrCreate<T>(
  query: () => Promise<T>,
  create: () => Promise<void>,
  failureOf: (error: unknown) => Error,
): Promise<T> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      return await query()
    } catch (error) {
      const isMissing = isMissingTable(error)
      if (attempt === maxAttempts || !(isMissing || isSerializationFailure(error)))
        throw failureOf(error)
      if (isMissing) await create()
    }
  }
}

/** Resolves too if another process has just created the table. */
export async function createTable(
  lane: PostgresLane,
  { place, statement }: Creation,
  signal: AbortSignal | undefined,
): Promise<void> {
  try {
    await lane.query(statement, [], signal)
  } catch (error) {
    if (!isLostCreation(error)) throw postgresFailure(error, place, true)
  }
}

/** Throws if a new table would be published. Only the operator can know that all subscribers have it. */
export async function refusePublished(
  lane: PostgresLane,
  { place, statement }: Creation,
  signal: AbortSignal | undefined,
): Promise<void> {
  // A role that may not read the catalog can still create the table.
  const found = await lane.query(statementsFor(place).publications, [], signal).catch(() => [])
  const names = found.map((row) => row['pubname'] ?? '')
  if (names.length > 0) throw new Error(adviceOnPublications(names, place, statement))
}
