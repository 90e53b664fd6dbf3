/**
 * `npm run suite -- identity [names]`: which changes a service continues after, and which processes leave it untouched.
 * Needs what `registry` needs. With `CLOUD=postgres` the storage is a database, and otherwise a bucket.
 */
import { program } from '../harness/program.ts'
import { isolate } from '../harness/subnet.ts'
import { runSuite } from '../harness/runner.ts'
import { identityCases } from './cases.ts'

isolate()
const programs = Object.entries(identityCases).map(
  ([name, steps]) => [name, program(steps)] as const,
)
await runSuite(Object.fromEntries(programs), { full: {}, short: {}, laneCount: 4 })
