/**
 * `npm run suite -- losses [--short] [names]`: services that lose all their replicas. Outcomes are
 * judged, and times only printed. Needs a build, root, iproute2 and `CLOUD=postgres`. `kills` runs only by its name, because it
 * takes the whole machine, and also on `minio` and with `CLOUD=pgbouncer`.
 */
import { cloud, isDatabase } from '../harness/storage/server.ts'
import { program } from '../harness/program.ts'
import { isolate } from '../harness/subnet.ts'
import { runSuite, type ProgramOf } from '../harness/runner.ts'
import { totalLosses, type Extent } from './kills.ts'
import { brokenMoves } from './moves.ts'
import { cutOffOwners, interludes } from './owners.ts'

isolate()
const usual: Record<string, ProgramOf<Extent>> = {}
for (const count of [1, 2]) {
  usual[`moves-${count}`] = program(brokenMoves(count))
  for (const [name, interlude] of Object.entries(interludes))
    usual[`owners-${count}-${name}`] = program(cutOffOwners(count, interlude))
}
await runSuite<Extent>(
  { kills: totalLosses, ...usual },
  {
    full: { lossCount: isDatabase(cloud) ? 100 : 20 },
    short: { lossCount: 3 },
    usual: Object.keys(usual),
    laneCount: 6,
  },
)
