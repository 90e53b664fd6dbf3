/**
 * Implements the locks and semaphores of an `App`. Each call acquires its lock, retrying across sessions, runs the
 * callback once, and releases the lock. handles.ts keeps the locks of `acquire`.
 */
import { CoordinationError, type Call, type ReadOptions, type Session } from '@conclave/core'
import { childPath } from '@conclave/core/internal'
import { durationOption, flagOption } from '@conclave/runtime'
import {
  checkHoldCall,
  contend,
  holdKeys,
  tryInTable,
  type CheckedHoldCall,
  type HoldCall,
  type LockRequest,
} from '../lock/contend.ts'
import type { HeldLock, Holding } from '../lock/held-lock.ts'
import { publishTimedOut } from '../lock/lock-waits.ts'
import { lockRequest } from '../lock/lock.ts'
import { ContenderQueue, type Contender, type QueueOptions } from '../lock/queue.ts'
import { readRequest } from '../lock/read-write-lock.ts'
import { checkSize, permitRequest } from '../lock/semaphore.ts'
import { listen, type Abortable, type LinkedSignal } from '../support/abort-signals.ts'
import { resultOf, type Ending } from '../support/ownership/attempt.ts'
import { lostError } from '../support/ownership/lost-error.ts'
import type { Limit, Ticket } from '../support/calls/admission.ts'
import type { Binding } from '../support/calls/binding.ts'
import { unguarded } from '../support/calls/handle-guard.ts'
import { HandleScope } from '../support/calls/handle-scope.ts'
import { Deadline } from '../support/calls/deadline.ts'
import { codeOf } from '../support/error-codes.ts'
import type { Holder } from '../support/calls/long-waits.ts'
import { encodeName } from '../support/encoding/names.ts'
import { checkFunction } from '../support/option-checks.ts'
import { inSession } from '../support/calls/sessions.ts'
import { heldError, isWaitTimeout } from '../support/calls/wait-timeout.ts'
import { isInOutage } from '../support/calls/storage-outage.ts'
import { attemptLocked } from './attempt-locked.ts'
import { Handles, type HandleCall } from './handles.ts'
import { OwnWaits, type LockFunction } from './own-waits.ts'
import type { ReconnectingSession } from './reconnecting-session.ts'
import { Entry, Reentry, type Held } from './reentry.ts'
import { heldLocksOf, releaseAll, signalOfAll, takeAll, type HeldLocks } from './several-locks.ts'

/** Options of the calls that run a function with a lock, as a reader, or with a permit. */
export interface LockRunCall extends HoldCall {
  /**
   * If false, the call settles as soon as the function has, and the release continues in the background. That saves a round trip
   * to the leader, or a write for a znode. But `tryLock` and `holder` in another process can still find the lock taken. Default: true.
   */
  readonly awaitRelease?: boolean | undefined
}

/** Options of `App.lock`. */
export interface LockCall extends LockRunCall {
  /**
   * Lets the function, and whatever it calls, take the same lock again with this option. Such calls run one after the
   * other. Default: false.
   */
  readonly reentrant?: boolean | undefined
}

/** Options of `App.acquire` and `App.tryAcquire`. */
export interface AcquireCall extends HoldCall {
  /**
   * Time from the grant until the lock releases itself, in ms. Its signal aborts first, and nothing is reported.
   * The holder's later writes are not refused. Default: it is held until `release()`.
   */
  readonly ttlMs?: number | undefined
}

/** The result of a function that ran. */
export interface Ran<T> {
  /** What the function returned. */
  readonly result: T
}

/** One lock that a call wants. */
export interface LockTarget {
  /** For errors and reports: `lock invoice/7`. */
  readonly what: string
  readonly path: string
  /** Which other holders it admits. */
  readonly side: 'exclusive' | 'reader' | 'permit'
  readonly requestIn: (session: Session) => LockRequest
}

/** `wait` blocks until the lock is free. `try` never waits for a holder, and has a short default timeout. */
type Mode = 'wait' | 'try'

interface CheckedRunCall extends CheckedHoldCall {
  readonly awaitRelease?: false
}

/** One call's wait for its locks. */
interface Wait {
  readonly mode: Mode
  readonly deadline: Deadline
  readonly ticket: Ticket
}

const acquireKeys = [...holdKeys, 'ttlMs']
const runKeys = [...holdKeys, 'awaitRelease']
const lockKeys = [...runKeys, 'reentrant']
/** The default `timeoutMs` in mode `try`: long enough to ride out a leader election. In an outage of the shared storage, it is 0. */
const briefTimeoutMs = 4_000

export class AppLocks {
  readonly #reconnecting: ReconnectingSession
  readonly #path: string
  readonly #options: QueueOptions
  readonly #ownWaits: OwnWaits
  readonly #reentry = new Reentry()
  readonly #handles: Handles

  /** `path` is the one that the app has joined. */
  constructor(reconnecting: ReconnectingSession, path: string, options: QueueOptions) {
    this.#reconnecting = reconnecting
    this.#path = path
    this.#options = options
    this.#ownWaits = new OwnWaits(reconnecting.clock, reconnecting.onError)
    this.#handles = new Handles(reconnecting)
  }

  /** Returns the lock with this name, for one owner or for readers. Throws `BAD_ARGUMENT` for an invalid name. */
  named(name: string, isShared = false): LockTarget {
    const path = this.#pathOf('locks', name)
    const what = `${isShared ? 'read ' : ''}lock ${name}`
    const requestOf = isShared ? readRequest : lockRequest
    const requestIn = (session: Session): LockRequest =>
      requestOf(new ContenderQueue(session, path, this.#options), what, true)
    return { what, path, side: isShared ? 'reader' : 'exclusive', requestIn }
  }

  /** Returns a permit of the semaphore with this name. */
  permit(name: string, size: number): LockTarget {
    const path = this.#pathOf('semaphores', name)
    const what = `semaphore ${name}`
    checkSize(size)
    const requestIn = (session: Session): LockRequest =>
      permitRequest(session, path, size, this.#options, what)
    return { what, path, side: 'permit', requestIn }
  }

  /** Waits for the lock `names`, or for all of them, and runs `fn`. */
  lock<T>(
    names: string | readonly string[],
    fn: (held: never) => T | PromiseLike<T>,
    given: LockCall | undefined,
  ): Promise<Ran<T> | undefined> {
    const call = checkRunCall(given, lockKeys)
    const isReentrant = flagOption(given?.reentrant, 'reentrant')
    if (Array.isArray(names))
      return this.#runAll(
        names as readonly string[],
        fn as (held: HeldLocks) => T,
        call,
        'wait',
        isReentrant,
      )
    const [name, run] = [names as string, fn as LockFunction<T>]
    if (!isReentrant) return this.#runOne(this.named(name), run, call, 'wait')
    checkFunction(fn, `lock ${name}`)
    return this.#runAll([name], ({ owner }) => run(owner(name) as HeldLock), call, 'wait', true)
  }

  /** Runs `fn` with all of these locks. Returns `undefined` if one is taken. */
  tryAll<T>(
    names: readonly string[],
    fn: (held: HeldLocks) => T | PromiseLike<T>,
    given: LockRunCall | undefined,
  ): Promise<Ran<T> | undefined> {
    return this.#runAll(names, fn, checkRunCall(given), 'try', false)
  }

  /** Runs `fn` with one lock. In mode `try`, returns `undefined` if the lock is taken. */
  run<T>(
    target: LockTarget,
    fn: LockFunction<T>,
    given: LockRunCall | undefined,
    mode: Mode,
  ): Promise<Ran<T> | undefined> {
    return this.#runOne(target, fn, checkRunCall(given), mode)
  }

  /** Returns a lock that the caller releases. In mode `try`, returns `undefined` if the lock is taken. */
  acquire(
    target: LockTarget,
    given: AcquireCall | undefined,
    mode: Mode,
  ): Promise<HeldLock | undefined> {
    const { what } = target
    const call = checkAcquireCall(given)
    const requestIn = (session: Session): LockRequest => ({
      ...target.requestIn(session),
      isHandle: true,
    })
    this.#reconnecting.admission.refuseIfFull(what, mode === 'try')
    this.#reconnecting.refuseOwning(what)
    const scope = new HandleScope<Binding>(target.path)
    return this.#reconnecting.owning(what, async () => {
      let held: Holding | undefined
      try {
        held = await this.#admit(target, call, mode, (wait) =>
          this.#take({ ...target, requestIn }, wait),
        )
        return held
      } finally {
        if (held === undefined) scope.end()
        else this.#handles.keep(what, held, call, scope)
      }
    })
  }

  /** Reads who has the lock. */
  async holder(name: string, options: ReadOptions | undefined): Promise<Contender | undefined> {
    const { what, requestIn } = this.named(name)
    return this.#reconnecting.pacedRead(what, options, (signal) =>
      inSession(this.#reconnecting, signal, async (session) => {
        const { queue } = requestIn(session)
        return (await queue.contenders(0, 1, { read: options?.read, signal }))[0]
      }),
    )
  }

  /** Revokes the lock from its current holders. */
  async forceRelease(name: string, call: Call | undefined): Promise<readonly Contender[]> {
    const { what, requestIn } = this.named(name)
    // Do not retry in a new session: that could remove the next owner.
    const revoke = async (signal: AbortSignal): Promise<readonly Contender[]> =>
      requestIn(await this.#reconnecting.session(signal)).queue.removeHolders(signal)
    // It is the remedy for forgotten handles, so the loss of one must not refuse it for the next.
    return unguarded(() => this.#reconnecting.pacedWrite(what, call, revoke))
  }

  #runOne<T>(
    target: LockTarget,
    fn: LockFunction<T>,
    call: CheckedRunCall,
    mode: Mode,
  ): Promise<Ran<T> | undefined> {
    const { what } = target
    checkFunction(fn, what)
    this.#reconnecting.admission.refuseIfFull(what, mode === 'try')
    return this.#reconnecting.owning(what, async () => {
      const held = await this.#admit(target, call, mode, (wait) => this.#take(target, wait))
      if (held === undefined) return undefined
      const ending = await attemptLocked(
        this.#reconnecting,
        { name: what, session: held.session, signal: held.ending, limits: call },
        () => this.#ownWaits.hold(target, fn, held),
      )
      return await this.#finish(what, [held], ending, call)
    })
  }

  /** Releases the locks together, and returns the result of their function. Rejects if one of them was lost. */
  async #finish<T>(
    what: string,
    locks: readonly Held[],
    ending: Ending<T>,
    { awaitRelease }: CheckedRunCall,
  ): Promise<Ran<T>> {
    const released = releaseAll(locks, ending.writes)
    if (awaitRelease === false) this.#reconnecting.keepOwning(what, released)
    else await released
    const result = resultOf(ending)
    const throwIfLost = async (): Promise<void> => {
      const losses = await Promise.all(locks.map((held) => held.findLoss()))
      const loss = losses.find((one) => one !== undefined)
      if (loss !== undefined) throw lostError(what, loss.cause, result)
    }
    if (locks.some((held) => held.mayBeLost)) await throwIfLost()
    // Only the release notices a deletion whose watch event has not arrived yet.
    if (awaitRelease === false) {
      const report = (error: unknown): void => this.#reconnecting.onError(error, what)
      released.then(throwIfLost, () => undefined).catch(report)
    }
    return { result }
  }

  /** Runs `fn` with several locks, or with reentrant ones. Locks that the calling callback holds are re-entered. */
  #runAll<T>(
    names: readonly string[],
    fn: (held: HeldLocks) => T | PromiseLike<T>,
    call: CheckedRunCall,
    mode: Mode,
    isReentrant: boolean,
  ): Promise<Ran<T> | undefined> {
    if (names.length === 0) {
      throw new CoordinationError('BAD_ARGUMENT', 'lock got an empty list: pass at least one name')
    }
    const [path = ''] = names.map((name) => this.#pathOf('locks', name))
    const what = `lock ${names.slice(0, 3).join(', ')}${names.length > 3 ? ', …' : ''}`
    checkFunction(fn, what)
    // Look up the enclosing locks synchronously: after an `await`, the calling callback may have ended.
    const outer = new Map(isReentrant ? names.map((name) => [name, this.#reentry.find(name)]) : [])
    this.#reconnecting.admission.refuseIfFull(what, mode === 'try')
    return this.#reconnecting.owning(what, async () => {
      const locks = await this.#admit({ what, path }, call, mode, (wait) =>
        takeAll(
          names,
          (name, lost) => {
            const entry = outer.get(name)
            if (entry?.isOver === false) return this.#reenter(entry, wait)
            return this.#take(this.named(name), wait, lost)
          },
          (others, { session }, lost) => this.#tryEach(others, session, wait, lost),
        ),
      )
      if (locks === undefined) return undefined
      const signal = signalOfAll(locks)
      const all = [...locks.values()]
      // All have one session, because the acquisition starts over if a lock is lost.
      const ending = await attemptLocked(
        this.#reconnecting,
        { name: what, session: all[0]?.session, signal, limits: call },
        () => this.#callWith(locks, signal, fn, isReentrant),
      )
      signal.abort(new CoordinationError('ABORTED', 'the locks were released'))
      return this.#finish(what, all, ending, call)
    })
  }

  /** Calls `fn` with self-deadlock detection, and makes reentrant locks visible to its nested calls. */
  #callWith<T>(
    locks: ReadonlyMap<string, Held>,
    signal: LinkedSignal,
    fn: (held: HeldLocks) => T | PromiseLike<T>,
    isReentrant: boolean,
  ): Promise<T> {
    const entries = isReentrant ? Array.from(locks, ([name, held]) => new Entry(name, held)) : []
    const given = isReentrant ? new Map(entries.map(({ name, held }) => [name, held])) : locks
    const call = (): T | PromiseLike<T> => fn(heldLocksOf(given, signal))
    const all = Array.from(locks, ([name, held]) => [this.named(name), held] as const)
    return this.#ownWaits.holdAll(all, () =>
      isReentrant ? this.#reentry.run(entries, call) : call(),
    )
  }

  /** Begins the call's deadline, and runs `take` when the app admits the call. */
  #admit<T>(
    { what, path }: Pick<LockTarget, 'what' | 'path'>,
    call: Call,
    mode: Mode,
    take: (wait: Wait) => Promise<T>,
  ): Promise<T> {
    const { admission, clock, lockWaitEnd } = this.#reconnecting
    const start = mode === 'try' ? this.#reconnecting.awaitStart(what, path, call) : undefined
    if (start !== undefined) return start.then(() => this.#admit({ what, path }, call, mode, take))
    const tryMs = isInOutage(this.#reconnecting) ? 0 : briefTimeoutMs
    const timeoutMs = call.timeoutMs ?? (mode === 'try' ? tryMs : undefined)
    const deadline = new Deadline({ signal: call.signal, timeoutMs }, clock, what, lockWaitEnd)
    const limit: Limit = (wait) =>
      deadline.during(wait).catch((error: unknown) => {
        throw this.#explained(error, { what, path }, deadline)
      })
    return admission.run(limit, (ticket) => take({ mode, deadline, ticket }))
  }

  /** Adds the cause to the `TIMEOUT` of a call that was held back, or had no session. */
  #explained(
    error: unknown,
    { what, path }: Pick<LockTarget, 'what' | 'path'>,
    { timeoutMs }: Deadline,
  ): unknown {
    if (codeOf(error) !== 'TIMEOUT' || isWaitTimeout(error)) return error
    publishTimedOut(path)
    return this.#reconnecting.silenceError({
      what,
      path,
      timeoutMs,
      clock: this.#reconnecting.clock,
    })
  }

  /**
   * Takes one lock. `lost` cancels the wait if the call loses a lock that it already holds. If the session ends, the
   * wait continues in the next one, at the end of the queue, unless the calling callback has owned in that session.
   */
  async #take(
    target: LockTarget,
    { mode, deadline, ticket }: Wait,
    lost?: Abortable,
  ): Promise<Holding | undefined> {
    const reconnecting = this.#reconnecting
    const { longWaits } = reconnecting
    const { what, requestIn } = target
    let endQueued: (() => void) | undefined
    let endWait: ((hasPassed: boolean) => void) | undefined
    const findHolder = (): Promise<Holder | undefined> => this.#holderOf(target)
    const onQueued = (): void => {
      endQueued ??= reconnecting.grace.beginWait(deadline.timeoutMs)
      if (mode === 'try') return
      ticket.onQueued()
      endWait ??= longWaits.begin(what, findHolder)
    }
    const turn = { waits: mode === 'wait', timeoutMs: deadline.timeoutMs, onQueued }
    const binding = reconnecting.bindings.current()
    let waiting: LinkedSignal | undefined
    const taking = deadline.during((signal) => {
      waiting = signal
      abortAtLoss(signal, binding, lost)
      return inSession(reconnecting, signal, (session) => contend(requestIn(session), signal, turn))
    })
    const asker = { isQueued: () => endQueued !== undefined, waiting }
    try {
      const held = await (turn.waits ? this.#ownWaits.watch(target, taking, asker) : taking)
      if (endWait !== undefined) endWait(true)
      else if (held === undefined) longWaits.onRefused(what, findHolder)
      else if (turn.waits) longWaits.onPassed(what)
      return held
    } catch (error) {
      if (turn.waits) endWait ??= longWaits.begin(what, findHolder)
      endWait?.(false)
      throw this.#explained(error, target, deadline)
    } finally {
      endQueued?.()
    }
  }

  /** Takes those of the locks that the table can grant at once. `#take` meets the obstacle of any other again, and explains it. */
  #tryEach(
    names: readonly string[],
    session: Session,
    { mode, deadline }: Wait,
    lost: Abortable,
  ): Promise<(Holding | undefined)[]> {
    const { bindings, longWaits } = this.#reconnecting
    const binding = bindings.current()
    // One wait for all, because each would be charged to the deadline.
    return deadline.during((signal) => {
      abortAtLoss(signal, binding, lost)
      const tries = names.map(async (name) => {
        const { what, requestIn } = this.named(name)
        const held = await tryInTable(requestIn(session), signal)
        if (held !== undefined && mode === 'wait') longWaits.onPassed(what)
        return held
      })
      return Promise.all(tries.map((one) => one.catch(() => undefined)))
    })
  }

  /** Re-enters a held lock, after earlier reentrant calls have left. */
  async #reenter(entry: Entry, { deadline, ticket }: Wait): Promise<Held> {
    ticket.onQueued()
    const { clock, longWaits } = this.#reconnecting
    const { what, path } = this.named(entry.name)
    const { id = '' } = this.#options
    const sibling = (): Promise<Holder> =>
      Promise.resolve({
        key: `${String(entry.held.token)} ${String(entry.enteredCount)}`,
        id: `another reentrant call in ${id}`,
      })
    const endWait = longWaits.begin(`re-entry of ${what}`, sibling)
    try {
      return await deadline.during((signal) => entry.enter(signal))
    } catch (error) {
      if (codeOf(error) !== 'TIMEOUT' || entry.held.ending.aborted) throw error
      throw heldError({ what, path, clock, timeoutMs: deadline.timeoutMs }, id)
    } finally {
      endWait(true)
    }
  }

  async #holderOf({ requestIn }: LockTarget): Promise<Holder | undefined> {
    const session = this.#reconnecting.currentSession
    if (session?.state !== 'connected') return undefined
    const { queue, size } = requestIn(session)
    return queue.findHolder(size ?? 1)
  }

  #pathOf(kind: string, name: string): string {
    return childPath(childPath(this.#path, kind), encodeName(name, `one of the ${kind}`))
  }
}

/** Ends a wait if the calling callback loses its ownership, or the call one of its locks. */
function abortAtLoss(signal: LinkedSignal, binding: Binding | undefined, lost?: Abortable): void {
  binding?.cancelAtLoss(signal, (error) => binding.isRunning && signal.abort(error))
  if (lost?.aborted === true) signal.abort(lost.reason)
  else if (lost !== undefined) signal.onRelease(listen(lost, () => signal.abort(lost.reason)))
}

/** Throws `BAD_OPTION`. */
function checkRunCall(given: LockRunCall | undefined, known = runKeys): CheckedRunCall {
  const call = checkHoldCall(given, known)
  const awaitRelease = flagOption(given?.awaitRelease ?? true, 'awaitRelease')
  return awaitRelease ? call : { ...call, awaitRelease }
}

/** Throws `BAD_OPTION`. */
function checkAcquireCall(given: AcquireCall | undefined): HandleCall {
  const call = checkHoldCall(given, acquireKeys)
  const ttlMs = given?.ttlMs
  return ttlMs === undefined ? call : { ...call, ttlMs: durationOption(ttlMs, 'ttlMs', 1) }
}
