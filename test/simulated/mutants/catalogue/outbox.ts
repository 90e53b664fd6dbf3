/** Mutants of the outbox of queues: a committed row that becomes no job, or two. */
import { failing, type Mutant } from '../mutant.ts'

const file = 'packages/recipes/src/queue/writing/moves.ts'
const found = failing('test/simulated/recipes/queue-seeds', 'a queue agrees with its model')

export const outboxMutants: readonly Mutant[] = [
  {
    id: 'X3300',
    bug: 'a move records all of its rows, and adds the job of only the first',
    expects: [],
    edits: [
      { file, from: 'addJobs(rows.map(', to: 'addJobs(rows.slice(0, 1).map(' },
      { file, from: 'rows.slice(0, admitted.placed.length)', to: 'rows' },
    ],
    found,
  },
  {
    id: 'X3301',
    bug: 'a move ignores that another has changed the record since it has read the rows',
    expects: [],
    edits: [
      { file, from: '!isUnchanged || draft.records.has(path)', to: 'draft.records.has(path)' },
    ],
    found: failing('test/simulated/recipes/seeds', 'queue keeps its invariant'),
  },
]
