/** Opens sessions on a peer in this or in another thread. */
import type { CoordinationError, Timing } from '@conclave/core/internal'
import type { Call } from '@conclave/core'
import { flagOption } from '@conclave/runtime'
import type { Entropy } from '../../platform/entropy.ts'
import { applicationPassword } from '../../platform/session-passwords.ts'
import { refuseAborted } from '../../platform/cancellation.ts'
import type { LocalSession } from './local-session.ts'
import { resolveSessionOptions, type SessionOptions } from '../../options/session-options.ts'

export interface SessionOpener {
  requestSession(timeoutMs: number, password: Uint8Array, call: Call): Promise<LocalSession>
  openReadOnlySession(): LocalSession
}

/** Opens a session. Throws `peer.tooLate`, which is set once the peer is closed. */
export async function openSession(
  options: SessionOptions | undefined,
  peer: {
    readonly timing: Timing
    readonly entropy: Entropy
    readonly tooLate: CoordinationError | undefined
    readonly opener: () => SessionOpener
  },
): Promise<LocalSession> {
  const sessionTimeoutMs = resolveSessionOptions(options, peer.timing)
  const isReadOnly = flagOption(options?.readOnly, 'readOnly')
  const isSuperuser = flagOption(options?.superuser, 'superuser')
  if (peer.tooLate !== undefined) throw peer.tooLate
  refuseAborted(options, 'session')
  const opener = peer.opener()
  const session = isReadOnly
    ? opener.openReadOnlySession()
    : await opener.requestSession(
        sessionTimeoutMs,
        applicationPassword(peer.entropy),
        options ?? {},
      )
  if (isSuperuser) session.makeSuperuser()
  return session
}
