/**
 * Ends the sessions that an earlier process of this peer has left behind, so that their locks are free as soon as the
 * peer runs again, and not after the session timeout.
 *
 * Only sessions of the application are ended: its process is gone, so nobody can use them. Clients of ZooKeeper may
 * still connect again. The passwords tell the two apart (session-passwords.ts, ADR 0021). For the clients that use
 * `share()`, see sharer-sessions.ts.
 *
 * The peer moves each session to itself, then closes it. Leaders of every version know these requests. A session that
 * this process has opened cannot be moved, so it is never ended here.
 */
import { isOfApplication, type PeerId, type SessionId, type Zxid } from '@conclave/core/internal'
import type { Driver } from './driver.ts'
import { endingIn } from '../../session/local/ending.ts'

/** The number of sessions that are ended at the same time. */
const maxEnding = 100

/**
 * Ends these sessions. Call it when the peer is ready for the first time, and only if its earlier process has certainly
 * ended.
 */
export function endEarlierSessions(driver: Driver, id: PeerId): void {
  endSessions(driver, id, ({ password }) => isOfApplication(password))
}

/** Ends the sessions of the peer `id` that nobody can use any more. */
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
      // It has ended or moved, or this process has opened it.
      onFailed: endNext,
    })
  }
  for (let count = 0; count < maxEnding; count += 1) endNext()
}
