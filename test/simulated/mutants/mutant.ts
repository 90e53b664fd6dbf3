/**
 * A mutant: one bug that is planted in a copy of the sources, and that a test must find. It is a
 * value that reads like a diff. The sources contain no trace of it.
 */

/** Replaces `from` by `to`. `from` must be in the file exactly once. */
export interface Edit {
  /** The path from the root of the repository. */
  readonly file: string
  readonly from: string
  readonly to: string
}

/** The simulator must find the mutant, with one of the seeds `first`, `first + 1`… */
export interface InSimulation {
  readonly type: 'simulation'
  /** `swarm`, or one of packages/sim/src/scenarios/named-scenarios.ts. */
  readonly scenario: string
  /** The virtual time with faults. */
  readonly seconds: number
  readonly first: number
  /** The maximum number of seeds in a run with fixed seeds. */
  readonly seeds: number
}

/** A test of the repository must find the mutant. */
export interface InTests {
  readonly type: 'tests'
  readonly file: string
  /** A part of the test's full name. */
  readonly test: string
}

export interface Mutant {
  /**
   * The row in docs/internals/mutants.md: M for the original list, CM for checks, X for our own rules.
   * Mutants of one row also have a letter.
   */
  readonly id: string
  /** The planted bug. */
  readonly bug: string
  /** The project or issue in which the bug was seen. */
  readonly origin: string
  /**
   * The invariants whose violation counts as a kill. Other findings are reported, but do not count. Empty for recipes,
   * whose rules have no ids.
   */
  readonly expects: readonly string[]
  readonly edits: readonly Edit[]
  readonly found: InSimulation | InTests
  /** A second defence that is also removed, because it would hide the bug. */
  readonly mask?: string
}

/** Random runs of the simulator, with this many seeds from `first` on. */
export function swarm(seeds: number, seconds = 15, first = 1): InSimulation {
  return { type: 'simulation', scenario: 'swarm', seconds, first, seeds }
}

/** Runs of a named scenario, with this many seeds from `first` on. */
export function scenario(name: string, seeds: number, seconds = 30, first = 1): InSimulation {
  return { type: 'simulation', scenario: name, seconds, first, seeds }
}

/** A test, by its file and a part of its name. */
export function failing(file: string, test: string): InTests {
  return { type: 'tests', file, test }
}
