/** Mutants of the runs of jobs: retries, limits, pauses, requests, the history and the grace of `close()`. */
import { failing, type Mutant } from '../mutant.ts'

const sources = 'packages/recipes/src'
const runs = 'packages/recipes/test/jobs/job-runs'
const simulated = failing('test/simulated/recipes/seeds', 'job-runs keeps its invariant')

export const jobMutants: readonly Mutant[] = [
  {
    id: 'X150',
    bug: 'an attempt whose process has died is not repeated',
    origin: '',
    expects: [],
    edits: [
      {
        file: `${sources}/jobs/runs/run-record.ts`,
        from: "(state !== 'failed' && state !== 'interrupted')) return undefined",
        to: "state !== 'failed') return undefined",
      },
    ],
    found: failing(runs, 'continues in another member after a crash'),
  },
  {
    id: 'X151',
    bug: 'a run that has succeeded is repeated',
    origin: '',
    expects: [],
    edits: [
      {
        file: `${sources}/jobs/runs/run-record.ts`,
        from: "(state !== 'failed' && state !== 'interrupted')) return undefined",
        to: "state === 'running') return undefined",
      },
    ],
    found: simulated,
  },
  {
    id: 'X152',
    bug: 'the next attempt does not wait for its backoff',
    origin: '',
    expects: [],
    edits: [
      {
        file: `${sources}/jobs/schedule/next-step.ts`,
        from: 'retryMs > nowMs && requestedMs === undefined',
        to: 'false',
      },
    ],
    found: simulated,
  },
  {
    id: 'X153',
    bug: 'a later scheduled time drops the attempts that are left',
    origin: '',
    expects: [],
    edits: [
      {
        file: `${sources}/jobs/schedule/next-step.ts`,
        from: 'allowsAnother(rules, stored) ? retryMsOf(stored) : undefined',
        to: 'allowsAnother(rules, stored) && (stored.plannedMs ?? 0) >= (schedule.times.upTo(nowMs) ?? 0) ? retryMsOf(stored) : undefined',
      },
    ],
    found: simulated,
  },
  {
    id: 'X154',
    bug: 'a paused job runs',
    origin: '',
    expects: [],
    edits: [
      {
        file: `${sources}/jobs/schedule/next-step.ts`,
        from: 'details.pausedMs !== undefined && requestedMs === undefined',
        to: 'false',
      },
    ],
    found: simulated,
  },
  {
    id: 'X155',
    bug: 'a request stays open after its run has begun',
    origin: '',
    expects: [],
    edits: [
      {
        file: `${sources}/jobs/schedule/job-loop.ts`,
        from: '{ ...child.details, requestedMs: undefined }',
        to: 'child.details',
      },
    ],
    found: failing(runs, 'calls during a run cause one more run after it'),
  },
  {
    id: 'X156',
    bug: 'a member that sleeps does not notice a request or the end of a pause',
    origin: '',
    expects: [],
    edits: [
      {
        file: `${sources}/jobs/schedule/job-loop.ts`,
        from: "if (step.type === 'paused') return context.changes.next()",
        to: "if (step.type === 'paused') return clock.sleep(3_600_000, context.signal)",
      },
    ],
    found: failing(runs, 'runs in no member, even after a restart'),
  },
  {
    id: 'X157',
    bug: 'the signal of a run does not abort after maxRunMs',
    origin: '',
    expects: [],
    edits: [
      {
        file: `${sources}/support/ownership/attempt.ts`,
        from: "    signal.abort(timeout, 'timeout')\n",
        to: '',
      },
    ],
    found: simulated,
  },
  {
    id: 'X158',
    bug: 'a function that hangs is never abandoned',
    origin: '',
    expects: [],
    edits: [
      {
        file: `${sources}/support/ownership/attempt.ts`,
        from: '      this.#abandon?.(this.#abandonment)\n',
        to: '',
      },
    ],
    found: simulated,
  },
  {
    id: 'X159',
    bug: 'the history loses attempts that have failed',
    origin: '',
    expects: [],
    edits: [
      {
        file: `${sources}/jobs/runs/history.ts`,
        from: "last.state === 'idle' || history",
        to: "last.state === 'idle' || last.state === 'failed' || history",
      },
    ],
    found: simulated,
  },
  {
    id: 'X160',
    bug: 'close() aborts a run before its grace is over',
    origin: '',
    expects: [],
    edits: [
      {
        file: `${sources}/support/calls/grace.ts`,
        from: 'this.#wait(untilMs,',
        to: 'this.#wait(0,',
      },
    ],
    found: simulated,
  },
  {
    id: 'X161',
    bug: 'a request is lost if the member that took it leaves it',
    origin: '',
    expects: [],
    edits: [
      {
        file: `${sources}/jobs/schedule/job-loop.ts`,
        from: '{ ...record.stored, returnedMs: openRequestMs(child.details, record.stored) }',
        to: 'record.stored',
      },
    ],
    found: failing(runs, 'is left to another member by one whose clock is wrong'),
  },
  {
    id: 'X162',
    bug: 'a request whose reply was lost is stored again after its run',
    origin: '',
    expects: [],
    edits: [
      {
        file: `${sources}/jobs/runs/requests.ts`,
        from: ' || details.requestCount !== first.requestCount',
        to: '',
      },
    ],
    found: failing(runs, 'whose reply is lost causes one run'),
  },
  {
    id: 'X163',
    bug: 'a run begins although the job was paused after the member had read it',
    origin: '',
    expects: [],
    edits: [
      {
        file: `${sources}/jobs/schedule/job-details.ts`,
        from: 'txn.set(child, text, version)',
        to: 'txn.set(child, text)',
      },
    ],
    found: failing(runs, 'begins no run that a member had decided on before'),
  },
  {
    id: 'X164',
    bug: 'a pause never ends',
    origin: '',
    expects: [],
    edits: [
      {
        file: `${sources}/jobs/runs/requests.ts`,
        from: '{ ...details, pausedMs: undefined, resumedMs }',
        to: '{ ...details, resumedMs }',
      },
    ],
    found: simulated,
  },
  {
    id: 'X165',
    bug: 'a paused job does not serve a request',
    origin: '',
    expects: [],
    edits: [
      {
        file: `${sources}/jobs/schedule/next-step.ts`,
        from: 'details.pausedMs !== undefined && requestedMs === undefined',
        to: 'details.pausedMs !== undefined',
      },
    ],
    found: simulated,
  },
]
