/** Mutants of how work ends: a loss that nobody hears of, a call that hangs, a lock that is freed under its user. */
import { failing, type Edit, type InTests, type Mutant } from '../mutant.ts'

const sources = 'packages/recipes/src'
const simulated = failing('test/simulated/recipes/seeds', 'endings keeps its invariant')

function row(name: string): InTests {
  return failing('test/simulated/recipes/contract', name)
}

function unit(file: string, name: string): InTests {
  return failing(`packages/recipes/test/${file}`, name)
}

function mutant(id: string, bug: string, { file, from, to }: Edit, found: InTests): Mutant {
  return {
    id,
    bug,
    origin: '',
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
      file: 'jobs/schedule/next-step.ts',
      from: '{ plannedMs: next.plannedMs }), missed }',
      to: '{ plannedMs: next.plannedMs }) }',
    },
    simulated,
  ),
  mutant(
    'X302',
    'skipped times are not reported',
    {
      file: 'jobs/runs/reports.ts',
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
    'X2261',
    'a counter sends the addition of a lost owner again',
    {
      file: 'value/additions.ts',
      from: 'if (this.#taken.some(({ call }) => call.isSettled))',
      to: 'if (this.#taken.length === 0)',
    },
    unit('app/binding.long', 'that is in doubt is not sent again'),
  ),
  mutant(
    'X2262',
    'a lock that was lost is a success',
    {
      file: 'lock/held-lock.ts',
      from: 'this.#doubt = this.#findDoubt()',
      to: 'this.#doubt = undefined',
    },
    unit('lock/lost-locks', 'rejects with the result if its session has ended'),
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
  mutant(
    'X305',
    'the next owner of a stored schedule does not report its interrupted run',
    {
      file: 'jobs/stored-schedules/schedule-runs.ts',
      from: '      monitor.onLost(path, lost)\n',
      to: '',
    },
    unit('jobs/stored-schedules/as-jobs', 'is reported by the next owner of its schedule'),
  ),
  mutant(
    'X306',
    'close() frees a handle at once',
    { file: 'app/handles.ts', from: 'after(clock, handleMs,', to: 'after(clock, 0,' },
    row('returns during close(), and has never read its signal'),
  ),
  mutant(
    'X307',
    'reentrant calls of one function run together',
    {
      file: 'app/reentry.ts',
      from: 'await orAborted(earlier, either)',
      to: 'either.throwIfAborted()',
    },
    unit('lock/lock-endings', 'exclude each other, at every depth'),
  ),
  mutant(
    'X308',
    'a member that takes over a backlog skips it as too late',
    {
      file: 'jobs/stored-schedules/availability.ts',
      from: 'Math.min(this.sinceMs, backlog.sinceMs)',
      to: 'this.sinceMs',
    },
    unit('jobs/stored-schedules/as-jobs', 'even if a deploy moves them'),
  ),
  mutant(
    'X309',
    'a record of once expires by the clock of the caller',
    {
      file: 'jobs/once/expiry.ts',
      from: 'hasExpired(reading, stat.ctime)',
      to: 'hasExpired(reading, dependencies.clock.now())',
    },
    unit('jobs/lost-runs', 'counts for keepMs exactly'),
  ),
]
