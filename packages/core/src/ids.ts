/** Identifiers in messages, records and events. */
import type { Zxid } from './zxid.ts'

/** A peer's server id in its ensemble: an integer from 1 to 255. 0 means no peer. */
export type PeerId = number

/**
 * A random number that the ensemble's first leader chooses. 0 means that the peer has not joined yet; it matches any
 * ensemble.
 */
export type EnsembleId = number

/**
 * The permanent identity of a peer that uses discovery: 32 random hexadecimal digits, stored in its data directory. By
 * contrast, its server id can change, and can later be reassigned to another peer.
 */
export type DirectoryId = string

declare const sessionIdBrand: unique symbol
/**
 * A session's id: the zxid of the txn that created it, so it is never used again (S1). 0 means no
 * session. A read-only session has no txn; its id is below 0, and only its host (the peer that it uses) knows it.
 */
export type SessionId = number & { readonly [sessionIdBrand]: true }

/** The number of a session's request. The host counts from 1, without gaps. */
export type RequestId = number

export const noSession = 0 as SessionId

/** Returns the id of the session that the `create-session` txn with this zxid creates. */
export function sessionIdAt(zxid: Zxid): SessionId {
  return zxid as number as SessionId
}

/** True for a read-only session, which only its host knows. */
export function isReadOnlySession(session: SessionId): boolean {
  return session < 0
}

/** Formats a session's id for the public API and the logs. */
export function formatSessionId(session: SessionId): string {
  if (isReadOnlySession(session)) return `read-only-${String(Math.abs(session))}`
  return session.toString(16).padStart(16, '0')
}
