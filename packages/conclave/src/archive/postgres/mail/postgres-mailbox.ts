/**
 * A mailbox of the tunnel, in a table of the database that has the objects. So a copy of the database has mailboxes of its own.
 * The files beside this one find the table, choose the connection, and delete old letters.
 */
import { hash } from 'node:crypto'
import { MailboxDenied, type Mailbox } from '@conclave/net'
import { realClock } from '@conclave/runtime'
import { codeOf, isMissingTable, postgresFailure } from '../postgres-errors.ts'
import type { MailboxParts } from '../postgres-object-store.ts'
import { DatabaseSilent, MailLanes, type Call } from './mail-lanes.ts'
import type { Cursor } from './mail-statements.ts'
import { CreationRefused, MailTable } from './mail-table.ts'
import { MailUpkeep } from './mail-upkeep.ts'

/** In a slow database, a dormant tunnel leaves the connection to the commits for this many times as long as it has used it. */
const yielding = { factor: 4, maxMs: 10_000 }

export class PostgresMailbox implements Mailbox {
  readonly #table: MailTable
  readonly #lanes: MailLanes
  readonly #upkeep: MailUpkeep
  /** Begins the name of each mailbox of this service, which is also its channel for NOTIFY. */
  readonly #prefix: string
  readonly #name: string
  readonly #onRing: () => void
  #cursor: Cursor | undefined
  #yieldsUntilMs = -Infinity

  constructor(parts: MailboxParts, name: string, onRing: () => void) {
    const { schema, table, prefix } = parts.objects
    this.#prefix = `conclave_${hash('sha256', `${schema}.${table}/${prefix}`).slice(0, 8)}_`
    this.#name = this.#prefix + name
    this.#table = new MailTable(parts.objects)
    this.#lanes = new MailLanes(parts)
    this.#upkeep = new MailUpkeep(this.#name, parts.laneOptions)
    this.#onRing = onRing
  }

  get hasBell(): boolean {
    return this.#lanes.isListening
  }

  get tableBytes(): number {
    return this.#upkeep.tableBytes
  }

  send(letters: ReadonlyMap<string, Buffer>, isDormant: boolean): Promise<void> {
    this.#yieldsUntilMs = -Infinity
    return this.#run(isDormant, async (call) => {
      const { statements } = await this.#table.findForSending(call)
      const values = [...letters].flatMap(([name, bytes]) => [this.#prefix + name, bytes])
      await call.query(statements.send(letters.size), values)
      this.#upkeep.count(letters.values())
    })
  }

  async take(isDormant: boolean): Promise<readonly Buffer[]> {
    if (!isDormant) return this.#run(false, (call) => this.#read(call))
    const begunMs = realClock.nowMs()
    if (begunMs < this.#yieldsUntilMs) return []
    return this.#run(true, (call) => this.#read(call)).finally(() => {
      const nowMs = realClock.nowMs()
      this.#yieldsUntilMs = nowMs + Math.min(yielding.factor * (nowMs - begunMs), yielding.maxMs)
    })
  }

  close(): void {
    this.#lanes.close()
    this.#upkeep.close()
  }

  async #read(call: Call): Promise<readonly Buffer[]> {
    const table = await this.#table.findForReading(call)
    if (table === undefined) return []
    const cursor = (this.#cursor ??= table.start)
    // All of this comes first: once the cursor has moved, the letters must be returned.
    await this.#upkeep.maybeTidy(call, table, cursor)
    await this.#lanes.maybeListen(call, this.#name, this.#onRing)
    const [row] = await call.query(table.statements.take, [this.#name, ...cursor])
    const [, xmax, running = ''] = row?.['snapshot']?.split(':') ?? []
    // A cursor is valid in every table, so the next read finds the first letters of the other one.
    if (xmax === undefined) this.#table.forget()
    else this.#cursor = [xmax, `{${running}}`]
    const letters = row?.['letters']?.split(' ').map((one) => Buffer.from(one, 'base64')) ?? []
    this.#upkeep.count(letters)
    return letters
  }

  async #run<T>(isDormant: boolean, work: (call: Call) => Promise<T>): Promise<T> {
    try {
      return await this.#lanes.run(isDormant, work)
    } catch (error) {
      if (isMissingTable(error) || codeOf(error) === '42501') this.#table.forget()
      const hasAdvice = [MailboxDenied, CreationRefused, DatabaseSilent].some(
        (kind) => error instanceof kind,
      )
      throw hasAdvice ? error : postgresFailure(error, this.#table.place, false)
    }
  }
}
