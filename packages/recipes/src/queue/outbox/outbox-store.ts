/**
 * An app's access to the outbox table, and what it knows of the database's origin. The outbox's znode has that origin too, so
 * an add needs no connection but its transaction's. Others could all be taken, by transactions that wait for their adds.
 */
import { CoordinationError } from '@conclave/core'
import { orAborted } from '../../support/abort-signals.ts'
import { housekeeping } from '../../support/calls/binding.ts'
import { Deadline } from '../../support/calls/deadline.ts'
import { inSession, type Sessions } from '../../support/calls/sessions.ts'
import { localMsOf } from '../../support/clock.ts'
import { ensureZnode, retry } from '../../support/writes/retry.ts'
import { textOf } from '../format/stored-json.ts'
import type { OutboxLayout } from './outbox-layout.ts'
import type { OpenOutboxTable, OutboxTable } from './outbox-table.ts'

/** Once the setup has taken `slowMs`, an add waits only `briefMs` for it, and so frees the connection that the setup may need. */
const setup = { slowMs: 5_000, briefMs: 250, maxMs: 60_000 }

export class OutboxStore {
  /** The origin that was seen last, by this process or by the sweeper; `undefined` until the outbox's znode is known to exist. */
  origin: string | undefined
  readonly #sessions: Sessions
  readonly #layout: OutboxLayout
  readonly #open: OpenOutboxTable
  #table: Promise<OutboxTable> | undefined
  #setup: { readonly beganMs: number; readonly origin: Promise<string> } | undefined

  constructor(sessions: Sessions, layout: OutboxLayout, open: OpenOutboxTable) {
    this.#sessions = sessions
    this.#layout = layout
    this.#open = open
  }

  /** Opens the table at the first call, and keeps it until the app has closed. */
  table(): Promise<OutboxTable> {
    return (this.#table ??= this.#open().then((table) => {
      const { drained } = this.#sessions
      if (drained.aborted) table.close()
      else drained.onAbort(() => table.close())
      return table
    }))
  }

  /** Returns the origin, or `undefined` if no process of the app has used `tx`. A linearizable read before it makes that certain. */
  async findOrigin(signal: AbortSignal): Promise<string | undefined> {
    if (this.origin !== undefined) return this.origin
    const { root } = this.#layout
    const found = await inSession(this.#sessions, signal, (one) => one.find(root, { signal }))
    // The znode is empty until its setup is complete.
    return (this.origin ??= (found && textOf(found.data)) || undefined)
  }

  /** Returns the origin. The app's first call creates the table and the znodes, which outlasts that call. */
  async prepare(what: string, signal: AbortSignal): Promise<string> {
    const known = await this.findOrigin(signal)
    if (known !== undefined) return known
    const { clock } = this.#sessions
    const { beganMs, origin } = (this.#setup ??= this.#beginSetup())
    const timeoutMs = Math.max(setup.briefMs, beganMs + setup.slowMs - localMsOf(clock))
    const waiting = new Deadline({ timeoutMs }, clock, what).awaitAtMost(origin)
    const created = await orAborted(waiting, signal)
    if (created !== undefined) return created
    const message = `${what} has added nothing, because the first use of tx sets up the outbox, and the database has not answered that yet: roll back, and try again. If your transactions hold all connections of a pooler, give Conclave a pool of its own`
    throw new CoordinationError('TIMEOUT', message, { outcome: 'not-applied' })
  }

  /** Writes the origin into the outbox's znode. Creates the znodes if they are missing. */
  async publish(origin: string, signal: AbortSignal): Promise<void> {
    const { clock, entropy } = this.#sessions
    const { root, records } = this.#layout
    await inSession(this.#sessions, signal, async (session) => {
      const dependencies = { session, clock, entropy }
      await orAborted(ensureZnode(dependencies, records), signal)
      await retry(dependencies, () => session.set(root, origin, { signal }), { signal })
    })
    this.origin = origin
  }

  #beginSetup(): { readonly beganMs: number; readonly origin: Promise<string> } {
    const { clock, drained } = this.#sessions
    const deadline = new Deadline({ timeoutMs: setup.maxMs }, clock, 'the outbox', drained)
    const create = (): Promise<string> =>
      deadline.during(async ({ signal }) => {
        const { origin } = await (await this.table()).survey(signal)
        // Without the znode, nobody would look for the rows of a producer that dies.
        await this.publish(origin, signal)
        return origin
      })
    const origin = housekeeping(create).finally(() => (this.#setup = undefined))
    return { beganMs: localMsOf(clock), origin }
  }
}
