/**
 * The authenticated identities of a session, for ACL checks. Local reads use this list, and the host attaches it to
 * writes.
 */
import type { Identity, SessionId } from '@conclave/core/internal'
import {
  digestOf,
  credentialBytes,
  tooManyCredentials,
  unknownScheme,
} from '../session-credentials.ts'
import type { SessionHost } from './session-host.ts'

export class SessionIdentities {
  readonly #host: SessionHost
  readonly #session: SessionId
  #list: readonly Identity[] = []

  constructor(host: SessionHost, session: SessionId) {
    this.#host = host
    this.#session = session
  }

  get list(): readonly Identity[] {
    return this.#list
  }

  /** Adds the identity that the credentials prove. Throws `AUTH_FAILED` and `BAD_ARGUMENT`. */
  prove(scheme: unknown, proof: unknown): void {
    if (scheme !== 'digest') throw unknownScheme(scheme)
    this.add(digestOf(credentialBytes(proof, this.#host.limits.maxProofBytes)))
  }

  add(identity: Identity): void {
    const { scheme, id } = identity
    if (this.#list.some((one) => one.scheme === scheme && one.id === id)) return
    const { maxSessionIdentities } = this.#host.limits
    if (this.#list.length >= maxSessionIdentities) throw tooManyCredentials(maxSessionIdentities)
    this.#list = [...this.#list, identity]
    const session = this.#session
    this.#host.submit({ type: 'session-authenticated', session, identities: this.#list })
  }
}
