/** The user's dumps, restores and standbys beside replicas that talk through the database. */
import { randomBytes } from 'node:crypto'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join as joinPath } from 'node:path'
import { join, type App } from 'conclave/recipes'
import { Client } from 'pg'
import { afterAll, expect, onTestFinished, test } from 'vitest'
import { startPostgres } from '../../../../../test/support/postgres/postgres-server.ts'
import { freePorts } from '../../../../../test/support/processes/free-ports.ts'
import { sleep } from '../../../../../test/support/processes/waiting.ts'
import { vacuumBytes } from '../../../src/archive/postgres/mail/mail-upkeep.ts'
import { newOwner, objectStoreAt, urlOf } from './databases.ts'

const server = await startPostgres({ settings: { autovacuum: 'off' } })
afterAll(() => server.close())
const secret = 'd4'.repeat(32)
const mail = 'conclave_objects_mail.objects_mail'

/** Nothing listens at the address that the replica publishes. */
async function addReplica(name: string): Promise<App> {
  const [port = 0, published = 0] = await freePorts(2)
  const dir = await mkdtemp(joinPath(tmpdir(), 'conclave-'))
  onTestFinished(() => rm(dir, { recursive: true, force: true }))
  const ensemble = `${urlOf(server, name)}?conclave.site=shop&conclave.address=127.0.0.1:${published}`
  const source = { ensemble, secret, dir, listen: { host: '127.0.0.1', port } }
  const app = await join(source, '/shop', { closeOnSignals: false, onWait: () => undefined })
  onTestFinished(() => app.close())
  return app
}

/** Each write of the second replica passes the mailboxes twice. */
async function sendLetters(second: App, bytes: number): Promise<void> {
  const page = randomBytes(250_000)
  for (let sent = 0; sent < bytes; sent += 2 * page.length)
    await second.map('pages').set('home', page)
}

test('a dump without the mailboxes is restored over a service that has them', async () => {
  const name = await newOwner(server)
  await objectStoreAt(`${urlOf(server, name)}?conclave.prefix=other`).put('a', Buffer.from('a'))
  await server.query('CREATE TABLE orders AS SELECT 1 AS id', name)
  await server.run('pg_dump', '--format=custom', `--file=${name}`, name)
  await addReplica(name)
  const app = await addReplica(name)
  await app.counter('invoices').add()
  await server.query('DELETE FROM orders', name)

  await server.run('pg_restore', '--clean', '--single-transaction', `--dbname=${name}`, name)

  expect(await server.query('SELECT id FROM orders', name)).toEqual([{ id: 1 }])
  expect(await app.counter('invoices').add()).toBe(2)
})

test('parallel dumps succeed beside busy replicas, and can be restored', async () => {
  const name = await newOwner(server)
  await addReplica(name)
  const writing = sendLetters(await addReplica(name), 1.25 * vacuumBytes).then(() => true)
  let count = 0

  // A worker of pg_dump gives up if anybody waits for an exclusive lock on its table.
  do await server.run('pg_dump', '-Fd', '-Z0', '--jobs=3', `--file=${name}-${(count += 1)}`, name)
  while (!(await Promise.race([writing, sleep(1_000).then(() => false)])))

  const copy = await newOwner(server)
  await server.run('pg_restore', '--jobs=3', '--exit-on-error', `--dbname=${copy}`, `${name}-1`)
  expect(await server.query("SELECT FROM conclave.objects WHERE key = 'head'", copy)).toHaveLength(
    1,
  )
})

test.each([
  ['new tables', false],
  ['tables that vacuum has truncated so far', true],
])('with %s, no lock reaches a standby', async (_, areOld) => {
  const name = await newOwner(server)
  const first = await addReplica(name)
  const second = await addReplica(name)
  if (areOld) {
    await second.close()
    await first.close()
    for (const table of ['conclave.objects', mail])
      await server.query(
        `ALTER TABLE ${table} RESET (vacuum_truncate, toast.vacuum_truncate)`,
        name,
      )
  }
  const standby = await startPostgres({
    standbyOf: server,
    settings: { max_standby_streaming_delay: 0 },
  })
  onTestFinished(() => standby.close())
  const dump = new Client(urlOf(standby, name)).on('error', () => undefined)
  await dump.connect()
  await dump.query(`BEGIN; LOCK conclave.objects, ${mail} IN ACCESS SHARE MODE`)
  if (areOld) await addReplica(name)

  await sendLetters(areOld ? await addReplica(name) : second, 1.25 * vacuumBytes)
  await server.query(`DELETE FROM conclave.objects WHERE key <> 'head'; DELETE FROM ${mail}`, name)
  // As autovacuum does.
  await server.query('VACUUM', name)
  await server.query('CREATE TABLE orders ()', name)

  const orders = () => standby.query("SELECT FROM pg_class WHERE relname = 'orders'", name)
  await expect.poll(orders).toHaveLength(1)
  await expect(dump.query('COMMIT')).resolves.toMatchObject({ command: 'COMMIT' })
})
