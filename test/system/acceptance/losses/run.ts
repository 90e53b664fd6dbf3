/**
 * `npm run suite -- losses [--short] [names]`: services that lose all their replicas, with the fleet of ../registry. Outcomes are
 * judged, and times only printed. Needs a build, root, iproute2 and `CLOUD=postgres`. `kills` runs only by its name, because it
 * takes the whole machine, and also on `minio` and with `CLOUD=pgbouncer`.
 */
import { cloud, isDatabase } from '../bucket/server.ts'
import { program } from '../registry/program.ts'
import { isolate } from '../registry/subnet.ts'
import { Runner, type ProgramOf } from '../runner.ts'
import { totalLosses, type Extent } from './kills.ts'
import { brokenMoves } from './moves.ts'
import { cutOffOwners, interludes } from './owners.ts'

isolate()
const usual: Record<string, ProgramOf<Extent>> = {}
for (const count of [1, 2]) {
  usual[`moves-${count}`] = brokenMoves(count)
  for (const [name, interlude] of Object.entries(interludes))
    usual[`owners-${count}-${name}`] = program('ipv4', cutOffOwners(count, interlude))
}
const runner = new Runner<Extent>(
  { kills: totalLosses, ...usual },
  { lossCount: isDatabase(cloud) ? 100 : 20 },
  { lossCount: 3 },
)
await runner.run(runner.named.length > 0 ? runner.named : Object.keys(usual), 6)
runner.finish()
