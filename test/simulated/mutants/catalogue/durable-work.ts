/** Mutants of `durable` above the core: the wait of a session, `app.durable`, `once` and jobs. */
import { failing, type Mutant } from '../mutant.ts'

const calls = 'packages/conclave/test/durable/durable'
const jobs = 'packages/conclave/test/durable/durable-jobs'
const pings = 'packages/conclave/test/durable/save-pings'

export const durableWorkMutants: readonly Mutant[] = [
  {
    id: 'X1470',
    bug: 'durable waits in the session that is current after its function',
    origin: '',
    expects: [],
    edits: [
      {
        file: 'packages/recipes/src/app/durable.ts',
        from: '(limits) => wait.in(session,',
        to: 'async (limits) => wait.in(await reconnecting.session(limits),',
      },
    ],
    found: failing(calls, 'never confirms a lost write'),
  },
  {
    id: 'X1471',
    bug: 'the end of a session confirms its waits',
    origin: '',
    expects: [],
    edits: [
      {
        file: 'packages/conclave/src/session/session-saves.ts',
        from: 'if (this.#life.isOver) reject(this.#endError())',
        to: 'if (this.#life.isOver) resolve()',
      },
    ],
    found: failing(calls, 'the end of the session rejects'),
  },
  {
    id: 'X1472',
    bug: 'saved() overtakes the pending writes of its session',
    origin: '',
    expects: [],
    edits: [
      {
        file: 'packages/conclave/src/session/local/local-session.ts',
        from: "this.#reads.ask('saved', '/', undefined, () => host.state.lastApplied)",
        to: 'host.state.lastApplied',
      },
    ],
    found: failing(calls, 'still in flight'),
  },
  {
    id: 'X1473',
    bug: 'any answer of the peer confirms a wait',
    origin: '',
    expects: [],
    edits: [
      {
        file: 'packages/conclave/src/session/session-saves.ts',
        from: 'if (progress === null) for',
        to: 'if (progress !== undefined) for',
      },
    ],
    found: failing(calls, 'a durable write survives'),
  },
  {
    id: 'X1474',
    bug: 'a wait that has timed out claims that nothing was applied',
    origin: '',
    expects: [],
    edits: [
      {
        file: 'packages/recipes/src/support/calls/save-wait.ts',
        from: "outcome: 'unknown', cause",
        to: "outcome: 'not-applied', cause",
      },
    ],
    found: failing(calls, 'a timeout names the bucket'),
  },
  {
    id: 'X1475',
    bug: 'a peer without a bucket makes its sessions wait',
    origin: '',
    expects: [],
    edits: [
      {
        file: 'packages/conclave/src/peer/driver/save-requests.ts',
        from: 'if (archive === null) return null',
        to: "if (archive === null) return { savedUpTo: 0 as Zxid, reason: '' }",
      },
    ],
    found: failing(calls, 'without a bucket nothing waits'),
  },
  {
    id: 'X1476',
    bug: 'once starts before its claim is saved',
    origin: '',
    expects: [],
    edits: [
      {
        file: 'packages/recipes/src/jobs/once/once-run.ts',
        from: '!durable || (await this.#saveClaim(znode, found))',
        to: 'true',
      },
    ],
    found: failing(jobs, 'does not start without a saved claim'),
  },
  {
    id: 'X1477',
    bug: 'once keeps a claim that was not saved in time',
    origin: '',
    expects: [],
    edits: [
      {
        file: 'packages/recipes/src/jobs/once/once-run.ts',
        from: 'znode.end(run, stored).catch(() => undefined)',
        to: '',
      },
    ],
    found: failing(jobs, 'gives the claim back'),
  },
  {
    id: 'X1478',
    bug: 'once returns its own result before it is saved',
    origin: '',
    expects: [],
    edits: [
      {
        file: 'packages/recipes/src/jobs/once/once-run.ts',
        from: 'isStored && saving !== undefined',
        to: 'false',
      },
    ],
    found: failing(jobs, 'keeps its result through'),
  },
  {
    id: 'X1479',
    bug: 'once returns the result of another call before it is saved',
    origin: '',
    expects: [],
    edits: [
      {
        file: 'packages/recipes/src/jobs/once/once-run.ts',
        from: 'durable && found !== leftToOther',
        to: 'false',
      },
    ],
    found: failing(jobs, 'gives no caller a result'),
  },
  {
    id: 'X1480',
    bug: 'a saved result of once waits for unrelated writes',
    origin: '',
    expects: [],
    edits: [
      { file: 'packages/recipes/src/jobs/once/once-run.ts', from: ', stat?.mzxid)', to: ')' },
    ],
    found: failing(jobs, 'returns a saved result'),
  },
  {
    id: 'X1481',
    bug: 'a run starts before its claim is saved',
    origin: '',
    expects: [],
    edits: [
      {
        file: 'packages/recipes/src/jobs/runs/perform-run.ts',
        from: 'rules.durable && !(await',
        to: 'false && !(await',
      },
    ],
    found: failing(jobs, 'runs a time once through'),
  },
  {
    id: 'X1482',
    bug: 'the end of a run waits for the regular upload',
    origin: '',
    expects: [],
    edits: [
      {
        file: 'packages/recipes/src/jobs/runs/perform-run.ts',
        from: 'if (rules.durable) session',
        to: 'if (false) session',
      },
    ],
    found: failing(jobs, 'saves the end of a run'),
  },
  {
    id: 'X1483',
    bug: 'the wait of a claim that was given back counts as lateness',
    origin: '',
    expects: [],
    edits: [
      {
        file: 'packages/recipes/src/jobs/runs/perform-run.ts',
        from: '{ ...before, owedMs: plannedMs }',
        to: 'before',
      },
    ],
    found: failing(jobs, 'leaves a waiting run'),
  },
  {
    id: 'X1484',
    bug: 'a fire runs before its claim is saved',
    origin: '',
    expects: [],
    edits: [
      {
        file: 'packages/conclave/src/adapters/fires.ts',
        from: 'await fire.confirm(claimant)',
        to: '',
      },
    ],
    found: failing(jobs, 'a durable fire of node-cron'),
  },
  {
    id: 'X1485',
    bug: 'a peer that is too old counts as one without a bucket',
    origin: '',
    expects: [],
    edits: [
      {
        file: 'packages/zookeeper/src/client/server-connection.ts',
        from: 'if (body.remaining === 0) return',
        to: 'if (body.remaining === 0) return this.#listener.onSaveAnswer(null),',
      },
    ],
    found: failing(pings, 'too old to answer confirms nothing'),
  },
  {
    id: 'X1486',
    bug: 'a save ping is lost with its connection',
    origin: '',
    expects: [],
    edits: [
      {
        file: 'packages/zookeeper/src/client/client.ts',
        from: 'if (this.#save !== undefined) connection.savePing(this.#save.request)',
        to: '',
      },
    ],
    found: failing(pings, 'continues on the next connection'),
  },
]
