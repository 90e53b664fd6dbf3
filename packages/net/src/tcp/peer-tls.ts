/**
 * TLS for the connections between peers: both sides must show a certificate. OpenSSL checks it, but an
 * invalid certificate does not end the connection. Instead, `handshake.ts` calls `faultOf` before either side proves
 * that it knows the secret, and sends a refusal that the other side can read.
 */
import type { Socket } from 'node:net'
import { constants } from 'node:crypto'
import {
  checkServerIdentity,
  connect,
  createSecureContext,
  createServer,
  TLSSocket,
  type SecureContext,
  type SecureContextOptions,
  type Server,
} from 'node:tls'
import type { RefusalCode } from '../refusal.ts'

export interface PeerTlsOptions {
  /** `cert` and `key` are shown to the other side. Only `ca` is trusted. */
  readonly credentials: SecureContextOptions
  /** True if a peer's certificate must be for the host that is listed for it. */
  readonly hostnameVerification: boolean
  /** With discovery: the certificate of every peer must be for one of these names instead. */
  readonly names?: readonly string[] | undefined
}

/** No session tickets, so that the certificate of each connection is checked. */
const protocol = {
  minVersion: 'TLSv1.2',
  secureOptions: constants.SSL_OP_NO_TICKET,
} as const

/** The certificates of one transport. They can be renewed while it runs. */
export class PeerTls {
  /** Never listens. It only runs the TLS handshake on sockets that are handed to it. */
  readonly server: Server
  readonly #hostnameVerification: boolean
  readonly #names: readonly string[] | undefined
  #options: SecureContextOptions
  #context: SecureContext

  constructor({ credentials, hostnameVerification, names }: PeerTlsOptions) {
    const options = { ...credentials, ...protocol }
    this.#hostnameVerification = hostnameVerification
    this.#names = names
    this.#options = options
    this.#context = createSecureContext(options)
    this.server = this.newServer()
  }

  /** Returns another server like `server`, with the current certificates. */
  newServer(): Server {
    return createServer({ ...this.#options, requestCert: true, rejectUnauthorized: false })
  }

  /** Uses new certificates for later connections. Throws if they are invalid. */
  renew(credentials: SecureContextOptions): void {
    const options = { ...credentials, ...protocol }
    this.#context = createSecureContext(options)
    this.server.setSecureContext(options)
    this.#options = options
  }

  /** Begins TLS on a connection that we have dialled. */
  dial(socket: Socket): TLSSocket {
    return connect({
      socket,
      secureContext: this.#context,
      rejectUnauthorized: false,
      // `faultOf` checks the host, for both directions.
      checkServerIdentity: () => undefined,
    })
  }

  /**
   * Checks the other side's certificate against the hosts listed for that peer. Returns a refusal code, or `null` if it
   * is valid. An unlisted peer has no hosts, so the CA's signature is enough.
   */
  faultOf(socket: Socket, listed: readonly string[]): RefusalCode | null {
    const hosts = this.#names ?? listed
    if (!(socket instanceof TLSSocket)) return 'TLS_MISMATCH'
    if (!socket.authorized) {
      // This is an error code, although its type says `Error`.
      const isOutdated = /EXPIRED|NOT_YET_VALID/.test(String(socket.authorizationError))
      return isOutdated ? 'CERTIFICATE_OUTDATED' : 'CERTIFICATE_UNKNOWN'
    }
    if (!this.#hostnameVerification || hosts.length === 0) return null
    const certificate = socket.getPeerCertificate()
    const isOfPeer = hosts.some((host) => checkServerIdentity(host, certificate) === undefined)
    return isOfPeer ? null : 'CERTIFICATE_OF_ANOTHER'
  }
}
