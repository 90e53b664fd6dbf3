/** The named locks of an `App`. It adds to the recipe `Lock`: several names, re-entry, and a report of a wait for oneself. */
import { CoordinationError, type Call, type Session } from '@conclave/core'
import { childPath } from '@conclave/core/internal'
import { callKeys, checkCallOptions, flagOption } from '@conclave/runtime'
import type { HeldLock } from '../lock/held-lock.ts'
import { Lock } from '../lock/lock.ts'
import type { QueueOptions } from '../lock/queue.ts'
import { ReadWriteLock } from '../lock/read-write-lock.ts'
import { encodeName } from '../support/names.ts'
import { checkFunction } from '../support/option-checks.ts'
import { OwnWaits, type LockFunction } from './own-waits.ts'
import { acquireAcross, runAcross, tryAcross, type Ran } from './owned-work.ts'
import type { ReconnectingSession } from './reconnecting-session.ts'
import { Reentry } from './reentry.ts'
import { lockSeveral, type HeldLocks, type LockOne } from './several-locks.ts'

/** Options of `App.lock`. */
export interface LockCall extends Call {
  /**
   * Lets the function, and whatever it calls, take the same lock again with this option. Such a call runs at once. Before
   * Node 24, all promises of the process are slower while such a function runs. Default: false.
   */
  readonly reentrant?: boolean | undefined
}

const lockKeys = [...callKeys, 'reentrant']

export class AppLocks {
  readonly #reconnecting: ReconnectingSession
  readonly #path: string
  readonly #options: QueueOptions
  readonly #ownWaits: OwnWaits
  readonly #reentry = new Reentry()

  /** `path` is the parent of all locks. */
  constructor(reconnecting: ReconnectingSession, path: string, options: QueueOptions) {
    this.#reconnecting = reconnecting
    this.#path = path
    this.#options = options
    this.#ownWaits = new OwnWaits(reconnecting.clock, reconnecting.onError)
  }

  lock<T>(name: string, fn: LockFunction<T>, call?: LockCall): Promise<T> {
    const path = this.#pathOf(name)
    const what = `lock ${name}`
    checkFunction(fn, what)
    if (call === undefined) return this.#run(name, path, fn, call)
    const { isReentrant, limits } = checked(call)
    if (!isReentrant) return this.#run(name, path, fn, limits)
    const begin = (held: HeldLock): Promise<T> => this.#reentry.begin(name, fn, held)
    return this.#reentry.enter(name, fn) ?? this.#run(name, path, begin, limits)
  }

  lockAll<T>(
    names: readonly string[],
    fn: (held: HeldLocks) => T | PromiseLike<T>,
    call: LockCall = {},
  ): Promise<T> {
    if (names.length === 0) {
      throw new CoordinationError('BAD_ARGUMENT', 'lock got an empty list: pass at least one name')
    }
    for (const name of names) this.#pathOf(name)
    const what = 'a lock of several names'
    checkFunction(fn, what)
    const { isReentrant: reentrant, limits } = checked(call)
    const lockOne: LockOne = (name, run, rest) => this.lock(name, run, { ...rest, reentrant })
    return lockSeveral(lockOne, this.#reconnecting.clock, names, fn, limits)
  }

  acquire(name: string, call: Call | undefined): Promise<HeldLock> {
    const ask = this.#asking(this.#pathOf(name))
    const acquired = acquireAcross(this.#reconnecting, `lock ${name}`, ask, call)
    return this.#ownWaits.watch(name, false, acquired)
  }

  async tryLock<T>(name: string, fn: LockFunction<T>, call?: Call): Promise<Ran<T> | undefined> {
    const path = this.#pathOf(name)
    const what = `lock ${name}`
    checkFunction(fn, what)
    return tryAcross(
      this.#reconnecting,
      what,
      (session, limits) => new Lock(session, path, this.#options).tryAcquire(limits),
      (held) => this.#ownWaits.hold(name, false, fn, held),
      call,
    )
  }

  readLock<T>(name: string, fn: LockFunction<T>, call: Call | undefined): Promise<T> {
    const path = this.#pathOf(name)
    const what = `read lock ${name}`
    checkFunction(fn, what)
    const running = runAcross<T, HeldLock>(
      this.#reconnecting,
      what,
      (session, limits) => new ReadWriteLock(session, path, this.#options).read.acquire(limits),
      (held) => this.#ownWaits.hold(name, true, fn, held),
      call,
    )
    return this.#ownWaits.watch(name, true, running)
  }

  #run<T>(name: string, path: string, fn: LockFunction<T>, call: Call | undefined): Promise<T> {
    const running = runAcross<T, HeldLock>(
      this.#reconnecting,
      `lock ${name}`,
      this.#asking(path),
      (held) => this.#ownWaits.hold(name, false, fn, held),
      call,
    )
    return this.#ownWaits.watch(name, false, running)
  }

  #asking(path: string): (session: Session, call: Call) => Promise<HeldLock> {
    return (session, call) => new Lock(session, path, this.#options).acquire(call)
  }

  #pathOf(name: string): string {
    return childPath(this.#path, encodeName(name, 'one of the locks'))
  }
}

/** Returns the parts of a call. Throws `BAD_OPTION` if it is invalid. */
function checked(call: LockCall): { isReentrant: boolean; limits: Call } {
  checkCallOptions(call, lockKeys)
  const { reentrant, signal, timeoutMs } = call
  return { isReentrant: flagOption(reentrant, 'reentrant'), limits: { signal, timeoutMs } }
}
