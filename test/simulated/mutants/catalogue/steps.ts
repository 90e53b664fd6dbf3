/** Mutants of a queue's steps: a replay that takes another branch, a step that runs too often, and events that are lost. */
import { posix } from 'node:path'
import { failing, type Edit, type Mutant } from '../mutant.ts'

const simulation = failing('test/simulated/recipes/seeds', 'queue keeps its invariant')
const workflows = failing(
  'packages/recipes/test/queue/random-workflows',
  'random workflows keep their invariants',
)

function mutant(id: string, bug: string, { file, from, to }: Edit, found = simulation): Mutant {
  const edits = [{ file: posix.join('packages/recipes/src/queue', file), from, to }]
  return { id, bug, expects: [], edits, found }
}

export const stepMutants: readonly Mutant[] = [
  mutant('X3210', 'a replay looks for a step before it has read the log', {
    file: 'working/workflow.ts',
    from: '      if (log.loading !== undefined) await log.loading\n',
    to: '',
  }),
  mutant('X3211', 'a signal that comes while its job is being suspended wakes nobody', {
    file: 'life/attempts.ts',
    from: 'eventCountOf(job.log) > end.eventCount',
    to: 'false',
  }),
  mutant(
    'X3212',
    'a replay gets the newest outcome first',
    {
      file: 'steps/step-calls.ts',
      from: '(a.outcome?.index ?? 0) < (b.outcome?.index ?? 0)',
      to: '(a.outcome?.index ?? 0) > (b.outcome?.index ?? 0)',
    },
    workflows,
  ),
  mutant(
    'X3213',
    'the attempts of a step are not stored',
    {
      file: 'format/tries.ts',
      from: 'rows.size === 0 ? undefined',
      to: 'rows.size >= 0 ? undefined',
    },
    workflows,
  ),
  mutant(
    'X3214',
    'a signal with another value is answered true',
    {
      file: 'steps/events.ts',
      from: '(values?.[digest] ?? value) === value',
      to: 'true',
    },
    workflows,
  ),
  mutant(
    'X3215',
    'a cancellation does not wait for the children',
    {
      file: 'children/child-calls.ts',
      from: 'onCancel: () => undefined',
      to: 'onCancel: () => ({})',
    },
    workflows,
  ),
  mutant(
    'X3216',
    'a replay begins a new family for a call that has one',
    {
      file: 'children/child-calls.ts',
      from: 'if (begun === undefined)',
      to: 'if (begun === undefined || !isOne)',
    },
    workflows,
  ),
]
