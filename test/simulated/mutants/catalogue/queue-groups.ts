/** Mutants of a queue's groups: one exceeds a limit, ignores its pause, or starves. */
import { posix } from 'node:path'
import { failing, type Edit, type Mutant } from '../mutant.ts'

const workload = failing('test/simulated/recipes/seeds', 'queue keeps its invariant')

const limits = failing('test/simulated/recipes/queue-limits', 'limits and pauses hold')

function mutant(id: string, bug: string, { file, from, to }: Edit, found = workload): Mutant {
  const edits = [{ file: posix.join('packages/recipes/src/queue/groups', file), from, to }]
  return { id, bug, expects: [], edits, found }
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
  mutant(
    'X3203',
    'a worker keeps the old limits of a group that has jobs',
    {
      file: 'group-index.ts',
      from: '    group.limits = this.limitsOf(group.name)\n',
      to: '',
    },
    limits,
  ),
  mutant(
    'X3204',
    'a claim does not check that its worker knows the latest pause and limits',
    {
      file: 'group-plan.ts',
      from: '    if (hasRules)\n',
      to: '    if (false)\n',
    },
    limits,
  ),
  mutant(
    'X3205',
    'a worker does not note the pause of a group',
    {
      file: 'group-index.ts',
      from: 'return this.rules.byGroup.get(name)?.isPaused === true',
      to: 'return false',
    },
    limits,
  ),
  mutant(
    'X3206',
    'the group that has started a job last goes first',
    {
      file: 'turns.ts',
      from: 'a.turn - b.turn',
      to: 'b.turn - a.turn',
    },
    limits,
  ),
  mutant(
    'X3207',
    'a claim that stands by starts beside the job that it waits for',
    {
      file: '../working/standby.ts',
      from: 'share.activeCount < share.allowance',
      to: 'share.activeCount <= share.allowance',
    },
    limits,
  ),
  mutant(
    'X3208',
    'a new maxRunning leaves out the jobs that other workers already run',
    {
      file: '../working/agenda.ts',
      from: 'settings.maxRunning - uncountedIn(usage, index, facts, crashed)',
      to: 'settings.maxRunning',
    },
    failing('packages/recipes/test/queue/group-rules', 'a worker that has not learnt'),
  ),
]
