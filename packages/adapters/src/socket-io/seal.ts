/**
 * Encrypts the replies between Socket.IO servers. The topic is on the disk of every peer, and an answer to
 * `fetchSockets` has the cookies and tokens of clients. Each request names a public key, and the private keys never
 * leave the memory of their servers.
 *
 * Anyone with write access to the topic can still send a request and read the reply. Only ACLs prevent that.
 */
import { createCipheriv, createDecipheriv, createECDH, createHash, randomBytes } from 'node:crypto'

const cipherName = 'aes-256-gcm'
/**
 * A server keeps one shared secret for each other server. With more than this many, most belong to servers that are
 * gone.
 */
const maxSecrets = 1_000

/** An answer that only one server can read. */
export interface Sealed {
  readonly type: 'sealed'
  /** The public key of the server that answers. */
  readonly key: string
  readonly iv: Uint8Array
  readonly tag: Uint8Array
  readonly bytes: Uint8Array
}

export class Seal {
  readonly #pair = createECDH('prime256v1')
  readonly publicKey = this.#pair.generateKeys('base64')
  /** By the public key of the other server. */
  readonly #secrets = new Map<string, Buffer>()

  /** Encrypts for the server with this public key. */
  close(plain: Uint8Array, key: string): Sealed {
    const iv = randomBytes(12)
    const cipher = createCipheriv(cipherName, this.#secretWith(key), iv)
    const bytes = Buffer.concat([cipher.update(plain), cipher.final()])
    return { type: 'sealed', key: this.publicKey, iv, tag: cipher.getAuthTag(), bytes }
  }

  /** Decrypts. Throws if the answer is damaged, or for another server. */
  open({ key, iv, tag, bytes }: Sealed): Buffer {
    const cipher = createDecipheriv(cipherName, this.#secretWith(key), iv).setAuthTag(tag)
    return Buffer.concat([cipher.update(bytes), cipher.final()])
  }

  #secretWith(key: string): Buffer {
    let secret = this.#secrets.get(key)
    if (secret === undefined) {
      secret = createHash('sha256').update(this.#pair.computeSecret(key, 'base64')).digest()
      if (this.#secrets.size === maxSecrets) this.#secrets.clear()
      this.#secrets.set(key, secret)
    }
    return secret
  }
}
