/** The systems of the line `backlog`. Each makes every write durable. */
import { createRequire } from 'node:module'
import { runMigrations } from 'bullmq'
import type { OpenOptions, ReplicaOptions } from 'conclave'
import { Client } from 'pg'
import { Ensemble } from '../../../test/support/processes/ensemble.ts'
import type { Launch } from '../../../test/support/processes/service-process.ts'
import { benchDirectory } from '../../harness.ts'
import { benchLaunch, startScript } from '../../processes.ts'
import { releasedLaunch, releasedName } from '../systems/last-release.ts'
import { startDurablePostgres, startPair } from '../systems/pair.ts'
import { startDurableRedis } from '../systems/redis.ts'
import type { BacklogRequest } from './backlog-worker.ts'
import type { Connection } from './bullmq-worker.ts'

export interface BacklogSystem {
  readonly about: string
  readonly workers: readonly { ask<Answer>(request: BacklogRequest): Promise<Answer> }[]
  /** Called between adding the jobs and running them. */
  readonly prepare?: () => Promise<unknown>
}

type Endings = (() => Promise<unknown>)[]
type Options = OpenOptions | ReplicaOptions

const script = 'compare/backlog/conclave-worker.ts'
const { version } = createRequire(import.meta.url)('bullmq/package.json') as { version: string }

async function startConclave(
  about: string,
  launch: Launch,
  endings: Endings,
  count: number,
): Promise<BacklogSystem> {
  const joining = (options: Options): BacklogRequest<Options> => ({
    type: 'connect',
    options,
  })
  if (count === 2) return { about, workers: await startPair(launch, joining, endings) }
  const ensemble = await Ensemble.start<BacklogRequest<Options>>({
    parent: benchDirectory(),
    launch: () => launch,
    started: (member) => member.ask(joining(member.options)),
  })
  endings.push(() => ensemble.end())
  return { about, workers: ensemble.members }
}

function startBullMq(
  options: Connection,
  endings: Endings,
  count: number,
): Promise<BacklogSystem['workers']> {
  const start = async (): Promise<BacklogSystem['workers'][number]> => {
    const worker = await startScript<BacklogRequest<Connection>>('compare/backlog/bullmq-worker.ts')
    endings.push(() => worker.kill())
    await worker.ask({ type: 'connect', options })
    return worker
  }
  return Promise.all(Array.from({ length: count }, start))
}

async function startOnRedis(endings: Endings, count: number): Promise<BacklogSystem> {
  const workers = await startBullMq(await startDurableRedis(endings), endings, count)
  return { about: `BullMQ ${version} on one Redis with appendfsync always`, workers }
}

async function startOnPostgres(endings: Endings, count: number): Promise<BacklogSystem> {
  const server = await startDurablePostgres(endings)
  const client = new Client(server.address)
  await client.connect()
  endings.push(() => client.end())
  await runMigrations(client)
  return {
    about: `BullMQ ${version} on one PostgreSQL with fsync`,
    workers: await startBullMq(server.address, endings, count),
    // Autovacuum has not seen the new rows yet, and the planner would take the tables for empty.
    prepare: () => client.query('VACUUM ANALYZE'),
  }
}

/** By the name of the column. Each starts `count` workers, adds what must be ended to `endings`, and can throw `MissingProgram`. */
export const backlogSystems: Readonly<
  Record<string, (endings: Endings, count: number) => Promise<BacklogSystem>>
> = {
  Conclave: async (endings, count) =>
    startConclave(
      `Conclave on Node.js ${process.versions.node}`,
      await benchLaunch(script),
      endings,
      count,
    ),
  [releasedName]: async (endings, count) =>
    startConclave(`Conclave ${releasedName}`, await releasedLaunch(script), endings, count),
  'BullMQ, Redis': startOnRedis,
  'BullMQ, PG': startOnPostgres,
}
