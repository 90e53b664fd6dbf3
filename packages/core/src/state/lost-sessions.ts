/**
 * The sessions that the ensemble has lost last, and why, for people. A peer notes them while it applies the log. So every
 * peer knows those of all others, and after a restart those since its last checkpoint.
 *
 * The log has no field for the cause. It follows from what ended the session, and older peers write the same txns.
 */
import { noSession, sessionIdAt, type PeerId, type SessionId } from '../ids.ts'
import type { Txn } from './txn.ts'
import type { SessionRecord } from '../tree/snapshot.ts'
import { isOfApplication } from '../session/password-mark.ts'

/** A session that has ended without being closed by its client. */
export interface LostSession {
  readonly id: SessionId
  /** The peer that the session used last. */
  readonly host: PeerId
  readonly timeoutMs: number
  /** When the leader ended it, on its wall clock. */
  readonly atMs: number
  /**
   * expired: no session heartbeat arrived for its timeout. restarted: its process was started
   * again, and ended it (ADR 0021). restored: it was in a backup, and a restored ensemble begins
   * without sessions.
   */
  readonly cause: 'expired' | 'restarted' | 'restored'
}

const maxLost = 20

export class LostSessions {
  #latest: readonly LostSession[] = []
  /** The time in the txns of a restored backup. */
  #restoredMs: number | undefined

  /** At most 20, the latest first. */
  get latest(): readonly LostSession[] {
    return this.#latest
  }

  /** Notes a session that is about to be closed, if it is lost. */
  onClosing(session: SessionRecord, txn: Txn & { readonly type: 'close-session' }): void {
    const cause = this.#causeOf(session, txn)
    if (cause === undefined) return
    const { id, host, timeoutMs } = session
    const lost = { id, host, timeoutMs, atMs: txn.timeMs, cause }
    this.#latest = [lost, ...this.#latest.slice(0, maxLost - 1)]
  }

  /** Must be called for each `check` txn. Only a restored log has one without a session, before it ends all sessions. */
  onCheck({ session, timeMs }: Txn): void {
    if (session === noSession) this.#restoredMs = timeMs
  }

  #causeOf(
    { id, hostedSince, password }: SessionRecord,
    { reason, timeMs }: Txn & { readonly type: 'close-session' },
  ): LostSession['cause'] | undefined {
    if (reason === 'expired') return timeMs === this.#restoredMs ? 'restored' : 'expired'
    // Only a restarted peer moves a session of an application, and only to close it.
    const hasMoved = sessionIdAt(hostedSince) !== id
    return hasMoved && isOfApplication(password) ? 'restarted' : undefined
  }
}
