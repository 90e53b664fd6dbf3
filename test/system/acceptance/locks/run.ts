/**
 * `npm run suite -- locks [--short] [names]`: short and long locks of real processes, under faults and through a rollout. Needs a
 * build, root, iproute2 and `CLOUD=postgres`.
 */
import assert from 'node:assert/strict'
import { Fleet, withBuiltPackage } from '../registry/fleet.ts'
import type { StepsOf } from '../registry/program.ts'
import { isolate } from '../registry/subnet.ts'
import { Runner, type ProgramOf } from '../runner.ts'
import { underFaults, type Extent } from './faults.ts'
import { rollout, script } from './rollout.ts'

/** Runs the steps, and then judges what all owners have reported. */
function judged(steps: StepsOf<Extent>): ProgramOf<Extent> {
  return (extent, say) =>
    Fleet.run('ipv4', async (fleet) => {
      const { history } = fleet
      fleet.program = withBuiltPackage(script)
      await steps(fleet, say, extent)
      const owners = history.assertOneOwner('lock') + history.assertOneOwner('long-lock')
      const writes = history.of('count').sort((a, b) => a.calledMs - b.calledMs)
      const stale = writes.filter(({ count }, at) => count <= (writes[at - 1]?.count ?? 0))
      assert.deepEqual(stale, [], "an owner has missed a predecessor's write")
      say(`${owners} owners in the order of their tokens; each of ${writes.length} writes is seen`)
    })
}

isolate()
const all = {
  'faults-1': judged(underFaults(1)),
  'faults-2': judged(underFaults(2)),
  'faults-3': judged(underFaults(3)),
  rollout: judged(rollout),
}
const runner = new Runner<Extent>(all, { faultCount: 34 }, { faultCount: 3 })
await runner.run(runner.named.length > 0 ? runner.named : Object.keys(all), 4)
runner.finish()
