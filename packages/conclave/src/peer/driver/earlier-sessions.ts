/**
 * Closes the sessions that a crashed process of this peer left behind. Their locks are then released as soon as the
 * peer restarts, instead of after the session timeout.
 *
 * Only embedded sessions are closed, because they died with the process. ZooKeeper clients may still reconnect. The
 * password shows which kind a session is (session-passwords.ts, ADR 0021). sharer-sessions.ts handles the sessions of
 * `share()`.
 *
 * The peer moves each session to itself and then closes it; leaders of every version support both requests. Sessions
 * that the current process has opened are safe, because their move fails.
 */
import { isOfApplication, type PeerId, type SessionId, type Zxid } from '@conclave/core/internal'
import type { Driver } from './driver.ts'
import { endingIn } from '../../session/local/ending.ts'

/** Maximum number of sessions being closed concurrently. */
const maxEnding = 100

/**
 * Closes the embedded sessions of the crashed process. Call this when the peer first becomes ready, and only if that
 * process is known to be dead.
 */
export function endEarlierSessions(driver: Driver, id: PeerId): void {
  endSessions(driver, id, ({ password }) => isOfApplication(password))
}

/** Closes the sessions hosted by peer `id` for which `isOrphan` returns true. */
export function endSessions(
  driver: Driver,
  id: PeerId,
  isOrphan: (session: { readonly id: SessionId; readonly password: Uint8Array }) => boolean,
): void {
  const close = (session: SessionId): void => {
    const request = { type: 'close-session' } as const
    driver.submit({ type: 'request-received', session, call: driver.nextCall(), request })
  }
  const left: { readonly session: SessionId; readonly since: Zxid }[] = []
  for (const record of driver.replica.sessions.sessions()) {
    if (record.host !== id || !isOrphan(record)) continue
    if (driver.clients.has(record.id)) close(record.id)
    else left.push({ session: record.id, since: record.hostedSince })
  }
  const endNext = (): void => {
    const next = left.pop()
    if (next === undefined) return
    driver.clients.move(next.session, next.since, {
      onOpened: (sessionId) => {
        close(sessionId)
        return {
          sessionId,
          onDeliveries: (items) => {
            if (endingIn(items) !== undefined) endNext()
          },
          onHostGone: () => undefined,
        }
      },
      // The session has already ended or moved, or belongs to the current process.
      onFailed: endNext,
    })
  }
  for (let count = 0; count < maxEnding; count += 1) endNext()
}
