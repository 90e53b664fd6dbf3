/** The SQL of the outbox, with transactions of `pg`. `npm run suite -- libraries` has the other libraries. */
import { randomBytes } from 'node:crypto'
import type { OutboxRow, SqlTransaction } from '@conclave/recipes'
import { Client, Pool } from 'pg'
import { afterAll, expect, onTestFinished, test } from 'vitest'
import { startPgBouncer } from '../../../../../test/support/postgres/pgbouncer.ts'
import { startPostgres } from '../../../../../test/support/postgres/postgres-server.ts'
import { PostgresOutbox } from '../../../src/archive/postgres/outbox/postgres-outbox.ts'
import { archiveOption } from '../../../src/archive/url/archive-options.ts'
import type { PostgresTable } from '../../../src/archive/url/postgres-options.ts'
import { newOwner, urlOf } from './databases.ts'

const server = await startPostgres()
afterAll(() => server.close())
const { signal } = new AbortController()

function outboxAt(url: string, appPath = '/shop'): PostgresOutbox {
  const outbox = new PostgresOutbox(archiveOption(url)!.place as PostgresTable, appPath)
  onTestFinished(() => outbox.close())
  return outbox
}

async function begin(connectionString: string): Promise<Client> {
  const client = new Client({ connectionString }).on('error', () => undefined)
  onTestFinished(() => client.end())
  await client.connect()
  await client.query('BEGIN')
  return client
}

function rowOf(id: string, data: Uint8Array = Buffer.from(id)): OutboxRow {
  return { token: randomBytes(16).toHex(), id, options: Buffer.from('{}'), data }
}

/** Returns an outbox in a new database, which has the table. */
async function newOutbox() {
  const name = await newOwner(server)
  const url = urlOf(server, name)
  const outbox = outboxAt(url)
  const { origin } = await outbox.survey(signal)
  const insert = (tx: SqlTransaction, rows = [rowOf('a')], queue = 'q') =>
    outbox.insert({ tx, queue, rows, origin }, signal)
  const ids = async () => (await outbox.take('q', [], signal)).map(({ id }) => id)
  return { name, url, outbox, origin, insert, ids }
}

/** The ways to pass a client: as it is, and in a function that drops the result. */
const forms: [string, (client: Client | Pool) => SqlTransaction][] = [
  ['a client', (client) => client],
  ['a function without a result', (client) => (sql) => client.query(sql).then(() => undefined)],
]

test('rows appear at their commit, in their order, and no text of theirs becomes SQL', async () => {
  const { url, outbox, insert } = await newOutbox()
  const text = "'); DROP TABLE conclave.outbox; -- \\' $1 ? :a \0 ✓ 😀"
  const rows = [
    rowOf(
      text,
      Uint8Array.from({ length: 256 }, (_, at) => at),
    ),
    rowOf('b'),
  ]
  const client = await begin(url)
  await client.query('SET standard_conforming_strings = off')
  const statements: string[] = []
  await insert((sql) => (statements.push(sql), client.query(sql)), rows, text)
  expect(statements).toEqual([expect.not.stringMatching(/DROP|[\\$?]/)])
  expect((await outbox.survey(signal)).queues).toEqual([])

  await client.query('COMMIT')
  expect((await outbox.survey(signal)).queues).toEqual([text])
  const expected = rows.map((row) => ({ ...row, data: Buffer.from(row.data) }))
  expect(await outbox.take(text, [], signal)).toEqual(expected)
  expect(await outbox.has(text, text, signal)).toBe(true)
  expect(await outbox.take(text, [rows[0]!.token], signal)).toEqual(expected.slice(1))
  expect(await outbox.has(text, text, signal)).toBe(false)
})

test('a long list takes several statements, and a move is limited in rows and in bytes', async () => {
  const { url, outbox, insert, ids } = await newOutbox()
  const client = await begin(url)
  const small = Array.from({ length: 300 }, (_, at) => rowOf(String(at)))
  const large = Array.from({ length: 12 }, (_, at) => rowOf(String(at), randomBytes(200_000)))
  await insert(client, small)
  await insert(client, large, 'large')
  await client.query('COMMIT')
  expect(await ids()).toEqual(small.slice(0, 256).map(({ id }) => id))
  const moves: string[][] = []
  for (let taken: OutboxRow[] = []; moves.length === 0 || taken.length > 0;) {
    const moved = taken.map(({ token }) => token)
    taken = await outbox.take('large', moved, signal)
    moves.push(taken.map(({ id }) => id))
  }
  expect(moves.join(' ')).toBe('0,1 2,3 4,5 6,7 8,9 10,11 ')
})

test('services and apps in one database see only their own rows', async () => {
  const { url, outbox, insert, ids } = await newOutbox()
  const client = await begin(url)
  await insert(client)
  await insert(client, [rowOf('b')], 'r')
  await client.query('COMMIT')
  for (const other of [
    outboxAt(url, '/other'),
    outboxAt(`${url}?conclave.prefix=other`),
    outboxAt(`${url}?conclave.table=conclave.outbox`),
  ]) {
    expect((await other.survey(signal)).queues).toEqual([])
    expect(await other.take('q', [], signal)).toEqual([])
    await other.clear('q', signal)
  }
  expect([await ids(), (await outbox.survey(signal)).queues]).toEqual([['a'], ['q', 'r']])
  await outbox.clear('q', signal)
  expect((await outbox.survey(signal)).queues).toEqual(['r'])
})

test.each(forms)('%s is refused outside of a transaction, and in a copy', async (_, txOf) => {
  const { name, url, insert, ids } = await newOutbox()
  const pool = new Pool({ connectionString: url })
  onTestFinished(() => pool.end())
  await expect(insert(txOf(pool))).rejects.toThrow('option tx is not in a transaction')
  const client = await begin(url)
  await client.query('COMMIT')
  await expect(insert(txOf(client))).rejects.toThrow('option tx is not in a transaction')
  expect(await ids()).toEqual([])

  const copy = await newOwner(server)
  const elsewhere = async () => insert(txOf(await begin(urlOf(server, 'postgres', copy))))
  await expect(elsewhere()).rejects.toThrow('without the table conclave.outbox')
  await server.run('pg_dump', '-f', 'dump.sql', name)
  await server.run('psql', '-f', 'dump.sql', copy)
  await expect(elsewhere()).rejects.toThrow('on another database than ENSEMBLE')
})

test.each(forms)('%s survives an origin from before a restart', async (_, txOf) => {
  const { url, origin, insert, ids } = await newOutbox()
  await server.stop()
  await server.start()
  const client = await begin(url)
  expect(await insert(txOf(client))).not.toBe(origin)
  await client.query('COMMIT')
  expect(await ids()).toEqual(['a'])
})

test.each(forms)('%s works behind PgBouncer', async (_, txOf) => {
  const name = await newOwner(server)
  const pooler = await startPgBouncer(server, [name])
  onTestFinished(() => pooler.close())
  const outbox = outboxAt(urlOf(pooler, name))
  const { origin } = await outbox.survey(signal)
  const [client, rows] = [await begin(urlOf(pooler, name)), [rowOf('a')]]
  await outbox.insert({ tx: txOf(client), queue: 'q', rows, origin }, signal)
  await client.query('COMMIT')
  expect(await outbox.take('q', [], signal)).toEqual(rows)
})

test('nothing is sent after an abort, or through what cannot run SQL', async () => {
  const { outbox, origin, insert } = await newOutbox()
  const stopping = new AbortController()
  let count = 0
  const tx = (): void => stopping.abort((count += 1))
  const insertion = { tx, queue: 'q', rows: [rowOf('a')], origin }
  await expect(outbox.insert(insertion, stopping.signal)).rejects.toBe(1)
  expect(count).toBe(1)
  for (const given of [null, {}, 'BEGIN', Promise.resolve()])
    await expect(insert(given as never)).rejects.toThrow('expected a transaction of pg')
})

test('other roles are told which privileges they need, and those suffice', async () => {
  const { name, insert } = await newOutbox()
  const [producer, mover] = [await newOwner(server), await newOwner(server)]
  const grantsIn = (error: unknown): string => /`(.*)`/.exec(String(error))![1]!
  const add = async (): Promise<string> => {
    const client = await begin(urlOf(server, producer, name))
    await insert(client)
    return (await client.query('COMMIT')).command
  }
  await server.query((await add().catch(grantsIn)).replaceAll('role', producer), name)
  expect(await add()).toBe('COMMIT')

  const outbox = outboxAt(urlOf(server, mover, name))
  await server.query(await outbox.take('q', [], signal).then(String, grantsIn), name)
  const [row] = await outbox.take('q', [], signal)
  expect(await outbox.take('q', [row!.token], signal)).toEqual([])
})

test('the table is created again after a drop, but not beside a publication of all tables', async () => {
  const { name, outbox } = await newOutbox()
  await server.query('DROP SCHEMA conclave CASCADE', name)
  await Promise.all([outbox, outboxAt(urlOf(server, name))].map((one) => one.survey(signal)))
  await server.query('DROP TABLE conclave.outbox; CREATE PUBLICATION reports FOR ALL TABLES', name)
  const refusal = await outbox.survey(signal).then(String, String)
  expect(refusal).toContain('the publication reports')

  await server.query(`SET ROLE ${name}; ${/`(.*)`/.exec(refusal)![1]!}`, name)
  expect(await outbox.take('q', ['a'], signal)).toEqual([])
})
