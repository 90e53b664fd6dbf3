/** Normalizes the option `secret`. During a rotation there are several secrets, which a dialler tries in turn. */
import { assert } from '@conclave/core/internal'
import type { HandshakeSelf } from './handshake.ts'

/** Text, bytes, or several secrets in bytes. */
export type SecretOption = string | Uint8Array | readonly Uint8Array[]

/** Returns each secret as bytes. The default is a single empty secret. */
export function secretsOf(secret: SecretOption = ''): readonly Uint8Array[] {
  if (typeof secret === 'string') return [Buffer.from(secret, 'utf8')]
  return 'buffer' in secret ? [secret] : secret
}

/** Picks the secret to present after `failures` failed attempts, round-robin, and returns the others too. */
export function secretsInTurn(
  secrets: readonly Uint8Array[],
  failures: number,
): Pick<HandshakeSelf, 'secret' | 'otherSecrets'> {
  const secret = secrets[failures % secrets.length]
  assert(secret !== undefined, 'there is at least an empty secret')
  return { secret, otherSecrets: secrets.filter((other) => other !== secret) }
}
