/**
 * Starts TLS 1.3 in the middle of a handshake, with the certificate that follows from the secret (ADR 0078). The acceptor
 * shows it, and the dialler trusts no other. The dialler shows none: it proves itself inside TLS, as `handshake.ts`
 * describes. `peer-tls.ts` has the TLS of the option `tls`, which replaces this one.
 */
import type { Socket } from 'node:net'
import { connect, createSecureContext, TLSSocket, type SecureContext } from 'node:tls'
import { certificateOf, certifiedName } from './secret-certificate.ts'

interface Credentials {
  readonly secureContext: SecureContext
  readonly certificate: Buffer
}

/** Deriving them takes longer than a handshake. */
const derived = new WeakMap<Uint8Array, Credentials>()

/** Returns the acceptor's side of TLS on a socket. */
export function acceptTls(socket: Socket, secret: Uint8Array): TLSSocket {
  const { secureContext } = credentialsOf(secret)
  return closingOnError(new TLSSocket(socket, { isServer: true, secureContext }))
}

/** Returns the dialler's side. Write nothing before `onVerified`. If the acceptor lacks the secret, the socket fails. */
export function dialTls(socket: Socket, secret: Uint8Array, onVerified: () => void): TLSSocket {
  const { secureContext, certificate } = credentialsOf(secret)
  const secure = connect({
    socket,
    secureContext,
    servername: certifiedName,
    // Deno 2.9.11 trusts no self-signed certificate, even as `ca`. The comparison below is the stricter check anyway.
    rejectUnauthorized: !('Deno' in globalThis),
    checkServerIdentity: () => undefined,
  })
  secure.once('secureConnect', () => {
    // A runtime could trust its own authorities beside `ca`.
    if (secure.getPeerX509Certificate()?.raw.equals(certificate) === true) onVerified()
    else secure.destroy(new Error('the certificate is not that of the secret'))
  })
  return closingOnError(secure)
}

/** Node.js leaves a socket open after a record that was changed in transit. */
function closingOnError(socket: TLSSocket): TLSSocket {
  return socket.on('error', () => socket.destroy())
}

function credentialsOf(secret: Uint8Array): Credentials {
  let credentials = derived.get(secret)
  if (credentials === undefined) {
    const { key, certificate } = certificateOf(secret)
    const cert = certificate.toString()
    const versions = { minVersion: 'TLSv1.3', maxVersion: 'TLSv1.3' } as const
    const secureContext = createSecureContext({ key, cert, ca: cert, ...versions })
    credentials = { secureContext, certificate: certificate.raw }
    derived.set(secret, credentials)
  }
  return credentials
}
