/** Runs examples/order-workflow.ts in a process of its own, which is replaced while an order waits for its webhook. */
import { randomBytes } from 'node:crypto'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { startPostgres } from '../../support/postgres/postgres-server.ts'
import { freePorts } from '../../support/processes/free-ports.ts'
import { bundled } from '../../support/processes/one-file.ts'
import { ServiceProcess } from '../../support/processes/service-process.ts'

test('an order is charged once, waits through a deploy, and is shipped after its webhook', async () => {
  const postgres = await startPostgres()
  onTestFinished(() => postgres.close())
  const folder = await mkdtemp(join(tmpdir(), 'conclave-orders-'))
  onTestFinished(() => rm(folder, { recursive: true, force: true, maxRetries: 5 }))
  const program = await bundled('examples/order-workflow.ts')
  const secret = randomBytes(32).toString('hex')
  const start = async () => {
    const [port, peerPort] = await freePorts(2)
    const replica = new ServiceProcess({
      command: [process.execPath, program],
      channel: 'text',
      env: {
        ...process.env,
        DIR: join(folder, String(port)),
        PORT: String(port),
        ENSEMBLE: `${postgres.address}?conclave.address=127.0.0.1:${peerPort}`,
        SECRET: secret,
      },
    })
    onTestFinished(() => replica.kill())
    const post = (path: string) => fetch(`http://127.0.0.1:${port}${path}`, { method: 'POST' })
    await expect.poll(async () => (await post('/packed/unknown')).status).toBe(404)
    return { replica, post }
  }
  const orders = () => postgres.query('SELECT item, state FROM orders')

  const old = await start()
  const id = await (await old.post('/shops/ada/orders/tea')).text()
  await expect.poll(orders).toEqual([{ item: 'tea', state: 'charged' }])

  const next = await start()
  old.replica.signal('SIGTERM')
  await old.replica.ended
  expect((await next.post(`/packed/${id}`)).status).toBe(204)
  await expect.poll(orders).toEqual([{ item: 'tea', state: 'shipped' }])
  expect((old.replica.text + next.replica.text).match(/^(charged|shipped|refunded): .*/gm)).toEqual(
    [`charged: ${id}`, `shipped: ${id}`],
  )
})
