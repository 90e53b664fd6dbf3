/** Mutants of quotas. */
import { scenario, type Mutant } from '../mutant.ts'

const core = 'packages/core/src'
const tree = 'packages/core/src/tree'

export const capacityMutants: readonly Mutant[] = [
  {
    id: 'X73',
    bug: 'outstanding creates do not count for a quota',
    origin: 'ZooKeeper validates by what is applied',
    expects: ['D5'],
    edits: [
      {
        file: `${core}/leader/outstanding-changes.ts`,
        from: 'this.quotas.onCreated(path, data)',
        to: '',
      },
    ],
    found: scenario('narrow-quotas', 15),
  },
  {
    id: 'X75',
    bug: 'after a restart, quotas are forgotten',
    origin: 'D2',
    expects: ['D1', 'D2', 'D5'],
    edits: [
      {
        file: `${tree}/tree.ts`,
        from: 'this.quotas.load(znode)',
        to: '',
      },
    ],
    found: scenario('narrow-quotas', 15),
  },
]
