/**
 * Enforces client authentication, if the endpoint requires it. Until a client presents a certificate or completes SASL,
 * its connection is not attached to a session. It cannot access znodes or watches, keep a session alive, or take one
 * over, even with the session's password.
 *
 * SASL runs after the handshake, whose response must contain a session id. So an unauthenticated client does get a new
 * session, which is closed as soon as the client fails or disconnects. Each such session takes one of a limited number
 * of slots.
 *
 * Clients on the local socket are exempt, because they can read the peer's directory anyway.
 */
import { zeroZxid, type Identity } from '@conclave/core/internal'
import type { JuteReader } from '../jute/reader.ts'
import { opcodes, wireErrors } from '../messages/headers.ts'
import { takeAuth, takeSasl, type IdentityHolder } from './authentication.ts'
import { localAddress, type ClientConnection } from './client-connection.ts'
import type { EndpointLimits } from './endpoint-limits.ts'
import type { EndpointHost } from './host/endpoint-host.ts'

/** Callbacks for the result of authentication. Exactly one is called. */
export interface Outcomes {
  /** `confirm` sends the last SASL reply. Call it once the connection has its session. */
  onAdmitted(identities: readonly Identity[], confirm: () => void): void
  onLeft?(): void
}

/** A client that has not authenticated yet. */
class Stranger implements IdentityHolder {
  readonly host: EndpointHost
  readonly outcomes: Outcomes
  readonly identities: Identity[] = []

  constructor(host: EndpointHost, outcomes: Outcomes) {
    this.host = host
    this.outcomes = outcomes
  }

  prove(identity: Identity): boolean {
    // Reserve three identities for the session: `ip`, `x509`, and the superuser that a certificate may grant.
    return this.identities.push(identity) <= this.host.limits.maxSessionIdentities - 3
  }
}

export class Gate {
  readonly #host: EndpointHost
  readonly #limits: EndpointLimits
  readonly #strangers = new Map<ClientConnection, Stranger>()
  /** Connections that wait for a session slot, in arrival order. */
  readonly #waiting = new Map<ClientConnection, () => void>()
  /** Connections that hold a session slot, including recently closed ones. */
  readonly #served = new Set<ClientConnection>()
  readonly #servedByAddress = new Map<string, number>()

  constructor(host: EndpointHost, limits: EndpointLimits) {
    this.#host = host
    this.#limits = limits
  }

  /** False if only certificates are accepted, so that a client without one can never be admitted. */
  get admitsBySasl(): boolean {
    return this.#host.access.required.includes('sasl')
  }

  /** Returns true if this new connection still has to authenticate. */
  isStranger({ address, identity }: ClientConnection): boolean {
    const { required } = this.#host.access
    if (required.length === 0 || address === localAddress) return false
    return identity === null || !required.includes('x509')
  }

  /** Calls `begin` once a session slot is free for this connection. */
  enqueue(connection: ClientConnection, begin: () => void): void {
    this.#waiting.set(connection, begin)
    this.#beginIfRoom(connection, begin)
  }

  /** Intercepts the connection's requests until it authenticates or closes. */
  examine(connection: ClientConnection, outcomes: Outcomes): void {
    this.#strangers.set(connection, new Stranger(this.#host, outcomes))
  }

  /** Handles a request. Returns false if the gate is not intercepting this connection. */
  take(connection: ClientConnection, reader: JuteReader): boolean {
    const stranger = this.#strangers.get(connection)
    if (stranger === undefined) return false
    const xid = reader.int()
    const opcode = reader.int()
    if (opcode === opcodes.auth) takeAuth(stranger, connection, reader, xid)
    else if (opcode === opcodes.sasl) {
      takeSasl(stranger, connection, reader, xid, (confirm) => {
        if (this.admitsBySasl) this.#admit(connection, stranger, confirm)
        else confirm()
      })
    } else {
      const ways = this.#host.access.required.map((one) =>
        one === 'sasl' ? 'SASL' : 'a certificate',
      )
      connection.noteAuthFailure(`it has not authenticated with ${ways.join(' or ')}`)
      connection.reply(xid, zeroZxid, wireErrors.sessionClosedRequireSaslAuth)
      connection.finish()
    }
    return true
  }

  onClosed(connection: ClientConnection): void {
    const stranger = this.#strangers.get(connection)
    this.#strangers.delete(connection)
    this.#waiting.delete(connection)
    stranger?.outcomes.onLeft?.()
    if (!this.#served.has(connection)) return
    // Delay freeing the slot, so that clients that fail quickly cannot flood the log with sessions.
    this.#host.clock.after(this.#limits.strangerPauseMs, () => this.#release(connection))
  }

  #admit(connection: ClientConnection, stranger: Stranger, confirm: () => void): void {
    this.#strangers.delete(connection)
    stranger.outcomes.onAdmitted(stranger.identities, confirm)
    this.#release(connection)
  }

  #beginIfRoom(connection: ClientConnection, begin: () => void): boolean {
    const { maxStrangerSessions, maxAddressStrangerSessions } = this.#limits
    const count = this.#servedByAddress.get(connection.address) ?? 0
    if (count >= maxAddressStrangerSessions || this.#served.size >= maxStrangerSessions)
      return false
    this.#waiting.delete(connection)
    this.#served.add(connection)
    this.#servedByAddress.set(connection.address, count + 1)
    begin()
    return true
  }

  /** Frees the connection's slot, and passes it to the next eligible waiter. */
  #release(connection: ClientConnection): void {
    if (!this.#served.delete(connection)) return
    const left = (this.#servedByAddress.get(connection.address) ?? 1) - 1
    if (left === 0) this.#servedByAddress.delete(connection.address)
    else this.#servedByAddress.set(connection.address, left)
    for (const [next, begin] of this.#waiting) if (this.#beginIfRoom(next, begin)) return
  }
}
