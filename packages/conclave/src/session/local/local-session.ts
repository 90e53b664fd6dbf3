/**
 * A session that a peer in this process hosts. It carries out the calls of an `ApplicationSession` by requests, local
 * reads and watches, and knows its host only by the interface in session-host.ts.
 *
 * Invariants: C1 a write that fails says whether it was applied; W4 a watch event is delivered before a reply, or a
 * read, that shows its change.
 */
import {
  CoordinationError,
  isReadOnlySession,
  zeroZxid,
  type CallId,
  type Configuration,
  type Delivery,
  type Limits,
  type Reconfiguration,
  type SessionId as NumericSessionId,
  type WriteRequest,
  type Zxid,
  type StorageTrouble,
} from '@conclave/core/internal'
import type {
  Bytes,
  Call,
  Depth,
  QuotaLimits,
  ReadOptions,
  ReadResult,
  Scan,
  SessionId,
  Watch,
} from '@conclave/core'
import type { CheckedWatch } from '../../options/watch-options.ts'
import { attempt } from '../attempt.ts'
import { describeWrite, readOnlyError } from '../refusals.ts'
import type { CallAnswers, SessionBackend, SessionCall } from '../session-backend.ts'
import { closedByApplication, endingFor, sessionEnd } from '../session-end.ts'
import { SessionLife } from '../session-life.ts'
import { checkQuota, refuseRelated, writeQuota } from '../session-quotas.ts'
import { SessionSaves, type SaveSource } from '../session-saves.ts'
import { SessionUnorderedReads, type ReadSource } from '../unordered-reads.ts'
import { knownAt, readAt } from './host-reads.ts'
import { LocalLockLine } from './local-lock-line.ts'
import type { SessionListener, SessionHost } from './session-host.ts'
import { SessionIdentities } from './session-identities.ts'
import { SessionReads } from './session-reads.ts'
import { publicSessionId } from './session-results.ts'
import { SessionScans } from './session-scans.ts'
import { SessionWatches } from './session-watches.ts'
import { UnansweredCalls } from './unanswered-calls.ts'

export class LocalSession implements SessionBackend, SessionListener {
  readonly id: SessionId
  readonly timeoutMs: number
  /** The id that peers use. */
  readonly sessionId: NumericSessionId
  readonly life: SessionLife
  readonly unordered: SessionUnorderedReads
  readonly runsBatches = true
  readonly locks: LocalLockLine
  readonly #host: SessionHost
  readonly #calls: UnansweredCalls
  readonly #identities: SessionIdentities
  readonly #reads: SessionReads
  readonly #scans: SessionScans
  readonly #watches: SessionWatches
  #saves: SessionSaves | undefined

  /** Takes over a session that the ensemble has just granted to this host. */
  constructor(host: SessionHost, sessionId: NumericSessionId, timeoutMs: number) {
    this.#host = host
    this.sessionId = sessionId
    this.id = publicSessionId(sessionId)
    this.timeoutMs = timeoutMs
    const source = {
      clock: host.clock,
      deadlineMs: () => host.deadlineMs(sessionId),
      afterDelivery: (callback: () => void) => host.afterDelivery(callback),
      stalledMs: () => host.stalledMs(),
      storageTrouble: () => host.storageTrouble,
      unseen: host.unseen && (() => host.unseen?.(sessionId)),
    }
    this.life = new SessionLife(source, `session ${this.id}`)
    this.#calls = new UnansweredCalls(host, (call) => {
      host.submit({ type: 'call-aborted', call })
    })
    this.#identities = new SessionIdentities(host, sessionId)
    this.#reads = new SessionReads(host, sessionId, this.life, this.#calls, this.#identities)
    this.#scans = new SessionScans(host, this.life, this.#reads, this.#identities)
    this.#watches = new SessionWatches(host, sessionId, this.#identities)
    this.unordered = new SessionUnorderedReads(this.#readSource())
    this.locks = new LocalLockLine({
      host,
      timeoutMs,
      session: sessionId,
      calls: this.#calls,
      write: (request) => attempt(() => this.#write(request, undefined)),
      expire: (message) => this.life.expire(message, () => this.#close(undefined)),
    })
  }

  get limits(): Limits {
    return this.#host.limits
  }

  get commonVersion(): number | undefined {
    return this.#host.commonVersion
  }

  get storageTrouble(): StorageTrouble | undefined {
    return this.#host.storageTrouble
  }

  get readOnly(): boolean {
    return isReadOnlySession(this.sessionId)
  }

  /** The fast path for reads. `undefined` means that the znode is not available at once, not that it is missing. */
  known(path: string): ReadResult | undefined {
    return this.#reads.known(path)
  }

  /** Reads a znode synchronously, ignoring the session's pending writes. `undefined` means that it is missing. */
  peek(path: string): ReadResult | undefined {
    return this.#reads.peek(path)
  }

  perform<C extends SessionCall>(
    call: C,
    options: ReadOptions | undefined,
  ): Promise<CallAnswers[C['type']]>
  perform(call: SessionCall, options: ReadOptions | undefined): Promise<unknown> {
    switch (call.type) {
      case 'create':
      case 'set':
      case 'set-acl':
      case 'delete':
      case 'transaction':
      case 'batch':
        return this.#write(call, options)
      case 'close-session':
        return this.close(options)
      case 'countDescendants':
        return this.#scans.countDescendants(call.path, options)
      case 'setQuota':
        return this.#setQuota(call.path, call.limits, options)
      case 'authenticate':
        return this.#authenticate(call.scheme, call.proof, options)
      case 'sync':
        return this.#reads.sync(options)
      case 'saved':
        this.#saves ??= new SessionSaves(this.#saveSource(), this.life, this.#host.clock)
        return this.#saves.wait(call, options)
      case 'reached':
        return this.#reads.reached(call.zxid, options, this)
      default:
        return this.#reads.read(call, options)
    }
  }

  scan(path: string, depth: Depth, options: ReadOptions): Scan {
    return this.#scans.scan(path, depth, options)
  }

  watch(path: string, options: CheckedWatch): Watch {
    return this.#watches.begin(path, options)
  }

  close(call?: Call): Promise<void> {
    return this.life.close(() => this.#close(call))
  }

  /** Lifts all ACLs for this session. */
  makeSuperuser(): void {
    this.#identities.add({ scheme: 'super', id: '' })
  }

  /** Asks the ensemble to change its members, for the peer: see reconfiguration.ts. */
  reconfigure(request: Reconfiguration, call: Call): Promise<Configuration> {
    return this.#write(request, call)
  }

  onDeliveries(items: readonly Delivery[]): void {
    for (const item of items) {
      switch (item.type) {
        case 'watch-event':
          this.#watches.deliver(item.watch, item.event)
          break
        case 'watch-gap':
          this.#watches.deliverGap(item.watch, item.reason)
          break
        case 'watch-refused':
          this.#watches.refuse(item.watch, item.limit)
          break
        case 'lock-notices':
          this.locks.listener?.onNotices(item)
          break
        case 'wire-event':
        case 'wire-gap':
        case 'wire-readings':
        case 'wire-watches':
          // Only for sessions of ZooKeeper clients.
          break
        case 'ended':
          this.#finish(...endingFor(item.reason, this.timeoutMs))
          break
        default:
          this.#calls.settle(item)
      }
    }
  }

  onApplied(lastApplied: Zxid): boolean {
    return this.#reads.onApplied(lastApplied)
  }

  onTime(): void {
    this.life.onTime()
  }

  onHostGone(error: CoordinationError, unsent: ReadonlySet<CallId>): void {
    this.#finish('closed', error, unsent)
  }

  /** Ends the session, and fails all pending calls, scans and watches. */
  #finish(
    state: 'expired' | 'closed',
    ending: Parameters<SessionLife['end']>[1],
    unsent: ReadonlySet<CallId> = new Set(),
  ): void {
    this.life.end(state, ending)
    this.#calls.rejectAll(unsent, (what, outcome) => {
      const { code, message, cause } = ending
      return new CoordinationError(code, `${what} failed: ${message}`, { outcome, cause })
    })
    this.#reads.rejectAll()
    this.#scans.endAll()
    this.#watches.endAll((path) => this.life.errorFor(`watch ${path}`))
  }

  #readSource(): ReadSource {
    const [host, identities] = [this.#host, this.#identities]
    const failed = (): undefined => undefined
    return {
      known: (path) => (this.life.isOver ? undefined : knownAt(host, path, identities.list)),
      read: (path) =>
        this.life.isOver
          ? Promise.resolve(undefined)
          : readAt(host, path, identities.list, host.isCurrent(path)).catch(failed),
      sync: () => attempt(() => this.#reads.sync(undefined)).catch(failed),
    }
  }

  #saveSource(): SaveSource {
    const host = this.#host
    return {
      position: async () => {
        // `peek` can be ahead of what this thread knows as applied. Any answer of the peer's thread closes that gap.
        await host.save({ upTo: zeroZxid, waits: false })
        return this.#reads.ask('saved', '/', undefined, () => host.state.lastApplied)
      },
      ask: (request) => host.save(request),
    }
  }

  #authenticate(scheme: string, proof: Bytes, call: Call | undefined): Promise<void> {
    if (this.life.refuses(call)) throw this.life.refusalOf('authenticate', call)
    this.#identities.prove(scheme, proof)
    return Promise.resolve()
  }

  async #setQuota(path: string, limits: QuotaLimits, call: Call | undefined): Promise<void> {
    const checked = checkQuota(path, limits)
    if (this.life.refuses(call)) throw this.life.refusalOf(`setQuota ${path}`, call, path)
    refuseRelated(path, await this.#host.state.answer({ type: 'related-quota', path }, []))
    await writeQuota(this, path, checked, call)
  }

  #write<T>(request: WriteRequest, call: Call | undefined): Promise<T> {
    if (this.life.refuses(call)) {
      const path = 'path' in request ? request.path : undefined
      throw this.life.refusalOf(describeWrite(request), call, path)
    }
    if (this.readOnly) throw readOnlyError(request)
    return this.#submit(request, call)
  }

  #submit<T>(request: WriteRequest, options: Call | undefined): Promise<T> {
    const call = this.#host.nextCall()
    const answered = this.#calls.addWrite<T>(call, request, options)
    this.#host.submit({ type: 'request-received', session: this.sessionId, call, request })
    return answered
  }

  #close(call: Call | undefined): Promise<void> {
    // Ignore the caller's signal: the session must end even if the caller stops waiting.
    const answered = this.#submit({ type: 'close-session' }, undefined)
    // End the session locally before the commit, after which other processes may take over its locks.
    this.life.end(...closedByApplication)
    this.#watches.endAll()
    const timeoutMs = call?.timeoutMs ?? (this.readOnly ? undefined : this.timeoutMs)
    const bounds = { signal: call?.signal, timeoutMs }
    return sessionEnd(answered, `close session ${this.id}`, bounds, this.#host.clock)
  }
}
