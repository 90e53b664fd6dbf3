/**
 * Encrypts what is stored outside the ensemble. Sealed bytes are a salt, a tag, and the text in AES-256-GCM. The salt gives each text
 * a key of its own, so one secret can seal any number of them.
 */
import { Buffer } from 'node:buffer'
import { createCipheriv, createDecipheriv, createHmac, randomBytes } from 'node:crypto'

const cipherName = 'aes-256-gcm'
const [saltBytes, authTagLength] = [16, 16]
const iv = new Uint8Array(12)

/** Returns 256 random bits, in base64. */
export function newSecret(): string {
  return randomBytes(32).toBase64()
}

/** Seals the concatenation of the parts. */
export function seal(secret: string, parts: readonly Uint8Array[]): Buffer {
  const salt = randomBytes(saltBytes)
  const cipher = createCipheriv(cipherName, keyOf(secret, salt), iv, { authTagLength })
  const text = [...parts.map((part) => cipher.update(part)), cipher.final()]
  return Buffer.concat([salt, cipher.getAuthTag(), ...text])
}

/** Reverses `seal`. Throws if the bytes are damaged, or were sealed with another secret. */
export function unseal(secret: string, sealed: Uint8Array): Buffer {
  const salt = sealed.subarray(0, saltBytes)
  const decipher = createDecipheriv(cipherName, keyOf(secret, salt), iv, { authTagLength })
  decipher.setAuthTag(sealed.subarray(saltBytes, saltBytes + authTagLength))
  const text = sealed.subarray(saltBytes + authTagLength)
  return Buffer.concat([decipher.update(text), decipher.final()])
}

function keyOf(secret: string, salt: Uint8Array): Uint8Array {
  return createHmac('sha256', Uint8Array.fromBase64(secret)).update(salt).digest()
}
