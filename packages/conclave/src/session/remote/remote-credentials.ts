/** Sends the credentials of a session to the server, which accepts or refuses them. */
import type { Call } from '@conclave/core'
import type { Client } from '@conclave/zookeeper'
import { cancellationError, onCancelled } from '../../platform/cancellation.ts'
import type { SessionLife } from '../session-life.ts'
import {
  digestOf,
  credentialBytes,
  tooManyCredentials,
  unknownScheme,
} from '../session-credentials.ts'
import type { RemoteCalls } from './remote-calls.ts'

export class RemoteCredentials {
  readonly #client: Client
  readonly #life: SessionLife
  readonly #calls: RemoteCalls

  constructor(client: Client, life: SessionLife, calls: RemoteCalls) {
    this.#client = client
    this.#life = life
    this.#calls = calls
  }

  /** Authenticates, and resolves once the server has accepted the credentials. Throws if they are malformed. */
  prove(scheme: unknown, proof: unknown, call: Call | undefined): Promise<void> {
    const { limits, clock } = this.#calls
    if (this.#life.refuses(call)) throw this.#life.refusalOf('authenticate', call)
    if (typeof scheme !== 'string' || scheme === '') throw unknownScheme(scheme)
    const bytes = credentialBytes(proof, limits.maxProofBytes)
    // Called only to throw on malformed credentials.
    if (scheme === 'digest') digestOf(bytes)
    const { maxSessionIdentities } = limits
    if (this.#client.credentialCount >= maxSessionIdentities)
      throw tooManyCredentials(maxSessionIdentities)
    return new Promise((resolve, reject: (error: Error) => void) => {
      const release = onCancelled(call, clock, (cancellation) => {
        const so = 'it keeps proving it, whenever there is a server'
        reject(cancellationError(cancellation, 'authenticate', { outcome: 'unknown', so }))
      })
      this.#client.authenticate(
        { scheme, proof: bytes },
        {
          onProved: () => {
            release?.()
            resolve()
          },
          onRefused: (error) => {
            release?.()
            reject(error)
          },
          onOver: () => {
            release?.()
            reject(this.#life.errorFor('authenticate'))
          },
        },
      )
    })
  }
}
