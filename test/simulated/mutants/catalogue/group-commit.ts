/** Mutants of free locks that share transactions, and of the watch that their owners defer. */
import { failing, type InTests, type Mutant } from '../mutant.ts'

const workload = failing(
  'test/simulated/recipes/seeds.long.test.ts',
  'free-locks keeps its invariant',
)
const inTest = (name: string): InTests =>
  failing('packages/recipes/test/group-commit.test.ts', name)
const group = 'lock/group-commit.ts'

function mutant(id: string, bug: string, edit: [string, string, string], found: InTests): Mutant {
  const [file, from, to] = edit
  const edits = [{ file: `packages/recipes/src/${file}`, from, to }]
  return { id, bug, origin: '', expects: [], edits, found }
}

export const groupCommitMutants: readonly Mutant[] = [
  mutant(
    'X440',
    'every lock of a transaction gets the znode of the first one',
    [group, 'results.slice(2 * at, 2 * at + 2)', 'results.slice(0, 2)'],
    workload,
  ),
  mutant(
    'X441',
    'a shared transaction whose answer is lost is taken for refused',
    [group, 'batch.length > 1 && !isOutcomeUnknown(error)', 'batch.length > 1'],
    workload,
  ),
  mutant(
    'X442',
    'free locks pay for taken names again and again',
    [group, 'this.#aloneCount = this.#penalty', 'this.#aloneCount = 0'],
    inTest('pay for taken names less and less often'),
  ),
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
    'X444',
    'a shared transaction has no limit',
    [group, 'count > 0 && bytes > maxBatchBytes', 'false'],
    inTest('fit into a frame of Apache ZooKeeper'),
  ),
  mutant(
    'X445',
    'a read of the queue overtakes the release before it',
    ['lock/queue.ts', 'if (queued !== undefined) await', 'if (false) await'],
    inTest('are free for a try, right after a release'),
  ),
  mutant(
    'X446',
    'reading the signal of an owner does not begin its watch',
    ['support/ownership.ts', '    this.#beginWatch()\n    return', '    return'],
    inTest('a function that has read its signal is aborted at once'),
  ),
  mutant(
    'X447',
    'a release that finds its znode gone reports nothing',
    [
      'lock/held-lock.ts',
      'if (!this.#node.wasDeleted || !this.#ownership.isUnwatched) return',
      'return',
    ],
    inTest('ms is reported once'),
  ),
  mutant(
    'X448',
    'close() does not wait for the writes before it',
    ['support/write-queue.ts', 'await whenAborted(this.#sessions.closing)\n', 'return\n'],
    failing('test/simulated/recipes/writing-calls.test.ts', 'that nobody awaits is'),
  ),
]
