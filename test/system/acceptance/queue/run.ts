/**
 * `npm run suite -- queue [--short] [names]`: a work queue with default options on PostgreSQL, under faults and at its
 * limit. Needs a build, root, iproute2 and `runc`.
 */
import { Fleet } from '../harness/fleet.ts'
import type { StepsOf } from '../harness/program.ts'
import { isolate } from '../harness/subnet.ts'
import { Runner, type ProgramOf } from '../harness/runner.ts'
import { backlog, type BacklogExtent } from './backlog.ts'
import { inRollout, underFaults, type Extent } from './faults.ts'
import { filledWith } from './full.ts'
import { upgrade, workflows } from './workflows.ts'

function onPostgres(steps: StepsOf<Extent>): ProgramOf<Extent> {
  return (extent, say) => Fleet.run('ipv4', (fleet) => steps(fleet, say, extent), 'postgres')
}

isolate()
const all = {
  rollout: onPostgres(inRollout),
  faults: onPostgres(underFaults),
  workflows: onPostgres(workflows),
  upgrade: onPostgres(upgrade),
  'full-of-small': onPostgres(filledWith(200)),
  'full-of-large': onPostgres(filledWith(50_000)),
  backlog,
}
const runner = new Runner<Extent & BacklogExtent>(
  all,
  { jobCount: 100_000, roundCount: 2, backlog: { jobCount: 1_000_000, jobBytes: 200 } },
  { jobCount: 8_000, roundCount: 1, backlog: { jobCount: 16_000, jobBytes: 8_000 } },
)
// One at a time, because the containers share a network, and so the default port.
await runner.run(runner.named.length > 0 ? runner.named : Object.keys(all))
runner.finish()
