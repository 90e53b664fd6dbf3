/**
 * `npm run suite -- tunnel [--short] [names]`: replicas and a client that talk through their database, directly or through
 * PgBouncer. Outcomes are judged, and times only printed. Needs a build, root, iproute2, PostgreSQL and PgBouncer.
 */
import { lastRelease } from '../../../support/releases.ts'
import { databaseEvents } from '../harness/database-faults.ts'
import { program, type StepsOf } from '../harness/program.ts'
import { runSuite } from '../harness/runner.ts'
import { isolate, type Layout } from '../harness/subnet.ts'
import { flapping, mixed, oneWay } from './routes.ts'
import { largeData, scalingDown } from './scaling.ts'
import type { Extent } from './service.ts'
import { kills, outage, releases, rollouts, through } from './steps.ts'

isolate()
const isolated = {
  rollouts,
  kills,
  failover: through(() => databaseEvents.failover),
  'lossy-failover': through(() => databaseEvents.promotion),
  outage: through(({ outageMs }) => outage(outageMs)),
  upgrade: releases(lastRelease),
  downgrade: releases('current'),
  'large-data': largeData,
  'scaling-down': scalingDown,
}
/** Their machines reach each other until the steps break the network. */
const connected = { flapping, 'one-way': oneWay, mixed }

function programsOf(steps: Record<string, StepsOf<Extent>>, layout: Layout) {
  return Object.entries(steps).flatMap(([name, one]) =>
    (['postgres', 'pgbouncer'] as const).map(
      (storage) => [`${name}-${storage}`, program(one, { layout, storage })] as const,
    ),
  )
}

const programs = [...programsOf(isolated, 'isolated'), ...programsOf(connected, 'ipv4')]
await runSuite(Object.fromEntries(programs), {
  full: {
    rolloutCount: 20,
    maxKillCount: Infinity,
    outageMs: 60_000,
    flapCount: 30,
    scalingCount: 3,
  },
  short: { rolloutCount: 2, maxKillCount: 2, outageMs: 15_000, flapCount: 6, scalingCount: 1 },
  sample: ['rollouts-pgbouncer', 'kills-postgres', 'outage-pgbouncer'],
  laneCount: 2,
})
