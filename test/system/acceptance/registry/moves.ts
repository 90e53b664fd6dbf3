/** A running service moves between buckets and databases, by the manual's steps. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { nowMs, until } from '../../../support/processes/waiting.ts'
import { role } from '../bucket/database.ts'
import { bucketName } from '../bucket/vendor.ts'
import { working } from './crashes.ts'
import type { Fleet } from './fleet.ts'
import { seconds } from './history.ts'
import { block, run } from './procedures.ts'
import type { StepsOf } from './program.ts'

export const moveCommand = block('docs/deployments/moving.md', 'backups move')

/** Replaces the replicas with ones that have this URL. No call may fail. */
async function rollTo(fleet: Fleet, url: string): Promise<string> {
  const [{ history }, begunMs] = [fleet, nowMs()]
  fleet.variables = { ENSEMBLE: url }
  await fleet.roll()
  await working(fleet)
  await fleet.settled()
  assert.deepEqual(history.of('failure', begunMs), [])
  return `no call fails, the longest pause is ${seconds(history.longestPauseMs(begunMs))}, and ${await fleet.audit()}`
}

/** The fleet's own server is a bucket. */
export function moves(replicaCount: number): StepsOf<unknown> {
  return async (fleet, say) => {
    const bucket = fleet.variables.ENSEMBLE
    const [first, second] = [await fleet.addServer('postgres'), await fleet.addServer('postgres')]
    fleet.invoices = 'plain'
    await fleet.start(replicaCount)
    await working(fleet)
    for (const [name, url] of [
      ['from a bucket to a database', first.url],
      ['back to the bucket', bucket],
      ['back to the database', first.url],
      ['to another database', second.url],
    ] as const) {
      await run(fleet, moveCommand, { NEW_ENSEMBLE: url })
      say(`${name}: ${await rollTo(fleet, url)}`)
    }
  }
}

/** The whole database is copied. Replicas on the copy wait until their URL says that it is a move. */
export function movesWithDump(replicaCount: number): StepsOf<unknown> {
  return async (fleet, say) => {
    const { postgres } = fleet.server
    const { server: next, url } = await fleet.addServer('postgres')
    fleet.invoices = 'plain'
    await fleet.start(replicaCount)
    await working(fleet)
    await fleet.settled()
    await postgres.run('pg_dump', '--format=custom', '--file=dump', bucketName)
    const file = join(postgres.folder, 'dump')
    await next.postgres.run('pg_restore', `--role=${role}`, `--dbname=${bucketName}`, file)

    const onward = { ENSEMBLE: url, NEW_ENSEMBLE: `${url}-next` }
    const refused = await run(fleet, `! ${moveCommand}`, onward)
    assert.match(refused, /has not written to it since/)
    const early = fleet.shell(`node "${fleet.program}" 1000`, { ENSEMBLE: url })
    await until('the replica explains', () => early.text.includes('conclave.movedTo'), 120_000)
    await early.kill()
    const { host, pathname } = new URL(url)
    say(await rollTo(fleet, `${url}&conclave.movedTo=${host}${pathname}`))
  }
}
