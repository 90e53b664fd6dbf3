/** Finds the table of mailboxes, and creates it. postgres-side-table.ts says where it is. */
import { messageOf } from '@conclave/core/internal'
import { MailboxDenied } from '@conclave/net'
import { realClock } from '@conclave/runtime'
import type { PostgresTable } from '../../url/postgres-options.ts'
import { refusePublished } from '../postgres-creation.ts'
import { codeOf } from '../postgres-errors.ts'
import type { Row } from '../postgres-session.ts'
import { SideTable } from '../postgres-side-table.ts'
import { stopTruncation } from '../postgres-statements.ts'
import type { Call } from './mail-lanes.ts'
import { MailStatements, type Cursor } from './mail-statements.ts'

/** A refused creation is not tried again for this long, because a failure ends a connection that commits also use. */
const deniedMs = 10_000
/** The first read looks back by this many transactions. The mailbox of a restarted replica can have millions of dead rows. */
const firstReadCount = 10_000

/** A table that exists, and that the role may use. */
export interface UsableTable {
  readonly statements: MailStatements
  readonly isOwned: boolean
  /** Where a mailbox that has not read yet begins. */
  readonly start: Cursor
}

/** Only a process that needs the table meets this, and reports it among the reasons of its wait. */
export class CreationRefused extends Error {}

export class MailTable {
  readonly #side: SideTable
  readonly #statements: Readonly<Record<'beside' | 'apart', MailStatements>>
  #usable: UsableTable | undefined
  /** The place at which the table was last found, or was to be created. */
  #place: PostgresTable
  /** True once the table has existed, or this process has tried to create it. */
  #hasMetTable = false
  #denial: { readonly error: Error; readonly untilMs: number } | undefined

  constructor(objects: PostgresTable) {
    // PostgreSQL cuts a name off after 63 characters.
    const name = `${objects.table.slice(0, 58)}_mail`
    this.#side = new SideTable(objects, name, ['SELECT', 'INSERT', 'DELETE'])
    const { beside, apart } = this.#side
    this.#statements = {
      beside: new MailStatements(beside, beside),
      apart: new MailStatements(apart, beside),
    }
    this.#place = apart
  }

  get place(): PostgresTable {
    return this.#place
  }

  /**
   * Returns `undefined` if the table is missing. A replica creates it once the objects exist, because a client may lack the right.
   * It does not create a dropped table again, which would get in the way of a restore.
   */
  async findForReading(call: Call): Promise<UsableTable | undefined> {
    if (this.#usable !== undefined) return this.#usable
    const row = await this.#survey(call)
    if (!this.#hasMetTable && row['creatable'] && row['has_objects'] === 't')
      await this.#create(call, row)
    return this.#usable
  }

  /** Creates the table if it is missing. */
  async findForSending(call: Call): Promise<UsableTable> {
    if (this.#usable === undefined) {
      const row = await this.#survey(call)
      if (!row['found']) await this.#create(call, row)
    }
    if (this.#usable !== undefined) return this.#usable
    throw new CreationRefused('the table of mailboxes was dropped right after its creation')
  }

  /** Call it if the table may have been dropped or superseded, or the rights revoked. */
  forget(): void {
    this.#usable = undefined
  }

  /** Asks the catalog, so that a service with direct links fills no log with errors. */
  async #survey(call: Call): Promise<Row> {
    const [row = {}] = await call.query(
      `SELECT *, txid_snapshot_xmax(txid_current_snapshot()) - ${firstReadCount} AS start FROM (${this.#side.survey}) AS survey`,
    )
    if (!row['found']) return row
    const statements = this.#statementsAt(row['found'])
    this.#hasMetTable = true
    if (row['is_allowed'] !== 't') {
      const grant = this.#side.grant(statements.place)
      throw new MailboxDenied(`access is denied: let the table's owner run \`${grant}\``)
    }
    const isOwned = row['is_owner'] === 't'
    if (isOwned) await call.query(stopTruncation(statements.place))
    this.#usable = { statements, isOwned, start: [row['start'] ?? '0', '{}'] }
    return row
  }

  async #create(call: Call, { creatable }: Row): Promise<void> {
    const statements = this.#statementsAt(creatable)
    // A statement that fails would end the connection of the commits.
    if (!creatable) throw this.#creationDenied
    this.#hasMetTable = true
    if (this.#denial !== undefined && realClock.nowMs() < this.#denial.untilMs)
      throw this.#denial.error
    try {
      await call.query(this.#creation(statements, false)).catch((error: unknown) => {
        const lacksUnlogged = codeOf(error) === '0A000' || /unlogged/i.test(messageOf(error))
        if (!lacksUnlogged) throw error
        return this.#createLogged(call, statements)
      })
    } catch (cause) {
      const error = codeOf(cause) === '42501' ? this.#creationDenied : cause
      if (error instanceof CreationRefused)
        this.#denial = { error, untilMs: realClock.nowMs() + deniedMs }
      throw error
    }
    await this.#survey(call)
  }

  /** Only a logged table can be part of a publication. */
  async #createLogged(call: Call, statements: MailStatements): Promise<void> {
    const creation = { place: statements.place, statement: this.#creation(statements, true) }
    await refusePublished(call.lane, creation, call.signal).catch((error: unknown) => {
      throw new CreationRefused(messageOf(error))
    })
    await call.query(creation.statement)
  }

  #statementsAt(where: string | undefined): MailStatements {
    const statements = this.#statements[where === 'beside' ? where : 'apart']
    this.#place = statements.place
    return statements
  }

  #creation(statements: MailStatements, isLogged: boolean): string {
    return this.#side.creation(statements.place, statements.definition(isLogged))
  }

  get #creationDenied(): Error {
    const { apart } = this.#side
    const creation = this.#creation(this.#statements.apart, false).replace(/\s+/g, ' ')
    return new CreationRefused(
      `the user may not create the table ${apart.schema}.${apart.table}: let the database's owner run \`${creation}; ${this.#side.grant(apart)}\``,
    )
  }
}
