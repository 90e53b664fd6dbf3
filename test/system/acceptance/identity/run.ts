/**
 * `npm run suite -- identity [names]`: which changes a service continues after, and which processes leave it untouched.
 * Needs what `registry` needs. With `CLOUD=postgres` the storage is a database, and otherwise a bucket.
 */
import { program } from '../registry/program.ts'
import { isolate } from '../registry/subnet.ts'
import { Runner } from '../runner.ts'
import { identityCases } from './cases.ts'

isolate()
const programs = Object.entries(identityCases).map(
  ([name, steps]) => [name, program('ipv4', steps)] as const,
)
const runner = new Runner(Object.fromEntries(programs), {}, {})
await runner.run(runner.named.length > 0 ? runner.named : Object.keys(identityCases), 4)
runner.finish()
