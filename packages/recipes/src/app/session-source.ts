/** Where the sessions of an `App` come from: a peer, or a function. */
import { CoordinationError, type Call, type Session } from '@conclave/core'
import { show } from '@conclave/core/internal'

/** Options of each session that an `App` opens. */
export interface OpeningOptions extends Call {
  /** Time without a heartbeat until the session expires, in ms. Default: that of the source. */
  readonly sessionTimeoutMs?: number | undefined
  /** The option `onWait` of `join`, if it is given. Default: none. */
  readonly onWait?: ((message: string) => void) | undefined
}

/** Something that opens sessions, such as a `Peer`. */
export interface SessionHost {
  /** Opens a session. */
  session(options?: OpeningOptions): Promise<Session>
}

/** A peer, or a function that opens a session. The function is called again after each loss of a session. */
export type SessionSource = SessionHost | ((options: OpeningOptions) => Promise<Session>)

/** Returns the source as a function. Throws `BAD_ARGUMENT` if it is something else. */
export function openerOf(source: SessionSource): (options: OpeningOptions) => Promise<Session> {
  if (typeof source === 'function') return source
  const host = source as Partial<SessionHost> | null | undefined
  if (typeof host?.session === 'function') return (options) => source.session(options)
  const message = `join() got ${show(source)}: expected a peer, or a function that returns a session`
  throw new CoordinationError('BAD_ARGUMENT', message)
}
