/** A publication that includes new tables would carry Conclave's to subscribers that lack it. */
import { checkBackup } from 'conclave/backup'
import { afterAll, expect, test } from 'vitest'
import { startPostgres } from '../../../../../test/support/postgres/postgres-server.ts'
import { newOwner, objectStoreAt, urlOf } from './databases.ts'

const server = await startPostgres()
afterAll(() => server.close())
const [{ version } = { version: 0 }] = await server.query<{ version: number }>(
  "SELECT current_setting('server_version_num')::int AS version",
)
const bytes = Buffer.from('bytes')

/** Returns the failures of `checkBackup` after these statements, and whether it has created the table. */
async function checkAfter(statements: string) {
  const name = await newOwner(server)
  await server.query(`CREATE SCHEMA conclave AUTHORIZATION ${name}; ${statements}`, name)
  const checks = await checkBackup(urlOf(server, name))
  const tables = await server.query("SELECT FROM pg_tables WHERE schemaname = 'conclave'", name)
  const failures = checks.flatMap(({ failure }) => failure ?? [])
  return { name, failures, hasTable: tables.length > 0 }
}

test('beside a publication of all tables, writes are refused until the operator has created the table', async () => {
  const { name, failures, hasTable } = await checkAfter('CREATE PUBLICATION reports FOR ALL TABLES')
  expect(failures).toEqual([expect.stringContaining('the publication reports')])
  expect(hasTable).toBe(false)
  const store = objectStoreAt(urlOf(server, name))
  await expect(store.put('a', bytes)).rejects.toThrow(failures[0])

  await server.query(`SET ROLE ${name}; ${/`(.*)`/.exec(failures[0]!)![1]!}`, name)

  await store.put('a', bytes)
  expect(await objectStoreAt(urlOf(server, name)).get('a')).toEqual(bytes)
})

test('a store creates its dropped table again, also beside a publication', async () => {
  const name = await newOwner(server)
  const store = objectStoreAt(urlOf(server, name))
  await store.put('a', bytes)
  await server.query(
    'CREATE PUBLICATION reports FOR ALL TABLES; DROP SCHEMA conclave CASCADE',
    name,
  )

  await store.put('b', bytes)

  expect(await store.get('b')).toEqual(bytes)
})

test('a role that may not create the table fails the check, also beside a publication', async () => {
  const [name, guest] = [await newOwner(server), await newOwner(server)]
  await server.query('CREATE PUBLICATION reports FOR ALL TABLES', name)

  const checks = await checkBackup(urlOf(server, guest, name))

  expect(checks.find(({ access }) => access === 'write')?.failure).toContain('permission denied')
})

test.skipIf(version < 150_000)(
  'a publication of a schema counts only if the table is in that schema',
  async () => {
    const publish = 'CREATE PUBLICATION reports FOR TABLES IN SCHEMA'
    expect(await checkAfter(`${publish} conclave`)).toMatchObject({ hasTable: false })
    expect(await checkAfter(`${publish} public`)).toMatchObject({
      hasTable: true,
      failures: [],
    })
  },
)
