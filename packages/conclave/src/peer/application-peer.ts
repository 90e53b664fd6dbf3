/**
 * The `Peer` that applications hold, in every thread mode. It validates the arguments of each call, reports long waits,
 * and leaves the work to its backend. With discovery, a `Reopener` can replace the backend. `Peer` documents the methods.
 */
import type { Call, CoordinationError, Session, Zxid } from '@conclave/core'
import type { RelayAccess } from '@conclave/net'
import { realClock, machineClock, type Clock } from '@conclave/runtime'
import { databaseOf, resolveCall, type PeerOptions } from '../options/options.ts'
import type { SessionOptions } from '../options/session-options.ts'
import type { RenewedCertificates } from '../options/tls-options.ts'
import { splitWait, type WaitOptions } from '../options/wait-options.ts'
import { refuseAborted } from '../platform/cancellation.ts'
import type { Entropy } from '../platform/entropy.ts'
import { WaitReports, type WaitHandler } from '../platform/wait-reports.ts'
import { ApplicationSession } from '../session/application-session.ts'
import type { ReadHost } from '../session/local/host-reads.ts'
import type { LocalSession } from '../session/local/local-session.ts'
import { openSession } from '../session/local/session-opening.ts'
import { closeBudgetOf, closeTimeoutMs } from './close-budget.ts'
import { splitHandOver, type HandOverOptions } from './api/hand-over.ts'
import type { Query, QueryResults } from './monitoring/inspection.ts'
import { wrapChunkWaits, type BackupChunks, type PeerBackend } from './peer-backend.ts'
import type { Peer, PeerEvents, Role, Status } from './api/peer.ts'
import {
  checkReconfigureOptions,
  type Reconfigured,
  type ReconfigureOptions,
} from './api/reconfiguration.ts'
import { Reopener } from './reopener.ts'
import { explainedTimeout, waitReasonsOf } from './monitoring/wait-reasons.ts'
import type { Host } from './host.ts'

export class ApplicationPeer implements Peer, Host {
  readonly hostKind = 'opened'
  readonly closed: Promise<CoordinationError | undefined>
  readonly #lifecycle: PeerBackend | Reopener
  readonly #options: PeerOptions
  readonly #clock: Clock
  readonly #entropy: Entropy
  readonly #waitReports: WaitReports

  constructor(
    lifecycle: PeerBackend | Reopener,
    options: PeerOptions,
    clock: Clock,
    entropy: Entropy,
  ) {
    this.closed = lifecycle.closed
    this.#lifecycle = lifecycle
    this.#options = options
    this.#clock = clock
    this.#entropy = entropy
    this.#waitReports = new WaitReports(clock, async () =>
      waitReasonsOf(await this.inspect({ about: 'status' })),
    )
  }

  get id(): number {
    return this.#backend.id
  }

  get role(): Role {
    return this.#backend.role
  }

  get lastApplied(): Zxid {
    return this.#backend.lastApplied
  }

  /** For the sessions of `share()`, which read from a peer in their process without its socket. */
  get readHost(): ReadHost {
    return this.#backend.readHost
  }

  get database(): Host['database'] {
    return databaseOf(this.#options)
  }

  get lacksEnsemble(): boolean {
    return this.#options.lacksEnsemble
  }

  get identity(): unknown {
    return this
  }

  get hostedPeer(): Peer {
    return this
  }

  get relayAccess(): RelayAccess {
    const name = 'direct channels'
    const dial: RelayAccess['dial'] = async (signal) =>
      this.#acrossReopening(name, { signal }, (call) => this.#admit(name, call).dialRelay(signal))
    return { clock: this.#clock === machineClock ? realClock : this.#clock, dial }
  }

  status(): Status {
    return this.#lifecycle.status()
  }

  inspect<Q extends Query>(query: Q): Promise<QueryResults[Q['about']]> {
    return this.#lifecycle.inspect(query)
  }

  async ready(options?: WaitOptions): Promise<void> {
    const { call, onWait } = splitWait(options)
    const waiting = this.#acrossReopening('ready()', call, (remaining) =>
      this.#admit('ready()', remaining).ready(remaining),
    )
    await this.#reported('ready()', waiting, onWait)
  }

  async session(options?: SessionOptions): Promise<Session> {
    return new ApplicationSession(await this.openSession(options))
  }

  /** Opens a session without its `ApplicationSession`, so that `conclave/testing` can record its calls. */
  openSession(options?: SessionOptions): Promise<LocalSession> {
    const opening = this.#acrossReopening('session()', options, (remaining) =>
      openSession(remaining, {
        timing: this.#options.timing,
        entropy: this.#entropy,
        tooLate: this.#lifecycle.refusal,
        opener: () => this.#backend.sessionOpener,
      }),
    )
    const explain = async (error: unknown): Promise<never> => {
      throw await explainedTimeout(error, this.#clock, async () =>
        waitReasonsOf(await this.inspect({ about: 'status' })),
      )
    }
    const explained = options?.timeoutMs === undefined ? opening : opening.catch(explain)
    return this.#reported('session()', explained, options?.onWait)
  }

  async handOver(options?: HandOverOptions): Promise<void> {
    const { to, call } = splitHandOver(options)
    const checked = resolveCall(call)
    await this.#reported('handOver()', this.#admit('handOver()', checked).handOver(to, checked))
  }

  announceStop(): void {
    if (this.#lifecycle.refusal === undefined) this.#backend.announceStop()
  }

  async reconfigure(given: ReconfigureOptions): Promise<Reconfigured> {
    const options = checkReconfigureOptions(given, this.#options)
    const backend = this.#admit('reconfigure()', options)
    return await this.#reported('reconfigure()', backend.reconfigure(options))
  }

  async *backup(call?: Call): BackupChunks {
    const checked = resolveCall(call)
    const chunks = this.#admit('backup()', checked).backup(checked)
    yield* wrapChunkWaits(chunks, (next) => this.#reported('backup()', next))
  }

  renewCertificates(renewed: RenewedCertificates): void {
    this.#lifecycle.renewCertificates(renewed)
  }

  async close(call?: Call): Promise<void> {
    return this.#lifecycle.close(closeBudgetOf(call, closeTimeoutMs(this.#options), this.#clock))
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  on<E extends keyof PeerEvents>(event: E, listener: (...args: PeerEvents[E]) => void): this {
    this.#lifecycle.events.on(event, listener as never)
    return this
  }

  once<E extends keyof PeerEvents>(event: E, listener: (...args: PeerEvents[E]) => void): this {
    this.#lifecycle.events.once(event, listener as never)
    return this
  }

  off<E extends keyof PeerEvents>(event: E, listener: (...args: PeerEvents[E]) => void): this {
    this.#lifecycle.events.off(event, listener as never)
    return this
  }

  get #backend(): PeerBackend {
    return this.#lifecycle instanceof Reopener ? this.#lifecycle.backend : this.#lifecycle
  }

  /** Returns the backend for a new call. Throws if the peer is closed, or the signal has already aborted. */
  #admit(name: string, call: Call): PeerBackend {
    const { refusal } = this.#lifecycle
    if (refusal !== undefined) throw refusal
    refuseAborted(call, this.#describe(name))
    return this.#backend
  }

  /** Runs `attempt`, and runs it again with the remaining time whenever the backend is replaced meanwhile. */
  #acrossReopening<C extends Call | undefined, T>(
    name: string,
    call: C,
    attempt: (remaining: C) => Promise<T>,
  ): Promise<T> {
    const lifecycle = this.#lifecycle
    return lifecycle instanceof Reopener ? lifecycle.retry(name, call, attempt) : attempt(call)
  }

  /** Settles like `waiting`. If that takes long, reports the reason to `onWait`. */
  #reported<T>(name: string, waiting: Promise<T>, onWait?: WaitHandler): Promise<T> {
    return this.#waitReports.during(this.#describe(name), waiting, onWait ?? this.#options.onWait)
  }

  /** Names a call for messages. With discovery, the id is 0 until the peer has joined. */
  #describe(call: string): string {
    return this.id === 0 ? `${call} of this peer` : `${call} of peer ${String(this.id)}`
  }
}
