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

/** The simulator must find the mutant. It tries one seed after the other, within the time that trial.ts allows. */
export interface InSimulation {
  readonly type: 'simulation'
  /** `swarm`, or one of test/simulated/simulator/src/scenarios/named-scenarios.ts. */
  readonly scenario: string
  /** The virtual time with faults. */
  readonly seconds: number
}

/** A test of the repository must find the mutant. */
export interface InTests {
  readonly type: 'tests'
  /** The path from the root of the repository, without `.test.ts` and the suffix of its kind, so that a file can change its kind. */
  readonly file: string
  /** A part of the test's full name. */
  readonly test: string
}

export interface Mutant {
  /**
   * M: a classic bug of consensus or coordination. CM: a bug in the checks themselves. X: a rule that only Conclave has.
   * Variants of one bug also have a letter.
   */
  readonly id: string
  /** The planted bug. */
  readonly bug: string
  /** The project or issue in which the bug was seen. */
  readonly origin?: string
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

/** Random runs of the simulator, each with so many virtual seconds of faults. */
export function swarm(seconds = 15): InSimulation {
  return { type: 'simulation', scenario: 'swarm', seconds }
}

/** Runs of a named scenario. */
export function scenario(name: string, seconds = 30): InSimulation {
  return { type: 'simulation', scenario: name, seconds }
}

/** A test, by its file and a part of its name. */
export function failing(file: string, test: string): InTests {
  return { type: 'tests', file, test }
}
