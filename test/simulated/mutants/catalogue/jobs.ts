/** Mutants of the runs of jobs: retries, limits, pauses, requests, the history and the grace of `close()`. */
import { failing, type Mutant } from '../mutant.ts'

const sources = 'packages/recipes/src'
const simulated = failing('test/simulated/recipes/seeds', 'job-runs keeps its invariant')

export const jobMutants: readonly Mutant[] = [
  {
    id: 'X151',
    bug: 'a run that has succeeded is repeated',
    expects: [],
    edits: [
      {
        file: `${sources}/scheduling/runs/run-record.ts`,
        from: "(state !== 'failed' && state !== 'interrupted')) return undefined",
        to: "state === 'running') return undefined",
      },
    ],
    found: simulated,
  },
  {
    id: 'X152',
    bug: 'the next attempt does not wait for its backoff',
    expects: [],
    edits: [
      {
        file: `${sources}/scheduling/schedule/next-step.ts`,
        from: 'retryMs > nowMs && requestedMs === undefined',
        to: 'false',
      },
    ],
    found: simulated,
  },
  {
    id: 'X153',
    bug: 'a later scheduled time drops the attempts that are left',
    expects: [],
    edits: [
      {
        file: `${sources}/scheduling/schedule/next-step.ts`,
        from: 'allowsAnother(rules, stored) ? retryMsOf(stored) : undefined',
        to: 'allowsAnother(rules, stored) && (stored.plannedMs ?? 0) >= (schedule.times.upTo(nowMs) ?? 0) ? retryMsOf(stored) : undefined',
      },
    ],
    found: simulated,
  },
  {
    id: 'X154',
    bug: 'a paused job runs',
    expects: [],
    edits: [
      {
        file: `${sources}/scheduling/schedule/next-step.ts`,
        from: 'details.pausedMs !== undefined && requestedMs === undefined',
        to: 'false',
      },
    ],
    found: simulated,
  },
  {
    id: 'X157',
    bug: 'the signal of a run does not abort after maxRunMs',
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
    expects: [],
    edits: [
      {
        file: `${sources}/scheduling/runs/history.ts`,
        from: "last.state === 'idle' || history",
        to: "last.state === 'idle' || last.state === 'failed' || history",
      },
    ],
    found: simulated,
  },
  {
    id: 'X160',
    bug: 'close() aborts a run before its grace is over',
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
    id: 'X164',
    bug: 'a pause never ends',
    expects: [],
    edits: [
      {
        file: `${sources}/scheduling/runs/requests.ts`,
        from: '{ ...details, pausedMs: undefined, resumedMs }',
        to: '{ ...details, resumedMs }',
      },
    ],
    found: simulated,
  },
  {
    id: 'X165',
    bug: 'a paused job does not serve a request',
    expects: [],
    edits: [
      {
        file: `${sources}/scheduling/schedule/next-step.ts`,
        from: 'details.pausedMs !== undefined && requestedMs === undefined',
        to: 'details.pausedMs !== undefined',
      },
    ],
    found: simulated,
  },
]
