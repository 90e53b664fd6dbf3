/**
 * Keeps a `Peer` with discovery usable when its store is replaced, for example by a recovery (store-replacement.ts). A
 * *backend* is one run of the peer on one store. When it stops for a replacement, the `Reopener` opens a new backend on
 * the same directory. Event listeners stay, and calls that wait for a leader continue to wait. Sessions end with the
 * backend that hosts them.
 */
import { CoordinationError, defaultCloseMs, defaultOvertimeMs } from '@conclave/core/internal'
import type { Call } from '@conclave/core'
import { nextMicrotask, type Clock } from '@conclave/runtime'
import type { RenewedCertificates } from '../options/tls-options.ts'
import { cancellationError, cancelledBefore, onCancelled } from '../platform/cancellation.ts'
import { createEmitter } from '../platform/emitter.ts'
import { CloseBudget } from './close-budget.ts'
import { brokenPeer, closedError } from './driver/failures.ts'
import {
  healthOfEnded,
  isOutOfService,
  type Health,
  type Query,
  type QueryResults,
} from './monitoring/inspection.ts'
import type { PeerBackend, PeerLifecycle } from './peer-backend.ts'
import type { PeerEvents, Status } from './api/peer.ts'

export interface Reopening {
  /** Opens the next backend, which continues the pause of the last one. Rejects like `open()`. */
  readonly open: (pausedSinceMs: number | undefined) => Promise<PeerBackend>
  /** With a registry: the peer reopens even during `close()`, to hand its recovered data over (F19). */
  readonly handsOverData: boolean
  readonly clock: Clock
}

const eventNames = ['role', 'ready', 'membership', 'failed'] as const

export class Reopener implements PeerLifecycle {
  readonly closed: Promise<CoordinationError | undefined>
  readonly events: PeerBackend['events'] = createEmitter<PeerEvents>()
  readonly #reopening: Reopening
  /** The calls that wait for the next backend. Bounded by the number of calls that the application makes. */
  readonly #waiting = new Set<() => void>()
  #backend: PeerBackend
  #renewed: RenewedCertificates | undefined
  /** True once the peer was ready, whichever store it had. */
  #wasReady = false
  /** Set if the last backend has failed, or has no successor. Later calls throw this. */
  #finalError: CoordinationError | undefined
  #closeBudget: CloseBudget | undefined
  /** The deadline of `close()`, including its overtime. */
  #closeEndMs = Infinity
  #closing: Promise<void> | undefined

  constructor(first: PeerBackend, reopening: Reopening) {
    this.#reopening = reopening
    this.#backend = first
    this.#relayEvents()
    this.closed = this.#keepOpen()
  }

  /** The current backend. During a reopening, this is still the stopped one. */
  get backend(): PeerBackend {
    return this.#backend
  }

  get refusal(): CoordinationError | undefined {
    return this.#finalError ?? this.#backend.refusal
  }

  status(): Status {
    const status = this.#backend.status()
    const reason = this.#finalError?.message
    return reason === undefined
      ? status
      : { ...status, reason, waitsFor: reason, routineStep: undefined }
  }

  inspect<Q extends Query>(query: Q): Promise<QueryResults[Q['about']]>
  async inspect(query: Query): Promise<unknown> {
    if (query.about === 'health') return this.#health()
    if (query.about === 'status' && this.#finalError !== undefined) return this.status()
    return this.#requireBackend().inspect(query)
  }

  /** Also remembers the certificates for the next backend, whose options still have the original ones. */
  renewCertificates(renewed: RenewedCertificates): void {
    this.#requireBackend().renewCertificates(renewed)
    const { tls = this.#renewed?.tls, zookeeper = this.#renewed?.zookeeper } = renewed
    this.#renewed = { tls, zookeeper }
  }

  close(budget: CloseBudget): Promise<void> {
    if (this.#closeBudget === undefined) {
      this.#closeBudget = budget
      this.#closeEndMs = this.#reopening.clock.nowMs() + budget.timeoutMs + budget.overtimeMs
    }
    this.#closing ??= this.#closeBackend(budget).finally(() => this.closed)
    this.#wake()
    return this.#closing
  }

  /** Runs `attempt`. If the backend stops for a new store, waits for the next one and retries with the remaining time. */
  async retry<C extends Call | undefined, T>(
    name: string,
    call: C,
    attempt: (remaining: C) => Promise<T>,
  ): Promise<T> {
    const { clock } = this.#reopening
    const begunMs = clock.nowMs()
    const remaining = (): C => {
      if (call?.timeoutMs === undefined) return call
      const timeoutMs = Math.ceil(call.timeoutMs - (clock.nowMs() - begunMs))
      return { ...call, timeoutMs: Math.max(1, timeoutMs) }
    }
    for (let given = call; ; given = remaining()) {
      const backend = this.#requireBackend()
      try {
        return await attempt(given)
      } catch (error) {
        if (!isPeerClosed(error)) throw error
        if (this.#isClosing()) {
          // Replace the backend's message, which may promise a reopening that will not come.
          const { code, message } = closedError(backend.id)
          throw new CoordinationError(code, message, { outcome: error.outcome })
        }
      }
      await this.#whenReplaced(backend, `${name} of this peer`, remaining())
    }
  }

  /** Opens a new backend after each store replacement. Resolves when the last one stops, with its error if it failed. */
  async #keepOpen(): Promise<CoordinationError | undefined> {
    for (;;) {
      const ending = await this.#backend.closed
      if (!isPeerClosed(ending)) return this.#end(ending)
      const mayHandOver = this.#reopening.handsOverData && this.#closeLeftMs() > 0
      if (this.#isClosing() && !mayHandOver)
        return this.#end(undefined, closedError(this.#backend.id))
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
    const before = this.#backend.status()
    this.#emitSoon('role', 'looking', before.epoch)
    this.#backend = await this.#reopening.open(before.pausedSinceMs)
    try {
      if (this.#renewed !== undefined) this.#backend.renewCertificates(this.#renewed)
    } catch (error) {
      await this.#closeBackend(this.#budgetOf(1))
      throw error
    }
    if (this.#isClosing()) return this.#closeBackend(this.#budgetOf(this.#closeLeftMs()))
    this.#relayEvents()
    // A sole voter can become leader before `open` resolves, so emit the events that were missed.
    const { role, epoch, waitsFor, membership, configurationVersion } = this.#backend.status()
    if (role !== 'looking') this.#emitSoon('role', role, epoch)
    if (membership !== before.membership) {
      this.#emitSoon('membership', membership, configurationVersion)
    }
    if (waitsFor === undefined) this.#emitSoon('ready')
    this.#wake()
  }

  #end(
    failure: CoordinationError | undefined,
    finalError = failure,
  ): CoordinationError | undefined {
    this.#finalError = finalError
    this.#wake()
    return failure
  }

  #isClosing(): boolean {
    return this.#closeBudget !== undefined
  }

  #closeLeftMs(): number {
    if (this.#closeBudget?.signal?.aborted === true) return 0
    const leftMs = Math.round(this.#closeEndMs - this.#reopening.clock.nowMs())
    return Math.min(leftMs, defaultCloseMs + defaultOvertimeMs)
  }

  #budgetOf(withinMs: number): CloseBudget {
    const signal = this.#closeBudget?.signal
    return new CloseBudget({ signal, withinMs, overtimeMs: 0 }, this.#reopening.clock)
  }

  /** Ignores `PEER_CLOSED`: a backend that has stopped for a new store is already closed. */
  async #closeBackend(budget: CloseBudget): Promise<void> {
    await this.#backend.close(budget).catch((error: unknown) => {
      if (!isPeerClosed(error)) throw error
    })
  }

  #requireBackend(): PeerBackend {
    if (this.#finalError !== undefined) throw this.#finalError
    return this.#backend
  }

  /** Resolves when `backend` has a successor, or will get none. Rejects if the call is cancelled. */
  #whenReplaced(backend: PeerBackend, what: string, call: Call | undefined): Promise<void> {
    if (backend !== this.#backend || this.#finalError !== undefined) return Promise.resolve()
    return new Promise((resolve, reject) => {
      const wake = (): void => {
        release?.()
        resolve()
      }
      const cancel: Parameters<typeof onCancelled>[2] = (cancellation) => {
        this.#waiting.delete(wake)
        const so = backend.status().reason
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

  /**
   * Returns the health. A peer that was ready stays ready while it reopens, or the platform could drop the replica from
   * discovery and from service.
   */
  async #health(): Promise<Health> {
    if (this.#finalError !== undefined) return healthOfEnded(this.#finalError)
    const health = await this.#backend.inspect({ about: 'health' }).catch((error: unknown) => {
      if (isPeerClosed(error)) return healthOfEnded(error)
      throw error
    })
    this.#wasReady ||= health.isReady
    if (this.#isClosing() || health.hasFailed || isOutOfService(health)) return health
    return { ...health, isReady: this.#wasReady }
  }

  #relayEvents(): void {
    for (const name of eventNames) {
      this.#backend.events.on<keyof PeerEvents>(name, (...args: PeerEvents[keyof PeerEvents]) =>
        this.events.emit<keyof PeerEvents>(name, ...args),
      )
    }
    this.#backend.events.once('ready', () => (this.#wasReady = true))
  }

  /** Emits in a microtask, so that an exception of a listener does not count as a failure of this peer. */
  #emitSoon<E extends keyof PeerEvents>(event: E, ...args: PeerEvents[E]): void {
    nextMicrotask(() => this.events.emit<keyof PeerEvents>(event, ...args))
  }
}

function isPeerClosed(error: unknown): error is CoordinationError & { code: 'PEER_CLOSED' } {
  return error instanceof CoordinationError && error.code === 'PEER_CLOSED'
}
