/** Mutants of stored schedules and of the checkpoints of partitions. */
import { failing, type Mutant } from '../mutant.ts'

const sources = 'packages/recipes/src'
const checkpoints = failing('test/simulated/recipes/seeds', 'checkpoints keeps its invariant')
const plans = failing('test/simulated/recipes/seeds', 'plans keeps its invariant')
const offers = failing('test/simulated/recipes/seeds', 'offers keeps its invariant')

export const storedScheduleMutants: readonly Mutant[] = [
  {
    id: 'X170',
    bug: 'a commit of a checkpoint is not fenced',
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
    id: 'X174',
    bug: 'a scheduled time of a stored schedule counts as run only if it has succeeded',
    expects: [],
    edits: [
      {
        file: `${sources}/scheduling/stored-schedules/schedule-times.ts`,
        from: 'Math.max(record.plannedMs ?? -Infinity,',
        to: "Math.max((record.plannedMs ?? -Infinity) - (record.state === 'done' ? 0 : 1),",
      },
    ],
    found: plans,
  },
  {
    id: 'X176',
    bug: 'runs that last do not count for the concurrency',
    expects: [],
    edits: [
      {
        file: `${sources}/scheduling/stored-schedules/schedule-member.ts`,
        from: 'concurrency - worker.slots.size)',
        to: 'concurrency)',
      },
    ],
    found: plans,
  },
  {
    id: 'X177',
    bug: 'a stored schedule is forgotten after its run',
    expects: [],
    edits: [
      {
        file: `${sources}/scheduling/stored-schedules/schedule-member.ts`,
        from: 'failure.error) : onChanged(schedule)',
        to: 'failure.error) : undefined',
      },
    ],
    found: plans,
  },
  {
    id: 'X178',
    bug: 'the new owner of a bucket misses the schedules that are there',
    expects: [],
    edits: [
      {
        file: `${sources}/scheduling/stored-schedules/schedule-watches.ts`,
        from: '      await list()\n      for await',
        to: '      for await',
      },
    ],
    found: plans,
  },
  {
    id: 'X179',
    bug: 'an interrupted attempt of a stored schedule is not repeated',
    expects: [],
    edits: [
      {
        file: `${sources}/scheduling/stored-schedules/schedule-times.ts`,
        from: 'retryMsOf(record) !== undefined && isTimingReplaced()',
        to: "record.state === 'interrupted' || isTimingReplaced()",
      },
    ],
    found: plans,
  },
  {
    id: 'X182',
    bug: 'changing a schedule forgets its last run',
    expects: [],
    edits: [
      {
        file: `${sources}/scheduling/stored-schedules/schedule-writes.ts`,
        from: '{ id: schedule.id, sinceMs,',
        to: '{ id: entropy.id(), sinceMs,',
      },
    ],
    found: plans,
  },
  {
    id: 'X600',
    bug: 'a claim does not check that the record is as it was read',
    expects: [],
    edits: [
      {
        file: `${sources}/scheduling/stored-schedules/schedule-runs.ts`,
        from: 'znode.begin(fields, version,',
        to: 'znode.begin(fields, -1,',
      },
    ],
    found: offers,
  },
  {
    id: 'X601',
    bug: 'a member without a free slot offers nothing',
    expects: [],
    edits: [
      {
        file: `${sources}/scheduling/stored-schedules/schedule-sharing.ts`,
        from: 'if (hasBacklog && (',
        to: 'if (false && (',
      },
    ],
    found: offers,
  },
]
