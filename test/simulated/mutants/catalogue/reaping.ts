/** Mutants of the reaper, which deletes empty containers and znodes whose TTL is over. */
import { failing, swarm, type Mutant } from '../mutant.ts'

const core = 'packages/core/src'
const tree = 'packages/core/src/tree'

export const reapingMutants: readonly Mutant[] = [
  {
    id: 'X60',
    bug: 'the reaper uses the applied state, without outstanding changes',
    origin: 'D6',
    expects: ['D6', 'D5'],
    edits: [
      {
        file: `${core}/leader/outstanding-changes.ts`,
        from: 'known.changedAt > this.#appliedUpTo\n      ? undefined',
        to: 'known.changedAt < 0\n      ? undefined',
      },
    ],
    found: failing(
      'packages/core/test/leader/reaper',
      'D6: a znode that a waiting request changes',
    ),
  },
  {
    id: 'X61',
    bug: 'a set does not renew a TTL',
    origin: 'D6',
    expects: ['D6'],
    edits: [
      {
        file: `${tree}/reapables.ts`,
        from: 'return znode.mtime + znode.reap',
        to: 'return znode.ctime + znode.reap',
      },
    ],
    found: swarm(),
  },
  {
    id: 'X62',
    bug: 'a container is not checked again when its last child is deleted',
    origin: 'D6',
    expects: ['D6'],
    edits: [
      {
        file: `${tree}/tree.ts`,
        from: 'if (parent.reap !== neverReaped) this.reapables.note(parent)',
        to: '',
      },
    ],
    found: swarm(),
  },
  {
    id: 'X63',
    bug: 'after a restart, containers and TTLs are forgotten',
    origin: 'D6',
    expects: ['D6'],
    edits: [
      {
        file: `${tree}/tree.ts`,
        from: 'if (znode.reap !== neverReaped) this.reapables.note(znode)\n    this.#bytes',
        to: 'this.#bytes',
      },
    ],
    found: failing(
      'packages/core/test/tree/reapables',
      'D6: the index equals a search of the whole tree',
    ),
  },
  {
    id: 'X70',
    bug: 'the reaper takes all due containers before any znode with a TTL',
    origin: '',
    expects: ['D6'],
    edits: [
      {
        file: `${tree}/reapables.ts`,
        from: 'const kind = next % kinds.length',
        to: 'const kind = 0 * next',
      },
    ],
    found: failing('packages/core/test/leader/reaper', 'D6: containers and TTL znodes take turns'),
  },
]
