/** The seed of this run's random choices. `.ci/run` takes it from the commit, and `SEED` repeats a run. */
export const seed = Number(process.env['SEED'] ?? Date.now() % 1_000_000)

if (!Number.isSafeInteger(seed) || seed < 0)
  throw new Error(`SEED is "${String(process.env['SEED'])}": expected a whole number from 0 on`)
