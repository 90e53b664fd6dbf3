/** A running service moves between buckets and databases, by the manual's steps. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { until } from '../../../support/processes/waiting.ts'
import { role } from '../harness/storage/database.ts'
import { bucketName } from '../harness/storage/vendor.ts'
import type { Fleet } from '../harness/fleet.ts'
import { audit, withoutFailure } from '../harness/judge.ts'
import { move, moveCommand, run } from '../harness/operator.ts'
import type { StepsOf } from '../harness/program.ts'

/** Replaces the replicas with ones that have the new URL. No call may fail. */
async function rollOut(fleet: Fleet, what: string): Promise<string> {
  const summary = await withoutFailure(fleet, what, async () => {
    await fleet.roll()
    await fleet.working()
    await fleet.settled()
  })
  return `${summary}; ${await audit(fleet)}`
}

/** The fleet's own server is a bucket. */
export function moves(replicaCount: number): StepsOf<unknown> {
  return async (fleet, say) => {
    const bucket = fleet.variables.ENSEMBLE
    const [first, second] = [await fleet.addServer('postgres'), await fleet.addServer('postgres')]
    fleet.workloads = ['owners', 'invoices']
    await fleet.start(replicaCount)
    await fleet.working()
    for (const [name, url] of [
      ['from a bucket to a database', first.url],
      ['back to the bucket', bucket],
      ['back to the database', first.url],
      ['to another database', second.url],
    ] as const) {
      await move(fleet, url)
      say(await rollOut(fleet, `a move ${name}`))
    }
  }
}

/** The whole database is copied. Replicas on the copy wait until their URL says that it is a move. */
export function movesWithDump(replicaCount: number): StepsOf<unknown> {
  return async (fleet, say) => {
    const { postgres } = fleet.server
    const { server: next, url } = await fleet.addServer('postgres')
    fleet.workloads = ['owners', 'invoices']
    await fleet.start(replicaCount)
    await fleet.working()
    await fleet.settled()
    await postgres.run('pg_dump', '--format=custom', '--file=dump', bucketName)
    const file = join(postgres.folder, 'dump')
    await next.postgres.run('pg_restore', `--role=${role}`, `--dbname=${bucketName}`, file)

    const onward = { ENSEMBLE: url, NEW_ENSEMBLE: `${url}-next` }
    const refused = await run(fleet, `! ${moveCommand()}`, onward)
    assert.match(refused, /has not written to it since/)
    const early = fleet.shell(`node "${fleet.program}" 1000`, { ENSEMBLE: url })
    await until('the replica explains', () => early.text.includes('conclave.movedTo'), 120_000)
    await early.kill()
    const { host, pathname } = new URL(url)
    fleet.variables = { ENSEMBLE: `${url}&conclave.movedTo=${host}${pathname}` }
    say(await rollOut(fleet, 'a move to the copy'))
  }
}
