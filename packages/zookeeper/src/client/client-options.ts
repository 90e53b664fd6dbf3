/** The options, injected dependencies and lifecycle callbacks of the ZooKeeper client. */
import type { Clock } from '@conclave/runtime'
import type { SaslLogin } from '../sasl/digest-md5.ts'
import type { Credentials } from './authentications.ts'
import type { ClientLimits } from './client-limits.ts'
import type { Server, ServerFinder } from './server-list.ts'
import type { Dial } from './wire.ts'

export interface ClientOptions {
  /** Empty with a `finder`. */
  readonly servers: readonly Server[]
  readonly finder?: ServerFinder | undefined
  /** The timeout to ask for. The server may grant another one. */
  readonly sessionTimeoutMs: number
  readonly proofs: readonly Credentials[]
  /** The name and password for SASL, if the client uses it. */
  readonly sasl?: SaslLogin | undefined
  readonly limits: ClientLimits
}

export interface ClientDependencies {
  readonly clock: Clock
  /** Returns a number from 0 (inclusive) to 1 (exclusive). */
  readonly random: () => number
  readonly dial: Dial
}

/**
 * Why a session ended. `expired`: a server said so. `silent`: no server has answered for so long that the
 * session must have expired. `closed`: the application closed it. `refused`: the servers do not accept the
 * session's credentials. `defect`: an error in our own code.
 */
export type SessionEnding =
  | { readonly reason: 'expired' | 'silent' | 'closed' }
  | { readonly reason: 'refused' | 'defect'; readonly cause: unknown }

export interface ClientListener {
  /** The session is open, and its first credentials are accepted. */
  onOpened(): void
  /** Called on each tick and after connecting, so that the listener can recheck the session's lease. */
  onTime(): void
  /** The session has ended. It is called before any waiting request fails. */
  onEnded(ending: SessionEnding): void
}
