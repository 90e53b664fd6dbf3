/**
 * Implements `Owner`: the abort signal and fencing token of a lock, a leadership or a job run. The signal is linked to
 * the session's lease (`session.certain()`), so it aborts before the ensemble can grant the ownership to another
 * process.
 */
import { CoordinationError, type Session, type Stat, type Watch } from '@conclave/core'
import { link, orAborted, type Abortable, type LinkedSignal } from '../abort-signals.ts'
import type { Owner, OwnershipProof } from './owner.ts'

/** Returns the fencing token of a znode: its czxid, which rises with every creation in the ensemble. */
export function tokenOf(stat: Stat): bigint {
  return BigInt(stat.czxid)
}

/** One ownership, from its grant to its end. */
export class Ownership implements Owner {
  readonly token: bigint
  readonly proof: OwnershipProof
  readonly #linked: LinkedSignal
  readonly #czxid: Stat['czxid']

  /**
   * Begins the ownership that the znode at `path` proves. Read `certain` from `session.certain()` before the last read
   * of that znode, so that no loss of the session between the two goes unnoticed.
   */
  constructor(certain: AbortSignal, path: string, stat: Stat) {
    this.#linked = link(certain)
    this.#czxid = stat.czxid
    this.token = tokenOf(stat)
    this.proof = { path, version: stat.version }
  }

  get signal(): AbortSignal {
    return this.#linked.signal
  }

  /** `signal` as a `LinkedSignal`, for `attempt`. */
  get ending(): LinkedSignal {
    return this.#linked
  }

  /** The same as `signal.aborted`, but avoids the cost of creating the lazy `AbortSignal`. */
  get hasEnded(): boolean {
    return this.#linked.aborted
  }

  /** Returns the plain object that is passed to the application's callback. */
  owner(): Owner {
    const linked = this.#linked
    return {
      get signal() {
        return linked.signal
      },
      token: this.token,
      proof: this.proof,
    }
  }

  /**
   * Ends the ownership if its znode is deleted, since another process can then take over. `of` names the resource in
   * the error. `watch` must predate the last read of the znode, so that no deletion is missed; the default replays from
   * the znode's creation. The watch is closed when the ownership ends.
   */
  async endWhenDeleted(
    session: Session,
    of: string,
    watch = session.watch(this.proof.path, { since: this.#czxid }),
  ): Promise<void> {
    const { path } = this.proof
    this.#linked.onRelease(() => endWatch(watch))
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

  /** Aborts the owner's signal. Call this before deleting the znode, so that no other process has taken over yet. */
  end(reason: unknown): void {
    this.#linked.abort(reason)
  }

  /** Ends the ownership normally, with an `ABORTED` error that has this message. */
  finish(message: string): void {
    this.#linked.abortLazily(() => releaseReason(message), 'asked')
  }
}

/** Returns the reason of a signal whose ownership has ended normally. It has no stack trace, which would cost a tenth of a lock. */
export function releaseReason(message: string): CoordinationError {
  const { stackTraceLimit } = Error
  Reflect.set(Error, 'stackTraceLimit', 0)
  const reason = new CoordinationError('ABORTED', message)
  Reflect.set(Error, 'stackTraceLimit', stackTraceLimit)
  return reason
}

/** Ends a watch without waiting for it. */
export function endWatch(watch: Watch): void {
  watch.return().catch(() => undefined)
}

/**
 * Waits until the session has a valid lease, and returns a signal that aborts when the lease lapses. Rejects with the
 * reason of `session.alive` if the session ends, and with that of `signal` if it aborts.
 */
export async function certainty(session: Session, signal: Abortable): Promise<AbortSignal> {
  for (;;) {
    signal.throwIfAborted()
    session.alive.throwIfAborted()
    const certain = session.certain()
    if (!certain.aborted) return certain
    await connected(session, signal)
  }
}

/**
 * Waits until a suspended session can be expected to answer. Await it before a request that cannot be cancelled, or
 * the requests of calls that have timed out pile up during an outage.
 */
export async function resumed(session: Session, signal: Abortable): Promise<void> {
  const over = link(signal)
  try {
    // The time of the test kit passes only while a request is pending. If it fails, the caller's own request says why.
    const synced = session.sync({ signal: over.signal }).catch(() => undefined)
    await Promise.race([certainty(session, over), synced])
    signal.throwIfAborted()
  } finally {
    over.abort(undefined)
  }
}

/** Resolves after the next change of the session's state. */
async function connected(session: Session, signal: Abortable): Promise<void> {
  const either = link(session.alive, signal)
  let onState = (): void => undefined
  const changed = new Promise<void>((resolve) => (onState = () => resolve()))
  session.on('state', onState)
  try {
    await orAborted(changed, either)
  } finally {
    either.release()
    session.off('state', onState)
  }
}
