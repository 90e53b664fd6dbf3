/**
 * Implements a session's reads, and its methods `sync()` and `reached()`. Local reads are the hot path: they copy only
 * the data and create only the caller's promise.
 *
 * A *quorum round* is the leader's check with a majority that it still leads. `sync` waits for one, and so does a
 * linearizable read unless the peer's read lease makes it current (C12).
 *
 * Invariants: C5, C6 a session reads after its own earlier writes; C7, C8 a linearizable read sees every write
 * that was acknowledged before it, and never reuses the quorum round of another read.
 */
import {
  CoordinationError,
  formatZxid,
  type CallId,
  type SessionId,
  type Zxid,
} from '@conclave/core/internal'
import type { Call, ReadOptions, ReadResult } from '@conclave/core'
import { checkPath } from '../../options/call-arguments.ts'
import { cancellationError, withStorageTrouble, onCancelled } from '../../platform/cancellation.ts'
import type { ReadAnswers, ReadType, SessionRead } from '../session-backend.ts'
import { ReachedWaits } from './reached-waits.ts'
import type { SessionListener, SessionHost } from './session-host.ts'
import type { SessionIdentities } from './session-identities.ts'
import type { SessionLife } from '../session-life.ts'
import type { UnansweredCalls, WaitingRead } from './unanswered-calls.ts'

export class SessionReads {
  readonly #host: SessionHost
  readonly #session: SessionId
  readonly #life: SessionLife
  readonly #calls: UnansweredCalls
  readonly #identities: SessionIdentities
  readonly #reached: ReachedWaits

  constructor(
    host: SessionHost,
    session: SessionId,
    life: SessionLife,
    calls: UnansweredCalls,
    identities: SessionIdentities,
  ) {
    this.#host = host
    this.#session = session
    this.#life = life
    this.#calls = calls
    this.#identities = identities
    this.#reached = new ReachedWaits(host.clock)
  }

  /** Returns a znode that can be read without waiting for earlier writes, or `undefined`. */
  known(path: string): ReadResult | undefined {
    if (this.#life.isOver || this.#calls.hasWrites) return undefined
    return this.#host.state.known(path, this.#identities.list)
  }

  read<Type extends ReadType>(
    read: SessionRead<Type>,
    options: ReadOptions | undefined,
  ): Promise<ReadAnswers[Type]> {
    const asked = read.type === 'ephemerals' ? { ...read, session: this.#session } : read
    const name = read.type === 'findAll' ? 'findAll from' : read.type
    return this.ask(name, read.path, options, () =>
      this.#host.state.answer(asked, this.#identities.list),
    )
  }

  /** Reads a znode synchronously. Unlike `known`, ignores pending writes, and asks the peer on a cache miss. */
  peek(path: string): ReadResult | undefined {
    const known = this.#host.state.peek(path, this.#identities.list)
    if (known !== undefined) return known
    checkPath(path, this.#host.limits)
    return this.#host.state.answerNow({ type: 'find', path }, this.#identities.list)
  }

  sync(call: Call | undefined): Promise<Zxid> {
    if (this.#life.refuses(call)) throw this.#life.refusalOf('sync', call)
    return this.#sync('sync', this.#host.nextCall(), call)
  }

  /** Resolves once the zxid is applied. The host calls `onApplied` of `session`. */
  reached(zxid: Zxid, call: Call | undefined, session: SessionListener): Promise<void> {
    const what = `reached ${formatZxid(zxid)}`
    if (this.#life.refuses(call)) throw this.#life.refusalOf(what, call)
    if (this.#host.state.lastApplied >= zxid) return Promise.resolve()
    this.#throwIfBusy(what)
    this.#host.awaitApplied(session, zxid)
    return this.#reached.add(zxid, what, call)
  }

  /** Resolves all callers that wait for `lastApplied` or less. Returns whether others still wait. */
  onApplied(lastApplied: Zxid): boolean {
    return this.#reached.onApplied(lastApplied)
  }

  /** Rejects all callers of `reached()`: the session is over. */
  rejectAll(): void {
    this.#reached.rejectAll((what) => this.#life.errorFor(what))
  }

  #sync(what: string, call: CallId, options: Call | undefined): Promise<Zxid> {
    const answered = this.#calls.addSync(call, what, options)
    this.#host.submit({ type: 'sync-requested', session: this.#session, call })
    return answered
  }

  /**
   * Runs a query of the tree: at once if possible, otherwise after the session's pending writes and, if linearizable, a
   * quorum round. `name` and `path` are for error messages.
   */
  ask<T>(
    name: string,
    path: string,
    options: ReadOptions | undefined,
    query: () => T | Promise<T>,
  ): Promise<T> {
    if (this.#life.refuses(options)) {
      throw this.#life.refusalOf(`${name} ${path}`, options, path)
    }
    // The whole tree must be current, because later local reads are at least as fresh as this one.
    const needsSync = options?.read === 'linearizable' && !this.#host.isCurrent()
    if (!needsSync && !this.#calls.hasWrites) {
      const answer = query()
      if (!(answer instanceof Promise) || options === undefined) return Promise.resolve(answer)
      return this.#readAfterWaiting(`${name} ${path}`, path, options, false, () => answer)
    }
    this.#throwIfBusy(`${name} ${path}`, path)
    return this.#readAfterWaiting(`${name} ${path}`, path, options, needsSync, query)
  }

  /** Throws `BUSY` if `maxSessionReads` reads are waiting. */
  #throwIfBusy(what: string, path?: string): void {
    const { maxSessionReads } = this.#host.limits
    if (this.#calls.readCount + this.#reached.size < maxSessionReads) return
    const most = String(maxSessionReads)
    const message = `${what} failed: ${most} reads of the session wait already (limits.maxSessionReads): wait for some`
    throw new CoordinationError('BUSY', message, path === undefined ? {} : { path })
  }

  /** Runs a query after the session's own writes; with `needsSync` also after a quorum round. */
  #readAfterWaiting<T>(
    what: string,
    path: string,
    options: Call | undefined,
    needsSync: boolean,
    query: () => T | Promise<T>,
  ): Promise<T> {
    return new Promise((resolve, reject: (error: Error) => void) => {
      const sync = needsSync ? this.#host.nextCall() : undefined
      let waiting: WaitingRead | undefined
      const release = onCancelled(options, this.#host.clock, (cancellation) => {
        if (waiting !== undefined) waiting.run = undefined
        if (sync !== undefined) this.#forgetSync(sync)
        const so = 'nothing was read'
        const explained = withStorageTrouble(cancellation, this.#host)
        reject(cancellationError(explained, what, { outcome: 'not-applied', path, so }))
      })
      // Keep signal and timer until the answer is here: the peer's thread may be too busy to answer in time.
      const succeed = (answer: T): void => {
        release?.()
        resolve(answer)
      }
      const fail = (error: unknown): void => {
        release?.()
        reject(error as Error)
      }
      const run = (): void => {
        try {
          if (this.#life.isOver) throw this.#life.errorFor(what, 'not-applied', path)
          const answer = query()
          if (answer instanceof Promise) answer.then(succeed, fail)
          else succeed(answer)
        } catch (error) {
          fail(error)
        }
      }
      const runAfterWrites = (): void => {
        waiting = this.#calls.afterWrites(run)
      }
      if (sync === undefined) {
        runAfterWrites()
        return
      }
      this.#sync(what, sync, undefined).then(runAfterWrites, fail)
    })
  }

  #forgetSync(call: CallId): void {
    if (this.#calls.forgetSync(call)) this.#host.submit({ type: 'call-aborted', call })
  }
}
