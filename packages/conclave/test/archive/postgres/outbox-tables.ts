/** An outbox table in a new database, and transactions of `pg` on it. */
import { randomBytes } from 'node:crypto'
import type { OutboxRow, SqlTransaction } from '@conclave/recipes'
import { Client } from 'pg'
import { onTestFinished } from 'vitest'
import type { PostgresServer } from '../../../../../test/support/postgres/postgres-server.ts'
import { outboxDatabaseOf } from '../../../src/archive/postgres/outbox/outbox-database.ts'
import { archiveOption } from '../../../src/archive/url/archive-options.ts'
import type { PostgresTable } from '../../../src/archive/url/postgres-options.ts'
import { newOwner, urlOf } from './databases.ts'

export const { signal } = new AbortController()

export async function outboxAt(url: string, appPath = '/shop') {
  const objects = archiveOption(url)!.place as PostgresTable
  const database = outboxDatabaseOf({ ...objects, fingerprints: [] }, appPath)
  const outbox = await database.open()
  onTestFinished(() => outbox.close())
  const mark = (tx: SqlTransaction) => database.mark(tx, randomBytes(16).toHex())
  const insert = async (tx: SqlTransaction, rows = [rowOf('a')], queue = 'q') =>
    (await mark(tx)).insert(queue, rows, signal)
  const ids = async () => (await outbox.take([], 'q', [], signal)).map(({ id }) => id)
  return { outbox, mark, insert, ids }
}

/** Returns an outbox in a new database, which has the table and its trigger. */
export async function newOutbox(server: PostgresServer) {
  const name = await newOwner(server)
  const url = urlOf(server, name)
  const opened = await outboxAt(url)
  await opened.outbox.upgrade(signal)
  return { name, url, ...opened }
}

export async function begin(connectionString: string, mode = ''): Promise<Client> {
  const client = new Client({ connectionString }).on('error', () => undefined)
  onTestFinished(() => client.end())
  await client.connect()
  await client.query(`BEGIN ${mode}`)
  return client
}

export function rowOf(id: string, data: Uint8Array = Buffer.from(id), options = '{}'): OutboxRow {
  return { token: randomBytes(16).toHex(), id, options: Buffer.from(options), data }
}

/** Returns the SQL that an error advises. */
export function adviceIn(error: unknown): string {
  return /`(.*)`/.exec(String(error))![1]!
}
