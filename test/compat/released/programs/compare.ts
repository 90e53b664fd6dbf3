/** Finds where a program behaves differently with two versions. */
import type { Observations } from './interpreter.ts'
import type { Actor, Program } from './program.ts'

export interface Difference {
  readonly program: Program
  /** `undefined` for an observation of the whole app. */
  readonly actor: Actor | undefined
  readonly key: string
  /** Such as `call`, `close` or `step 1 add`. */
  readonly aspect: string
  /** The outcome with the release, or `missing`. */
  readonly before: string
  /** The outcome now, `missing`, or `later` for the same outcome after a delay. */
  readonly after: string
  /** All observations of the candidate. */
  readonly seen: Observations
}

/** An outcome may come this much later. It may always come sooner. */
const toleranceMs = 4_000

/**
 * Each version has run with one or more seeds of the network. Returns the observations on which no two runs agree,
 * so that a race in the program is no difference.
 */
export function differencesOf(
  program: Program,
  released: readonly Observations[],
  candidate: readonly Observations[],
): Difference[] {
  const [old, seen] = [released[0]!, candidate[0]!]
  return [...new Set([...old.keys(), ...seen.keys()])].flatMap((key) => {
    const agree = (one: Observations, other: Observations): boolean =>
      one.get(key)?.outcome === other.get(key)?.outcome &&
      (other.get(key)?.atMs ?? 0) <= (one.get(key)?.atMs ?? 0) + toleranceMs
    if (released.some((one) => candidate.some((other) => agree(one, other)))) return []
    const [subject = '', aspect = ''] = key.split(': ')
    const [before = 'missing', now = 'missing'] = [old.get(key)?.outcome, seen.get(key)?.outcome]
    const actor = program.actors[Number(subject[1])]
    return { program, actor, key, aspect, before, after: now === before ? 'later' : now, seen }
  })
}
