/**
 * `npm run suite -- pair [--short] [--repeat N] [names]`: the long runs of two replicas on a bucket, with the fleet of
 * ../registry. Outcomes are judged, and times only printed. `SEED` repeats the faults of `histories`. Needs a build, root,
 * iproute2 and `minio`. With `CLOUD=postgres` the shared storage is a database.
 */
import { program } from '../registry/program.ts'
import { isolate } from '../registry/subnet.ts'
import { Runner } from '../runner.ts'
import { histories, type Extent } from './histories.ts'
import { rolloutsWithKill } from './rollouts.ts'

isolate()
const programs = {
  histories: program('ipv4', histories),
  'rollouts-kill-old': program('ipv4', rolloutsWithKill('old', 2)),
  'rollouts-kill-new': program('ipv4', rolloutsWithKill('new', 2)),
  'rollouts-kill-old-of-3': program('ipv4', rolloutsWithKill('old', 3)),
  'rollouts-kill-new-of-3': program('ipv4', rolloutsWithKill('new', 3)),
}
const runner = new Runner<Extent>(programs, { maxFaultCount: Infinity }, { maxFaultCount: 3 })
const usual = runner.isShort ? ['histories'] : Object.keys(programs)
await runner.run(runner.named.length > 0 ? runner.named : usual, 2)
runner.finish()
