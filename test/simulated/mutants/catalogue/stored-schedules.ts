/** Mutants of stored schedules and of the checkpoints of partitions. */
import { failing, type InTests, type Mutant } from '../mutant.ts'

const sources = 'packages/recipes/src'
const checkpoints = failing('test/simulated/recipes/seeds', 'checkpoints keeps its invariant')
const plans = failing('test/simulated/recipes/seeds', 'plans keeps its invariant')
const offers = failing('test/simulated/recipes/seeds', 'offers keeps its invariant')

function sharing(test: string): InTests {
  return failing('packages/recipes/test/jobs/stored-schedules/sharing', test)
}

function unit(test: string): InTests {
  return failing('packages/recipes/test/jobs/stored-schedules/schedules', test)
}

export const storedScheduleMutants: readonly Mutant[] = [
  {
    id: 'X170',
    bug: 'a commit of a checkpoint is not fenced',
    origin: '',
    expects: [],
    edits: [
      {
        file: `${sources}/partitions/checkpoint.ts`,
        from: 'session.txn().guard(this.#owner).set(',
        to: 'session.txn().set(',
      },
    ],
    found: checkpoints,
  },
  {
    id: 'X171',
    bug: 'a commit resolves before its checkpoint is stored',
    origin: '',
    expects: [],
    edits: [
      {
        file: `${sources}/partitions/checkpoint.ts`,
        from: '    await asPendingWrite(pendingWritesOf(this.#dependencies.session), () => waiting)\n',
        to: '',
      },
    ],
    found: checkpoints,
  },
  {
    id: 'X172',
    bug: 'a commit whose result was lost counts as stored',
    origin: '',
    expects: [],
    edits: [
      {
        file: `${sources}/partitions/checkpoint.ts`,
        from: 'wasLost ||= isOutcomeUnknown(error)',
        to: 'if (isOutcomeUnknown(error)) return',
      },
    ],
    found: checkpoints,
  },
  {
    id: 'X173',
    bug: 'a run begins with a schedule that was changed after it was read',
    origin: '',
    expects: [],
    edits: [
      {
        file: `${sources}/jobs/stored-schedules/schedule-runs.ts`,
        from: 'txn.check(path, reading.stat.version)',
        to: 'txn.check(path, -1)',
      },
    ],
    found: unit('do not run as they were before a change'),
  },
  {
    id: 'X174',
    bug: 'a scheduled time of a stored schedule counts as run only if it has succeeded',
    origin: '',
    expects: [],
    edits: [
      {
        file: `${sources}/jobs/stored-schedules/schedule-times.ts`,
        from: 'Math.max(record.plannedMs ?? -Infinity,',
        to: "Math.max((record.plannedMs ?? -Infinity) - (record.state === 'done' ? 0 : 1),",
      },
    ],
    found: plans,
  },
  {
    id: 'X175',
    bug: 'the new owner of a bucket does not wait for a run of the former one',
    origin: '',
    expects: [],
    edits: [
      {
        file: `${sources}/jobs/stored-schedules/schedule-step.ts`,
        from: "if (record.state === 'running') return",
        to: "if (record.state === 'running' && nowMs < 0) return",
      },
    ],
    found: unit('let a run continue while its schedule moves'),
  },
  {
    id: 'X176',
    bug: 'runs that last do not count for the concurrency',
    origin: '',
    expects: [],
    edits: [
      {
        file: `${sources}/jobs/stored-schedules/schedule-member.ts`,
        from: 'concurrency - worker.slots.size)',
        to: 'concurrency)',
      },
    ],
    found: plans,
  },
  {
    id: 'X177',
    bug: 'a stored schedule is forgotten after its run',
    origin: '',
    expects: [],
    edits: [
      {
        file: `${sources}/jobs/stored-schedules/schedule-member.ts`,
        from: 'failure.error) : onChanged(schedule)',
        to: 'failure.error) : undefined',
      },
    ],
    found: plans,
  },
  {
    id: 'X178',
    bug: 'the new owner of a bucket misses the schedules that are there',
    origin: '',
    expects: [],
    edits: [
      {
        file: `${sources}/jobs/stored-schedules/schedule-watches.ts`,
        from: '      await list()\n      for await',
        to: '      for await',
      },
    ],
    found: plans,
  },
  {
    id: 'X179',
    bug: 'an interrupted attempt of a stored schedule is not repeated',
    origin: '',
    expects: [],
    edits: [
      {
        file: `${sources}/jobs/stored-schedules/schedule-times.ts`,
        from: 'retryMsOf(record) !== undefined && isTimingReplaced()',
        to: "record.state === 'interrupted' || isTimingReplaced()",
      },
    ],
    found: plans,
  },
  {
    id: 'X180',
    bug: 'a schedule that is set later is not noticed',
    origin: '',
    expects: [],
    edits: [
      {
        file: `${sources}/jobs/stored-schedules/schedule-watches.ts`,
        from: '        else onChanged(change.path)\n',
        to: '',
      },
    ],
    found: unit('report skipped times together'),
  },
  {
    id: 'X181',
    bug: 'setting the same times again drops those that were missed',
    origin: '',
    expects: [],
    edits: [
      {
        file: `${sources}/jobs/stored-schedules/schedule-writes.ts`,
        from: '{ id: schedule.id, sinceMs, setBy,',
        to: '{ id: schedule.id, setBy,',
      },
    ],
    found: unit('keep a missed time if the same times are set again'),
  },
  {
    id: 'X182',
    bug: 'changing a schedule forgets its last run',
    origin: '',
    expects: [],
    edits: [
      {
        file: `${sources}/jobs/stored-schedules/schedule-writes.ts`,
        from: '{ id: schedule.id, sinceMs,',
        to: '{ id: entropy.id(), sinceMs,',
      },
    ],
    found: plans,
  },
  {
    id: 'X183',
    bug: 'a member whose clock is behind keeps its buckets',
    origin: '',
    expects: [],
    edits: [
      {
        file: `${sources}/jobs/stored-schedules/schedule-member.ts`,
        from: ' + Math.min(0, runner.clock.now() - leaderMs)',
        to: '',
      },
    ],
    found: unit('are left to the others by a member whose clock is wrong'),
  },
  {
    id: 'X184',
    bug: 'a page of schedules begins with the last one of the page before',
    origin: '',
    expects: [],
    edits: [
      {
        file: `${sources}/jobs/stored-schedules/schedule-list.ts`,
        from: 'name > from.name',
        to: 'name >= from.name',
      },
    ],
    found: unit('are listed in pages'),
  },
  {
    id: 'X600',
    bug: 'a claim does not check that the record is as it was read',
    origin: '',
    expects: [],
    edits: [
      {
        file: `${sources}/jobs/stored-schedules/schedule-runs.ts`,
        from: 'znode.begin(fields, version,',
        to: 'znode.begin(fields, -1,',
      },
    ],
    found: offers,
  },
  {
    id: 'X601',
    bug: 'a member without a free slot offers nothing',
    origin: '',
    expects: [],
    edits: [
      {
        file: `${sources}/jobs/stored-schedules/schedule-sharing.ts`,
        from: 'if (hasBacklog && (',
        to: 'if (false && (',
      },
    ],
    found: offers,
  },
  {
    id: 'X602',
    bug: 'the owner misses the end of a run that another member has claimed',
    origin: '',
    expects: [],
    edits: [
      {
        file: `${sources}/jobs/stored-schedules/schedule-member.ts`,
        from: "=== 'running') this.#watches.watchRecord(",
        to: "=== 'running') this.#watches.unwatchRecord(",
      },
    ],
    found: sharing('visits each process'),
  },
  {
    id: 'X603',
    bug: 'a retry returns to a process in which it has failed before the last attempt',
    origin: '',
    expects: [],
    edits: [
      {
        file: `${sources}/jobs/stored-schedules/schedule-worker.ts`,
        from: 'slice(0, record.attempt)',
        to: 'slice(0, 1)',
      },
    ],
    found: sharing('visits each process'),
  },
  {
    id: 'X604',
    bug: 'a process in which everything fails claims the backlog of the others',
    origin: '',
    expects: [],
    edits: [
      {
        file: `${sources}/jobs/stored-schedules/circuit-breaker.ts`,
        from: 'const tripCount = 3',
        to: 'const tripCount = 3_000',
      },
    ],
    found: sharing('does not go to a broken process'),
  },
  {
    id: 'X605',
    bug: 'run.delete() deletes a schedule that was set again after the claim',
    origin: '',
    expects: [],
    edits: [
      {
        file: `${sources}/jobs/stored-schedules/schedule-writes.ts`,
        from: 'txn.delete(path, expected.stat.version)',
        to: 'txn.delete(path)',
      },
    ],
    found: failing('packages/recipes/test/jobs/stored-schedules/as-jobs', 'and no newer one'),
  },
]
