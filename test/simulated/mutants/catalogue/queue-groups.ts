/** Mutants of a queue's groups: one exceeds a limit, or starves. */
import { posix } from 'node:path'
import { failing, type Edit, type Mutant } from '../mutant.ts'

const workload = failing('test/simulated/recipes/seeds', 'queue keeps its invariant')

function mutant(id: string, bug: string, { file, from, to }: Edit): Mutant {
  const edits = [{ file: posix.join('packages/recipes/src/queue/groups', file), from, to }]
  return { id, bug, expects: [], edits, found: workload }
}

export const queueGroupMutants: readonly Mutant[] = [
  mutant('X3200', "a group's running jobs are counted only in the batch that has changed last", {
    file: 'group-index.ts',
    from: 'group.runningCount += runningCount - slice.runningCount',
    to: 'group.runningCount = runningCount',
  }),
  mutant('X3201', "a group's window has only the first of its claims in a transaction", {
    file: 'group-plan.ts',
    from: 'if (claimed + unused.length > 1) this.#write(group)',
    to: 'if (unused.length > 1) this.#write(group)',
  }),
  mutant('X3202', 'the group that runs the most jobs goes first', {
    file: 'turns.ts',
    from: 'a.runningCount - b.runningCount',
    to: 'b.runningCount - a.runningCount',
  }),
]
