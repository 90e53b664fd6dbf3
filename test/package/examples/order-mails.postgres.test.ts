/** The job of examples/order-mails.ts follows its SQL transaction, however that ends. */
import { randomUUID } from 'node:crypto'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join as joinPath } from 'node:path'
import { join } from 'conclave'
import { Pool, type PoolClient } from 'pg'
import { expect, onTestFinished, test } from 'vitest'
import { addReceipt, sendReceipts } from '../../../examples/order-mails.ts'
import { startPostgres } from '../../support/postgres/postgres-server.ts'
import { freePorts } from '../../support/processes/free-ports.ts'

test('only a committed order gets its receipt, and not before its commit', async () => {
  const postgres = await startPostgres()
  onTestFinished(() => postgres.close())
  const dir = await mkdtemp(joinPath(tmpdir(), 'conclave-receipts-'))
  onTestFinished(() => rm(dir, { recursive: true, force: true }))
  const pool = new Pool({ connectionString: postgres.address }).on('error', () => undefined)
  onTestFinished(() => pool.end())
  const options = { closeOnSignals: false, onError: () => undefined }
  const [port = 0] = await freePorts(1)
  const listen = { host: '127.0.0.1', port }
  const app = await join(
    { ensemble: postgres.address, secret: randomUUID(), dir, listen },
    '/shop',
    options,
  )
  onTestFinished(() => app.close())
  const sent: number[] = []
  const begin = async (order: number): Promise<PoolClient> => {
    const client = (await pool.connect()).on('error', () => undefined)
    await client.query('BEGIN')
    await addReceipt(app, client, order)
    return client
  }
  const untilLeft = (count: number): Promise<void> =>
    expect
      .poll(async () => {
        const { waiting, delayed, running, failed } = await app.queue('receipts').counts()
        return waiting + delayed + running + failed
      })
      .toBe(count)

  const [committed, rolledBack] = [await begin(1), await begin(2)]
  const cutOff = await begin(3)
  sendReceipts(app, pool, async (order) => void sent.push(order))
  await rolledBack.query('ROLLBACK')
  rolledBack.release()
  cutOff.release(true)
  await untilLeft(1)
  expect(sent).toEqual([])

  await committed.query('COMMIT')
  committed.release()
  await untilLeft(0)
  const crashed = await begin(4)
  await postgres.stop('SIGQUIT')
  crashed.release(true)
  await postgres.start()
  // If the server had forgotten the id of the crashed transaction, this one would commit under it.
  await postgres.query('CREATE TABLE orders ()')
  await untilLeft(0)
  expect(sent).toEqual([1])
})
