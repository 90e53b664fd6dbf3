import { hash } from 'node:crypto'
import type { Entropy } from 'conclave/recipes'
import { seededEntropy } from '../../seeded-entropy.ts'

/** Returns the randomness for one purpose. Without the hash, neighbouring seeds would draw similar numbers. */
export function entropyFor(purpose: string, seed: number): Entropy {
  return seededEntropy(hash('sha256', `${purpose} ${seed}`, 'buffer').readUInt32BE())
}
