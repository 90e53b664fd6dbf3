/**
 * Chooses the connection for a call of a mailbox. A dormant tunnel borrows that of the commits. An active one has its own, because a
 * heartbeat must not wait for a commit. While the database refuses a further connection, as after a change of the password or at
 * its limit of connections, an active tunnel borrows the open one too.
 */
import { realClock } from '@conclave/runtime'
import { PostgresLane } from '../postgres-lane.ts'
import type { MailboxParts } from '../postgres-object-store.ts'
import type { PostgresSession, Row } from '../postgres-session.ts'
import type { Statement } from '../postgres-statements.ts'

/** The time limit of a call. It ends the connection, so on a borrowed one it is that of the other requests there. */
const limitsMs = { own: 3_000, borrowed: 5_000 }
/** The pause between two refused logins, each of which the server logs. */
const loginRetryMs = 10_000

/** One call of the mailbox. */
export interface Call {
  readonly lane: PostgresLane
  readonly signal: AbortSignal
  query(statement: Statement, values?: readonly unknown[]): Promise<Row[]>
}

/** A call has reached its time limit. */
export class DatabaseSilent extends Error {}

export class MailLanes {
  readonly #own: PostgresLane
  readonly #borrowed: PostgresLane
  #session: PostgresSession | undefined
  #listener: PostgresSession | undefined
  /** Set while the latest login of the own lane has failed. */
  #refusedMs: number | undefined
  #isClosed = false

  constructor({ laneOptions, borrowed }: MailboxParts) {
    const onConnected = (session: PostgresSession): void => {
      this.#session = session
      this.#refusedMs = undefined
    }
    this.#own = new PostgresLane({ ...laneOptions, onConnected })
    this.#borrowed = borrowed
  }

  get isListening(): boolean {
    return this.#listener?.isUsable === true
  }

  /** Runs `work` within a time limit. Rejects with the errors of `pg`, or with `DatabaseSilent`. */
  async run<T>(isDormant: boolean, work: (call: Call) => Promise<T>): Promise<T> {
    const borrows = isDormant || (await this.#mustBorrow())
    return this.#runOn(borrows ? this.#borrowed : this.#own, work)
  }

  /** Listens to a channel if the call has the own connection, and no pooler is in between. */
  async maybeListen(call: Call, channel: string, onNotification: () => void): Promise<void> {
    const session = this.#session
    if (call.lane !== this.#own || session === this.#listener) return
    if (!session?.isUsable || !session.ownsBackend) return
    session.onNotification(onNotification)
    await call.query(`LISTEN ${channel}`)
    this.#listener = session
  }

  close(): void {
    this.#isClosed = true
    this.#own.close()
  }

  async #mustBorrow(): Promise<boolean> {
    if (this.#own.isOpen || !this.#borrowed.isOpen) return false
    if (this.#refusedMs === undefined) await this.#logIn()
    // No heartbeat waits for the further attempts.
    else if (realClock.nowMs() - this.#refusedMs >= loginRetryMs) void this.#logIn()
    return !this.#own.isOpen
  }

  async #logIn(): Promise<void> {
    this.#refusedMs = realClock.nowMs()
    await this.#runOn(this.#own, (call) => call.query('SELECT')).catch(() => undefined)
  }

  async #runOn<T>(lane: PostgresLane, work: (call: Call) => Promise<T>): Promise<T> {
    const isOwn = lane === this.#own
    const limitMs = isOwn ? limitsMs.own : limitsMs.borrowed
    const limit = new AbortController()
    const cancel = realClock.after(limitMs, () => limit.abort())
    const query: Call['query'] = (statement, values = []) => {
      if (this.#isClosed) return Promise.reject(new Error('this process has closed its mailbox'))
      // The borrowed connection keeps the plan of its commits.
      const isPlain = !isOwn && typeof statement !== 'string'
      return lane.query(isPlain ? statement.text : statement, values, limit.signal)
    }
    try {
      return await work({ lane, signal: limit.signal, query })
    } catch (error) {
      if (!limit.signal.aborted) throw error
      throw new DatabaseSilent(
        `the database has not answered within ${limitMs / 1_000} s: check the network and the server's load, and look for a pooler whose connections are all in use`,
      )
    } finally {
      cancel()
    }
  }
}
