/** Mutants of topics: a message twice, a message that overtakes, a loss in silence, a subscriber that waits for ever. */
import { posix } from 'node:path'
import { failing, type Edit, type InTests, type Mutant } from '../mutant.ts'

const workload = failing('test/simulated/recipes/seeds', 'topic keeps its invariant')

function mutant(id: string, bug: string, { file, from, to }: Edit, found: InTests): Mutant {
  const edits = [{ file: posix.join('packages/recipes/src/topic', file), from, to }]
  return { id, bug, expects: [], edits, found }
}

export const topicMutants: readonly Mutant[] = [
  mutant(
    'X320',
    'a batch whose answer was lost is sent again without looking for it',
    {
      file: '../support/writes/write-queue.ts',
      from: 'if (!isOutcomeUnknown(error)) this',
      to: 'this',
    },
    workload,
  ),
  mutant(
    'X321',
    'a batch of another writer is taken for the lost one',
    {
      file: 'publisher.ts',
      from: 'if (new BatchReader(znode.data).id === id) return at',
      to: 'return at',
    },
    workload,
  ),
  mutant(
    'X322',
    'a batch is written to a sealed segment',
    { file: 'publisher.ts', from: '      .check(segmentPath(this.#path, end), 0)\n', to: '' },
    workload,
  ),
  mutant(
    'X323',
    'a message overtakes those that wait',
    {
      file: '../support/writes/write-queue.ts',
      from: 'this.#writes.push(write)',
      to: 'this.#writes.unshift(write)',
    },
    workload,
  ),
  mutant(
    'X324',
    'a subscriber passes deleted messages without a gap',
    { file: 'read-on.ts', from: "hasMissed ? 'expired' : undefined", to: 'undefined' },
    workload,
  ),
  mutant(
    'X325',
    'a subscription from an offset repeats the messages of that batch',
    { file: 'subscription.ts', from: 'this.#skipCount = from.index', to: 'this.#skipCount = 0' },
    workload,
  ),
  mutant(
    'X326',
    'a subscriber waits for ever at the end of a sealed segment',
    { file: 'read-on.ts', from: 'return isSealed(segment) || isOlder', to: 'return false' },
    workload,
  ),
  mutant(
    'X327',
    'the last segment of a quiet topic is never deleted',
    { file: 'retention.ts', from: 'if (isOld || isLarge)', to: 'if (isLarge)' },
    workload,
  ),
]
