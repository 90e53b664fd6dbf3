/** Mutants of free locks. */
import { failing, type InTests, type Mutant } from '../mutant.ts'

const workload = failing('test/simulated/recipes/seeds', 'free-locks keeps its invariant')

function mutant(id: string, bug: string, edit: [string, string, string], found: InTests): Mutant {
  const [file, from, to] = edit
  const edits = [{ file: `packages/recipes/src/${file}`, from, to }]
  return { id, bug, expects: [], edits, found }
}

export const freeLockMutants: readonly Mutant[] = [
  mutant(
    'X443',
    'two contenders of one name both count as its first',
    [
      'lock/contender-writes.ts',
      'return { path, stat, isFirst: false }\n      }',
      'return { path, stat, isFirst: true }\n      }',
    ],
    workload,
  ),
]
