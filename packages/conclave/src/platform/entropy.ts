/** The source of a peer's random values, behind an interface that tests can replace. */
import { randomBytes } from 'node:crypto'

/** The random values of a peer. Injected, so that tests can derive them from a seed. */
export interface Entropy {
  /** Returns the seed for a peer's core, a new one for every start. */
  seed(): number
  /** Returns the password of a new session. It must be impossible to guess. */
  password(): Uint8Array
}

const seedBytes = 6
const passwordBytes = 16

/** The random numbers of the operating system. */
export const systemEntropy: Entropy = {
  seed: () => randomBytes(seedBytes).readUIntBE(0, seedBytes),
  password: () => new Uint8Array(randomBytes(passwordBytes)),
}

/** Returns the identity for a new directory. */
export function newDirectoryId(entropy: Entropy): string {
  return Buffer.from(entropy.password()).toString('hex')
}
