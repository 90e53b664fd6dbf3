/**
 * Hashes and encrypts with a random token, such as a session id. Data is stored under the token's digest, and only the
 * holder of the token can decrypt it.
 */
import { createCipheriv, createDecipheriv, createHash, createHmac, randomBytes } from 'node:crypto'

const cipherName = 'aes-256-gcm'
const ivBytes = 12
const tagBytes = 16

export function tokenDigest(token: string): string {
  return createHash('sha256').update(token).digest('base64url')
}

export function encrypt(plain: Uint8Array, token: string): Buffer {
  const iv = randomBytes(ivBytes)
  const cipher = createCipheriv(cipherName, keyOf(token), iv)
  return Buffer.concat([iv, cipher.update(plain), cipher.final(), cipher.getAuthTag()])
}

/** Throws if the bytes are damaged, or were encrypted for another token. */
export function decrypt(bytes: Uint8Array, token: string): Buffer {
  const cipher = createDecipheriv(cipherName, keyOf(token), bytes.subarray(0, ivBytes))
  cipher.setAuthTag(bytes.subarray(-tagBytes))
  return Buffer.concat([cipher.update(bytes.subarray(ivBytes, -tagBytes)), cipher.final()])
}

/**
 * Derives the key. The token must be the HMAC's message, not its key: HMAC replaces a long key with its SHA-256 digest,
 * so anyone who reads the stored digest could decrypt the data.
 */
function keyOf(token: string): Buffer {
  return createHmac('sha256', 'conclave token').update(token).digest()
}
