/**
 * The `Owner` that recipes hand out. Its signal follows `session.certain()`, so it aborts before the ensemble can give
 * the ownership to another member.
 */
import { CoordinationError, type Session, type Stat, type Watch } from '@conclave/core'
import { onAbort } from '@conclave/runtime'
import { follow, type FollowingSignal } from './abort-signals.ts'
import type { Owner, OwnershipProof } from './owner.ts'

/** Returns the fencing token of a znode: its czxid, which rises with every creation in the ensemble. */
export function tokenOf(stat: Stat): bigint {
  return BigInt(stat.czxid)
}

/** One ownership, from its grant to its end. */
export class Ownership implements Owner {
  readonly signal: AbortSignal
  readonly token: bigint
  readonly proof: OwnershipProof
  readonly #following: FollowingSignal

  /**
   * Begins the ownership that the znode at `path` proves. Read `certain` from `session.certain()` before the last look
   * at that znode, so that no loss of the session between the two goes unnoticed.
   */
  constructor(certain: AbortSignal, path: string, stat: Stat) {
    this.#following = follow(certain)
    this.signal = this.#following.signal
    this.token = tokenOf(stat)
    this.proof = { path, version: stat.version }
  }

  /**
   * Ends the ownership if somebody deletes its znode: another member can become the owner then. `watch` is a watch of the
   * znode from before the last look at it, so that no deletion slips between the two. It ends with the ownership. `of`
   * names what is owned, for the error.
   */
  async endWhenDeleted(session: Session, watch: Watch, of: string): Promise<void> {
    const { signal } = this
    const { path } = this.proof
    if (signal.aborted) endWatch(watch)
    else onAbort(signal, () => endWatch(watch))
    try {
      for await (const { type } of watch) {
        const isGone = type === 'deleted' || (type === 'gap' && !(await session.exists(path)))
        if (!isGone) continue
        const message = `the ownership of ${of} has ended: somebody deleted its znode`
        this.end(new CoordinationError('NO_NODE', message, { path }))
        return
      }
    } catch (error) {
      // The session has ended, or has too many watches. A deletion would go unnoticed.
      this.end(error)
    }
  }

  /** Ends the ownership for the application. The znode must still exist, so that no other member has it yet. */
  end(reason: unknown): void {
    this.#following.abort(reason)
  }
}

/** Ends a watch without waiting for it. */
export function endWatch(watch: Watch): void {
  watch.return().catch(() => undefined)
}

/**
 * Waits until the session is certain to live, and returns the signal that says so. Rejects with the reason of
 * `session.alive` if the session ends, and with that of `signal` if it aborts.
 */
export async function certainty(session: Session, signal: AbortSignal): Promise<AbortSignal> {
  for (;;) {
    signal.throwIfAborted()
    session.alive.throwIfAborted()
    const certain = session.certain()
    if (!certain.aborted) return certain
    await connected(session, signal)
  }
}

/** Resolves after the next change of the session's state. */
function connected(session: Session, signal: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    const either = follow(session.alive, signal)
    const stop = (): void => {
      either.release()
      session.off('state', onState)
      either.signal.removeEventListener('abort', onEnd)
    }
    const onState = (): void => {
      stop()
      resolve()
    }
    const onEnd = (): void => {
      stop()
      // The reason belongs to whoever aborted: it is passed on as it is.
      // oxlint-disable-next-line typescript/prefer-promise-reject-errors
      reject(either.signal.reason)
    }
    session.on('state', onState)
    if (either.signal.aborted) onEnd()
    else either.signal.addEventListener('abort', onEnd, { once: true })
  })
}
