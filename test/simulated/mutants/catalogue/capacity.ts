/** Mutants of the limits of the tree, and of quotas. */
import { failing, scenario, type Mutant } from '../mutant.ts'

const core = 'packages/core/src'
const tree = 'packages/core/src/tree'
const limitTests = 'packages/core/test/leader/prepare-limits'
const quotaTests = 'packages/core/test/leader/prepare-quotas'

export const capacityMutants: readonly Mutant[] = [
  {
    id: 'X71',
    bug: 'a refused transaction still counts for the size of the tree',
    origin: 'D4',
    expects: ['D4'],
    edits: [
      {
        file: `${core}/leader/outstanding-changes.ts`,
        from: '    if (znode.exists) this.#adjustTotals(znode, -1)\n    if (znode.exists &&',
        to: '    if (znode.exists &&',
      },
    ],
    found: failing(limitTests, 'D4: maxZnodes refuses further creates'),
  },
  {
    id: 'X72',
    bug: 'a create with parents is refused for its size, but some of its parents stay among the outstanding changes',
    origin: 'D4',
    expects: ['D4'],
    edits: [
      {
        file: `${core}/leader/prepare-create.ts`,
        from: 'changes.rollBack()',
        to: 'changes.keep()',
      },
    ],
    found: failing(quotaTests, 'D4: missing parents count too'),
  },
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
    id: 'X74',
    bug: 'a refused transaction still counts for a quota',
    origin: 'D4',
    expects: ['D4'],
    edits: [
      {
        file: `${core}/leader/outstanding-changes.ts`,
        from: 'this.quotas.rollBack()',
        to: 'this.quotas.keep()',
      },
    ],
    found: failing(quotaTests, 'D4: a refused transaction uses no quota'),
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
  {
    id: 'X76',
    bug: 'changes of quota stats are missing in digest and checkpoint',
    origin: 'ZooKeeper leaves them out of both',
    expects: ['D1'],
    edits: [
      {
        file: `${tree}/tree.ts`,
        from: "that counts has its stats znode')\n    this.#replaceData(znode, data)",
        to: "that counts has its stats znode')\n    znode.data = data",
      },
    ],
    found: failing('packages/core/test/tree/quotas', 'D1, D2: usage is in the digest at once'),
  },
  {
    id: 'X77',
    bug: 'a quota of /a also counts /ab',
    origin: 'a prefix is no ancestor',
    expects: ['D5'],
    edits: [
      {
        file: `${tree}/quotas.ts`,
        from: '    for (const at of this.#paths.upwardsFrom(path)) {\n      const usage',
        to: '    for (const at of [...this.#byPath.keys()].filter((of) => path.startsWith(of))) {\n      const usage',
      },
    ],
    found: failing(
      'packages/core/test/tree/quotas',
      'count the root of the quota and everything below it, but nothing else',
    ),
  },
]
