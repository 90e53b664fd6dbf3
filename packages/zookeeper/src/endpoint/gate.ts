/**
 * Keeps clients without known credentials out, if the endpoint requires them. A client is a stranger until it has shown
 * a certificate or completed SASL. A stranger's connection belongs to no session, so none of its requests reaches the
 * tree or a watch. It cannot keep a session alive or take one from another connection, even with the session's password.
 *
 * SASL begins after the handshake, whose response must have the session's id. So a stranger that asks for a new session
 * gets one, which is closed as soon as the stranger fails or leaves. The number of such sessions is limited.
 *
 * Clients of a socket file are never strangers: they can read the peer's directory anyway.
 */
import { zeroZxid, type Identity } from '@conclave/core/internal'
import type { JuteReader } from '../jute/reader.ts'
import { opcodes, wireErrors } from '../messages/headers.ts'
import { takeAuth, takeSasl, type IdentityHolder } from './authentication.ts'
import { localAddress, type ClientConnection } from './client-connection.ts'
import type { EndpointLimits } from './endpoint-limits.ts'
import type { EndpointHost } from './host/endpoint-host.ts'

/** What follows for a stranger that has got the response to its handshake. Exactly one of them is called. */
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
    // Its session also needs room for the address, the certificate, and the super user with that certificate.
    return this.identities.push(identity) <= this.host.limits.maxSessionIdentities - 3
  }
}

export class Gate {
  readonly #host: EndpointHost
  readonly #limits: EndpointLimits
  readonly #strangers = new Map<ClientConnection, Stranger>()
  /** Strangers that wait until they may have a new session, in the order of their arrival. */
  readonly #waiting = new Map<ClientConnection, () => void>()
  /** Strangers that have a new session, or had one a moment ago. */
  readonly #served = new Set<ClientConnection>()
  readonly #servedByAddress = new Map<string, number>()

  constructor(host: EndpointHost, limits: EndpointLimits) {
    this.#host = host
    this.#limits = limits
  }

  /** False if only a certificate admits a client. Then no stranger can ever be admitted. */
  get admitsBySasl(): boolean {
    return this.#host.access.required.includes('sasl')
  }

  /** Returns true if this new connection has not shown what the endpoint requires. */
  isStranger({ address, identity }: ClientConnection): boolean {
    const { required } = this.#host.access
    if (required.length === 0 || address === localAddress) return false
    return identity === null || !required.includes('x509')
  }

  /** Calls `begin` once this stranger may have a new session. */
  enqueue(connection: ClientConnection, begin: () => void): void {
    this.#waiting.set(connection, begin)
    this.#beginIfRoom(connection, begin)
  }

  /** Takes the next requests of a stranger, until it has authenticated or left. */
  examine(connection: ClientConnection, outcomes: Outcomes): void {
    this.#strangers.set(connection, new Stranger(this.#host, outcomes))
  }

  /** Handles a request. Returns false if the connection is not examined. */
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
    // Later, so that clients which fail at once cannot fill the log with sessions.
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

  /** Gives the place of a former stranger to the next one. */
  #release(connection: ClientConnection): void {
    if (!this.#served.delete(connection)) return
    const left = (this.#servedByAddress.get(connection.address) ?? 1) - 1
    if (left === 0) this.#servedByAddress.delete(connection.address)
    else this.#servedByAddress.set(connection.address, left)
    for (const [next, begin] of this.#waiting) if (this.#beginIfRoom(next, begin)) return
  }
}
