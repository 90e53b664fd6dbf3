/**
 * Enforces client authentication, if the endpoint requires it. Until a client presents a certificate or completes SASL,
 * its connection is not attached to a session. It cannot access znodes or watches, keep a session alive, or take one
 * over, even with the session's password.
 *
 * SASL runs after the handshake, whose response must contain a session id. So an unauthenticated client does get a new
 * session, which is closed as soon as the client fails or disconnects. Each such session takes one of a limited number
 * of slots.
 *
 * Clients on the local socket are exempt, because they can read the peer's directory anyway. So are those on the
 * peers' port, which could join as a replica.
 */
import { zeroZxid, type Identity } from '@conclave/core/internal'
import type { JuteReader } from '../jute/reader.ts'
import { opcodes, wireErrors } from '../messages/headers.ts'
import { handleAuth, handleSasl, type IdentityHolder } from './authentication.ts'
import { localAddress, type ClientConnection } from './client-connection.ts'
import type { EndpointLimits } from './endpoint-limits.ts'
import type { EndpointHost } from './host/endpoint-host.ts'

/** Callbacks for the result of authentication. Exactly one is called. */
export interface AuthCallbacks {
  /** `confirm` sends the last SASL reply. Call it once the connection has its session. */
  onAdmitted(identities: readonly Identity[], confirm: () => void): void
  onLeft?(): void
}

/** A client that has not authenticated yet. */
class PendingClient implements IdentityHolder {
  readonly host: EndpointHost
  readonly outcomes: AuthCallbacks
  readonly identities: Identity[] = []

  constructor(host: EndpointHost, outcomes: AuthCallbacks) {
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
  readonly #pendingClients = new Map<ClientConnection, PendingClient>()
  /** Connections that wait for a session slot, in arrival order. */
  readonly #waiting = new Map<ClientConnection, () => void>()
  /** Connections that hold a session slot, including recently closed ones. */
  readonly #slotHolders = new Set<ClientConnection>()
  readonly #slotsByAddress = new Map<string, number>()

  constructor(host: EndpointHost, limits: EndpointLimits) {
    this.#host = host
    this.#limits = limits
  }

  /** False if only certificates are accepted, so that a client without one can never be admitted. */
  get admitsBySasl(): boolean {
    return this.#host.access.required.includes('sasl')
  }

  /** Returns true if this new connection still has to authenticate. */
  needsAuth({ address, identity, isOnPeerPort }: ClientConnection): boolean {
    const { required } = this.#host.access
    if (required.length === 0 || address === localAddress) return false
    if (isOnPeerPort) return false
    return identity === null || !required.includes('x509')
  }

  /** Calls `begin` once a session slot is free for this connection. */
  enqueue(connection: ClientConnection, begin: () => void): void {
    this.#waiting.set(connection, begin)
    this.#beginIfRoom(connection, begin)
  }

  /** Intercepts the connection's requests until it authenticates or closes. */
  intercept(connection: ClientConnection, outcomes: AuthCallbacks): void {
    this.#pendingClients.set(connection, new PendingClient(this.#host, outcomes))
  }

  /** Handles a request. Returns false if the gate is not intercepting this connection. */
  take(connection: ClientConnection, reader: JuteReader): boolean {
    const client = this.#pendingClients.get(connection)
    if (client === undefined) return false
    const xid = reader.int()
    const opcode = reader.int()
    if (opcode === opcodes.auth) handleAuth(client, connection, reader, xid)
    else if (opcode === opcodes.sasl) {
      handleSasl(client, connection, reader, xid, (confirm) => {
        if (this.admitsBySasl) this.#admit(connection, client, confirm)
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
    const client = this.#pendingClients.get(connection)
    this.#pendingClients.delete(connection)
    this.#waiting.delete(connection)
    client?.outcomes.onLeft?.()
    if (!this.#slotHolders.has(connection)) return
    // Delay freeing the slot, so that clients that fail quickly cannot flood the log with sessions.
    this.#host.clock.after(this.#limits.authFailureDelayMs, () => this.#release(connection))
  }

  #admit(connection: ClientConnection, client: PendingClient, confirm: () => void): void {
    this.#pendingClients.delete(connection)
    client.outcomes.onAdmitted(client.identities, confirm)
    this.#release(connection)
  }

  #beginIfRoom(connection: ClientConnection, begin: () => void): boolean {
    const { maxUnauthenticatedSessions, maxAddressUnauthenticatedSessions } = this.#limits
    const count = this.#slotsByAddress.get(connection.address) ?? 0
    if (
      count >= maxAddressUnauthenticatedSessions ||
      this.#slotHolders.size >= maxUnauthenticatedSessions
    )
      return false
    this.#waiting.delete(connection)
    this.#slotHolders.add(connection)
    this.#slotsByAddress.set(connection.address, count + 1)
    begin()
    return true
  }

  /** Frees the connection's slot, and passes it to the next eligible waiter. */
  #release(connection: ClientConnection): void {
    if (!this.#slotHolders.delete(connection)) return
    const left = (this.#slotsByAddress.get(connection.address) ?? 1) - 1
    if (left === 0) this.#slotsByAddress.delete(connection.address)
    else this.#slotsByAddress.set(connection.address, left)
    for (const [next, begin] of this.#waiting) if (this.#beginIfRoom(next, begin)) return
  }
}
