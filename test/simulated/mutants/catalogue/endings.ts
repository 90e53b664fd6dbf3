/** Mutants of how work ends: a loss that nobody hears of, a call that hangs, a lock that is freed under its user. */
import { failing, type Edit, type InTests, type Mutant } from '../mutant.ts'

const sources = 'packages/recipes/src'
const simulated = failing('test/simulated/recipes/seeds', 'endings keeps its invariant')

function mutant(id: string, bug: string, { file, from, to }: Edit, found: InTests): Mutant {
  return {
    id,
    bug,
    expects: [],
    edits: [{ file: `${sources}/${file}`, from, to }],
    found,
  }
}

export const endingMutants: readonly Mutant[] = [
  mutant(
    'X300',
    'a run that returns because its signal has aborted is done',
    {
      file: 'support/ownership/attempt.ts',
      from: 'if (isCutShort) return',
      to: 'if (isCutShort && !signal.aborted) return',
    },
    simulated,
  ),
  mutant(
    'X301',
    'times that a later one overtakes leave no record',
    {
      file: 'scheduling/schedule/next-step.ts',
      from: '{ plannedMs: next.plannedMs }), missed }',
      to: '{ plannedMs: next.plannedMs }) }',
    },
    simulated,
  ),
  mutant(
    'X302',
    'skipped times are not reported',
    {
      file: 'scheduling/runs/reports.ts',
      from: "    this.note(isOvertaken ? 'overtaken' : 'skipped', report)\n",
      to: '',
    },
    simulated,
  ),
  mutant(
    'X303',
    'a release waits for a quorum, whatever the timeoutMs of its call',
    {
      file: 'lock/held-lock.ts',
      from: 'return deadline.awaitAtMost(this.#leave())',
      to: 'return this.#leave()',
    },
    simulated,
  ),
  mutant(
    'X2260',
    'a callback writes in the next session',
    {
      file: 'support/calls/binding.ts',
      from: 'one.isRunning && this.#sessions.has(one.session)',
      to: 'one.isRunning && !one.session.alive.aborted',
    },
    failing('test/simulated/recipes/seeds', 'invoices keeps its invariant'),
  ),
  mutant(
    'X304',
    'a handle was lost, and nobody is told',
    {
      file: 'support/ownership/attempt.ts',
      from: "abort === 'lost' && (kind === 'handle' || rerun !== undefined)",
      to: 'false',
    },
    simulated,
  ),
]
