/**
 * The fingerprints of secrets in the archive's head (U22). They prevent accidents, and authenticate nobody.
 * They are short, salted and stretched, so that a reader of the archive learns little about a secret.
 */
import { pbkdf2Sync } from 'node:crypto'
import type { ArchiveOptions } from '@conclave/core/internal'

/** These are part of the head's format. */
const iterationCount = 4_096
const fingerprintBytes = 3

/** The returned function computes again only when the service changes. */
export function fingerprinter(secrets: readonly Uint8Array[]): ArchiveOptions['fingerprintsFor'] {
  let last: { readonly service: number; readonly fingerprints: readonly string[] } | undefined
  return (service) => {
    if (last?.service !== service) {
      const salt = `conclave head ${String(service)}`
      const hashes = secrets.map((one) =>
        pbkdf2Sync(one, salt, iterationCount, fingerprintBytes, 'sha256'),
      )
      last = { service, fingerprints: hashes.map((one) => one.toString('hex')) }
    }
    return last.fingerprints
  }
}
