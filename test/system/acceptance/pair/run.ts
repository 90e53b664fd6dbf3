/**
 * `npm run suite -- pair [--short] [--repeat N] [names]`: the long runs of two replicas on a bucket.
 * Outcomes are judged, and times only printed. `SEED` repeats the faults of `histories`. Needs a build, root,
 * iproute2 and `minio`. With `CLOUD=postgres` the shared storage is a database.
 */
import { program } from '../harness/program.ts'
import { isolate } from '../harness/subnet.ts'
import { runSuite } from '../harness/runner.ts'
import { histories } from './histories.ts'
import { rolloutsWithKill } from './rollouts.ts'

isolate()
const programs = {
  histories: program(histories),
  'rollouts-kill-old': program(rolloutsWithKill('old', 2)),
  'rollouts-kill-new': program(rolloutsWithKill('new', 2)),
  'rollouts-kill-old-of-3': program(rolloutsWithKill('old', 3)),
  'rollouts-kill-new-of-3': program(rolloutsWithKill('new', 3)),
}
await runSuite(programs, {
  full: { maxFaultCount: Infinity },
  short: { maxFaultCount: 3 },
  sample: ['histories'],
  laneCount: 2,
})
