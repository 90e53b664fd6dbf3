/**
 * `npm run suite -- locks [--short] [names]`: short and long locks of real processes, under faults and through a rollout. `SEED`
 * repeats the faults. Needs a build, root, iproute2 and `CLOUD=postgres`.
 */
import { program } from '../harness/program.ts'
import { runSuite } from '../harness/runner.ts'
import { isolate } from '../harness/subnet.ts'
import { underFaults } from './faults.ts'
import { rollout } from './rollout.ts'

isolate()
const programs = {
  'faults-1': program(underFaults(1)),
  'faults-2': program(underFaults(2)),
  'faults-3': program(underFaults(3)),
  rollout: program(rollout),
}
await runSuite(programs, { full: { faultCount: 34 }, short: { faultCount: 3 }, laneCount: 4 })
