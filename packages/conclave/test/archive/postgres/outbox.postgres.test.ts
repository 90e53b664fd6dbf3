/** The SQL of the outbox, with transactions of `pg`. `npm run suite -- libraries` has the other libraries. */
import { randomBytes } from 'node:crypto'
import type { OutboxRow } from '@conclave/recipes'
import { Pool } from 'pg'
import { afterAll, describe, expect, onTestFinished, test } from 'vitest'
import { startPgBouncer } from '../../../../../test/support/postgres/pgbouncer.ts'
import { startPostgres } from '../../../../../test/support/postgres/postgres-server.ts'
import { PostgresObjectStore } from '../../../src/archive/postgres/postgres-object-store.ts'
import { archiveOption } from '../../../src/archive/url/archive-options.ts'
import type { PostgresTable } from '../../../src/archive/url/postgres-options.ts'
import { newOwner, urlOf } from './databases.ts'
import { adviceIn, begin, newOutbox, outboxAt, rowOf, signal } from './outbox-tables.ts'

const server = await startPostgres()
afterAll(() => server.close())

describe('the rows', () => {
  test('appear at their commit, in their order, and no text of theirs becomes SQL', async () => {
    const { url, outbox, insert } = await newOutbox(server)
    const text = "'); DROP TABLE conclave.outbox; -- \\' $1 ? :a \0 ✓ 😀"
    const bytes = Uint8Array.from({ length: 256 }, (_, at) => at)
    const rows = [rowOf(text, bytes), rowOf('b')]
    const client = await begin(url)
    await client.query('SET standard_conforming_strings = off')
    const statements: string[] = []
    await insert((sql) => (statements.push(sql), client.query(sql)), rows, text)
    expect(statements).toEqual(Array(2).fill(expect.not.stringMatching(/DROP|[\\$?]/)))
    expect((await outbox.survey([], signal)).queues).toEqual([])

    await client.query('COMMIT')
    expect((await outbox.survey([], signal)).queues).toEqual([text])
    const expected = rows.map((row) => ({ ...row, data: Buffer.from(row.data) }))
    expect(await outbox.take([], text, [], signal)).toEqual(expected)
    expect(await outbox.find([], text, [text, 'c'], signal)).toEqual([text])
    expect(await outbox.take([], text, [rows[0]!.token], signal)).toEqual(expected.slice(1))
    expect(await outbox.find([], text, [text], signal)).toEqual([])
  })

  test('of a long list take several statements, and a move is limited in rows and in bytes', async () => {
    const { url, outbox, insert, ids } = await newOutbox(server)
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
      taken = await outbox.take([], 'large', moved, signal)
      moves.push(taken.map(({ id }) => id))
    }
    expect(moves.join(' ')).toBe('0,1 2,3 4,5 6,7 8,9 10,11 ')
  })

  test('of other services and apps in the database are not seen', async () => {
    const { url, outbox, insert, ids } = await newOutbox(server)
    const client = await begin(url)
    await insert(client)
    await insert(client, [rowOf('b'), rowOf('c', undefined, '@other;')], 'r')
    await client.query('COMMIT')
    for (const { outbox: other } of [
      await outboxAt(url, '/other'),
      await outboxAt(`${url}?conclave.prefix=other`),
      await outboxAt(`${url}?conclave.table=conclave.outbox`),
    ]) {
      expect((await other.survey([], signal)).queues).toEqual([])
      expect(await other.take([], 'q', [], signal)).toEqual([])
      expect(await other.listForeign([], 10, signal)).toEqual([])
      await other.clear([], 'q', signal)
    }
    expect([await ids(), (await outbox.survey([], signal)).queues]).toEqual([['a'], ['q', 'r']])
    await outbox.clear([], 'q', signal)
    expect((await outbox.survey([], signal)).queues).toEqual(['r'])
  })

  test('with a foreign label are only listed and deleted', async () => {
    const { url, outbox, insert } = await newOutbox(server)
    const [labels, client] = [['@new/', '@old/1-2;'], await begin(url)]
    const options = ['@old/1-23;', '@new/5-6;', '@other/1-2;', '@old/1-2;', '{}']
    await insert(
      client,
      options.map((one) => rowOf(one, undefined, one)),
    )
    await client.query('COMMIT')
    const own = await outbox.take(labels, 'q', [], signal)
    expect(own.map(({ id }) => id)).toEqual(['@new/5-6;', '@old/1-2;', '{}'])
    await outbox.clear(labels, 'q', signal)
    expect((await outbox.survey(labels, signal)).queues).toEqual([])
    expect(await outbox.find(labels, 'q', options, signal)).toEqual([])

    const foreign = await outbox.listForeign(labels, 10, signal)
    expect(foreign).toMatchObject([{ queue: 'q', id: '@old/1-23;' }, { id: '@other/1-2;' }])
    await outbox.delete([foreign[0]!.token], signal)
    expect(await outbox.listForeign(labels, 10, signal)).toEqual(foreign.slice(1))
  })
})

describe('an insert', () => {
  test.each([undefined, 'extended'])(
    'through a pool in the protocol %s is refused',
    async (mode) => {
      const { url, insert, ids } = await newOutbox(server)
      const pool = new Pool({ connectionString: url })
      onTestFinished(() => pool.end())
      const tx = (text: string) => pool.query({ text, queryMode: mode } as { text: string })
      await expect(insert(tx)).rejects.toThrow('option tx is not in a transaction')
      expect(await ids()).toEqual([])
    },
  )

  test.each(['ROLLBACK; BEGIN', 'COMMIT; BEGIN', 'COMMIT', 'ROLLBACK TO part'])(
    'adds nothing after %s, although another call has set its mark since',
    async (end) => {
      const { url, mark, ids } = await newOutbox(server)
      const client = await begin(url)
      await mark(client)
      await client.query('SAVEPOINT part')
      const marked = await mark(client)
      await client.query(end)
      await mark(client)
      await expect(marked.insert('q', [rowOf('a')], signal)).rejects.toThrow('has ended')
      expect((await client.query('COMMIT')).command).toBe('COMMIT')
      expect(await ids()).toEqual([])
    },
  )

  test('can run beside many others in one transaction, and leaves no mark', async () => {
    const { url, insert, outbox } = await newOutbox(server)
    const client = await begin(url)
    const all = Array.from({ length: 600 }, (_, at) => String(at))
    let last: Promise<unknown> = Promise.resolve()
    const tx = (sql: string) => (last = last.then(() => client.query(sql)))
    await Promise.all(all.map((id) => insert(tx, [rowOf(id)])))
    const { rows } = await client.query(`SELECT string_agg(
      current_setting('conclave.marks_' || lpad(to_hex(n), 2, '0'), true), '') AS marks FROM generate_series(0, 255) n`)
    await client.query('COMMIT')
    expect(rows).toEqual([{ marks: '' }])
    expect(await outbox.find([], 'q', all, signal)).toHaveLength(600)
  })

  test('starts a lazy query before it returns', async () => {
    const { url, mark } = await newOutbox(server)
    const client = await begin(url)
    let startCount = 0
    const marking = mark((sql) => ({
      then: (resolve: () => void) => ((startCount += 1), client.query(sql).then(resolve)),
    }))
    expect(startCount).toBe(1)
    await marking
    expect(startCount).toBe(1)
  })

  test('is refused, and has no effect, without an answer of the database', async () => {
    const { url, insert, ids } = await newOutbox(server)
    const client = await begin(url)
    for (const tx of [
      (sql: string) => client.query(sql).then(() => undefined),
      (sql: string) => client.query(sql).then(({ rowCount }) => rowCount),
      (sql: string) => ({ sql, parts: sql.split("'") }),
      () => client,
    ])
      await expect(insert(tx)).rejects.toThrow('option tx has returned no answer')
    for (const given of [null, {}, 'BEGIN', Promise.resolve()])
      await expect(insert(given as never)).rejects.toThrow('expected a transaction of pg')
    await client.query('COMMIT')
    expect(await ids()).toEqual([])
  })

  test('is refused if a trigger drops a row, and sends nothing after an abort', async () => {
    const { name, url, insert, mark } = await newOutbox(server)
    await server.query(
      `CREATE FUNCTION skip() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END';
      CREATE TRIGGER skip BEFORE INSERT ON conclave.outbox FOR EACH ROW WHEN (NEW.id = 'b') EXECUTE FUNCTION skip()`,
      name,
    )
    const client = await begin(url)
    await expect(insert(client, [rowOf('a'), rowOf('b')])).rejects.toThrow('inserted 1 of 2 rows')
    const inserting = (await mark(client)).insert('q', [rowOf('b')], AbortSignal.abort(7))
    await expect(inserting).rejects.toBe(7)
  })

  test("tells the ensemble's origin, but not in a copy or after a restart", async () => {
    const { name, url, outbox, mark } = await newOutbox(server)
    const { origin } = await outbox.survey([], signal)
    const originAt = async (at: string) => (await mark(await begin(at))).origin
    const copy = await newOwner(server)
    await server.run('pg_dump', '-f', 'dump.sql', name)
    await server.run('psql', '-f', 'dump.sql', copy)
    expect(await originAt(url)).toBe(origin)
    expect(await originAt(urlOf(server, 'postgres', copy))).not.toBe(origin)
    await server.stop()
    await server.start()
    expect(await originAt(url)).not.toBe(origin)
  })

  test('works behind PgBouncer', async () => {
    const name = await newOwner(server)
    const pooler = await startPgBouncer(server, [name])
    onTestFinished(() => pooler.close())
    const { outbox, insert, ids } = await outboxAt(urlOf(pooler, name))
    await outbox.upgrade(signal)
    const client = await begin(urlOf(pooler, name))
    await insert(client)
    await client.query('COMMIT')
    expect(await ids()).toEqual(['a'])
  })
})

describe('the order of commits', () => {
  test.each(['', 'ISOLATION LEVEL SERIALIZABLE'])('is that of the rows: BEGIN %s', async (mode) => {
    const { name, url, insert, ids } = await newOutbox(server)
    await server.query('ANALYZE conclave.outbox', name)
    const clients = [await begin(url, mode), await begin(url, mode), await begin(url, mode)]
    for (const [at, client] of clients.entries()) {
      await insert(client, [rowOf(`${at}a`), rowOf(`${at}b`)])
      await insert(client, [rowOf(`${at}c`)])
    }
    // The triggers overlap, as those of concurrent commits do.
    for (const at of [2, 0, 1]) await clients[at]!.query('SET CONSTRAINTS ALL IMMEDIATE')
    for (const at of [2, 0, 1]) await clients[at]!.query('COMMIT')
    expect((await ids()).join(' ')).toBe('2a 2b 2c 0a 0b 0c 1a 1b 1c')
  })

  test('fails no commit after a change of the owner, who is told how to restore it', async () => {
    const { name, url, outbox, insert, ids } = await newOutbox(server)
    await server.query(
      `ALTER TABLE conclave.outbox OWNER TO postgres; GRANT SELECT, INSERT, DELETE ON conclave.outbox TO ${name}`,
      name,
    )
    const commitReversed = async (first: string, second: string): Promise<void> => {
      const clients = [await begin(url), await begin(url)] as const
      await insert(clients[0], [rowOf(first)])
      await insert(clients[1], [rowOf(second)])
      for (const client of clients.toReversed()) await client.query('COMMIT')
    }
    await commitReversed('a', 'b')
    await server.query(await outbox.upgrade(signal).then(String, adviceIn), name)
    await outbox.upgrade(signal)
    await commitReversed('c', 'd')
    expect(await ids()).toEqual(['a', 'b', 'd', 'c'])
  })

  test('is installed later if a transaction has rows, and by a role that may not create a schema', async () => {
    const [name, role] = [await newOwner(server), await newOwner(server)]
    await server.query(`CREATE SCHEMA conclave; GRANT ALL ON SCHEMA conclave TO ${role}`, name)
    const { outbox, insert } = await outboxAt(urlOf(server, role, name))
    await outbox.survey([], signal)
    const client = await begin(urlOf(server, role, name))
    await insert(client)
    await expect(outbox.upgrade(signal)).rejects.toThrow('lock timeout')
    await client.query('COMMIT')
    await expect(outbox.upgrade(signal)).resolves.toBeUndefined()
  })
})

describe('the table', () => {
  test('tells other roles which privileges they need, and those suffice', async () => {
    const { name, insert } = await newOutbox(server)
    const [producer, mover] = [await newOwner(server), await newOwner(server)]
    const add = async (): Promise<string> => {
      const client = await begin(urlOf(server, producer, name))
      await insert(client)
      return (await client.query('COMMIT')).command
    }
    await server.query((await add().catch(adviceIn)).replaceAll('role', producer), name)
    expect(await add()).toBe('COMMIT')

    const { outbox } = await outboxAt(urlOf(server, mover, name))
    await server.query(await outbox.take([], 'q', [], signal).then(String, adviceIn), name)
    const [row] = await outbox.take([], 'q', [], signal)
    expect(await outbox.take([], 'q', [row!.token], signal)).toEqual([])
    await expect(outbox.upgrade(signal)).resolves.toBeUndefined()
  })

  test.each([
    [[], false],
    [['FOR SELECT USING (true)'], false],
    [["USING (id = 'a')"], false],
    [['TO postgres USING (true)'], false],
    [['USING (true)', "AS RESTRICTIVE FOR DELETE USING (id = 'b')"], false],
    [['USING (true)', "USING (id = 'b')"], true],
    [['FOR SELECT USING (true)', 'FOR DELETE TO CURRENT_USER USING (true)'], true],
  ])('with row-level security and the policies %j is usable: %s', async (policies, isUsable) => {
    const { name, url, outbox, insert } = await newOutbox(server)
    const client = await begin(url)
    await insert(client)
    await client.query('COMMIT')
    await client.query(
      'ALTER TABLE conclave.outbox ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY',
    )
    for (const [at, policy] of policies.entries())
      await client.query(`CREATE POLICY p${at} ON conclave.outbox ${policy}`)
    const refusal: unknown = expect.stringContaining(
      `row-level security can hide its rows from "${name}"`,
    )
    const queues = await outbox.survey([], signal).then((found) => found.queues, String)
    const found = await outbox.find([], 'q', ['a'], signal).catch(String)
    expect([queues, found]).toEqual(isUsable ? [['q'], ['a']] : [refusal, refusal])
  })

  test('is created again after a drop, but not beside a publication of all tables', async () => {
    const { name, url, outbox } = await newOutbox(server)
    await server.query('DROP SCHEMA conclave CASCADE', name)
    const both = [outbox, (await outboxAt(url)).outbox]
    await Promise.all(both.map((one) => one.upgrade(signal)))
    await server.query(
      'DROP TABLE conclave.outbox; CREATE PUBLICATION reports FOR ALL TABLES',
      name,
    )
    const refusal = await outbox.survey([], signal).then(String, String)
    expect(refusal).toContain('the publication reports')

    await server.query(`SET ROLE ${name}; ${adviceIn(refusal)}`, name)
    expect(await outbox.take([], 'q', ['a'], signal)).toEqual([])
  })

  test('does not keep a dump from before its first use from being restored', async () => {
    const name = await newOwner(server)
    const url = urlOf(server, name)
    const objects = new PostgresObjectStore(archiveOption(url)!.place as PostgresTable)
    onTestFinished(() => objects.close())
    await objects.put('head', Buffer.from('a new service'))
    await server.run('pg_dump', '-Fc', '-f', 'before.dump', name)
    const { outbox } = await outboxAt(url)
    await outbox.upgrade(signal)
    await server.run('pg_dump', '-Fc', '-f', 'after.dump', name)
    await server.run('pg_dump', '-Fc', '-f', 'without.dump', '--exclude-schema=conclave', name)
    for (const dump of ['without.dump', 'after.dump', 'before.dump'])
      await server.run('pg_restore', '--clean', '--single-transaction', '-d', name, dump)
    await expect(outbox.upgrade(signal)).resolves.toBeUndefined()
  })
})
