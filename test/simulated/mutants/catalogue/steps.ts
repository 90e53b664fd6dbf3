/** Mutants of a queue's steps: a saved step that runs again, and a signal that is lost. */
import { posix } from 'node:path'
import { failing, type Edit, type Mutant } from '../mutant.ts'

const found = failing('test/simulated/recipes/seeds', 'queue keeps its invariant')

function mutant(id: string, bug: string, { file, from, to }: Edit): Mutant {
  const edits = [{ file: posix.join('packages/recipes/src/queue', file), from, to }]
  return { id, bug, expects: [], edits, found }
}

export const stepMutants: readonly Mutant[] = [
  mutant('X3210', 'a replay looks for a step before it has read the log', {
    file: 'steps/attempt-steps.ts',
    from: '    if (log.loading !== undefined) await log.loading\n',
    to: '',
  }),
  mutant('X3211', 'a signal that comes while its job is being suspended wakes nobody', {
    file: 'transitions.ts',
    from: 'isSignalled ? now.nowMs : end.dueMs',
    to: 'end.dueMs',
  }),
]
