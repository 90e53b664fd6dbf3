/** Mutants of the reaper, which deletes empty containers and znodes whose TTL is over. */
import { swarm, type Mutant } from '../mutant.ts'

const tree = 'packages/core/src/tree'

export const reapingMutants: readonly Mutant[] = [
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
]
