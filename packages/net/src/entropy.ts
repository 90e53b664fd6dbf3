/**
 * The transport's randomness: for nonces, boot ids and jitter. It is a parameter, so that tests can
 * choose it.
 */
import { randomBytes } from 'node:crypto'

/** Returns `length` unpredictable bytes. */
export type RandomBytes = (length: number) => Uint8Array

export const systemEntropy: RandomBytes = (length) => randomBytes(length)

/** Returns a number from 0 to less than 1. */
export function randomFraction(random: RandomBytes): number {
  const bytes = random(4)
  return new DataView(bytes.buffer, bytes.byteOffset).getUint32(0) / 2 ** 32
}
