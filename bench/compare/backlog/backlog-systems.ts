/** The systems of the line `backlog`. Each has three worker processes, and makes every write durable. */
import { existsSync } from 'node:fs'
import { createRequire } from 'node:module'
import { runMigrations } from 'bullmq'
import type { OpenOptions } from 'conclave'
import { Client } from 'pg'
import { Ensemble } from '../../../test/support/processes/ensemble.ts'
import type { Launch } from '../../../test/support/processes/service-process.ts'
import { startPostgres } from '../../../test/support/postgres/postgres-server.ts'
import { benchDirectory } from '../../harness.ts'
import { benchLaunch, startScript } from '../../processes.ts'
import { releasedLaunch, releasedName } from '../systems/last-release.ts'
import { startDurableRedis } from '../systems/redis.ts'
import { MissingProgram } from '../systems/system.ts'
import type { BacklogRequest } from './backlog-worker.ts'
import type { Connection } from './bullmq-worker.ts'

export interface BacklogSystem {
  readonly about: string
  readonly workers: readonly { ask<Answer>(request: BacklogRequest): Promise<Answer> }[]
  /** Called between adding the jobs and running them. */
  readonly prepare?: () => Promise<unknown>
}

type Endings = (() => Promise<unknown>)[]

const script = 'compare/backlog/conclave-worker.ts'
const { version } = createRequire(import.meta.url)('bullmq/package.json') as { version: string }

async function startConclave(
  about: string,
  launch: Launch,
  endings: Endings,
): Promise<BacklogSystem> {
  const ensemble = await Ensemble.start<BacklogRequest<OpenOptions>>({
    parent: benchDirectory(),
    launch: () => launch,
    started: (member) => member.ask({ type: 'connect', options: member.options }),
  })
  endings.push(() => ensemble.end())
  return { about, workers: ensemble.members }
}

function startBullMq(options: Connection, endings: Endings): Promise<BacklogSystem['workers']> {
  const start = async (): Promise<BacklogSystem['workers'][number]> => {
    const worker = await startScript<BacklogRequest<Connection>>('compare/backlog/bullmq-worker.ts')
    endings.push(() => worker.kill())
    await worker.ask({ type: 'connect', options })
    return worker
  }
  return Promise.all(Array.from({ length: 3 }, start))
}

async function startOnRedis(endings: Endings): Promise<BacklogSystem> {
  const workers = await startBullMq(await startDurableRedis(endings), endings)
  return { about: `BullMQ ${version} on one Redis with appendfsync always`, workers }
}

async function startOnPostgres(endings: Endings): Promise<BacklogSystem> {
  if (!existsSync('/usr/lib/postgresql'))
    throw new MissingProgram("install Debian's package postgresql")
  const server = await startPostgres({ isDurable: true })
  endings.push(() => server.close())
  const client = new Client(server.address)
  await client.connect()
  endings.push(() => client.end())
  await runMigrations(client)
  return {
    about: `BullMQ ${version} on one PostgreSQL with fsync`,
    workers: await startBullMq(server.address, endings),
    // Autovacuum has not seen the new rows yet, and the planner would take the tables for empty.
    prepare: () => client.query('VACUUM ANALYZE'),
  }
}

/** By the name of the column. Each adds what must be ended to `endings`, and can throw `MissingProgram`. */
export const backlogSystems: Readonly<
  Record<string, (endings: Endings) => Promise<BacklogSystem>>
> = {
  Conclave: async (endings) =>
    startConclave(
      `Conclave on Node.js ${process.versions.node}`,
      await benchLaunch(script),
      endings,
    ),
  [releasedName]: async (endings) =>
    startConclave(`Conclave ${releasedName}`, await releasedLaunch(script), endings),
  'BullMQ, Redis': startOnRedis,
  'BullMQ, PG': startOnPostgres,
}
