/**
 * The released tests that have to fail with today's package. A test may be listed for two reasons only: it expected a hang,
 * a loss, an error or a wrong result; or a later release did otherwise, and no rule serves the programs of both.
 */
import type { Release } from '../../support/releases.ts'

interface Overruled {
  readonly releases: readonly Release[]
  /** The path in these releases. */
  readonly file: string
  /** A part of the test's full name. */
  readonly test: string
  /** A part of its error, so that a failure for another reason is still noticed. */
  readonly error: string
  /** The wrong result that it expected, or the release that overrules it. */
  readonly why: string
}

export const overruled: readonly Overruled[] = [
  {
    releases: ['3cd0727'],
    file: 'packages/conclave/test/operating-jobs.test.ts',
    test: 'the dashboard has stored plans page by page',
    error: 'to match /Stored plans',
    why: '0.3.0 has the heading "Stored schedules".',
  },
  {
    releases: ['3cd0727'],
    file: 'packages/conclave/test/operating-jobs.test.ts',
    test: 'have metrics in prom-client and OpenTelemetry',
    error: 'to deeply equal { runs_total: 2, …(5) }',
    why: '0.3.0 has two more metrics for each job.',
  },
  {
    releases: ['3cd0727'],
    file: 'packages/conclave/test/thread/large-snapshot.test.ts',
    test: 'reports why it cannot read a large snapshot directly',
    error: "type: 'snapshot-files-unused'",
    why: '0.3.0 always lets LevelDB load a snapshot, so it has no fallback to report.',
  },
  {
    releases: ['3cd0727'],
    file: 'packages/recipes/test/election.test.ts',
    test: 'a leader that reconnects in time leads on',
    error: "expected [ undefined, 'a' ] to deeply equal [ 'a' ]",
    why: 'It expects a local read to show a write of another peer. With the early commit of 0.3.0, that read comes first.',
  },
  {
    releases: ['3cd0727'],
    file: 'packages/recipes/test/group.test.ts',
    test: 'refuses details that the others could not read',
    error: 'known are name, address',
    why: '0.3.0 refuses the same option in other words.',
  },
  {
    releases: ['3cd0727'],
    file: 'packages/recipes/test/job-plans.test.ts',
    test: 'a job that has run for a future time says why it waits',
    error: 'StringContaining',
    why: 'The message of 0.3.0 advises to remove the job, not to delete its znode.',
  },
  {
    releases: ['3cd0727'],
    file: 'packages/recipes/test/job-runs.test.ts',
    test: '{"attempts":2,"delay":1}} are refused at the call',
    error: 'retry has no such option',
    why: '0.3.0 refuses the same option in other words.',
  },
  {
    releases: ['3cd0727'],
    file: 'packages/recipes/test/partitions.test.ts',
    test: 'ends with its session, and refuses invalid options',
    error: 'has no such option',
    why: '0.3.0 refuses the same option in other words.',
  },
  {
    releases: ['3cd0727'],
    file: 'packages/conclave/test/recipes/lock-hand-over.test.ts',
    test: 'the next owner does not wait until the last one has queued again',
    error: 'to be less than',
    why: 'It expects the next owner to list the queue. Since 0.3.0, that owner checks one znode instead.',
  },
  {
    releases: ['3cd0727'],
    file: 'packages/conclave/test/discovery/recover.test.ts',
    test: 'nobody bootstraps, and a recovered survivor is joined',
    error: 'instead of rejecting',
    why: 'It expects an error from recover() for a running peer without a quorum. That peer is now recovered in place.',
  },
  {
    releases: ['75241d0f'],
    file: 'packages/recipes/test/lost-runs.test.ts',
    test: 'records the times that come during a long run',
    error: 'to deeply equal [ 1700000001000, 1700000002000,',
    why: 'It expects a healthy job to have failures, because its runs outlast its interval. In 0.2.0 it had none.',
  },
  {
    releases: ['75241d0f'],
    file: 'packages/recipes/test/lost-runs.test.ts',
    test: 'counts for keepMs exactly',
    error: 'there is no znode at "/shop/once/a"',
    why: 'It expects a znode to exist after its TTL has ended, as it did in the first 6 s of a leader.',
  },
  {
    releases: ['75241d0f'],
    file: 'packages/recipes/test/plans/plans-as-jobs.test.ts',
    test: 'interrupted after it has set its next date is reported',
    error: 'expected [] to deeply equal',
    why: 'It expects the loss of a run that has attempts left. 0.2.0 repeated that run.',
  },
  {
    releases: ['108b8216'],
    file: 'packages/recipes/test/group-commit.test.ts',
    test: 'that are taken together need two transactions',
    error: 'to deeply equal [ 40, 40 ]',
    why: 'It expects 20 locks in one transaction, which gives them one token. Up to 0.3.0, each owner had its own.',
  },
  {
    releases: ['108b8216'],
    file: 'test/package/examples/recipes/rate-limit-stores.long.test.ts',
    test: 'options that a store cannot keep are refused',
    error: 'to throw an error',
    why: 'It expects an error for a limit that is a function, and for continueExceeding. Both work.',
  },
  {
    releases: ['108b8216'],
    file: 'packages/conclave/test/recipes/over-the-wire.long.test.ts',
    test: 'locks: free ones share transactions',
    error: 'expected 600 to be less than 100',
    why: 'It expects locks of different names to share tokens. Up to 0.3.0, each owner had its own.',
  },
  {
    releases: ['e714c01c'],
    file: 'test/package/keyv-calls.test.ts',
    test: 'calls during a clear do not wait for it',
    error: "expected 'cleared' to deeply equal",
    why: 'It expects a write to overtake the clear before it, so that others read old keys beside new ones. In 0.4.0 it waited.',
  },
  {
    releases: ['48584076', '12086014', '55af8566'],
    file: 'packages/conclave/test/backup/folder.long.test.ts',
    test: 'a start on an unused prefix says once that it begins empty',
    error: 'to deeply equal [ StringContaining',
    why: 'It expects "the backup at URL", which is the wrong name for a database. The warning now has only the URL.',
  },
  {
    releases: ['c1f951e4', '48584076', '12086014', '55af8566'],
    file: 'packages/conclave/test/backup/folder.long.test.ts',
    test: 'an older directory gives way to the backup',
    error: "to deeply equal [ [ 'a', 'b' ],",
    why: 'It expects "the newer backup at URL", which is the wrong name for a database. The warning now says "the newer data".',
  },
]
