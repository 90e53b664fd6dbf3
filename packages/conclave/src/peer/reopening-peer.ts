/**
 * The `Peer` of an application with discovery. A peer whose store is replaced (store-replacement.ts) ends, and this opens
 * the next one in the same directory. The application keeps one object: its listeners stay, and calls that wait for a
 * leader continue to wait. Sessions end with the peer that they were opened on.
 */
import { CoordinationError, defaultCloseMs, defaultOvertimeMs } from '@conclave/core/internal'
import type { Call, Session, Zxid } from '@conclave/core'
import type { Clock } from '@conclave/runtime'
import { resolveCall } from '../options/options.ts'
import type { SessionOptions } from '../options/session-options.ts'
import type { RenewedCertificates } from '../options/tls-options.ts'
import type { WaitOptions } from '../options/wait-options.ts'
import { cancellationError, cancelledBefore, onCancelled } from '../platform/cancellation.ts'
import { createEmitter } from '../platform/emitter.ts'
import { WaitReports, type WaitHandler } from '../platform/wait-reports.ts'
import { CloseBudget, closeBudgetOf } from './close-budget.ts'
import { brokenPeer, closedError } from './driver/failures.ts'
import type { HandOverOptions } from './hand-over.ts'
import {
  healthOfEnded,
  type Health,
  type InspectedPeer,
  type Query,
  type QueryResults,
} from './inspection.ts'
import type { Peer, PeerEvents, Role, Status } from './peer.ts'
import type { Reconfigured, ReconfigureOptions } from './reconfiguration.ts'
import { waitReasonsOf } from './wait-reasons.ts'

/** A peer from its start to its end. Its `closed` resolves with `PEER_CLOSED` if it is to be opened again. */
export type OpenedPeer = Peer & InspectedPeer

export interface Reopening {
  /** Rejects like `open`. */
  readonly open: () => Promise<OpenedPeer>
  /** With `volumes: false`: the peer opens again even during `close()`, to hand its recovered data over (F19). */
  readonly handsOverData: boolean
  readonly clock: Clock
  readonly onWait: WaitHandler | null
}

const eventNames = ['role', 'ready', 'membership', 'failed'] as const

export class ReopeningPeer implements Peer, InspectedPeer {
  readonly closed: Promise<CoordinationError | undefined>
  readonly #reopening: Reopening
  readonly #events = createEmitter<PeerEvents>()
  readonly #waitReports: WaitReports
  /** The calls that wait for the next peer. The application decides how many it makes. */
  readonly #waiting = new Set<() => void>()
  #peer: OpenedPeer
  #renewed: RenewedCertificates | undefined
  /** True once the peer was ready, whichever store it had. */
  #wasReady = false
  /** Set if the last peer has failed, or has no successor. Later calls throw this. */
  #over: CoordinationError | undefined
  #closeCall: Call | undefined
  /** When the time of `close()` ends, including its overtime. */
  #closeEndMs = Infinity
  #closing: Promise<void> | undefined

  constructor(first: OpenedPeer, reopening: Reopening) {
    this.#reopening = reopening
    this.#peer = first
    this.#waitReports = new WaitReports(reopening.clock, () => waitReasonsOf(this.status()))
    this.#relayEvents()
    this.closed = this.#keepOpen()
  }

  get id(): number {
    return this.#peer.id
  }

  get role(): Role {
    return this.#peer.role
  }

  get lastApplied(): Zxid {
    return this.#peer.lastApplied
  }

  ready(options?: WaitOptions): Promise<void> {
    return this.#untilAnswered('ready()', options, (peer, left) => peer.ready(left))
  }

  session(options?: SessionOptions): Promise<Session> {
    return this.#untilAnswered('session()', options, (peer, left) => peer.session(left))
  }

  status(): Status {
    const status = this.#peer.status()
    const reason = this.#over?.message
    return reason === undefined ? status : { ...status, reason, waitsFor: reason }
  }

  inspect<Q extends Query>(query: Q): Promise<QueryResults[Q['about']]>
  async inspect(query: Query): Promise<unknown> {
    if (query.about === 'health') return this.#health()
    if (query.about === 'status' && this.#over !== undefined) return this.status()
    return this.#present().inspect(query)
  }

  async reconfigure(options: ReconfigureOptions): Promise<Reconfigured> {
    return this.#present().reconfigure(options)
  }

  async handOver(options?: HandOverOptions): Promise<void> {
    return this.#present().handOver(options)
  }

  async *backup(call?: Call): AsyncGenerator<Uint8Array, void, undefined> {
    yield* this.#present().backup(call)
  }

  /** The next peer gets them too: its options have the certificates of the first start. */
  renewCertificates(renewed: RenewedCertificates): void {
    this.#present().renewCertificates(renewed)
    const { tls = this.#renewed?.tls, zookeeper = this.#renewed?.zookeeper } = renewed
    this.#renewed = { tls, zookeeper }
  }

  async close(call?: Call): Promise<void> {
    const checked = call instanceof CloseBudget ? call : resolveCall(call)
    if (this.#closeCall === undefined) {
      const { clock } = this.#reopening
      const { timeoutMs, overtimeMs } = closeBudgetOf(checked, defaultCloseMs, clock)
      this.#closeCall = checked
      this.#closeEndMs = clock.nowMs() + timeoutMs + overtimeMs
    }
    this.#closing ??= this.#closePresent().finally(() => this.closed)
    this.#wake()
    return this.#closing
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  on<E extends keyof PeerEvents>(event: E, listener: (...args: PeerEvents[E]) => void): this {
    this.#events.on(event, listener as never)
    return this
  }

  once<E extends keyof PeerEvents>(event: E, listener: (...args: PeerEvents[E]) => void): this {
    this.#events.once(event, listener as never)
    return this
  }

  off<E extends keyof PeerEvents>(event: E, listener: (...args: PeerEvents[E]) => void): this {
    this.#events.off(event, listener as never)
    return this
  }

  /** Opens one peer after the other. Returns the error with which the last one has ended, if it has failed. */
  async #keepOpen(): Promise<CoordinationError | undefined> {
    for (;;) {
      const ending = await this.#peer.closed
      if (!isPeerClosed(ending)) return this.#end(ending)
      const mayHandOver = this.#reopening.handsOverData && this.#closeLeftMs() > 0
      if (this.#isClosing() && !mayHandOver) return this.#end(undefined, closedError(this.id))
      try {
        await this.#openNext()
      } catch (cause) {
        const error = cause instanceof CoordinationError ? cause : brokenPeer(cause)
        this.#emitSoon('failed', error, [])
        return this.#end(error)
      }
    }
  }

  async #openNext(): Promise<void> {
    const before = this.#peer.status()
    this.#emitSoon('role', 'looking', before.epoch)
    this.#peer = await this.#reopening.open()
    try {
      if (this.#renewed !== undefined) this.#peer.renewCertificates(this.#renewed)
    } catch (error) {
      await this.#peer.close({ timeoutMs: 1 })
      throw error
    }
    if (this.#isClosing()) {
      const timeoutMs = Math.max(1, this.#closeLeftMs())
      return this.#closePresent({ signal: this.#closeCall?.signal, timeoutMs })
    }
    this.#relayEvents()
    // The only voter can lead before `open` has resolved.
    const { role, epoch, waitsFor, membership, configurationVersion } = this.#peer.status()
    if (role !== 'looking') this.#emitSoon('role', role, epoch)
    if (membership !== before.membership) {
      this.#emitSoon('membership', membership, configurationVersion)
    }
    if (waitsFor === undefined) this.#emitSoon('ready')
    this.#wake()
  }

  #end(failure: CoordinationError | undefined, over = failure): CoordinationError | undefined {
    this.#over = over
    this.#wake()
    return failure
  }

  #isClosing(): boolean {
    return this.#closeCall !== undefined
  }

  #closeLeftMs(): number {
    if (this.#closeCall?.signal?.aborted === true) return 0
    const leftMs = Math.round(this.#closeEndMs - this.#reopening.clock.nowMs())
    return Math.min(leftMs, defaultCloseMs + defaultOvertimeMs)
  }

  /** A peer that has ended for its new store is closed already. */
  async #closePresent(call = this.#closeCall): Promise<void> {
    await this.#peer.close(call).catch((error: unknown) => {
      if (!isPeerClosed(error)) throw error
    })
  }

  #present(): OpenedPeer {
    if (this.#over !== undefined) throw this.#over
    return this.#peer
  }

  /** Makes the call, and makes it again on the next peer if this one ends for a new store. */
  async #untilAnswered<O extends WaitOptions, T>(
    name: string,
    options: O | undefined,
    call: (peer: Peer, options: O | undefined) => Promise<T>,
  ): Promise<T> {
    const { clock, onWait } = this.#reopening
    const begunMs = clock.nowMs()
    const left = (): O | undefined => {
      if (options?.timeoutMs === undefined) return options
      const timeoutMs = Math.ceil(options.timeoutMs - (clock.nowMs() - begunMs))
      return { ...options, timeoutMs: Math.max(1, timeoutMs) }
    }
    for (let given = options; ; given = left()) {
      const peer = this.#present()
      try {
        return await call(peer, given)
      } catch (error) {
        if (!isPeerClosed(error) || this.#isClosing()) throw error
      }
      const what = `${name} of this peer`
      await this.#waitReports.during(what, this.#after(peer, what, left()), given?.onWait ?? onWait)
    }
  }

  /** Resolves once another peer has taken the place of this one, or none will. Rejects if the call is cancelled. */
  #after(peer: OpenedPeer, what: string, call: Call | undefined): Promise<void> {
    if (peer !== this.#peer || this.#over !== undefined) return Promise.resolve()
    return new Promise((resolve, reject) => {
      const wake = (): void => {
        release?.()
        resolve()
      }
      const cancel: Parameters<typeof onCancelled>[2] = (cancellation) => {
        this.#waiting.delete(wake)
        const so = peer.status().reason
        reject(cancellationError(cancellation, what, { outcome: 'not-applied', so }))
      }
      const early = cancelledBefore(call)
      if (early !== undefined) return cancel(early)
      const release = onCancelled(call, this.#reopening.clock, cancel)
      this.#waiting.add(wake)
    })
  }

  #wake(): void {
    for (const wake of this.#waiting) wake()
    this.#waiting.clear()
  }

  /** A peer that was ready stays ready while it reopens. Otherwise a platform could drop the replica from discovery and from service. */
  async #health(): Promise<Health> {
    if (this.#over !== undefined) return healthOfEnded(this.#over)
    const health = await this.#peer.inspect({ about: 'health' }).catch((error: unknown) => {
      if (isPeerClosed(error)) return healthOfEnded(error)
      throw error
    })
    this.#wasReady ||= health.isReady
    if (this.#isClosing() || health.hasFailed || health.hasRival === true) return health
    return { ...health, isReady: this.#wasReady }
  }

  #relayEvents(): void {
    for (const name of eventNames) {
      this.#peer.on(name, (...args) => this.#events.emit<keyof PeerEvents>(name, ...args))
    }
    this.#peer.once('ready', () => (this.#wasReady = true))
  }

  /** Emits in a microtask, so that an exception of a listener does not count as a failure of this peer. */
  #emitSoon<E extends keyof PeerEvents>(event: E, ...args: PeerEvents[E]): void {
    queueMicrotask(() => this.#events.emit<keyof PeerEvents>(event, ...args))
  }
}

function isPeerClosed(error: unknown): error is CoordinationError & { code: 'PEER_CLOSED' } {
  return error instanceof CoordinationError && error.code === 'PEER_CLOSED'
}
