/** TLS for peers in tests, with the certificates of test/support/certificates. */
import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import type { SecureContextOptions } from 'node:tls'
import { PeerTls, type PeerTlsOptions } from '../src/tcp/peer-tls.ts'

function pem(name: string): string {
  const file = new URL(`../../../test/support/certificates/${name}.pem`, import.meta.url)
  return readFileSync(fileURLToPath(file), 'utf8')
}

/** Returns a certificate with its key, and the authority that its owner trusts. */
export function credentialsOf(name: string, authority = 'authority'): SecureContextOptions {
  return { cert: pem(name), key: pem(`${name}-key`), ca: pem(authority) }
}

export function tlsOf(name: string, options: Partial<PeerTlsOptions> = {}): PeerTls {
  return new PeerTls({ credentials: credentialsOf(name), hostnameVerification: true, ...options })
}
