/**
 * Generates session passwords. A marker prefix distinguishes an application's session, which ends with its process,
 * from a ZooKeeper client's session, which can move to another peer. The marker is in the password because the
 * replicated state has no field for it.
 */
import { applicationMark, isOfApplication } from '@conclave/core/internal'
import type { Entropy } from './entropy.ts'

/** Generates a password with the marker, for a session that ends with its process. */
export function applicationPassword(entropy: Entropy): Uint8Array {
  const password = entropy.password()
  password.set(applicationMark)
  return password
}

/** Generates a password without the marker, for a ZooKeeper client's session. */
export function clientPassword(entropy: Entropy): Uint8Array {
  for (;;) {
    const password = entropy.password()
    if (!isOfApplication(password)) return password
  }
}
