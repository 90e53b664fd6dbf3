/**
 * An app's access to the outbox table, and what it knows of the outbox's znodes. With those, an add needs no connection but its
 * transaction's. Others could all be taken, by transactions that wait for their adds.
 */
import { CoordinationError } from '@conclave/core'
import { orAborted, type Abortable } from '../../support/abort-signals.ts'
import { housekeeping } from '../../support/calls/binding.ts'
import { Deadline } from '../../support/calls/deadline.ts'
import { inSession, type Sessions } from '../../support/calls/sessions.ts'
import { localMsOf, withRealTimers } from '../../support/clock.ts'
import { areOwn, labelsOf, type OutboxKeys } from './outbox-keys.ts'
import type { OutboxLayout, OutboxState } from './outbox-layout.ts'
import type { OutboxDatabase, OutboxTable, Survey } from './outbox-table.ts'
import { readZnodes, updateZnodes } from './outbox-znodes.ts'

/** Once the setup has taken `slowMs`, an add waits only `briefMs` for it, and so frees the connection that the setup may need. */
const setup = { slowMs: 5_000, briefMs: 250, maxMs: 60_000 }

interface Setup {
  readonly beganMs: number
  readonly state: Promise<OutboxState>
}

export class OutboxStore {
  readonly #sessions: Sessions
  readonly #layout: OutboxLayout
  readonly #database: OutboxDatabase
  #state: OutboxState | undefined
  /** They outlast the znodes, which a return in time can take while rows still need them. */
  #lastKeys: OutboxKeys = []
  #table: Promise<OutboxTable> | undefined
  #setup: Setup | undefined

  constructor(sessions: Sessions, layout: OutboxLayout, database: OutboxDatabase) {
    this.#sessions = sessions
    this.#layout = layout
    this.#database = database
  }

  /** True once this process has seen that the app uses `tx`. */
  get isUsed(): boolean {
    return this.#state !== undefined
  }

  /** Notes what the znodes say. */
  note(state: OutboxState | undefined): void {
    this.#state = state
    if (state !== undefined && state.keys.length > 0) this.#lastKeys = state.keys
  }

  /** Opens the table at the first call, and keeps it until the app has closed. */
  table(): Promise<OutboxTable> {
    return (this.#table ??= this.#database.open().then((table) => {
      const { drained } = this.#sessions
      if (drained.aborted) table.close()
      else drained.onAbort(() => table.close())
      return table
    }))
  }

  /** Returns true if a process of the app has used `tx`. A linearizable read before it makes that certain. */
  async findUse(signal: AbortSignal): Promise<boolean> {
    if (this.isUsed) return true
    const layout = this.#layout
    const znodes = await inSession(this.#sessions, signal, (one) =>
      readZnodes(one, layout, { signal }),
    )
    if (this.#state === undefined) this.note(layout.stateIn(znodes))
    return this.isUsed
  }

  /** Returns the state. If the app has no outbox yet, or has adopted one, this begins the setup, which outlasts the call. */
  async ready(signal: AbortSignal): Promise<OutboxState> {
    return (await this.#findOwnState(signal)) ?? orAborted(this.#beginSetup().state, signal)
  }

  /** Like `ready`, for an add, whose transaction holds a connection meanwhile. */
  async prepare(what: string, signal: AbortSignal): Promise<OutboxState> {
    const known = await this.#findOwnState(signal)
    if (known !== undefined) return known
    const { clock } = this.#sessions
    const { beganMs, state } = this.#beginSetup()
    const timeoutMs = Math.max(setup.briefMs, beganMs + setup.slowMs - localMsOf(clock))
    const waiting = new Deadline({ timeoutMs }, clock, what).awaitAtMost(state)
    const created = await orAborted(waiting, signal)
    if (created !== undefined) return created
    const message = `${what} has added nothing, because the first use of tx sets up the outbox, and the database has not answered that yet: roll back, and try again. If your transactions hold all connections of a pooler, give Conclave a pool of its own`
    throw new CoordinationError('TIMEOUT', message, { outcome: 'not-applied' })
  }

  /** Asks the database, and notes its origin. */
  async survey(signal: AbortSignal): Promise<Survey> {
    const { keys } = await this.ready(signal)
    const survey = await (await this.table()).survey(labelsOf(keys), signal)
    this.#state &&= { ...this.#state, origin: survey.origin }
    return survey
  }

  /** Brings the znodes up to date, and creates those that are missing. */
  async publish(origin: string, signal: AbortSignal): Promise<OutboxState> {
    const { clock, entropy } = this.#sessions
    const news = { origin, fingerprints: this.#database.fingerprints, lastKeys: this.#lastKeys }
    const state = await inSession(this.#sessions, signal, (session) =>
      updateZnodes({ session, clock, entropy }, this.#layout, news, signal),
    )
    this.note(state)
    return state
  }

  /** Runs a request that no caller limits. */
  limited<T>(
    timeoutMs: number,
    over: Abortable,
    request: (signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    const timers = withRealTimers(this.#sessions.clock)
    return new Deadline({ timeoutMs }, timers, 'a request for the outbox', over)
      .explainedBy(this.#sessions)
      .during(({ signal }) => request(signal))
  }

  async #findOwnState(signal: AbortSignal): Promise<OutboxState | undefined> {
    await this.findUse(signal)
    const keys = this.#state?.keys ?? []
    return keys.length === 0 || areOwn(keys, this.#database.fingerprints) ? this.#state : undefined
  }

  #beginSetup(): Setup {
    if (this.#setup !== undefined) return this.#setup
    const { clock, drained, detached } = this.#sessions
    const create = (): Promise<OutboxState> =>
      this.limited(setup.maxMs, drained, async (signal) => {
        const table = await this.table()
        const { origin } = await table.survey([], signal)
        // The upkeep tries that again, and reports a failure.
        await table.upgrade(signal).catch(() => undefined)
        // Without the znodes, nobody would look for the rows of a producer that dies.
        return this.publish(origin, signal)
      })
    const state = detached(() => housekeeping(create)).finally(() => (this.#setup = undefined))
    return (this.#setup = { beganMs: localMsOf(clock), state })
  }
}
