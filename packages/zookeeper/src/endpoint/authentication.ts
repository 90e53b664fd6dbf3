/**
 * The requests with which a client proves an identity: `auth` and `sasl`. They are answered at once, not in the order
 * of requests, as clients expect. gate.ts decides whether a client needs an identity at all.
 */
import { timingSafeEqual } from 'node:crypto'
import { zeroZxid, type Identity } from '@conclave/core/internal'
import type { JuteReader } from '../jute/reader.ts'
import { readAuthRequest, readSaslToken, writeSaslToken } from '../messages/connect.ts'
import { opcodes, wireErrors, xids } from '../messages/headers.ts'
import type { ClientConnection } from './client-connection.ts'
import { digestIdentity } from './digest-identity.ts'
import type { EndpointHost } from './host/endpoint-host.ts'

/** A session, or a client that has none yet. */
export interface IdentityHolder {
  readonly host: EndpointHost
  /** Adds an identity. Returns false if there are too many. */
  prove(identity: Identity): boolean
}

/** The identity that passes every ACL check. */
const superuser: Identity = { scheme: 'super', id: '' }
/** The first byte of every first token of GSSAPI (RFC 2743, section 3.1). */
const gssapiTag = 0x60

/** Adds an identity, plus `superuser` if it is configured as one. Returns false if the identity limit is reached. */
export function grant(holder: IdentityHolder, identity: Identity): boolean {
  const { superDigest, superUsers } = holder.host.access
  const { scheme, id } = identity
  const isSuper =
    scheme === 'digest'
      ? superDigest !== null && isSameText(id, superDigest)
      : superUsers.includes(`${scheme}:${id}`)
  return (!isSuper || holder.prove(superuser)) && holder.prove(identity)
}

/** Answers the request `auth`. Closes the connection if it fails. */
export function handleAuth(
  holder: IdentityHolder,
  connection: ClientConnection,
  reader: JuteReader,
  xid: number,
): void {
  const { scheme, proof } = readAuthRequest(reader)
  const { limits } = holder.host
  const isDigest = scheme === 'digest' && proof !== null && proof.length <= limits.maxProofBytes
  if (scheme === 'ip' || (isDigest && grant(holder, digestIdentity(proof)))) {
    connection.reply(xid, zeroZxid, wireErrors.ok)
    return
  }
  connection.noteAuthFailure('its credentials are too long, too many, or of an unknown scheme')
  connection.reply(xids.auth, zeroZxid, wireErrors.authFailed)
  connection.finish()
}

/**
 * Answers one step of a SASL exchange, and closes the connection if it fails. After the last step, `onProved` decides
 * when to tell the client, by calling `confirm`.
 */
export function handleSasl(
  holder: IdentityHolder,
  connection: ClientConnection,
  reader: JuteReader,
  xid: number,
  onProved = (confirm: () => void): void => confirm(),
): void {
  const { users, required } = holder.host.access
  const reply = (token: Uint8Array | null, error: number = wireErrors.ok): void => {
    writeSaslToken(connection.beginReply(xid, zeroZxid, error), { token })
    connection.end()
    connection.noteAnswer(opcodes.sasl, xid, null)
  }
  const refuse = (reason: string): void => {
    connection.noteAuthFailure(reason)
    // Java's client reads a token from any reply.
    const isRequired = required.includes('sasl')
    reply(null, isRequired ? wireErrors.sessionClosedRequireSaslAuth : wireErrors.authFailed)
    connection.finish()
  }
  // Reply like a ZooKeeper server without SASL. The Java client then reports `AuthFailed`.
  if (users === null) return reply(null)
  const token = readSaslToken(reader).token ?? new Uint8Array()
  const nonce = connection.saslNonce
  connection.saslNonce = null
  if (nonce === null) {
    if (token[0] === gssapiTag) return refuse('it uses Kerberos (GSSAPI), which is not supported')
    const challenge = users.challenge()
    connection.saslNonce = challenge.nonce
    return reply(challenge.token)
  }
  const verdict = users.verify(nonce, token)
  if (verdict.type === 'refused') return refuse(verdict.reason)
  if (grant(holder, { scheme: 'sasl', id: verdict.user })) onProved(() => reply(verdict.token))
  else refuse('it has too many identities')
}

/** Compares in constant time, so that an attacker learns nothing from the duration. */
function isSameText(one: string, other: string): boolean {
  const [a, b] = [Buffer.from(one), Buffer.from(other)]
  return a.length === b.length && timingSafeEqual(a, b)
}
