/** A table of a real PostgreSQL as an object store, directly and through PgBouncer. */
import { objectStoreContract } from '@conclave/storage/suite'
import { Client, defaults, types } from 'pg'
import { afterAll, describe, expect, onTestFinished, test } from 'vitest'
import { startPgBouncer } from '../../../../../test/support/postgres/pgbouncer.ts'
import { startPostgres } from '../../../../../test/support/postgres/postgres-server.ts'
import { archiveOption } from '../../../src/archive/url/archive-options.ts'
import type { PostgresTable } from '../../../src/archive/url/postgres-options.ts'
import { PostgresObjectStore } from '../../../src/archive/postgres/postgres-object-store.ts'
import { archiveAt, newOwner, objectStoreAt, urlOf } from './databases.ts'

const server = await startPostgres()
afterAll(() => server.close())
const pooler = await startPgBouncer(server)
afterAll(() => pooler.close())
const bytes = Buffer.from('bytes')
let schemaCount = 0

async function countOf(from: string, database?: string): Promise<number> {
  const [row] = await server.query(`SELECT count(*)::int FROM ${from}`, database)
  return row?.['count'] as number
}

describe.each([
  ['directly', server],
  ['through PgBouncer', pooler],
])('%s, a table', (_, { address }) => {
  /** Returns the URL and the name of a table in a schema that does not exist. */
  const newTable = (): readonly [string, string] => {
    const table = `schema${(schemaCount += 1)}.order`
    return [`${address}?conclave.table=${table}`, table]
  }

  for (const [name, check] of Object.entries(objectStoreContract))
    test(name, () => check(objectStoreAt(newTable()[0])))

  test('returns the right head, whatever it has read before', async () => {
    const [url] = newTable()
    const [writer, reader] = [objectStoreAt(url), objectStoreAt(url)]
    const heads = [0, 1, 47, 48, 49, 96, 1_000, 49, 48, 47, 0, 1_000].flatMap((length) =>
      [-1, 0, 47, 48, length - 1, -1].map((changed) =>
        Buffer.from(Array.from({ length }, (_, at) => (at === changed ? 0xff : at % 48))),
      ),
    )
    let version: string | null = null

    for (const head of heads) {
      version = await writer.swap('head', head, version)
      const found = await reader.getVersioned('head')
      expect(found).toEqual({ bytes: head, version })
      found?.bytes.fill(1)
    }
  })

  test('is created by racing writers, of which one wins', async () => {
    const [url] = newTable()
    const versions = await Promise.all(
      Array.from({ length: 20 }, () => objectStoreAt(url).swap('head', bytes, null)),
    )

    expect(versions.filter((one) => one !== null)).toHaveLength(1)
  })

  test.each([
    ['VACUUM FULL TABLE', false],
    ['CLUSTER TABLE USING order_pkey', false],
    [
      'CREATE TEMP TABLE rows AS SELECT * FROM TABLE; TRUNCATE TABLE; INSERT INTO TABLE SELECT * FROM rows',
      true,
    ],
  ])('after %s, has an inherited head: %s', async (statements, isInherited) => {
    const [url, table] = newTable()
    const place = objectStoreAt(url)
    const version = await place.swap('head', bytes, await place.swap('head', bytes, null))
    await server.query(statements.replaceAll(/(?<!TEMP )TABLE/g, table))

    expect((await place.getVersioned('head'))?.isInherited ?? false).toBe(isInherited)
    expect(await place.swap('head', bytes, version)).toBeNull()
  })

  test('cancels a statement that waits for a lock, and works afterwards', async () => {
    const [url, table] = newTable()
    const place = new PostgresObjectStore(archiveOption(url)?.place as PostgresTable)
    onTestFinished(() => place.close())
    await place.put('a', bytes)
    const locker = new Client(server.address)
    await locker.connect()
    await locker.query(`BEGIN; LOCK TABLE ${table}`)
    const waiting = (): Promise<number> => countOf('pg_locks WHERE NOT granted')

    const limit = new AbortController()
    const write = place.put('b', bytes, limit.signal)
    await expect.poll(waiting).toBe(1)
    limit.abort()
    await expect(write).rejects.toThrow()
    await expect.poll(waiting).toBe(0)

    await locker.end()
    expect(await place.get('b')).toBeNull()
  })
})

test('a missing table is empty, and only a new object creates it', async () => {
  const name = await newOwner(server)
  const place = objectStoreAt(urlOf(server, name))
  const tables = (): Promise<unknown> =>
    server.query(
      `SELECT schemaname, tablename FROM pg_tables WHERE tableowner = '${name}' ORDER BY 2`,
      name,
    )

  expect(await place.getVersioned('head')).toBeNull()
  expect(await place.swap('head', bytes, 'earlier')).toBeNull()
  await place.delete('head')
  expect(await tables()).toEqual([])
  await place.put('a', bytes)
  expect(await tables()).toEqual(
    ['objects', 'outbox'].map((tablename) => ({ schemaname: 'conclave', tablename })),
  )
})

test('services with different prefixes share a table, and no object', async () => {
  const url = urlOf(server, await newOwner(server))
  const [shop, blog] = [objectStoreAt(url), objectStoreAt(`${url}?conclave.prefix=blog`)]
  await shop.put('chains/a/1', bytes)
  await blog.put('chains/b/1', bytes)
  await blog.deleteBelow?.('chains/')

  expect([await shop.folders('chains/'), await blog.folders('chains/')]).toEqual([['a'], []])
  expect(await blog.get('chains/a/1')).toBeNull()
})

test('folders whose names begin alike are all listed', async () => {
  const place = objectStoreAt(`${server.address}?conclave.prefix=alike`)
  for (const key of ['a', 'a-b/1', 'a.c', 'a/1', 'a/2', 'a0/1', 'ab/1'])
    await place.put(`chains/${key}`, bytes)

  expect((await place.folders('chains/')).sort()).toEqual(['a', 'a-b', 'a0', 'ab'])
})

test('any number of requests use two connections, which end with the place', async () => {
  const name = await newOwner(server)
  await server.query(`ALTER ROLE ${name} CONNECTION LIMIT 2`)
  const place = objectStoreAt(urlOf(server, name))
  await place.put('a', bytes)
  const keys = Array.from({ length: 30 }, (_, index) => `chains/a/${index}`)

  await Promise.all(keys.flatMap((key) => [place.put(key, bytes), place.list('chains/')]))
  place.close()

  await expect.poll(() => countOf(`pg_stat_activity WHERE usename = '${name}'`)).toBe(0)
})

test("a write waits for the disk, and works, whatever the role's and the driver's defaults are", async () => {
  const name = await newOwner(server)
  await server.query(`ALTER ROLE ${name} SET synchronous_commit = off;
    ALTER ROLE ${name} SET default_transaction_isolation = serializable;
    ALTER ROLE ${name} SET bytea_output = escape; ALTER ROLE ${name} SET search_path = ''`)
  const textParser = types.getTypeParser(types.builtins.TEXT) as (text: string) => string
  types.setTypeParser(types.builtins.TEXT, () => 'garbled')
  onTestFinished(() => types.setTypeParser(types.builtins.TEXT, textParser))
  const [one, other] = [objectStoreAt(urlOf(server, name)), objectStoreAt(urlOf(server, name))]
  let version = await one.swap('head', bytes, null)
  await server.query(
    `CREATE FUNCTION check_flush() RETURNS trigger LANGUAGE plpgsql AS
      $$ BEGIN ASSERT current_setting('synchronous_commit') = 'on'; RETURN NULL; END $$;
    CREATE CONSTRAINT TRIGGER at_commit AFTER INSERT OR UPDATE ON conclave.objects
      INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION check_flush()`,
    name,
  )

  await one.put('a', bytes)
  for (let round = 0; round < 20; round += 1) {
    const swaps = await Promise.all([one, other].map((place) => place.swap('head', bytes, version)))
    expect(swaps).toContain(null)
    version = swaps[0] ?? swaps[1] ?? null
  }
  expect(await other.getVersioned('head')).toEqual({ bytes, version })
})

test('a commit that stops waiting for the synchronous standby fails, although it is visible', async () => {
  const name = await newOwner(server)
  const place = objectStoreAt(urlOf(server, name))
  await server.query(`ALTER ROLE ${name} SET client_min_messages = error`)
  await place.put('first', bytes)
  const awaitStandby = async (names: string): Promise<void> => {
    await server.query(`ALTER SYSTEM SET synchronous_standby_names = '${names}'`)
    await server.stop()
    await server.start()
  }
  await awaitStandby('absent')
  onTestFinished(() => awaitStandby(''))
  const waiting = "pg_stat_activity WHERE wait_event = 'SyncRep'"

  // The server needs a moment to act on the setting, and the place to notice the restart.
  let outcome: Promise<unknown> | undefined
  await expect
    .poll(() => {
      outcome ??= place.put('a', bytes).then(
        () => (outcome = undefined),
        (error: unknown) => ((outcome = undefined), String(error)),
      )
      return countOf(waiting)
    })
    .toBe(1)
  const cancelled = outcome
  await server.query(`SELECT pg_cancel_backend(pid) FROM ${waiting}`)

  expect(await cancelled).toContain('the synchronous standby has not confirmed a commit')
  expect(await place.get('a')).toEqual(bytes)
})

test('rows are read as text, even if the application has made binary results the default of pg', async () => {
  const place = objectStoreAt(urlOf(server, await newOwner(server)))
  defaults.binary = true
  onTestFinished(() => void (defaults.binary = false))
  const version = await place.swap('head', bytes, null)

  expect(await place.getVersioned('head')).toEqual({ bytes, version })
  expect(await place.list('')).toEqual([{ key: 'head', bytes: bytes.length }])
})

test('a request that waits for a lock until its time limit names that cause', async () => {
  const url = urlOf(server, await newOwner(server))
  const [place, locker] = [objectStoreAt(url), new Client(url)]
  await place.put('a', bytes)
  await locker.connect()
  onTestFinished(() => locker.end())
  await locker.query('BEGIN; LOCK TABLE conclave.objects')

  await expect(place.put('a', bytes)).rejects.toThrow("a lock on Conclave's table")
})

describe('a row is inherited, and its earlier version is void,', () => {
  const events: Record<string, (name: string) => Promise<string>> = {
    async 'after a restart'(name) {
      await server.stop()
      await server.start()
      return urlOf(server, name)
    },
    async 'after a restore of a dump'(name) {
      await server.run('pg_dump', '-Fc', '-f', 'dump', name)
      await server.run('pg_restore', '--clean', '-d', name, 'dump')
      return urlOf(server, name)
    },
    async "in a copy that has taken the database's name"(name) {
      await server.query(`CREATE DATABASE copy TEMPLATE ${name} OWNER ${name}`)
      await server.query(`DROP DATABASE ${name}`)
      await server.query(`ALTER DATABASE copy RENAME TO ${name}`)
      return urlOf(server, name)
    },
    async 'on a promoted standby'(name) {
      const standby = await startPostgres({ standbyOf: server })
      onTestFinished(() => standby.close())
      await standby.query('SELECT pg_promote()')
      return urlOf(standby, name)
    },
  }

  test.each(Object.entries(events))('%s', async (_, happen) => {
    const name = await newOwner(server)
    const before = objectStoreAt(urlOf(server, name))
    const earlier = await before.swap('head', bytes, null)
    await before.put('replicas/1', bytes)
    before.close()

    const place = objectStoreAt(await happen(name))
    await place.put('replicas/2', bytes)
    const found = await place.getVersioned('head')

    expect(found).toMatchObject({ bytes, isInherited: true })
    expect(await place.list('replicas/')).toEqual([
      { key: 'replicas/1', bytes: 5, isInherited: true },
      { key: 'replicas/2', bytes: 5 },
    ])
    expect(await place.swap('head', bytes, earlier)).toBeNull()
    const version = await place.swap('head', bytes, found?.version ?? null)
    expect(await place.getVersioned('head')).toEqual({ bytes, version })
  })
})

test('a head that supplants a dump moves its rows to another prefix, unless the version has changed', async () => {
  const name = await newOwner(server)
  const url = urlOf(server, name)
  const [place, kept] = [objectStoreAt(url), objectStoreAt(`${url}?conclave.prefix=kept`)]
  const other = objectStoreAt(`${url}?conclave.prefix=other`)
  const earlier = await place.swap('head', bytes, null)
  for (const one of [place, other]) await one.put('chains/a/1', bytes)
  await server.run('pg_dump', '-Fc', '-f', 'dump', name)
  await server.run('pg_restore', '--clean', '-d', name, 'dump')
  await place.put('chains/b/1', bytes)
  const [found, own] = [await place.getVersioned('head'), Buffer.from('own')]

  expect(await place.supplant!('head', own, earlier!, 'kept')).toBeNull()
  expect(await kept.list('')).toEqual([])
  const version = await place.supplant!('head', own, found!.version, 'kept')

  expect(await place.getVersioned('head')).toEqual({ bytes: own, version })
  expect(await kept.getVersioned('head')).toMatchObject({ bytes, isInherited: true })
  expect(await Promise.all([place, kept, other].map((one) => one.folders('chains/')))).toEqual([
    ['b'],
    ['a'],
    ['a'],
  ])
})

test('many objects are read in one request, in the order of the keys', async () => {
  const place = objectStoreAt(`${server.address}?conclave.prefix=many`)
  for (const key of ['a', 'b']) await place.put(key, Buffer.from(key))

  expect(await place.getAll!(['b', 'c', 'a'])).toEqual([Buffer.from('b'), null, Buffer.from('a')])
})

test('many objects are written in one request, which creates the table or replaces them', async () => {
  const place = objectStoreAt(urlOf(server, await newOwner(server)))
  const binary = Buffer.from([0, 34, 92, 255])
  await place.putAll!(
    new Map([
      ['a', bytes],
      ['b', bytes],
    ]),
  )
  await place.putAll!(
    new Map([
      ['b', binary],
      ['c', bytes],
    ]),
  )

  expect(await place.getAll!(['a', 'b', 'c'])).toEqual([bytes, binary, bytes])
})

test('the routine check of a long chain notices a lost run, and a lost snapshot', async () => {
  const name = await newOwner(server)
  const archive = archiveAt(urlOf(server, name))
  const start = { end: { last: 0, crc: 0 }, generation: 1, upToMs: 1_000 }
  const begun = await archive.uploadSnapshot(ReadableStream.from([bytes]), start as never)
  const chain = { ...begun, end: { last: 3_000, crc: 0 }, runCount: 3_000 } as never
  const hex = (zxid: number): string => zxid.toString(16).padStart(14, '0')
  const keyOf = (after: number): string =>
    `chains/${begun.id}/log-${hex(after)}-${hex(after + 1)}-19700101T000001000Z.gz`
  // The last of these is beyond the chain's end.
  const keys = Array.from({ length: 3_001 }, (_, after) => keyOf(after))
  await server.query(
    `INSERT INTO conclave.objects SELECT '', unnest('{${keys.join()}}'::text[]), '', '', ''`,
    name,
  )
  expect(await archive.seemsComplete(chain)).toBe(true)

  await archive.place.delete(keyOf(7))
  expect(await archive.seemsComplete(chain)).toBe(false)
  await archive.place.put(keyOf(7), bytes)
  await server.query("DELETE FROM conclave.objects WHERE key LIKE '%snapshot%'", name)
  expect(await archive.seemsComplete(chain)).toBe(false)
})

test('retention deletes a chain with one statement', async () => {
  const name = await newOwner(server)
  const archive = archiveAt(urlOf(server, name))
  const chainAt = (upToMs: number): ReturnType<typeof archive.uploadSnapshot> => {
    const parts = ReadableStream.from([1, 2, 3].map(() => Buffer.alloc(2 * 1024 * 1024)))
    return archive.uploadSnapshot(parts, {
      end: { last: 1, crc: 0 },
      generation: 1,
      upToMs,
    } as never)
  }
  const [, , kept] = [await chainAt(1_000), await chainAt(2_000), await chainAt(3_000)]
  const counts = { service: 1, generation: 1, counter: 1, epoch: 1, claimant: 0, sessionMs: 0 }
  const head = { ...counts, name: null, lineage: [7], isClosed: false, chain: kept, uploader: 0 }
  await archive.writeHead(head, null)
  await server.query(
    `CREATE TABLE deletions ();
    CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER AS
      $$ BEGIN INSERT INTO deletions DEFAULT VALUES; RETURN NULL; END $$;
    CREATE TRIGGER noted AFTER DELETE ON conclave.objects EXECUTE FUNCTION note()`,
    name,
  )

  await archive.prune(3_000)

  expect(await archive.place.folders('chains/')).toEqual([kept.id])
  expect(await countOf('deletions', name)).toBe(2)
})
