/** Finds the mutants of source files. run.ts has the command line. */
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
