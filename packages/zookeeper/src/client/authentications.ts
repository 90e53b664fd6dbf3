/**
 * Keeps a session's credentials, and replays them on each new connection before any other request. If a server rejects
 * credentials that were accepted earlier, the session ends, rather than continuing with fewer permissions.
 */
import { CoordinationError } from '@conclave/core/internal'
import { wireErrors } from '../messages/headers.ts'
import { writeAuthRequest } from '../messages/connect.ts'
import type { ServerConnection } from './server-connection.ts'

export interface Credentials {
  readonly scheme: string
  readonly proof: Uint8Array
}

export interface CredentialsReceiver {
  onProved(): void
  onRefused(error: CoordinationError): void
  /** The session has ended. */
  onOver(): void
}

interface Authentication extends Credentials {
  /** The pending callbacks. `undefined` once called, and for the session's initial credentials. */
  callbacks: CredentialsReceiver | undefined
  wasAccepted: boolean
}

export class Authentications {
  #all: Authentication[] = []
  /** The credentials that were sent on this connection and not answered, in order. */
  #sent: Authentication[] = []

  constructor(given: readonly Credentials[]) {
    this.#all = given.map((proof) => ({ ...proof, callbacks: undefined, wasAccepted: true }))
  }

  get size(): number {
    return this.#all.length
  }

  /** True while a server has not answered all credentials. */
  get areUnanswered(): boolean {
    return this.#sent.length > 0
  }

  /** Adds credentials, and sends them at once if there is a connection. */
  add(
    proof: Credentials,
    callbacks: CredentialsReceiver,
    connection: ServerConnection | undefined,
  ): void {
    const authentication = { ...proof, callbacks, wasAccepted: false }
    this.#all.push(authentication)
    if (connection !== undefined) this.#send(authentication, connection)
  }

  /** Sends all credentials on a new connection. */
  sendAll(connection: ServerConnection): void {
    this.#sent = []
    for (const authentication of this.#all) this.#send(authentication, connection)
  }

  /**
   * Handles the reply to the oldest `auth` request in flight. Returns an error if the session must end. A rejection
   * always closes the connection, because the server is about to do so and would drop further requests.
   */
  onAnswer(error: number, connection: ServerConnection | undefined): CoordinationError | undefined {
    const authentication = this.#sent.shift()
    if (authentication === undefined) return undefined
    const { callbacks, wasAccepted, scheme } = authentication
    authentication.callbacks = undefined
    if (error === wireErrors.ok) {
      authentication.wasAccepted = true
      callbacks?.onProved()
      return undefined
    }
    const message = `the server refused the credentials with scheme ${scheme}; use a scheme that it supports, and valid credentials`
    const refusal = new CoordinationError('AUTH_FAILED', message)
    if (wasAccepted) return refusal
    this.#all = this.#all.filter((one) => one !== authentication)
    connection?.hangUp('the server refused the credentials')
    callbacks?.onRefused(refusal)
    return undefined
  }

  /** Notifies all waiting callers that the session has ended. */
  endAll(): void {
    const pending = this.#all.map(({ callbacks }) => callbacks)
    this.#all = []
    this.#sent = []
    for (const callbacks of pending) callbacks?.onOver()
  }

  #send(authentication: Authentication, connection: ServerConnection): void {
    this.#sent.push(authentication)
    const { scheme, proof } = authentication
    connection.authenticate((writer) => {
      writeAuthRequest(writer, { type: 0, scheme, proof })
    })
  }
}
