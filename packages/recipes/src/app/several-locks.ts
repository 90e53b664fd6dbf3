/**
 * Takes several locks for one function. Every process takes them in the order of their names, so none waits for another
 * that waits for it. If a lock is lost during the wait for a later one, all are released, and the wait begins again.
 */
import { CoordinationError, type Call } from '@conclave/core'
import { follow, listen, restOfCall } from '../support/abort-signals.ts'
import type { Clock } from '../support/clock.ts'
import { codeOf } from '../support/error-codes.ts'
import type { HeldLock } from '../lock/held-lock.ts'
import type { Owner } from '../support/owner.ts'
import type { LockFunction } from './own-waits.ts'

/** Several locks that this process holds together. */
export interface HeldLocks {
  /** Aborts as soon as the signal of one of the locks does. */
  readonly signal: AbortSignal
  /** Returns the lock with this name, for its `token` or for `guard`. Throws `BAD_ARGUMENT` for another name. */
  readonly owner: (name: string) => Owner
}

/** Runs a function with one lock. */
export type LockOne = <T>(name: string, fn: LockFunction<T>, call: Call) => Promise<T>

/** Stands for an attempt that has lost a lock before the function began. */
const lost = Symbol('lost')
/** Ends the wait of an attempt that has all locks. */
const hasAll = Symbol('has all')

/** Runs `fn` with all locks. `call` limits the whole wait. */
export async function lockSeveral<T>(
  lockOne: LockOne,
  clock: Clock,
  names: readonly string[],
  fn: (held: HeldLocks) => T | PromiseLike<T>,
  call: Call,
): Promise<T> {
  // By UTF-16 code units, which is the same everywhere. Other versions rely on this order.
  const sorted = [...new Set(names)].sort()
  const beganMs = clock.now()
  for (;;) {
    const waiting = call.signal === undefined ? follow() : follow(call.signal)
    const rest = (): Call => restOfCall({ ...call, signal: waiting.signal }, clock, beganMs)
    const owners = new Map<string, HeldLock>()
    const takeRest = async (): Promise<T | typeof lost> => {
      const name = sorted[owners.size]
      if (name !== undefined) return lockOne(name, (held) => keep(name, held), rest())
      // From here on, an error is that of the function, and no reason to begin again.
      waiting.abort(hasAll)
      return runWith(owners, fn)
    }
    const keep = async (name: string, held: HeldLock): Promise<T | typeof lost> => {
      if (held.signal.aborted) return lost
      owners.set(name, held)
      const stopListening = listen(held.signal, () => waiting.abort(lost))
      try {
        // Entered locks call back at once: many of them would exhaust the stack.
        await Promise.resolve()
        return await takeRest()
      } finally {
        stopListening()
      }
    }
    try {
      const result = await takeRest()
      if (result !== lost) return result
    } catch (error) {
      if (waiting.reason !== lost || codeOf(error) !== 'ABORTED') throw error
    } finally {
      waiting.release()
    }
  }
}

async function runWith<T>(
  owners: ReadonlyMap<string, HeldLock>,
  fn: (held: HeldLocks) => T | PromiseLike<T>,
): Promise<T | typeof lost> {
  const all = follow(...[...owners.values()].map(({ signal }) => signal))
  const owner = (name: string): Owner => {
    const held = owners.get(name)
    if (held !== undefined) return held
    const message = `owner(${JSON.stringify(name)}): this call has no such lock; pass one of the names that lock() got`
    throw new CoordinationError('BAD_ARGUMENT', message)
  }
  if (all.aborted) return lost
  try {
    return await fn({ signal: all.signal, owner })
  } finally {
    all.abort(new CoordinationError('ABORTED', 'the locks were released'))
  }
}
