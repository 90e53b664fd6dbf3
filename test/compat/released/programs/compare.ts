/** Finds where a program behaves differently with two versions. */
import type { Release } from '../../../support/releases.ts'
import type { Observations } from './observer.ts'

/** One kind of random program. */
export interface ProgramKind<Program> {
  /** Has its interpreter.ts. */
  readonly folder: string
  readonly programOf: (seed: number) => Program
  /** Returns the first release that can run the program. */
  readonly oldestReleaseOf: (program: Program) => Release
  readonly intended: readonly Intended<Program>[]
}

/**
 * A difference from some releases that is intended. It needs one of two reasons: the release had a hang, a loss, an
 * error or a wrong result; or two releases differ, and no rule serves the programs of both. docs/production/upgrading.md or the
 * changelog names each.
 *
 * Keep an entry narrow. What it excuses for one release is still compared with the others.
 */
export interface Intended<Program> {
  readonly releases: readonly Release[]
  readonly why: string
  readonly applies: (difference: Difference<Program>) => boolean
}

export interface Difference<Program> {
  readonly program: Program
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
export function differencesOf<Program>(
  program: Program,
  released: readonly Observations[],
  candidate: readonly Observations[],
): Difference<Program>[] {
  const [old, seen] = [released[0]!, candidate[0]!]
  return [...new Set([...old.keys(), ...seen.keys()])].flatMap((key) => {
    const agree = (one: Observations, other: Observations): boolean =>
      one.get(key)?.outcome === other.get(key)?.outcome &&
      (other.get(key)?.atMs ?? 0) <= (one.get(key)?.atMs ?? 0) + toleranceMs
    if (released.some((one) => candidate.some((other) => agree(one, other)))) return []
    const [, aspect = ''] = key.split(': ')
    const [before = 'missing', now = 'missing'] = [old.get(key)?.outcome, seen.get(key)?.outcome]
    return { program, key, aspect, before, after: now === before ? 'later' : now, seen }
  })
}
