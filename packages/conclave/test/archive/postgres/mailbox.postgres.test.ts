/** The SQL of the tunnel's mailboxes. */
import { Client } from 'pg'
import { afterAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { startPgBouncer } from '../../../../../test/support/postgres/pgbouncer.ts'
import { startPostgres } from '../../../../../test/support/postgres/postgres-server.ts'
import { compactedBytes } from '../../../src/archive/postgres/mail/mail-statements.ts'
import { PostgresMailbox } from '../../../src/archive/postgres/mail/postgres-mailbox.ts'
import { PostgresObjectStore } from '../../../src/archive/postgres/postgres-object-store.ts'
import { archiveOption } from '../../../src/archive/url/archive-options.ts'
import type { PostgresTable } from '../../../src/archive/url/postgres-options.ts'
import { newOwner, objectStoreAt, urlOf } from './databases.ts'

const server = await startPostgres()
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
  return { url, table: `${schema}.objects_mail`, mailbox: await newMailbox(url) }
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

describe.each([
  ['directly', server, true],
  ['through PgBouncer', pooler, false],
])('%s', (_, { address }, hasBell) => {
  test('letters arrive once and in order, and only at their recipient in their service', async () => {
    const { url, mailbox } = await newSchema(address)
    const onRing = vi.fn<() => void>()
    const reader = mailboxAt(url, 'b', onRing)
    expect(await take(reader), 'before the table exists').toEqual([])
    await mailbox.send(new Map(['b', 'c'].map((to) => [to, Buffer.from(`for ${to}`)])), true)
    await send(mailbox, 'second', 'b')

    expect([await take(reader), await take(reader)]).toEqual([['for b', 'second'], []])
    expect(await take(mailboxAt(`${url}&conclave.prefix=other`, 'b'))).toEqual([])
    await send(mailbox, 'third', 'b')
    await expect.poll(() => onRing.mock.calls.length).toBe(Number(hasBell))
    expect(reader.hasBell).toBe(hasBell)
  })

  test('the table shrinks beside a long transaction, and keeps its unread letters', async () => {
    const { url, table, mailbox } = await newSchema(address)
    await send(mailbox, 'unread', 'b')
    await begin('SELECT txid_current()')

    for (let count = 0; count < compactedBytes / mib + 8; count += 1) {
      await send(mailbox, Buffer.alloc(mib))
      expect(await mailbox.take(false)).toHaveLength(1)
    }

    const [row] = await server.query(`SELECT pg_total_relation_size('${table}') AS size`)
    expect(Number(row!['size'])).toBeLessThan(compactedBytes / 2)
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

test('beside a dump, letters still flow, and the size is reported until it has shrunk', async () => {
  const { table, mailbox } = await newSchema()
  await send(mailbox, 'first')
  const dump = await begin(`SELECT count(*) FROM ${table}`)
  for (let count = 0; count < compactedBytes / mib + 8; count += 1) {
    await send(mailbox, Buffer.alloc(mib))
    await mailbox.take(false)
  }
  expect(mailbox.tableBytes).toBeGreaterThan(compactedBytes)

  await dump.query('COMMIT')

  await expect
    .poll(() => mailbox.take(true).then(() => mailbox.tableBytes))
    .toBeLessThan(compactedBytes)
})

test('a dump of a service that has sent no letter yet can be restored over one that has', async () => {
  const name = await newOwner(server)
  const mailbox = mailboxAt(urlOf(server, name), 'a')
  await take(mailbox, true)
  await objectStoreAt(urlOf(server, name)).put('head', Buffer.from('head'))
  await Promise.all([take(mailbox, true), take(mailboxAt(urlOf(server, name), 'b'), true)])
  await server.run('pg_dump', '--format=custom', '--file=before-letters', name)
  await send(mailbox, 'a')

  await server.run('pg_restore', '--clean', '-1', `--dbname=${name}`, 'before-letters')

  expect(await server.query('SELECT FROM conclave.objects_mail', name)).toEqual([])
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
  const rights = `GRANT USAGE ON SCHEMA conclave TO ${reader}; GRANT SELECT ON conclave.objects TO ${reader}`
  await server.query(rights, name)

  await send(mailbox, 'a')

  expect(await server.run('pg_dump', '-U', reader, name)).toMatch('COPY conclave.objects_mail')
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

  await expect(send(mailbox, 'a')).rejects.toThrow('may not create the table conclave.objects_mail')
  await take(mailbox)
  expect(await backends(), 'the connection stays').toEqual(before)
  await follow(send(mailbox, 'a'))
  await send(mailbox, 'b')
  await server.query(`REVOKE SELECT ON conclave.objects_mail FROM ${reader}`, name)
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
