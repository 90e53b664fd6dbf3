/** The names of a limiter's keys with `hashKeys`. No other name begins with `$`, so no key can pose as a digest. */
import { createHash } from 'node:crypto'

export function isDigest(name: string): boolean {
  return name.startsWith('$')
}

/** Returns the digest of a name that `nameOf` has returned. A digest stays as it is. */
export function digestOf(name: string): string {
  return isDigest(name) ? name : `$${createHash('sha256').update(name).digest('base64url')}`
}
