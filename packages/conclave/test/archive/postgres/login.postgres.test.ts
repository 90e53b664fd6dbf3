/** How an object store reaches a real PostgreSQL, and what it says if it cannot. */
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer, type AddressInfo } from 'node:net'
import { TLSSocket } from 'node:tls'
import { fileURLToPath } from 'node:url'
import { inspect } from 'node:util'
import { afterAll, describe, expect, onTestFinished, test } from 'vitest'
import { startPgBouncer, type PoolerLogin } from '../../../../../test/support/postgres/pgbouncer.ts'
import { startPostgres } from '../../../../../test/support/postgres/postgres-server.ts'
import { freePorts } from '../../../../../test/support/processes/free-ports.ts'
import { archiveAt, newOwner, objectStoreAt, urlOf } from './databases.ts'

const server = await startPostgres({
  hasTls: true,
  access: [
    'local all all scram-sha-256',
    'hostnossl all plain 127.0.0.1/32 scram-sha-256',
    'host all plain 127.0.0.1/32 reject',
    'hostssl all cleartext 127.0.0.1/32 password',
    'hostssl all trusted 127.0.0.1/32 trust',
    'hostssl all all 127.0.0.1/32 scram-sha-256',
  ],
})
afterAll(() => server.close())
const standby = await startPostgres({ standbyOf: server })
afterAll(() => standby.close())
const owner = await newOwner(server)
for (const user of ['plain', 'cleartext', 'trusted'])
  await server.query(`CREATE ROLE ${user} LOGIN PASSWORD 'hush' IN ROLE ${owner}`)
const shop = urlOf(server, owner)
const bytes = Buffer.from('bytes')
const pem = (name: string): string =>
  fileURLToPath(new URL(`../../../../../test/support/certificates/${name}.pem`, import.meta.url))

/** Returns the message with which a write fails. */
async function refusalAt(url: string): Promise<string> {
  const error: unknown = await objectStoreAt(url)
    .put('a', bytes)
    .catch((thrown: unknown) => thrown)
  expect(error).toBeInstanceOf(Error)
  expect(inspect(error, { depth: 9 })).not.toContain('hush')
  return (error as Error).message
}

test.each([
  ['no sslmode, where the server demands TLS', shop],
  ['no sslmode, where the server refuses TLS', urlOf(server, 'plain', owner)],
  ["Neon's settings", `${shop}?sslmode=require&channel_binding=require`],
  ["Prisma's settings", `${shop}?schema=a&sslcert=${pem('authority')}&sslaccept=strict`],
  ['a verified certificate', `${shop}?sslmode=verify-full&sslrootcert=${pem('authority')}`],
  ['sslmode=require, a private authority and SCRAM', `${shop}?sslmode=require`],
  ...[`require&sslrootcert=${pem('authority')}`, 'no-verify'].map((mode) => [
    `a plain password and sslmode=${mode.split('&')[0]}`,
    `${urlOf(server, 'cleartext', owner)}?sslmode=${mode}`,
  ]),
  ['+ for the space in options', `${shop}?options=-c+statement_timeout%3D30s`],
  ['a socket', `postgres://${owner}:hush@/?host=${server.folder}&port=${server.port}`],
])('a URL with %s works', async (_, url) => {
  await expect(objectStoreAt(url).put('a', bytes)).resolves.toBeUndefined()
})

describe('with sslmode=require, a server with an unknown certificate', () => {
  async function poolerWith(method: PoolerLogin['method']): Promise<string> {
    const pooler = await startPgBouncer(server, [owner], { method, password: 'hush' })
    onTestFinished(() => pooler.close())
    return `${urlOf(pooler, owner)}?sslmode=require`
  }

  test('works if it is a PgBouncer with SCRAM', async () => {
    const place = objectStoreAt(await poolerWith('scram-sha-256'))

    await expect(place.put('a', bytes)).resolves.toBeUndefined()
  })

  test.each(['md5', 'plain'] as const)(
    'is refused if it is a PgBouncer with %s',
    async (method) => {
      expect(await refusalAt(await poolerWith(method))).toContain('gets no password')
    },
  )

  test.each([
    ['a plain password', '520000000800000003'],
    ['an MD5 password', '520000000c0000000501020304'],
  ])('gets no answer if it asks for %s', async (_, request) => {
    const identity = { cert: readFileSync(pem('server')), key: readFileSync(pem('server-key')) }
    const messages: Buffer[] = []
    let closed: Promise<unknown> | undefined
    const listener = createServer((socket) =>
      socket.once('data', () => {
        socket.write('S')
        const secure = new TLSSocket(socket, { isServer: true, ...identity })
        closed = new Promise((resolve) => secure.on('error', resolve).on('close', resolve))
        secure.on('data', (data: Buffer) => {
          if (messages.push(data) === 1) secure.write(Buffer.from(request, 'hex'))
        })
      }),
    )
    await once(listener.listen(0, '127.0.0.1'), 'listening')
    onTestFinished(() => void listener.close())
    const url = `${urlOf(listener.address() as AddressInfo, owner)}?sslmode=require`

    expect(await refusalAt(url)).toContain('gets no password')
    await closed
    // Only the startup message.
    expect(messages).toHaveLength(1)
  })
})

test('of several hosts, the primary is used', async () => {
  const hosts = [...(await freePorts(1)), standby.port, server.port].map(
    (one) => `127.0.0.1:${one}`,
  )
  const place = objectStoreAt(`postgres://${owner}:hush@${hosts.join()}/${owner}`)

  // A host that is slow to log in is skipped as well.
  await expect.poll(() => place.put('a', bytes)).toBeUndefined()
})

describe('of several hosts, one that is read-only', () => {
  const readOnly = (name: string): string =>
    `ALTER ROLE ${name} SET default_transaction_read_only = on`

  test('is left after a refused write, also by the connection that only reads', async () => {
    const next = await startPostgres()
    onTestFinished(() => next.close())
    const name = await newOwner(server)
    await next.query(`CREATE ROLE ${name} LOGIN`)
    await next.query(`CREATE DATABASE ${name} OWNER ${name}`)
    await server.query(readOnly(name))
    const url = `postgres://${name}:hush@127.0.0.1:${server.port},127.0.0.1:${next.port}/${name}`
    const place = objectStoreAt(url)
    await expect.poll(() => place.get('a')).toBeNull()

    await expect.poll(() => place.put('a', bytes)).toBeUndefined()
    await expect.poll(() => place.get('a')).toEqual(bytes)
    const reader = objectStoreAt(`${url}?target_session_attrs=read-write`)
    await expect.poll(() => reader.get('a')).toEqual(bytes)
  })

  test('serves a reader if no other accepts writes', async () => {
    const name = await newOwner(server)
    await objectStoreAt(urlOf(server, name)).put('a', bytes)
    await server.query(readOnly(name))
    const hosts = `127.0.0.1:${server.port},127.0.0.1:${standby.port}`
    const place = objectStoreAt(
      `postgres://${name}:hush@${hosts}/${name}?target_session_attrs=read-write`,
    )

    await expect.poll(() => place.get('a')).toEqual(bytes)
    await expect.poll(() => place.put('a', bytes).catch(String)).toContain('read-only')
  })
})

test('a connection that the server has ended is replaced', async () => {
  const name = await newOwner(server)
  const place = objectStoreAt(urlOf(server, name))
  await place.put('a', bytes)
  await server.query(
    `SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = '${name}'`,
  )

  await expect.poll(() => place.getVersioned('a')).toMatchObject({ bytes })
})

test.each([
  ['a wrong password', shop.replace('hush', 'hush-hush'), 'the login is refused'],
  ['no password', shop.replace(':hush', ''), 'the login is refused'],
  ['TLS that is off', `${shop}?sslmode=disable`, 'sslmode'],
  ['a missing database', urlOf(server, owner, 'shpo'), 'shpo does not exist: create it'],
  ['a forbidden role', `${shop}?options=-c%20role%3Dpostgres`, 'check the setting options'],
  ['an unknown parameter', `${shop}?options=-c%20speed%3D1`, 'check the setting options'],
  ['an unknown authority', `${shop}?sslmode=verify-full`, 'sslrootcert'],
  ['an unknown authority with ssl=true', `${shop}?ssl=true`, 'not trusted'],
  ['another authority', `${shop}?sslmode=require&sslrootcert=${pem('stranger')}`, 'not trusted'],
  ['a missing file', `${shop}?sslrootcert=${pem('missing')}`, 'cannot be read'],
  ['a standby', standby.address, 'use the URL of the primary'],
  ['a server without TLS', `${standby.address}?sslmode=require`, 'has no TLS'],
  ...['cleartext', 'trusted'].map((user) => [
    `a ${user} login at an unknown server`,
    `${urlOf(server, user, owner)}?sslmode=require`,
    'sslrootcert, or accept any server with sslmode=no-verify',
  ]),
  ...['cleartext', 'trusted'].map((user) => [
    `a ${user} login that binds no channel`,
    `${urlOf(server, user, owner)}?channel_binding=require`,
    'channel_binding=require needs',
  ]),
])('the error for %s has a remedy', async (_, url, remedy) => {
  expect(await refusalAt(url)).toContain(remedy)
})

test('the error for a missing database has a remedy behind PgBouncer too', async () => {
  const pooler = await startPgBouncer(server)
  onTestFinished(() => pooler.close())

  expect(await refusalAt(urlOf(pooler, 'postgres', 'shpo'))).toContain('does not exist: create it')
})

test('the errors for an exhausted limit and a foreign table have a remedy', async () => {
  const name = await newOwner(server)
  await server.query(`CREATE TABLE orders (id int); ALTER TABLE orders OWNER TO ${name}`, name)
  expect(await refusalAt(`${urlOf(server, name)}?conclave.table=public.orders`)).toContain(
    "is not Conclave's",
  )
  await server.query(`ALTER ROLE ${name} CONNECTION LIMIT 0`)
  expect(await refusalAt(urlOf(server, name))).toContain('no free connection')
})

test('an error of SQL is not blamed on the network', async () => {
  const name = await newOwner(server)
  await objectStoreAt(urlOf(server, name)).put('b', bytes)
  await server.query("ALTER TABLE conclave.objects ADD CHECK (key <> 'a')", name)

  expect(await refusalAt(urlOf(server, name))).toMatch(
    /^the server has answered with SQLSTATE 23514/,
  )
})

describe('a missing right', () => {
  async function newGuest(): Promise<readonly [url: string, database: string, guest: string]> {
    const database = await newOwner(server)
    await server.query(`CREATE ROLE ${database}_guest LOGIN PASSWORD 'hush'`)
    return [urlOf(server, `${database}_guest`, database), database, `${database}_guest`]
  }

  async function followRemedy(url: string, database: string): Promise<void> {
    const [, statements = ''] = /`(.*)`/.exec(await refusalAt(url)) ?? []
    await server.query(`SET ROLE ${database}; ${statements}`, database)
  }

  test('to connect or to create the table is granted by the statements in the errors', async () => {
    const [url, database] = await newGuest()
    await server.query(`REVOKE CONNECT ON DATABASE ${database} FROM PUBLIC`)
    await followRemedy(url, database)
    await followRemedy(url, database)

    await expect(objectStoreAt(url).put('a', bytes)).resolves.toBeUndefined()
  })

  test('to write does not keep a client from reading, and is granted likewise', async () => {
    const [url, database, guest] = await newGuest()
    await objectStoreAt(urlOf(server, database)).put('a', bytes)
    await server.query(
      `GRANT USAGE ON SCHEMA conclave TO ${guest}; GRANT SELECT ON conclave.objects TO ${guest}`,
      database,
    )
    expect(await objectStoreAt(url).getVersioned('a')).toMatchObject({ bytes })

    await followRemedy(url, database)
    await expect(objectStoreAt(url).put('a', bytes)).resolves.toBeUndefined()
  })
})

test('a check of the rights notices a revoked right and a read-only database, and writes no row', async () => {
  const name = await newOwner(server)
  const archive = archiveAt(urlOf(server, name))
  await archive.probe()
  const rows = (): Promise<unknown> => server.query('SELECT key, id FROM conclave.objects', name)
  const before = await rows()
  await archive.checkRights()
  expect(await rows()).toEqual(before)

  for (const right of ['INSERT', 'UPDATE']) {
    await server.query(`REVOKE ${right} ON conclave.objects FROM ${name}`, name)
    await expect(archive.checkRights()).rejects.toThrow(/GRANT/)
    await server.query(`GRANT ${right} ON conclave.objects TO ${name}`, name)
  }
  await server.query(`ALTER DATABASE ${name} SET default_transaction_read_only = on`)
  await expect(archiveAt(urlOf(server, name)).checkRights()).rejects.toThrow(/read-only/)
})
