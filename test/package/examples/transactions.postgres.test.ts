/** A job follows its SQL transaction, however the app has joined. Everything connects through PgBouncer. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { Module } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { open, share } from 'conclave'
import { ConclaveModule } from 'conclave/nest'
import { App, join, type Queue } from 'conclave/recipes'
import { Pool, type PoolClient } from 'pg'
import { afterAll, expect, onTestFinished, test } from 'vitest'
import { startPgBouncer } from '../../support/postgres/pgbouncer.ts'
import { startPostgres } from '../../support/postgres/postgres-server.ts'
import { freePorts } from '../../support/processes/free-ports.ts'

const postgres = await startPostgres()
const pooler = await startPgBouncer(postgres)
const folder = await mkdtemp(`${tmpdir()}/conclave-transactions-`)
const pool = new Pool({ connectionString: pooler.address })
await pool.query('CREATE TABLE orders (id integer)')
afterAll(async () => {
  await pool.end()
  await pooler.close()
  await postgres.close()
  await rm(folder, { recursive: true, force: true })
})

const quiet = { closeOnSignals: false }

const [port = 0] = await freePorts(1)
const [ensemble, secret] = [pooler.address, 'the secret of this test']
/** The tests start the same service one after the other, because a new one waits for 12 s. */
const source = { ensemble, secret, dir: `${folder}/replica`, listen: { host: '127.0.0.1', port } }

function closing<T extends { close(): Promise<unknown> }>(resource: T): T {
  onTestFinished(async () => {
    await resource.close()
  })
  return resource
}

async function placeOrder(client: PoolClient, receipts: Queue, id: number): Promise<void> {
  await client.query('BEGIN')
  await client.query('INSERT INTO orders VALUES ($1)', [id])
  await receipts.add({ order: id }, { tx: client })
  await client.query('COMMIT')
}

const ways: Record<string, () => Promise<App>> = {
  "a peer's options": () => join(source, '/shop', quiet),
  'an inline peer': async () => join(closing(await open({ ...source, thread: 'inline' })), '/shop'),
  'a shared peer': async () => join(closing(await share(source)), '/shop'),
  async 'a client'() {
    closing(await open(source))
    return join({ ensemble, secret, replica: false }, '/shop', quiet)
  },
  async NestJS() {
    // oxlint-disable-next-line typescript/no-extraneous-class
    class Shop {}
    Module({ imports: [ConclaveModule.forRoot({ path: '/shop', source, join: quiet })] })(Shop)
    const app = closing(await NestFactory.createApplicationContext(Shop, { logger: false })).get(
      App,
    )
    await app.ready()
    return app
  },
}

test.each(Object.keys(ways))('through %s, only a committed order gets a receipt', async (way) => {
  const app = closing(await ways[way]!())
  const receipts = app.queue(`receipts of ${way}`)
  const sent: unknown[] = []
  receipts.work(({ data }) => void sent.push(data))
  const client = await pool.connect()
  onTestFinished(() => client.release())
  await client.query('BEGIN')
  await receipts.add({ order: 1 }, { tx: client })
  await client.query('ROLLBACK')

  await placeOrder(client, receipts, 2)

  await expect.poll(() => sent).toEqual([{ order: 2 }])
  await expect.poll(() => postgres.query('SELECT FROM conclave.outbox')).toEqual([])
})

test('an app on a standalone peer refuses tx, even if its backup is in the database', async () => {
  const [dir, backup] = [`${folder}/standalone`, `${ensemble}?conclave.prefix=standalone`]
  const app = closing(await join({ ensemble: 'standalone', dir, backup }, '/shop', quiet))
  await expect(app.queue('receipts').add(1, { tx: pool })).rejects.toThrow('Set ENSEMBLE')
})
