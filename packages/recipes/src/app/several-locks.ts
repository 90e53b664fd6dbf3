/**
 * Acquires several locks for one callback. Every process acquires them in name order, which prevents deadlock. If a
 * lock is lost while waiting for a later one, all are released, and the acquisition starts over.
 *
 * The first lock decides between calls with the same names. The others are then usually free, so one round trip tries them all.
 * Invariant: a call never waits for a lock while it holds a later one.
 */
import { CoordinationError } from '@conclave/core'
import { link, type Abortable, type LinkedSignal } from '../support/abort-signals.ts'
import type { Owner } from '../support/ownership/owner.ts'
import type { Held } from './reentry.ts'

/** Several locks that this process holds together. */
export interface HeldLocks {
  /** Aborts as soon as the signal of one of the locks does. */
  readonly signal: AbortSignal
  /** Returns the lock with this name, for its `token` or for `guard`. Throws `BAD_ARGUMENT` for another name. */
  readonly owner: (name: string) => Owner
}

/** Acquires one lock; `lost` cancels the wait. Returns `undefined` if a non-blocking call finds the lock taken. */
type Take = (name: string, lost: Abortable) => Promise<Held | undefined>

/** Tries all these locks at once, in the session of `first`. Never waits for a holder, and never rejects. */
type TryEach = (
  names: readonly string[],
  first: Held,
  lost: Abortable,
) => Promise<(Held | undefined)[]>

/**
 * Acquires all locks, and returns them by name. If `take` returns `undefined` or rejects, releases all, and does the
 * same.
 */
export async function takeAll(
  names: readonly string[],
  take: Take,
  tryEach: TryEach,
): Promise<ReadonlyMap<string, Held> | undefined> {
  // Sort by UTF-16 code units, independent of the locale. Other releases rely on this order.
  const sorted = [...new Set(names)].sort()
  for (;;) {
    const locks = new Map<string, Held>()
    const lost = link()
    /** The locks that were tried together, and whose turn in this loop has not come yet, the last first. */
    let ahead: Held[] = []
    try {
      for (const name of sorted) {
        const held = ahead.pop() ?? (await take(name, lost))
        if (held === undefined) break
        locks.set(name, held)
        if (held.ending.aborted) lost.abort(held.ending.reason)
        else lost.onRelease(held.ending.onAbort(() => lost.abort(held.ending.reason)))
        if (locks.size === 1 && sorted.length > 2)
          ahead = (await upToGap(await tryEach(sorted.slice(1), held, lost))).reverse()
      }
      if (locks.size === sorted.length && !lost.aborted) return locks
    } catch (error) {
      // After a lost lock, start over. If the caller has cancelled as well, the next round rejects.
      if (!lost.aborted) {
        await releaseAll([...locks.values()])
        throw error
      }
    } finally {
      lost.release()
    }
    await releaseAll([...locks.values()])
    if (!lost.aborted) return undefined
  }
}

/** Returns the locks before the first that is missing, and releases those after it. */
async function upToGap(tried: readonly (Held | undefined)[]): Promise<Held[]> {
  const locks = tried.filter((held) => held !== undefined)
  if (locks.length < tried.length) await releaseAll(locks.splice(tried.indexOf(undefined)))
  return locks
}

/** Releases the locks after `writes`, and together, so that the call waits once for a quorum. */
export function releaseAll(locks: readonly Held[], writes?: Promise<void>): Promise<unknown> {
  const releases = locks.map((held) => held.releaseAfter(writes))
  return releases.length === 1 && releases[0] !== undefined ? releases[0] : Promise.all(releases)
}

/**
 * Returns a signal that aborts when any lock's signal does. A timeout or a stop also propagates back to every lock's
 * signal.
 */
export function signalOfAll(locks: ReadonlyMap<string, Held>): LinkedSignal {
  const endings = Array.from(locks.values(), ({ ending }) => ending)
  const all = link(...endings)
  all.onAbort(() => {
    const isForAll = all.why === 'timeout' || all.why === 'stopped'
    if (isForAll) for (const ending of endings) ending.abort(all.reason, all.why)
  })
  return all
}

/** Builds the callback's argument. */
export function heldLocksOf(locks: ReadonlyMap<string, Held>, { signal }: LinkedSignal): HeldLocks {
  const owner = (name: string): Owner => {
    const held = locks.get(name)
    if (held !== undefined) return held
    const message = `owner(${JSON.stringify(name)}): this call has no such lock; pass one of the names that lock() got`
    throw new CoordinationError('BAD_ARGUMENT', message)
  }
  return { signal, owner }
}
