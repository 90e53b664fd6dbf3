/**
 * Hashes a limiter's keys for the option `hashKeys`. Only digests begin with `$`, so an encoded key cannot be mistaken
 * for one.
 */
import { createHash } from 'node:crypto'

export function isDigest(name: string): boolean {
  return name.startsWith('$')
}

/** Returns the digest of a name that `nameOf` has returned. A digest stays as it is. */
export function digestOf(name: string): string {
  return isDigest(name) ? name : `$${createHash('sha256').update(name).digest('base64url')}`
}
