/**
 * A mailbox of the tunnel, in a table beside that of the objects. So a copy of the database has mailboxes of its own. An active
 * tunnel has its own connection, because a heartbeat must not wait for a commit. Unless a pooler is in between, that
 * connection also listens for the bell.
 */
import { hash } from 'node:crypto'
import { messageOf } from '@conclave/core/internal'
import { MailboxDenied, type Mailbox } from '@conclave/net'
import { realClock } from '@conclave/runtime'
import type { PostgresTable } from '../../url/postgres-options.ts'
import { refusePublished } from '../postgres-creation.ts'
import { codeOf, isMissingTable, postgresFailure } from '../postgres-errors.ts'
import { PostgresLane } from '../postgres-lane.ts'
import type { MailboxParts } from '../postgres-object-store.ts'
import type { PostgresSession, Row } from '../postgres-session.ts'
import { sqlName, type Statement } from '../postgres-statements.ts'
import { compactedBytes, mailPlaceOf, MailStatements } from './mail-statements.ts'

/** The time limit of a call. It ends the connection, so on a borrowed one it is that of the other requests there. */
const limitsMs = { own: 3_000, borrowed: 5_000 }
/** In a slow database, a dormant tunnel leaves the connection to the commits for this many times as long as it has used it. */
const yielding = { factor: 4, maxMs: 10_000 }
/** A deletion takes a transaction id, so it covers the letters of this time, or of this size. */
const discardAfter = { ms: 5_000, bytes: 4 * 1024 * 1024 }
const sweepMs = 60_000
/** Each attempt to compact can delay the other processes by its `lock_timeout`. */
const compactMs = 1_000
/** A refused creation is not tried again for this long, because a failure ends a connection that commits also use. */
const deniedMs = 10_000

/** The `xmax` of a snapshot, and the transactions that were running, as an array of SQL. */
type Cursor = readonly [xmax: string, running: string]
const start: Cursor = ['0', '{}']

/** A `forbidden` table is missing, and the role may not create it. One `without objects` is missing, and so is their table. */
type TableState = 'usable' | 'missing' | 'forbidden' | 'without objects'

/** One call of the mailbox. */
interface Call {
  readonly lane: PostgresLane
  readonly signal: AbortSignal
}

export class PostgresMailbox implements Mailbox {
  tableBytes = 0
  readonly #place: PostgresTable
  readonly #statements: MailStatements
  readonly #lanes: Readonly<Record<'own' | 'borrowed', PostgresLane>>
  /** Begins the name of each mailbox of this service, which is also its channel for NOTIFY. */
  readonly #prefix: string
  readonly #name: string
  readonly #onRing: () => void
  #session: PostgresSession | undefined
  #listener: PostgresSession | undefined
  /** True while the table is known to exist, with the rights to use it. */
  #isUsable = false
  /** True once the table has existed, or this process has tried to create it. */
  #hasMetTable = false
  #denial: { readonly error: Error; readonly untilMs: number } | undefined
  #cursor = start
  #discarded = { upTo: start, atMs: realClock.nowMs() }
  /** The bytes that were sent and taken since the last deletion. */
  #movedBytes = 0
  #sweptMs = realClock.nowMs()
  #compactedMs = -Infinity
  #yieldsUntilMs = -Infinity
  #isClosed = false

  constructor({ objects, laneOptions, borrowed }: MailboxParts, name: string, onRing: () => void) {
    const { schema, table, prefix } = objects
    const onConnected = (session: PostgresSession): void => void (this.#session = session)
    this.#place = mailPlaceOf(objects)
    this.#statements = new MailStatements(objects)
    this.#lanes = { own: new PostgresLane({ ...laneOptions, onConnected }), borrowed }
    this.#prefix = `conclave_${hash('sha256', `${schema}.${table}/${prefix}`).slice(0, 8)}_`
    this.#name = this.#prefix + name
    this.#onRing = onRing
  }

  get hasBell(): boolean {
    return this.#listener?.isUsable === true
  }

  send(letters: ReadonlyMap<string, Buffer>, isDormant: boolean): Promise<void> {
    this.#yieldsUntilMs = -Infinity
    return this.#within(isDormant, async (call) => {
      const table = await this.#findTable(call)
      // A statement that fails would end the connection of the commits.
      if (table === 'forbidden') throw this.#creationDenied
      if (table !== 'usable') await this.#createTable(call)
      const values = [...letters].flatMap(([name, bytes]) => [this.#prefix + name, bytes])
      await this.#query(call, this.#statements.send(letters.size), values)
      for (const { length } of letters.values()) this.#movedBytes += length
    })
  }

  async take(isDormant: boolean): Promise<readonly Buffer[]> {
    if (!isDormant) return this.#within(false, (call) => this.#read(call))
    const begunMs = realClock.nowMs()
    if (begunMs < this.#yieldsUntilMs) return []
    return this.#within(true, (call) => this.#read(call)).finally(() => {
      const nowMs = realClock.nowMs()
      this.#yieldsUntilMs = nowMs + Math.min(yielding.factor * (nowMs - begunMs), yielding.maxMs)
    })
  }

  close(): void {
    this.#isClosed = true
    this.#lanes.own.close()
  }

  async #read(call: Call): Promise<readonly Buffer[]> {
    const table = await this.#findTable(call)
    // A table that only appears after a crash is missing from the last dump, which `pg_restore --clean` then cannot restore.
    // Creating it again, without need, would get in the way of such a restore.
    if (table === 'missing' && !this.#hasMetTable) await this.#createTable(call)
    if (table !== 'usable') return []
    // All of this comes first: once the cursor has moved, the letters must be returned.
    await this.#maybeTidy(call)
    if (call.lane === this.#lanes.own) await this.#maybeListen(call)
    const [row] = await this.#query(call, this.#statements.take, [this.#name, ...this.#cursor])
    const [, xmax = '0', running = ''] = row?.['snapshot']?.split(':') ?? []
    this.#cursor = [xmax, `{${running}}`]
    const letters = row?.['letters']?.split(' ').map((one) => Buffer.from(one, 'base64')) ?? []
    for (const { length } of letters) this.#movedBytes += length
    return letters
  }

  /** Asks the catalog, so that a service with direct links fills no log with errors. */
  async #findTable(call: Call): Promise<TableState> {
    if (this.#isUsable) return 'usable'
    const [row = {}] = await this.#query(call, this.#statements.check)
    const { allowed, may_create: mayCreate, has_objects: hasObjects } = row
    if (allowed === 'f')
      throw new MailboxDenied(`access is denied: let the table's owner run \`${this.#grant}\``)
    this.#isUsable = allowed === 't'
    this.#hasMetTable ||= this.#isUsable
    if (this.#isUsable) return 'usable'
    if (mayCreate === 'f') return 'forbidden'
    return hasObjects === 't' ? 'missing' : 'without objects'
  }

  async #createTable(call: Call): Promise<void> {
    this.#hasMetTable = true
    if (this.#denial !== undefined && realClock.nowMs() < this.#denial.untilMs)
      throw this.#denial.error
    try {
      await this.#query(call, this.#statements.create(false)).catch((error: unknown) => {
        const lacksUnlogged = codeOf(error) === '0A000' || /unlogged/i.test(messageOf(error))
        if (!lacksUnlogged) throw error
        return this.#createLoggedTable(call)
      })
    } catch (cause) {
      const error = codeOf(cause) === '42501' ? this.#creationDenied : cause
      if (error instanceof CreationRefused)
        this.#denial = { error, untilMs: realClock.nowMs() + deniedMs }
      throw error
    }
  }

  /** Only a logged table can be part of a publication. */
  async #createLoggedTable(call: Call): Promise<void> {
    const statement = this.#statements.create(true)
    await refusePublished(call.lane, { place: this.#place, statement }, call.signal).catch(
      (error: unknown) => {
        throw new CreationRefused(messageOf(error))
      },
    )
    await this.#query(call, statement)
  }

  async #maybeListen(call: Call): Promise<void> {
    const session = this.#session
    if (session === this.#listener || !session?.isUsable || !session.ownsBackend) return
    session.onNotification(this.#onRing)
    await this.#query(call, `LISTEN ${this.#name}`)
    this.#listener = session
  }

  /** Deletes what this process has read, and keeps the table small. A large table is measured until it has shrunk. */
  async #maybeTidy(call: Call): Promise<void> {
    const nowMs = realClock.nowMs()
    const { upTo, atMs } = this.#discarded
    const hasWork = this.#movedBytes > 0 || this.tableBytes > compactedBytes
    const isDue = nowMs - atMs >= discardAfter.ms || this.#movedBytes >= discardAfter.bytes
    if (!hasWork || !isDue) return
    const values = [this.#name, ...upTo, ...this.#cursor]
    const [row] = await this.#query(call, this.#statements.discard, values)
    this.tableBytes = Number(row?.['size'])
    this.#discarded = { upTo: this.#cursor, atMs: nowMs }
    this.#movedBytes = 0
    if (this.tableBytes > compactedBytes && nowMs - this.#compactedMs >= compactMs) {
      this.#compactedMs = nowMs
      await this.#query(call, this.#statements.compact)
    } else if (nowMs - this.#sweptMs >= sweepMs) {
      this.#sweptMs = nowMs
      await this.#query(call, this.#statements.sweep)
    }
  }

  async #within<T>(isDormant: boolean, work: (call: Call) => Promise<T>): Promise<T> {
    const which = isDormant ? 'borrowed' : 'own'
    const limit = new AbortController()
    const cancel = realClock.after(limitsMs[which], () => limit.abort())
    try {
      return await work({ lane: this.#lanes[which], signal: limit.signal })
    } catch (error) {
      // The table may have been dropped, or the rights revoked.
      if (isMissingTable(error) || codeOf(error) === '42501') this.#isUsable = false
      throw limit.signal.aborted ? silenceOf(limitsMs[which]) : this.#failureOf(error)
    } finally {
      cancel()
    }
  }

  #query({ lane, signal }: Call, statement: Statement, values: unknown[] = []): Promise<Row[]> {
    if (this.#isClosed) return Promise.reject(new Error('this process has closed its mailbox'))
    // The borrowed connection keeps the plan of its commits.
    const isPlain = lane === this.#lanes.borrowed && typeof statement !== 'string'
    return lane.query(isPlain ? statement.text : statement, values, signal)
  }

  #failureOf(error: unknown): Error {
    if (error instanceof MailboxDenied || error instanceof CreationRefused) return error
    return postgresFailure(error, this.#place, false)
  }

  get #grant(): string {
    const role = sqlName(this.#place.login.user)
    return `GRANT SELECT, INSERT, DELETE, TRUNCATE ON ${this.#statements.name} TO ${role}`
  }

  get #creationDenied(): Error {
    const { schema, table } = this.#place
    const creation = this.#statements.create(false).replace(/\s+/g, ' ')
    return new CreationRefused(
      `the user may not create the table ${schema}.${table}: let the schema's owner run \`${creation}; ${this.#grant}\``,
    )
  }
}

/** Only a process that needs the table meets this, and reports it among the reasons of its wait. */
class CreationRefused extends Error {}

function silenceOf(limitMs: number): Error {
  return new Error(
    `the database has not answered within ${limitMs / 1_000} s: check the network and the server's load, and look for a pooler whose connections are all in use`,
  )
}
