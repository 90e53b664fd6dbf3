/** Randomness for recipes. Only this file reads it from the platform; seeded tests pass their own. */

/** Random values. Nothing depends on them for safety, except that two ids must differ. */
export interface Entropy {
  /** Returns a number from 0 to below 1. */
  fraction(): number
  /** Returns a new id: 32 hexadecimal digits. */
  id(): string
}

/** The randomness of the machine. */
export const systemEntropy: Entropy = {
  fraction: () => Math.random(),
  id: () => globalThis.crypto.randomUUID().replaceAll('-', ''),
}
