/** A publication that includes new tables would carry Conclave's to subscribers that lack it. */
import { checkBackup } from 'conclave/backup'
import { afterAll, expect, onTestFinished, test } from 'vitest'
import { startPostgres } from '../../../../../test/support/postgres/postgres-server.ts'
import { newOwner, objectStoreAt, urlOf } from './databases.ts'

const server = await startPostgres()
afterAll(() => server.close())
const [{ version } = { version: 0 }] = await server.query<{ version: number }>(
  "SELECT current_setting('server_version_num')::int AS version",
)

/** Returns the check of writes after these statements, and whether it has created the table. */
async function checkAfter(statements: string) {
  const name = await newOwner(server)
  await server.query(`CREATE SCHEMA conclave AUTHORIZATION ${name}; ${statements}`, name)
  const checks = await checkBackup(urlOf(server, name))
  expect(checks.flatMap(({ failure }) => failure ?? [])).toEqual([])
  const tables = await server.query("SELECT FROM pg_tables WHERE schemaname = 'conclave'", name)
  const warning = checks.find(({ access }) => access === 'write')?.warning
  return { name, warning, hasTable: tables.length > 0 }
}

test('beside a publication of all tables, checkBackup creates nothing, and a write warns of the step', async () => {
  const {
    name,
    warning = '',
    hasTable,
  } = await checkAfter('CREATE PUBLICATION reports FOR ALL TABLES')
  expect(warning).toContain('the publication reports')
  expect(hasTable).toBe(false)
  const codes: unknown[] = []
  const onWarning = ({ code }: NodeJS.ErrnoException): number => codes.push(code)
  process.on('warning', onWarning)
  onTestFinished(() => void process.off('warning', onWarning))

  await objectStoreAt(urlOf(server, name)).put('a', Buffer.from('bytes'))

  expect(codes).toEqual(['CONCLAVE_TABLE_PUBLISHED'])
  const subscriber = await newOwner(server)
  await server.query(`SET ROLE ${subscriber}; ${/`(.*)`/.exec(warning)![1]!}`, subscriber)
  await objectStoreAt(urlOf(server, subscriber)).put('a', Buffer.from('bytes'))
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
      warning: undefined,
    })
  },
)
