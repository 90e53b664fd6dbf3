/**
 * `npm run suite -- tunnel [--short] [names]`: two replicas and a client that reach only their database, directly or through
 * PgBouncer. Outcomes are judged, and times only printed. Needs a build, root, iproute2, PostgreSQL and PgBouncer.
 */
import { databaseEvents } from '../harness/database-faults.ts'
import { program } from '../harness/program.ts'
import { runSuite } from '../harness/runner.ts'
import { isolate } from '../harness/subnet.ts'
import { kills, outage, rollouts, through } from './steps.ts'

isolate()
const steps = {
  rollouts,
  kills,
  failover: through(() => databaseEvents.failover),
  outage: through(({ outageMs }) => outage(outageMs)),
}
const programs = Object.entries(steps).flatMap(([name, one]) =>
  (['postgres', 'pgbouncer'] as const).map(
    (storage) => [`${name}-${storage}`, program(one, { layout: 'isolated', storage })] as const,
  ),
)
await runSuite(Object.fromEntries(programs), {
  full: { rolloutCount: 20, maxKillCount: Infinity, outageMs: 60_000 },
  short: { rolloutCount: 2, maxKillCount: 2, outageMs: 15_000 },
  sample: ['rollouts-pgbouncer', 'kills-postgres', 'outage-pgbouncer'],
  laneCount: 2,
})
