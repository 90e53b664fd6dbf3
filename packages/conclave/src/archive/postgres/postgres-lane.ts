/**
 * Runs statements one after the other, on at most one connection to the primary. No statement relies on the session's state, so
 * a pooler may give each to another server process. A failure ends the connection, which may lead to a former primary.
 */
import { randomUUID } from 'node:crypto'
import { messageOf } from '@conclave/core/internal'
import { machineClock, type CancelTimer } from '@conclave/runtime'
import { isSocket, type PostgresLogin, type PostgresServer } from '../url/postgres-options.ts'
import type { PostgresTls } from '../url/postgres-tls.ts'
import {
  codeOf,
  isMissingTable,
  isReadOnly,
  isRefusedLogin,
  NoPassword,
} from './postgres-errors.ts'
import type { PostgresHosts } from './postgres-hosts.ts'
import type { PostgresPasswords } from './postgres-passwords.ts'
import { PostgresSession, type Driver, type Row } from './postgres-session.ts'
import type { Statement } from './postgres-statements.ts'

/** Longer than the time between renewals of the head, so the leader stays connected. */
const idleMs = 15_000
/** With several hosts, a silent one must leave time for the next. */
const hostMs = 2_000
/** A connection that has not answered a probe after this time is replaced. */
const probeMs = 5_000

export interface LaneOptions {
  readonly driver: Driver
  readonly login: PostgresLogin
  readonly hosts: PostgresHosts
  readonly passwords: PostgresPasswords
  /** Probes an open connection before each statement. A long statement cannot tell a half-open connection from a slow link. */
  readonly probes?: boolean
  readonly onConnected?: (session: PostgresSession) => void
}

export class PostgresLane {
  readonly #driver: Driver
  readonly #login: PostgresLogin
  readonly #hosts: PostgresHosts
  readonly #passwords: PostgresPasswords
  readonly #probes: boolean
  readonly #onConnected: LaneOptions['onConnected']
  /** Marks its statements, because behind a proxy nothing else shows which server process has one. */
  readonly #id = randomUUID()
  #hasLeftStatement = false
  #session: PostgresSession | undefined
  /** The callers bound its length: each waits for its statement, and `signal` drops one that has timed out. */
  #queue: Promise<unknown> = Promise.resolve()
  #cancelIdle: CancelTimer | undefined
  #isClosed = false

  constructor({ driver, login, hosts, passwords, probes = false, onConnected }: LaneOptions) {
    this.#driver = driver
    this.#login = login
    this.#hosts = hosts
    this.#passwords = passwords
    this.#probes = probes
    this.#onConnected = onConnected
  }

  /** True while it has a connection that has logged in. */
  get isOpen(): boolean {
    return this.#session?.isUsable === true && this.#session.serverStart !== undefined
  }

  /** Rejects with the errors of `pg`. `signal` cancels the statement on the server. */
  query(statement: Statement, values: readonly unknown[], signal?: AbortSignal): Promise<Row[]> {
    const rows = this.#queue.then(() => this.#run(statement, values, signal))
    this.#queue = rows.catch(() => undefined)
    return rows
  }

  /** Ends a connection that was made before a restart or a failover, which `newer` shows. Its statement would never be answered. */
  dropIfOutdated(newer: PostgresSession): void {
    const start = this.#session?.serverStart
    if (start !== undefined && start !== newer.serverStart) this.#disconnect()
  }

  close(): void {
    this.#isClosed = true
    this.#disconnect()
  }

  readonly #disconnect = (): void => {
    this.#cancelIdle?.()
    void this.#session?.end()
  }

  async #run(
    statement: Statement,
    values: readonly unknown[],
    signal?: AbortSignal,
  ): Promise<Row[]> {
    signal?.throwIfAborted()
    this.#cancelIdle?.()
    signal?.addEventListener('abort', this.#disconnect)
    try {
      if (this.#probes) await this.#probe()
      return await this.#runOnAnyHost(statement, values, signal)
    } catch (error) {
      if (!isMissingTable(error)) this.#disconnect()
      throw error
    } finally {
      signal?.removeEventListener('abort', this.#disconnect)
      if (this.#session?.isUsable) this.#cancelIdle = machineClock.after(idleMs, this.#disconnect)
    }
  }

  async #probe(): Promise<void> {
    if (!this.#session?.isUsable) return
    const cancelTimer = machineClock.after(probeMs, this.#disconnect)
    await this.#session.probe().catch(this.#disconnect).finally(cancelTimer)
  }

  /** A host that refuses a write has changed nothing, so the statement can run on the next. */
  async #runOnAnyHost(
    statement: Statement,
    values: readonly unknown[],
    signal?: AbortSignal,
  ): Promise<Row[]> {
    for (let hostsLeft = this.#hosts.order.length - 1; ; hostsLeft -= 1) {
      const open = this.#session
      const isCurrent = open?.isUsable === true && open.server === this.#hosts.order[0]
      const session = isCurrent ? open : await this.#connect(signal)
      try {
        return await session.query(statement, values)
      } catch (error) {
        if (!isReadOnly(error) || hostsLeft === 0) throw error
        this.#hosts.demote(session.server)
      }
    }
  }

  async #connect(signal: AbortSignal | undefined): Promise<PostgresSession> {
    const failures: unknown[] = []
    const { order } = this.#hosts
    const seeksWritable = this.#login.prefersWritable && order.length > 1
    // A read-only host gets a second turn after all others, because a client's role may be read-only everywhere.
    const turns = [...order]
    for (const [turn, server] of turns.entries()) {
      try {
        const session = await this.#connectTo(server, signal)
        if (seeksWritable && session.isReadOnly && turn < order.length) {
          turns.push(server)
          continue
        }
        this.#hosts.prefer(server)
        this.#onConnected?.(session)
        return session
      } catch (error) {
        failures.push(error)
        this.#hosts.demote(server)
        // A wait for each host would outlast the request. The next request begins with the next host.
        if (error instanceof NoPassword) throw error
        signal?.throwIfAborted()
      }
    }
    // A refused login says more than a standby or a dead host beside it.
    throw failures.find((one) => /^(28|3D|53)/.test(codeOf(one))) ?? failures[0]
  }

  async #connectTo(server: PostgresServer, signal?: AbortSignal): Promise<PostgresSession> {
    if (this.#isClosed) throw new Error('the peer has closed')
    const { password, failure } = await this.#passwords.find(server)
    try {
      return await this.#logIn(server, { ...this.#login, password }, signal)
    } catch (error) {
      throw failure !== undefined && isRefusedLogin(error) ? failure : error
    }
  }

  async #logIn(
    server: PostgresServer,
    login: PostgresLogin,
    signal?: AbortSignal,
  ): Promise<PostgresSession> {
    const tls = isSocket(server.host) ? null : login.tls
    try {
      return await this.#open(server, login, tls, signal)
    } catch (error) {
      // 28000: pg_hba.conf may admit this user only without TLS.
      const refusesTls = codeOf(error) === '28000' || /not support SSL/.test(messageOf(error))
      if (tls === null || tls.isRequired || !refusesTls) throw error
      return this.#open(server, login, null, signal)
    }
  }

  async #open(
    server: PostgresServer,
    login: PostgresLogin,
    tls: PostgresTls | null,
    signal: AbortSignal | undefined,
  ): Promise<PostgresSession> {
    await this.#session?.end()
    this.#hasLeftStatement ||= this.#session?.hasLeftStatement === true
    signal?.throwIfAborted()
    if (this.#isClosed) throw new Error('the peer has closed')
    const session = new PostgresSession(this.#driver, login, server, tls, this.#id)
    this.#session = session
    const cancelTimer =
      this.#hosts.order.length > 1 ? machineClock.after(hostMs, this.#disconnect) : undefined
    await session.open().finally(cancelTimer)
    // A role without the right to do that can still work.
    if (this.#hasLeftStatement) await session.cancelLeftStatements().catch(() => undefined)
    this.#hasLeftStatement = false
    return session
  }
}
