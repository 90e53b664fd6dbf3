/** Mutants of free locks, and of the flush of writes. */
import { failing, type InTests, type Mutant } from '../mutant.ts'

const workload = failing('test/simulated/recipes/seeds', 'free-locks keeps its invariant')
const inTest = (name: string): InTests => failing('packages/recipes/test/lock/free-locks', name)

function mutant(id: string, bug: string, edit: [string, string, string], found: InTests): Mutant {
  const [file, from, to] = edit
  const edits = [{ file: `packages/recipes/src/${file}`, from, to }]
  return { id, bug, origin: '', expects: [], edits, found }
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
  mutant(
    'X446',
    'the owner of a free lock does not watch its znode',
    ['lock/lock-node.ts', 'void ownership.endWhenDeleted(this.queue.session, this.queue.path)', ''],
    inTest('a function that reads its signal late finds it aborted'),
  ),
  mutant(
    'X448',
    'close() does not wait for the writes before it',
    ['support/writes/write-queue.ts', 'await whenAborted(this.#sessions.closing)\n', 'return\n'],
    failing('test/simulated/recipes/writing-calls', 'that nobody awaits is'),
  ),
]
