/** Runs random programs, and shrinks the first one that fails. */
import * as fc from 'fast-check'
import { describeProgram, type Program } from './program.ts'
import { program } from './programs.ts'
import type { Reached } from './reached.ts'
import { runProgram } from './run-program.ts'

export interface Failure {
  readonly seed: number
  /**
   * The place of the smallest failing program among the programs of the seed, in fast-check's
   * notation.
   */
  readonly path: string
  readonly program: Program
  readonly error: string
}

/** The time limit for shrinking, in ms. On a slow machine the program stays larger. */
const shrinkMs = 30_000

/** Checks this many programs of a seed, or only the one at `path`. Returns `null` if none fails. */
export async function checkPrograms(
  seed: number,
  count: number,
  reached: Reached,
  path?: string,
): Promise<Failure | null> {
  const property = fc.property(program, (one) => {
    runProgram(one, reached)
  })
  const how = { seed, numRuns: count, ...(path !== undefined && { path }) }
  const found = await check(property, { ...how, endOnFailure: true })
  if (!found.failed) return null
  if (path !== undefined) return failureOf(seed, found)
  const from = found.counterexamplePath ?? ''
  const smaller = { ...how, path: from, plugins: [fc.interruptAfterTimeLimit(shrinkMs)] }
  const shrunk = await check(property, smaller)
  return failureOf(seed, shrunk.counterexample === null ? found : shrunk)
}

/** Like `fc.assert`, but returns the outcome. */
async function check(
  property: fc.Property<[Program]>,
  how: fc.Parameters<[Program]>,
): Promise<fc.RunDetails<[Program]>> {
  const outcome = Promise.withResolvers<fc.RunDetails<[Program]>>()
  const plugins = [...(how.plugins ?? []), () => ({ onAllRunsComplete: outcome.resolve })]
  await fc.assert(property, { ...how, plugins, noDefaultPlugins: true })
  return outcome.promise
}

function failureOf(seed: number, details: fc.RunDetails<[Program]>): Failure {
  const { counterexample, counterexamplePath, errorInstance: error } = details
  return {
    seed,
    path: counterexamplePath ?? '',
    program: counterexample![0],
    error: error instanceof Error ? (error.stack ?? error.message) : String(error),
  }
}

/**
 * Returns everything that is needed to fix the error: the program, the difference, and how to
 * repeat it.
 */
export function describeFailure({ seed, path, program, error }: Failure): string {
  return [
    describeProgram(program),
    error,
    `For counter-examples.ts: ${JSON.stringify(program)}`,
    `Repeat with: npm run suite -- differential --seed ${seed} --replay ${path}`,
  ].join('\n\n')
}
