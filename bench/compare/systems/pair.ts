/** The setup of the README: two replicas with a secret, on a PostgreSQL that syncs its disk. */
import { existsSync } from 'node:fs'
import type { ReplicaOptions } from 'conclave'
import {
  startPostgres,
  type PostgresServer,
} from '../../../test/support/postgres/postgres-server.ts'
import { Ensemble, type Member } from '../../../test/support/processes/ensemble.ts'
import type { Launch } from '../../../test/support/processes/service-process.ts'
import { benchDirectory } from '../../harness.ts'
import { MissingProgram } from './system.ts'

type Endings = (() => Promise<unknown>)[]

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
  const pair = await Ensemble.create<Request>({
    count: 2,
    parent: benchDirectory(),
    launch: () => launch,
    started({ dir, address, process }) {
      const ensemble = `${database.address}?conclave.address=${address.host}:${address.port}`
      return process.ask(joining({ dir, ensemble, secret: 'a1'.repeat(32) }))
    },
  })
  endings.push(() => pair.end())
  for (const replica of pair.members) await replica.start()
  return pair.members
}
