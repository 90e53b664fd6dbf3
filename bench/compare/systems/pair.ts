/** The setup of the README: two replicas with a secret, on a PostgreSQL that syncs its disk. */
import { existsSync } from 'node:fs'
import type { ReplicaOptions } from 'conclave'
import { startPgBouncer } from '../../../test/support/postgres/pgbouncer.ts'
import {
  startPostgres,
  type PostgresServer,
} from '../../../test/support/postgres/postgres-server.ts'
import { Ensemble, type Member } from '../../../test/support/processes/ensemble.ts'
import type { Launch } from '../../../test/support/processes/service-process.ts'
import { benchDirectory } from '../../harness.ts'
import { MissingProgram } from './system.ts'

type Endings = (() => Promise<unknown>)[]

/** How the replicas reach each other: over TCP, through the database, or through that behind a pooler. */
export const routes = ['direct', 'tunnel', 'PgBouncer'] as const
export type Route = (typeof routes)[number]

export interface Place {
  readonly database: PostgresServer
  readonly route: Route
}

/** Adds what must be ended to `endings`. Throws `MissingProgram`. */
export async function startDurablePostgres(endings: Endings): Promise<PostgresServer> {
  if (!existsSync('/usr/lib/postgresql'))
    throw new MissingProgram("install Debian's package postgresql")
  const server = await startPostgres({ isDurable: true })
  endings.push(() => server.close())
  return server
}

/** Returns both replicas, with the leader first. Each start of a process sends it the request of `joining`. */
export async function startPair<Request>(
  launch: Launch,
  joining: (options: ReplicaOptions) => Request,
  endings: Endings,
): Promise<readonly Member<Request>[]> {
  const database = await startDurablePostgres(endings)
  return startPairOn({ database, route: 'direct' }, launch, joining, endings)
}

/** The same on a running database. */
export async function startPairOn<Request>(
  { database, route }: Place,
  launch: Launch,
  joining: (options: ReplicaOptions) => Request,
  endings: Endings,
): Promise<readonly Member<Request>[]> {
  const pooler = route === 'PgBouncer' ? await startPgBouncer(database) : undefined
  if (pooler !== undefined) endings.push(() => pooler.close())
  const pair = await Ensemble.create<Request>({
    count: 2,
    parent: benchDirectory(),
    launch: () => launch,
    started({ dir, address, clientPort: closedPort, process }) {
      const url = `${(pooler ?? database).address}?conclave.address=${address.host}`
      const network =
        route === 'direct'
          ? { ensemble: `${url}:${address.port}` }
          : {
              ensemble: `${url}:${closedPort}&conclave.site=bench`,
              listen: { host: address.host, port: address.port },
            }
      return process.ask(joining({ dir, ...network, secret: 'a1'.repeat(32) }))
    },
  })
  endings.push(() => pair.end())
  for (const replica of pair.members) await replica.start()
  return pair.members
}
