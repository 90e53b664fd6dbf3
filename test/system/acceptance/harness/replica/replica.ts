/**
 * The program of a fleet's processes: `replica.ts PAUSE_MS`, with the options of the README. The variable `WORKLOADS` says what it
 * does. With `CLIENT` it is no replica, and with `PASSWORD_FILE` a function gives it the database's password. It also runs on
 * earlier releases.
 */
import { readFile } from 'node:fs/promises'
import { join, type App } from 'conclave/recipes'
import { answerRequests } from '../../../../support/processes/ipc.ts'
import { ballast } from './ballast.ts'
import { cache } from './cache.ts'
import { keepCalling, reportCount, reportError } from './calls.ts'
import { invoices } from './invoices.ts'
import { locks } from './locks.ts'
import { map } from './map.ts'
import { orders } from './orders.ts'
import { owners } from './owners.ts'
import { probes } from './probes.ts'

/**
 * Each begins its calls, and may return the requests that it answers. They begin in this order: a replica counts as ready at its
 * first write of the counter, so the migration of the invoices comes before that.
 */
const workloads = {
  invoices: (app: App) => invoices(app, false),
  'durable-invoices': (app: App) => invoices(app, true),
  map,
  cache,
  ballast,
  // A replica has exactly one of these, because each raises a counter of its own.
  owners,
  locks,
  orders,
  numbers: (app: App) => keepCalling(() => reportCount(() => app.counter('numbers').add(1))),
}

export type Workload = keyof typeof workloads

type RequestsOf<Name extends Workload> = Awaited<ReturnType<(typeof workloads)[Name]>>

export type Requests = ReturnType<typeof probes> &
  RequestsOf<'invoices'> &
  RequestsOf<'map'> &
  RequestsOf<'cache'> &
  RequestsOf<'ballast'> &
  RequestsOf<'owners'> &
  RequestsOf<'orders'>

const { ENSEMBLE = '', SECRET, BACKUP, WORKLOADS = 'owners', CLIENT, PASSWORD_FILE } = process.env
const options = { dir: '.conclave', ensemble: ENSEMBLE, secret: SECRET, backup: BACKUP }
const source = {
  ...options,
  ...(CLIENT !== undefined && { replica: false }),
  ...(PASSWORD_FILE !== undefined && { databasePassword: () => readFile(PASSWORD_FILE, 'utf8') }),
}
process.on('warning', (warning) => reportError('warning', warning))
// The lock of `hold` never ends by itself, so a grace period would only delay each stop. With a `drain`, the process exits with 0.
export const app = await join(source, '/shop', {
  closeOnSignals: { graceMs: 0, drain: () => undefined },
})

/** A program that imports this one can add its own. */
export const requests: Record<string, (argument: never) => unknown> = probes(app)
for (const [name, begin] of Object.entries(workloads))
  if (WORKLOADS.split(',').includes(name)) Object.assign(requests, await begin(app))

answerRequests((request: string | readonly [name: string, argument: never]) => {
  const [name, argument] = typeof request === 'string' ? [request] : request
  return requests[name]!(argument as never)
})
