/**
 * Records, for diagnostics, the most recent sessions that ended without being closed by their clients, and why. Each
 * peer builds the list as it applies the log, so the list covers the whole ensemble. After a restart it only reaches
 * back to the last checkpoint.
 *
 * The log has no field for the cause. The cause is inferred from the txns.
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
   * `expired`: no session heartbeat arrived within the timeout. `restarted`: the session's process was restarted, and
   * closed its old session (ADR 0021). `restored`: the ensemble was restored from a backup, which ends all sessions.
   */
  readonly cause: 'expired' | 'restarted' | 'restored'
}

const maxLost = 20

export class LostSessions {
  #latest: readonly LostSession[] = []
  /** The timestamp of the txns that the restore of a backup has written. */
  #restoredMs: number | undefined

  /** At most 20, the latest first. */
  get latest(): readonly LostSession[] {
    return this.#latest
  }

  /** Records a session that is about to end, unless its client closed it. */
  onClosing(session: SessionRecord, txn: Txn & { readonly type: 'close-session' }): void {
    const cause = this.#causeOf(session, txn)
    if (cause === undefined) return
    const { id, host, timeoutMs } = session
    const lost = { id, host, timeoutMs, atMs: txn.timeMs, cause }
    this.#latest = [lost, ...this.#latest.slice(0, maxLost - 1)]
  }

  /**
   * Detects the restore of a backup; call it for every `check` txn. Only a restore writes a `check` without a session,
   * just before it expires all sessions.
   */
  onCheck({ session, timeMs }: Txn): void {
    if (session === noSession) this.#restoredMs = timeMs
  }

  #causeOf(
    { id, hostedSince, password }: SessionRecord,
    { reason, timeMs }: Txn & { readonly type: 'close-session' },
  ): LostSession['cause'] | undefined {
    if (reason === 'expired') return timeMs === this.#restoredMs ? 'restored' : 'expired'
    // An application's session is only ever moved by its restarted peer, in order to close it.
    const hasMoved = sessionIdAt(hostedSince) !== id
    return hasMoved && isOfApplication(password) ? 'restarted' : undefined
  }
}
