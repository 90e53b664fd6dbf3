/** The SQL of the tunnel's mailboxes. */
import { maxTableBytes } from '@conclave/net'
import { realClock } from '@conclave/runtime'
import { Client } from 'pg'
import { afterAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { startPgBouncer } from '../../../../../test/support/postgres/pgbouncer.ts'
import { startPostgres } from '../../../../../test/support/postgres/postgres-server.ts'
import { vacuumBytes } from '../../../src/archive/postgres/mail/mail-upkeep.ts'
import { PostgresMailbox } from '../../../src/archive/postgres/mail/postgres-mailbox.ts'
import { PostgresObjectStore } from '../../../src/archive/postgres/postgres-object-store.ts'
import { archiveOption } from '../../../src/archive/url/archive-options.ts'
import type { PostgresTable } from '../../../src/archive/url/postgres-options.ts'
import { newOwner, objectStoreAt, urlOf } from './databases.ts'

const server = await startPostgres({ settings: { autovacuum: 'off' } })
afterAll(() => server.close())
const pooler = await startPgBouncer(server)
afterAll(() => pooler.close())
const mib = 1024 * 1024
let schemaCount = 0

function mailboxAt(url: string, name: string, onRing = (): void => undefined): PostgresMailbox {
  const objects = new PostgresObjectStore(archiveOption(url)!.place as PostgresTable)
  const mailbox = new PostgresMailbox(objects.mailboxParts, name, onRing)
  onTestFinished(() => {
    mailbox.close()
    objects.close()
  })
  return mailbox
}

/** Returns a mailbox beside a new table of objects. */
async function newMailbox(url: string): Promise<PostgresMailbox> {
  await objectStoreAt(url).put('head', Buffer.from('head'))
  return mailboxAt(url, 'a')
}

async function newSchema(address = server.address) {
  const schema = `mail${(schemaCount += 1)}`
  const url = `${address}?conclave.table=${schema}.objects`
  return {
    url,
    schema,
    table: `${schema}_objects_mail.objects_mail`,
    mailbox: await newMailbox(url),
  }
}

async function begin(statement: string): Promise<Client> {
  const client = new Client({ connectionString: server.address }).on('error', () => undefined)
  onTestFinished(() => client.end())
  await client.connect()
  await client.query(`BEGIN ISOLATION LEVEL REPEATABLE READ; ${statement}`)
  return client
}

const send = (mailbox: PostgresMailbox, letter: string | Buffer, to = 'a'): Promise<void> =>
  mailbox.send(new Map([[to, Buffer.from(letter)]]), false)
const take = async (mailbox: PostgresMailbox, isDormant = false): Promise<string[]> =>
  (await mailbox.take(isDormant)).map(String)

/** Sends letters to itself, and reads them. */
async function churn(mailbox: PostgresMailbox, bytes: number): Promise<void> {
  for (let count = 0; count < bytes / mib; count += 1) {
    await send(mailbox, Buffer.alloc(mib))
    expect(await mailbox.take(false)).toHaveLength(1)
  }
}

/** Returns a function that lets time pass for the mailboxes. */
function skippingTime(): (ms: number) => void {
  const nowMs = realClock.nowMs.bind(realClock)
  let skippedMs = 0
  const spy = vi.spyOn(realClock, 'nowMs').mockImplementation(() => nowMs() + skippedMs)
  onTestFinished(() => spy.mockRestore())
  return (ms) => void (skippedMs += ms)
}

describe.each([
  ['directly', server, true],
  ['through PgBouncer', pooler, false],
])('%s', (_, { address }, hasBell) => {
  test('letters arrive once and in order, and only at their recipient in their service', async () => {
    const { url, mailbox } = await newSchema(address)
    const onRing = vi.fn<() => void>()
    const reader = mailboxAt(url, 'b', onRing)
    expect(await take(reader), 'before the first letter').toEqual([])
    await mailbox.send(new Map(['b', 'c'].map((to) => [to, Buffer.from(`for ${to}`)])), true)
    await send(mailbox, 'second', 'b')

    expect([await take(reader), await take(reader)]).toEqual([['for b', 'second'], []])
    expect(await take(mailboxAt(`${url}&conclave.prefix=other`, 'b'))).toEqual([])
    await send(mailbox, 'third', 'b')
    await expect.poll(() => onRing.mock.calls.length).toBe(hasBell ? 3 : 0)
    expect(reader.hasBell).toBe(hasBell)
  })

  test('new letters use the space of old ones, and unread letters stay', async () => {
    const { url, table, mailbox } = await newSchema(address)
    await send(mailbox, 'unread', 'b')
    const vacuumed = `SELECT FROM pg_stat_all_tables WHERE vacuum_count > 0
      AND relid = (SELECT reltoastrelid FROM pg_class WHERE oid = '${table}'::regclass)`

    // Each letter counts twice here: as sent, and as taken.
    await churn(mailbox, vacuumBytes / 2 + 4 * mib)
    await expect.poll(() => server.query(vacuumed)).toHaveLength(1)
    const { tableBytes } = mailbox
    await churn(mailbox, 8 * mib)

    expect(mailbox.tableBytes).toBeLessThan(tableBytes + 4 * mib)
    expect(await take(mailboxAt(url, 'b'))).toEqual(['unread'])
  })
})

test('a letter that commits after a later one is not missed', async () => {
  const { table, mailbox } = await newSchema()
  await send(mailbox, 'first')
  const slow = await begin(
    `INSERT INTO ${table} (recipient, bytes) SELECT recipient, 'slow' FROM ${table}`,
  )
  await send(mailbox, 'quick')

  expect(await take(mailbox)).toEqual(['first', 'quick'])
  await slow.query('COMMIT')
  expect([await take(mailbox), await take(mailbox)]).toEqual([['slow'], []])
})

test('a full table shrinks once the transaction that has kept its rows has ended', async () => {
  const { all } = maxTableBytes
  Object.assign(maxTableBytes, { all: 16 * mib })
  onTestFinished(() => void Object.assign(maxTableBytes, { all }))
  const skip = skippingTime()
  const { table, mailbox } = await newSchema()
  await send(mailbox, 'first', 'b')
  const dump = await begin(`SELECT count(*) FROM ${table}`)
  await churn(mailbox, 24 * mib)
  const measure = async (): Promise<number> => {
    skip(5_000)
    await mailbox.take(true)
    return mailbox.tableBytes
  }
  expect(await measure()).toBeGreaterThan(24 * mib)

  await dump.query('COMMIT')

  await expect.poll(measure).toBeLessThan(16 * mib)
})

test('beside a dump, no call reads the dead rows of a mailbox', async () => {
  const skip = skippingTime()
  const { url, table, mailbox } = await newSchema()
  await send(mailbox, 'first')
  await take(mailbox)
  await begin(`SELECT count(*) FROM ${table}`)
  await server.query(`INSERT INTO ${table} SELECT recipient, -n, now(), repeat('x', 1000)::bytea
    FROM ${table}, generate_series(10000, 110000) AS n; DELETE FROM ${table}; ANALYZE ${table}`)
  const blockCount = async (): Promise<number> => {
    // A backend reports its counts when it ends.
    await server.query(
      "SELECT pg_terminate_backend(pid, 5000) FROM pg_stat_activity WHERE application_name = 'conclave' OR query LIKE 'INSERT%'",
    )
    const [row] = await server.query(
      `SELECT heap_blks_read + heap_blks_hit + idx_blks_read + idx_blks_hit AS count FROM pg_statio_all_tables WHERE relid = '${table}'::regclass`,
    )
    return Number(row!['count'])
  }
  const before = await blockCount()

  const restarted = mailboxAt(url, 'a')
  for (let count = 0; count < 10; count += 1) {
    if (count === 5) skip(60_000)
    await send(restarted, 'next')
    expect(await take(restarted)).toEqual(['next'])
  }

  // The table has 14,000 pages, and a sweep reads 2,048.
  expect((await blockCount()) - before).toBeLessThan(2_500)
})

test('letters that nobody reads are deleted after a minute, in every part of the table', async () => {
  const skip = skippingTime()
  const { table, mailbox } = await newSchema()
  await send(mailbox, 'first')
  await take(mailbox)
  await server.query(`INSERT INTO ${table} SELECT 'gone', n, now() - interval '61 s', repeat('x', 1000)::bytea
    FROM generate_series(1, 20000) AS n`)
  await send(mailbox, 'recent', 'b')

  for (let count = 0; count < 2; count += 1) {
    skip(60_000)
    await churn(mailbox, 1)
  }

  const left = await server.query(`SELECT bytes FROM ${table} WHERE recipient NOT LIKE '%a'`)
  expect(left).toEqual([{ bytes: Buffer.from('recent') }])
})

test('a table that 0.13.0 creates beside the objects is used from then on', async () => {
  const { schema, table, mailbox } = await newSchema()
  await send(mailbox, 'first')

  await server.query(`CREATE TABLE ${schema}.objects_mail (LIKE ${table} INCLUDING ALL);
    INSERT INTO ${schema}.objects_mail (recipient, bytes) SELECT recipient, 'old' FROM ${table}`)

  expect([await take(mailbox), await take(mailbox)]).toEqual([['first'], ['old']])
  await send(mailbox, 'answer', 'b')
  expect(await server.query(`SELECT FROM ${schema}.objects_mail`)).toHaveLength(2)
})

test('a role that may not create a schema has its table beside the objects', async () => {
  const [name, guest] = [await newOwner(server), await newOwner(server)]
  await server.query(`CREATE SCHEMA conclave AUTHORIZATION ${guest}`, name)
  const mailbox = await newMailbox(urlOf(server, guest, name))

  await take(mailbox, true)

  expect(await server.query('SELECT FROM conclave.objects_mail', name)).toEqual([])
})

test('while a second connection is refused, the open one carries the letters', async () => {
  const skip = skippingTime()
  const name = await newOwner(server)
  const mailbox = await newMailbox(urlOf(server, name))
  await take(mailbox, true)
  await server.query(`ALTER ROLE ${name} NOLOGIN`)

  await send(mailbox, 'a')
  expect([await take(mailbox), mailbox.hasBell]).toEqual([['a'], false])

  await server.query(`ALTER ROLE ${name} LOGIN`)
  skip(10_000)
  await expect.poll(() => take(mailbox).then(() => mailbox.hasBell)).toBe(true)
})

test('a dropped table is created again, but only for a letter', async () => {
  const { table, mailbox } = await newSchema()
  await send(mailbox, 'first')
  await take(mailbox)
  await server.query(`DROP TABLE ${table}`)

  await expect(take(mailbox)).rejects.toThrow('does not exist')
  await take(mailbox, true)
  expect(await server.query(`SELECT to_regclass('${table}') AS found`)).toEqual([{ found: null }])
  await send(mailbox, 'next')

  expect(await take(mailbox)).toEqual(['next'])
})

test("a table that an operator's command has created serves the replicas", async () => {
  const name = await newOwner(server)
  const replica = await newMailbox(urlOf(server, name))

  await send(mailboxAt(urlOf(server, 'postgres', name), 'b'), 'hello')

  expect(await take(replica, true)).toEqual(['hello'])
})

test('a role that may read the objects can still dump the database', async () => {
  const [name, reader] = [await newOwner(server), await newOwner(server)]
  const mailbox = await newMailbox(urlOf(server, name))
  const rights = `GRANT USAGE ON SCHEMA conclave TO ${reader};
    GRANT SELECT ON ALL TABLES IN SCHEMA conclave TO ${reader}`
  await server.query(rights, name)

  await send(mailbox, 'a')

  expect(await server.run('pg_dump', '-U', reader, name)).toMatch(
    'COPY conclave_objects_mail.objects_mail',
  )
})

test('a role without rights gets statements that give it them', async () => {
  const [name, reader] = [await newOwner(server), await newOwner(server)]
  await newMailbox(urlOf(server, name))
  await server.query(`GRANT USAGE ON SCHEMA conclave TO ${reader}`, name)
  const mailbox = mailboxAt(urlOf(server, reader, name), 'a')
  const follow = async (call: Promise<unknown>): Promise<unknown> =>
    server.query(/`(.*)`/.exec(await call.then(String, String))![1]!, name)

  const backends = () =>
    server.query(`SELECT pid FROM pg_stat_activity WHERE usename = '${reader}'`)
  await take(mailbox)
  const before = await backends()

  await expect(send(mailbox, 'a')).rejects.toThrow(
    'may not create the table conclave_objects_mail.objects_mail',
  )
  await take(mailbox)
  expect(await backends(), 'the connection stays').toEqual(before)
  await follow(send(mailbox, 'a'))
  await send(mailbox, 'b')
  await server.query(`REVOKE USAGE ON SCHEMA conclave_objects_mail FROM ${reader}`, name)
  await expect(take(mailbox)).rejects.toThrow('access is denied')
  await follow(take(mailbox))

  expect(await take(mailbox)).toEqual(['b'])
})

test('a read-only database is named as the cause', async () => {
  const name = await newOwner(server)
  await send(await newMailbox(urlOf(server, name)), 'a')
  await server.query(`ALTER DATABASE ${name} SET default_transaction_read_only = on`)

  await expect(send(mailboxAt(urlOf(server, name), 'b'), 'b')).rejects.toThrow('read-only')
})

test('a full disk is named as the cause', async () => {
  const { table, mailbox } = await newSchema()
  await send(mailbox, 'a')
  await server.query(`CREATE FUNCTION full_disk() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE disk_full; END $$;
    CREATE TRIGGER full_disk BEFORE INSERT ON ${table} EXECUTE FUNCTION full_disk()`)

  await expect(send(mailbox, 'b')).rejects.toThrow("the server's disk is full")
})

test('a call ends at its time limit while the table is locked', async () => {
  const { table, mailbox } = await newSchema()
  await send(mailbox, 'a')
  const lock = await begin(`LOCK TABLE ${table}`)

  await expect(take(mailbox)).rejects.toThrow('has not answered within 3 s')
  await lock.query('COMMIT')
  expect(await take(mailbox)).toEqual(['a'])
})

test('without UNLOGGED, the table is logged, unless a publication would include it', async () => {
  const name = await newOwner(server)
  const mailbox = await newMailbox(urlOf(server, name))
  await server.query(
    `CREATE FUNCTION refuse() RETURNS event_trigger LANGUAGE plpgsql AS $$ BEGIN
      IF EXISTS (SELECT FROM pg_class WHERE relpersistence = 'u') THEN RAISE feature_not_supported; END IF; END $$;
    CREATE EVENT TRIGGER refuse ON ddl_command_end EXECUTE FUNCTION refuse();
    CREATE PUBLICATION everything FOR ALL TABLES`,
    name,
  )
  await expect(send(mailbox, 'a')).rejects.toThrow('the publication everything would include it')

  await server.query('DROP PUBLICATION everything', name)
  await send(mailboxAt(urlOf(server, name), 'b'), 'b')

  expect(await take(mailbox)).toEqual(['b'])
})
