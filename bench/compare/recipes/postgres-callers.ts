/** A service that takes advisory locks of PostgreSQL, and writes a table. Each lock keeps a connection of the pool until its release. */
import { setImmediate } from 'node:timers/promises'
import { Pool } from 'pg'
import { answerRequests } from '../../../test/support/processes/ipc.ts'
import { answerCallers, pause, work, type CallersRequest, type Calls } from './callers.ts'

export type PostgresRequest =
  | CallersRequest
  | { readonly type: 'connect'; readonly address: string }

/** Three such pools fit into the default `max_connections` of 100. */
const poolSize = 32
const upsert = 'INSERT INTO map VALUES ($1, $2) ON CONFLICT (key) DO UPDATE SET value = $2'
const add = `INSERT INTO counts VALUES ($1, 1)
  ON CONFLICT (key) DO UPDATE SET count = counts.count + 1 RETURNING count`
const update = "UPDATE counts SET count = count + 1 WHERE key = 'total' RETURNING count"
const message = 'x'.repeat(100)
let calls: Calls = {}

answerRequests((request: PostgresRequest): unknown => {
  if (request.type !== 'connect') return answerCallers(request, calls)
  const pool = new Pool({ connectionString: request.address, max: poolSize, idleTimeoutMillis: 0 })
  // The server ends before this process does.
  pool.on('error', () => undefined)
  const locking =
    (take: string, fn?: () => Promise<void>) =>
    async (key: string): Promise<void> => {
      const client = await pool.connect()
      const call = (name: string): Promise<unknown> =>
        client.query({ name, text: `SELECT ${name}(hashtextextended($1, 0))`, values: [key] })
      await call(take)
      await fn?.()
      await call('pg_advisory_unlock')
      client.release()
    }
  const lock = locking('pg_advisory_lock')
  const count = (key: string): Promise<unknown> =>
    pool.query({ name: 'add', text: add, values: [key] })
  calls = {
    'lock-new': lock,
    'lock-work': locking('pg_advisory_lock', work),
    'lock-mixed': lock,
    'lock-reused': lock,
    'lock-contended': lock,
    'lock-scattered': (name) => locking('pg_advisory_lock', setImmediate)(name).then(pause),
    'try-lock': locking('pg_try_advisory_lock'),
    'map-set': (key) => pool.query({ name: 'upsert', text: upsert, values: [key, message] }),
    'map-increment': count,
    counter: count,
    'value-update': () => pool.query({ name: 'update', text: update }),
    'limit-allowed': count,
  }
  return 'ready'
})
