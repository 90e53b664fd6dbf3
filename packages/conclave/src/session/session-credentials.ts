/**
 * Validates the credentials of `authenticate()` and `connect()`: the scheme `digest`, with `user:password` as its
 * proof.
 */
import { CoordinationError, isBytes, show, showType, type Identity } from '@conclave/core/internal'
import { digestIdentity } from '@conclave/zookeeper'

const colon = 0x3a

/** Returns the bytes of credentials. Throws `BAD_ARGUMENT` and `LIMIT_EXCEEDED`. */
export function credentialBytes(proof: unknown, maxProofBytes: number): Uint8Array {
  const bytes = typeof proof === 'string' ? Buffer.from(proof) : proof
  if (!isBytes(bytes)) {
    const message = `the proof is ${showType(proof)}: expected a string or a Uint8Array`
    throw new CoordinationError('BAD_ARGUMENT', message)
  }
  if (bytes.length <= maxProofBytes) return bytes
  const message = `user:password has ${String(bytes.length)} bytes, and limits.maxProofBytes is ${String(maxProofBytes)}: take a shorter one`
  throw new CoordinationError('LIMIT_EXCEEDED', message)
}

/** Returns the identity that `user:password` proves. Throws `BAD_ARGUMENT` if there is no colon. */
export function digestOf(proof: Uint8Array): Identity {
  if (proof.includes(colon)) return digestIdentity(proof)
  const message = 'a digest is proved by user:password, as a string or bytes; there is no ":" in it'
  throw new CoordinationError('BAD_ARGUMENT', message)
}

export function unknownScheme(scheme: unknown): CoordinationError {
  // Show the scheme only if it is a plain word: with swapped arguments, it would be `user:password`.
  const isWord = typeof scheme === 'string' && /^\w{1,16}$/.test(scheme)
  const message = `the scheme ${isWord ? show(scheme) : `(${showType(scheme)})`} proves nothing here: expected "digest", with user:password`
  return new CoordinationError('AUTH_FAILED', message)
}

export function tooManyCredentials(maxSessionIdentities: number): CoordinationError {
  const message = `the session has proved limits.maxSessionIdentities of ${String(maxSessionIdentities)} already: open another one`
  return new CoordinationError('LIMIT_EXCEEDED', message)
}
