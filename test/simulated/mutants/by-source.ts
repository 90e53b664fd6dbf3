/** Finds the mutants of source files, and the tests that kill them. run.ts has the command line. */
import { existsSync } from 'node:fs'
import { join, resolve, sep } from 'node:path'
import type { Mutant } from './mutant.ts'
import { root } from './plant.ts'

/**
 * Returns the mutants that edit one of these files, or a file below one of these folders. Paths are absolute, or relative
 * to the root of the repository. Throws if one does not exist.
 */
export function mutantsEditing(mutants: readonly Mutant[], paths: readonly string[]): Mutant[] {
  const missing = paths.find((path) => !existsSync(resolve(root, path)))
  if (missing !== undefined) throw new Error(`there is no file or folder ${missing}`)
  const prefixes = paths.map((path) => resolve(root, path) + sep)
  const isWanted = (file: string): boolean =>
    prefixes.some((prefix) => (join(root, file) + sep).startsWith(prefix))
  return mutants.filter(({ edits }) => edits.some(({ file }) => isWanted(file)))
}

/** Returns a line for each test file or scenario that kills some of these mutants, with their ids. The most kills come first. */
export function testsOf(mutants: readonly Mutant[]): string[] {
  const idsByTest = new Map<string, string[]>()
  for (const { id, found } of mutants) {
    const test = found.type === 'tests' ? found.file : `the simulator's scenario ${found.scenario}`
    idsByTest.set(test, [...(idsByTest.get(test) ?? []), id])
  }
  return [...idsByTest]
    .sort(([, a], [, b]) => b.length - a.length)
    .map(([test, ids]) => `${test}  (${ids.join(' ')})`)
}
