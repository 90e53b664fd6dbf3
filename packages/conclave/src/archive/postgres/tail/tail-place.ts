/** Finds the tables of the tails, and creates them. postgres-side-table.ts says where they are. */
import type { PostgresTable } from '../../url/postgres-options.ts'
import { refusePublished } from '../postgres-creation.ts'
import type { PostgresLane } from '../postgres-lane.ts'
import type { Row } from '../postgres-session.ts'
import { SideTable } from '../postgres-side-table.ts'
import { companions, TailStatements } from './tail-statements.ts'

/** Its message says what to do. */
export class TailRefused extends Error {}

export function tailSideTableOf(objects: PostgresTable): SideTable {
  // PostgreSQL cuts a name off after 63 characters.
  const name = objects.table === 'objects' ? 'tail' : `${objects.table.slice(0, 52)}_tail`
  return new SideTable(objects, name, ['SELECT', 'INSERT', 'UPDATE', 'DELETE'], companions)
}

export class TailPlace {
  readonly #side: SideTable
  #found: TailStatements | undefined

  constructor(objects: PostgresTable) {
    this.#side = tailSideTableOf(objects)
  }

  /** Where the tables were last found, or else where they would be. */
  get current(): PostgresTable {
    return this.#found?.place ?? this.#side.apart
  }

  /** Returns `undefined` if the tables are missing. It asks the catalog, so that no error fills the server's log. */
  async find(lane: PostgresLane, signal: AbortSignal): Promise<TailStatements | undefined> {
    if (this.#found === undefined) await this.#survey(lane, signal)
    return this.#found
  }

  async findOrCreate(lane: PostgresLane, signal: AbortSignal): Promise<TailStatements> {
    const { found, creatable } = await this.#survey(lane, signal)
    if (!found) {
      const side = this.#side
      const place = creatable === 'beside' ? side.beside : side.apart
      const statement = side.creation(place, new TailStatements(place).definition)
      if (!creatable)
        throw new TailRefused(
          `the user may not create the table ${place.schema}.${place.table}: let the database's owner run \`${statement.replaceAll(/\s+/g, ' ')}; ${side.grant(place)}\``,
        )
      await refusePublished(lane, { place, statement }, signal).catch((error: unknown) => {
        throw new TailRefused((error as Error).message)
      })
      await lane.query(statement, [], signal)
      await this.#survey(lane, signal)
    }
    if (this.#found === undefined) throw new TailRefused('its table was dropped at once')
    return this.#found
  }

  denial(place: PostgresTable): TailRefused {
    return new TailRefused(
      `access is denied: let the table's owner run \`${this.#side.grant(place)}\``,
    )
  }

  /** Call it if the tables may have been dropped, or the rights revoked. */
  forget(): void {
    this.#found = undefined
  }

  async #survey(lane: PostgresLane, signal: AbortSignal): Promise<Row> {
    const side = this.#side
    const [row = {}] = await lane.query(side.survey, [], signal)
    const place = row['found'] === 'beside' ? side.beside : side.apart
    if (row['found'] && row['is_allowed'] !== 't') throw this.denial(place)
    this.#found = row['found'] ? new TailStatements(place) : undefined
    return row
  }
}
