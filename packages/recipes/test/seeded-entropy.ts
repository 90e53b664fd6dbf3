import type { Entropy } from 'conclave/recipes'

/** Returns randomness that is the same in each run. */
export function seededEntropy(seed: number): Entropy {
  let state = seed
  const next = (): number => (state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0)
  const digits = (): string => next().toString(16).padStart(8, '0')
  return { fraction: () => next() / 2 ** 32, id: () => digits() + digits() + digits() + digits() }
}
