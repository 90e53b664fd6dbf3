/** The URLs of PostgreSQL, as platforms and other drivers write them. */
import { inspect } from 'node:util'
import { connect, open } from 'conclave'
import { listBackups } from 'conclave/backup'
import { connectToService, join } from 'conclave/recipes'
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import { freePorts } from '../../../../../test/support/processes/free-ports.ts'
import { archiveOption } from '../../../src/archive/url/archive-options.ts'
import { backupOption, discoveryOption } from '../../../src/options/discovery-options.ts'
import type { PostgresTable } from '../../../src/archive/url/postgres-options.ts'

const shop = 'postgres://ada:hush@db/shop'
const tableOf = (url: string): PostgresTable => archiveOption(url)?.place as PostgresTable

beforeEach(() => {
  for (const name of Object.keys(process.env)) if (name.startsWith('PG')) vi.stubEnv(name, '')
})
afterEach(() => void vi.unstubAllEnvs())

test('a plain URL means conclave.objects, an hour of history, and TLS if the server has it', () => {
  expect(archiveOption(' POSTGRESQL://ada:hush@db/shop\n')).toMatchObject({
    label: 'postgres://db:5432/shop',
    keepMs: 3_600_000,
    place: {
      schema: 'conclave',
      table: 'objects',
      prefix: '',
      isMoveTarget: false,
      login: { user: 'ada', password: 'hush', tls: { isRequired: false, verifies: 'nothing' } },
    },
  })
})

test.each([
  ['ada:a%40b%2Fc%231@db/shop', 'a@b/c#1'],
  ['ada:a@b:c@db/shop', 'a@b:c'],
  ['ada:100%sure@db/shop', '100%sure'],
  ['ada:a+b=&c d@db/shop', 'a+b=&c d'],
  ['ada@db/shop?password=a@b%26c==', 'a@b&c=='],
  ['db?user=ada&dbname=shop', undefined],
])('postgres://%s has the password %s', (rest, password) => {
  const { login } = tableOf(`postgres://${rest}`)
  expect(login).toMatchObject({ user: 'ada', password, database: 'shop' })
  expect(login.servers).toEqual([{ host: 'db', port: 5_432 }])
})

test.each([
  ['a:5433,b,[fd00::1]:6432/shop', 'a:5433,b:5432,[fd00::1]:6432/shop'],
  ['/shop?host=a,b&port=6432', 'a:6432,b:6432/shop'],
  ['ada@/shop?host=/cloudsql/a:b:c', '%2Fcloudsql%2Fa%3Ab%3Ac:5432/shop'],
  ['ada@localhost:5433/shop?host=/run/postgresql', '%2Frun%2Fpostgresql:5433/shop'],
  ['%2Frun%2Fpostgresql/shop', '%2Frun%2Fpostgresql:5432/shop'],
  ['ada@db', 'db:5432/ada'],
  ['db/my%20shop?schema=public&pgbouncer=true&supa=base-pooler.x', 'db:5432/my%20shop'],
  [
    'db/shop?sslmode=require?conclave.prefix=eu&conclave.table=ops.state',
    'db:5432/shop?conclave.table=ops.state&conclave.prefix=eu',
  ],
])('postgres://%s has the label postgres://%s, which names the same place', (rest, expected) => {
  const { label = '' } = archiveOption(`postgres://${rest}`) ?? {}
  expect(label).toBe(`postgres://${expected}`)
  expect(tableOf(label).login.servers).toEqual(tableOf(`postgres://${rest}`).login.servers)
})

test("libpq's variables fill what the URL leaves out", () => {
  const variables = { HOST: 'db', PORT: '6432', USER: 'ada', DATABASE: 'shop', SSLMODE: 'disable' }
  for (const [name, value] of Object.entries(variables)) vi.stubEnv(`PG${name}`, value)

  expect(archiveOption('postgres://')?.label).toBe('postgres://db:6432/shop')
  expect(tableOf('postgres://').login).toMatchObject({ user: 'ada', tls: null })
  expect(archiveOption('postgres://a:1/b')?.label).toBe('postgres://a:1/b')
})

test.each([
  ['sslmode=disable', null],
  ['ssl=false', null],
  ['sslmode=allow', { isRequired: false, verifies: 'nothing' }],
  ['sslmode=require', { isRequired: true, verifies: 'nothing', passwordNeeds: 'host' }],
  ['sslmode=require&uselibpqcompat=true', { isRequired: true, verifies: 'nothing' }],
  ['sslmode=require&sslaccept=accept_invalid_certs', { verifies: 'nothing' }],
  ['ssl=true', { isRequired: true, verifies: 'host' }],
  ['ssl=1', { isRequired: true, verifies: 'host' }],
  ['ssl=true&sslmode=require', { isRequired: true, verifies: 'nothing', passwordNeeds: 'host' }],
  ['sslmode=no-verify&sslrootcert=ca', { isRequired: true, verifies: 'nothing' }],
  ['sslmode=require&sslrootcert=ca', { verifies: 'authority', files: { ca: 'ca' } }],
  ['sslmode=verify-ca&sslrootcert=ca', { isRequired: true, verifies: 'authority' }],
  ['sslmode=verify-ca', { verifies: 'host' }],
  ['sslmode=verify-full', { isRequired: true, verifies: 'host' }],
  ['sslrootcert=system', { isRequired: true, verifies: 'host', files: { ca: undefined } }],
  ['sslmode=require&channel_binding=require', { needsChannelBinding: true }],
  ['sslcert=ca&sslaccept=strict', { verifies: 'host', files: { ca: 'ca', cert: undefined } }],
  ['sslcert=ca&sslaccept=accept_invalid_certs', { verifies: 'nothing' }],
  ['sslcert=own&sslkey=key', { files: { ca: undefined, cert: 'own', key: 'key' } }],
])('%s means %j', (query, tls) => {
  expect(tableOf(`${shop}?${query}`).login).toMatchObject({ tls })
})

test.each([
  ['db/shop', 'db/shop', true],
  ['db:6432/shop', 'DB/shop', true],
  ['db/shop', 'db:5432/shop', true],
  ['a,b/shop', 'b/shop', true],
  ['a,b/shop', 'a:5432,b:5432/shop', true],
  ['%2Frun%2Fpg/shop', '%2Frun%2Fpg:5432/shop', true],
  ['db:6432/shop', 'db:5432/shop', false],
  ['db/staging', 'db/shop', false],
  ['copy/shop', 'db/shop', false],
])('postgres://%s with conclave.movedTo=%s is the target of a move: %s', (rest, to, expected) => {
  expect(tableOf(`postgres://${rest}?conclave.movedTo=${to}`).isMoveTarget).toBe(expected)
})

test.each([
  ['-c%20TimeZone%3DEtc/GMT+1', '-c TimeZone=Etc/GMT+1'],
  ['-cTimeZone=Etc/GMT+1', '-cTimeZone=Etc/GMT+1'],
  ['-c+TimeZone%3DEtc%2FGMT%2B1', '-c TimeZone=Etc/GMT+1'],
  ['-c+a%3D1+-c+b%3Dx%5C+y+--d%3D2', '-c a=1 -c b=x\\ y --d=2'],
])('options=%s means %s, and a + in a password stays', (given, options) => {
  const { login } = tableOf(`${shop}?options=${given}&password=a+-b`)
  expect(login).toMatchObject({ options, password: 'a+-b' })
})

describe('as the ensemble', () => {
  test("only settings that begin with conclave. are Conclave's", () => {
    const url = `${shop}?port=6432&service=x?conclave.port=7001&conclave.name=prod&conclave.keepDays=1`
    const discovery = discoveryOption(url)

    expect(discovery).toMatchObject({
      name: 'prod',
      source: { port: 7_001, location: { label: 'postgres://db:6432/shop', keepMs: 86_400_000 } },
    })
    expect(backupOption(url, discovery)?.label).toBe('postgres://db:6432/shop')
  })
})

describe('an error does not show the password', () => {
  const failureOf = async (call: () => unknown): Promise<string> => {
    const error: unknown = await Promise.resolve()
      .then(call)
      .catch((thrown: unknown) => thrown)
    expect(error).toBeInstanceOf(Error)
    expect(inspect(error, { depth: 9 })).not.toContain('hush')
    return (error as Error).message
  }

  test.each([
    ['ada:hush/hush@db/shop', '%2F'],
    ['ada:12/hush@db/shop', '%2F'],
    ['ada:hush?hush@db/shop', '%3F'],
    ['ada:12?hush=hush@db/shop', '%3F'],
    ['ada:hush#hush@db/shop', '%23'],
    ['ada:hush', 'expected'],
    ['ada@db/shop?password=hush&hush', '%26'],
    ['ada@db/shop&password=hush', '?password=***'],
    ['ada:hush@db:0/shop', 'the port'],
    ['ada:hush@db/shop?sslmode=on', 'sslmode must be'],
    ['ada:hush@db/shop?conclave.prefx=a', '?conclave.prefix=a'],
    ['ada:hush@db/shop?conclave.colour=a', 'only these can follow'],
    ['ada:hush@db/shop?conclave.prefix=', 'conclave.prefix must'],
    ['ada:hush@db/shop?conclave.table=objects', 'conclave.table must'],
    ['ada:hush@db/shop?conclave.table=a.b"%3B', 'conclave.table must'],
    ['ada:hush@db/shop?conclave.movedTo=true', 'conclave.movedTo must'],
    ['ada:hush@db/shop?conclave.keepDays=0', 'keepDays must'],
    ['ada:hush@db/shop?conclave.volumes=true', 'leave volumes out'],
  ])('of postgres://%s', async (rest, advice) => {
    expect(await failureOf(() => discoveryOption(`postgres://${rest}`))).toContain(advice)
  })

  test.each(['ada:hush@HOST/shop', 'ada@HOST/shop?password=hush'])(
    'of postgres://%s in the wrong place',
    async (rest) => {
      const url = `postgres://${rest.replace('HOST', `127.0.0.1:${String(await freePorts(1))}`)}`
      await failureOf(() => discoveryOption(`"${url}"`))
      await failureOf(() => discoveryOption(`jdbc:${url}`))
      await failureOf(() => discoveryOption([url]))
      await failureOf(() => backupOption(url, discoveryOption('s3://bucket/shop')))
      await failureOf(() => connect(url))
      await failureOf(() => join(url, '/shop'))
      await failureOf(() => open(url as never))
      await failureOf(() => open({ dir: 'unused', ensemble: url, id: 1 } as never))
      await failureOf(() => connectToService({ ensemble: url }, { timeoutMs: 100 }))
      await failureOf(() => listBackups(`"${url}"`))
    },
  )
})

test.each([
  ['', 'public'],
  ['?schema=public', 'public'],
  ['?search_path="$user",public', 'public'],
  ['?schema=preview_1', 'preview_1'],
  ['?currentSchema=a,public', 'a'],
  ['?options=-c+search_path%3Da,public+-c+statement_timeout%3D5s', 'a'],
  ['?options=--search_path%3Da', 'a'],
])("the application's schema in %j is %s", (query, schema) => {
  expect(archiveOption(`postgres://db/shop${query}`)?.applicationSchema).toBe(schema)
})
