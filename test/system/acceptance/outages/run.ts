/**
 * `npm run suite -- outages [--short] [--lanes N] [names]`: a web service with default options suffers each trouble of the table in
 * docs/production/outages.md, with one and with two replicas. A name such as `down-2` or `bucket-down-2` chooses one. The short form
 * allows for a busy machine. Needs root, nftables, PostgreSQL, PgBouncer and `minio`.
 */
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { bundled } from '../../../support/processes/one-file.ts'
import { isolate } from '../harness/subnet.ts'
import { runSuite, type ProgramOf } from '../harness/runner.ts'
import { troubles } from './troubles.ts'

type Pace = 'strict' | 'busy'

function trial(trouble: string, count: number): ProgramOf<Pace> {
  return async (pace, say) => {
    const program = await bundled('test/system/acceptance/outages/trial.ts')
    const args = [
      '--enable-source-maps',
      '--expose-gc',
      '--no-warnings',
      program,
      trouble,
      String(count),
      pace,
    ]
    const running = promisify(execFile)(process.execPath, args, { timeout: 300_000 })
    running.child.stdout?.on('data', (lines: string) => lines.trimEnd().split('\n').forEach(say))
    await running
  }
}

isolate()
const programs = Object.fromEntries(
  Object.keys(troubles).flatMap((name) =>
    [1, 2].map((count) => [`${name}-${count}`, trial(name, count)]),
  ),
)
await runSuite<Pace>(programs, { full: 'strict', short: 'busy', laneCount: 3 })
