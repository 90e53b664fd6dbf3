/** A service on PostgreSQL has no bucket, so its errors, warnings and status name none. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join as joinPath } from 'node:path'
import { join } from 'conclave/recipes'
import { afterAll, expect, onTestFinished, test } from 'vitest'
import { startPostgres } from '../../../../../test/support/postgres/postgres-server.ts'
import { freePorts } from '../../../../../test/support/processes/free-ports.ts'
import { newOwner, urlOf } from './databases.ts'

const server = await startPostgres()
afterAll(() => server.close())

test('an outage of the database is reported without a bucket, a backup or the password', async () => {
  const dir = await mkdtemp(joinPath(tmpdir(), 'conclave-'))
  onTestFinished(() => rm(dir, { recursive: true, force: true }))
  const texts: string[] = []
  const note = ({ message }: Error): void => void texts.push(message)
  process.on('warning', note)
  onTestFinished(() => void process.off('warning', note))
  const [port = 0] = await freePorts(1)
  const url = `${urlOf(server, await newOwner(server))}?conclave.address=127.0.0.1:${port}`
  const options = {
    dir,
    ensemble: `${url}&conclave.port=${port}`,
    secret: 'the secret of this test',
  }
  await using app = await join(options, '/shop')
  const orders = app.counter('orders')
  await orders.add()

  await server.stop('SIGQUIT')
  const error = await orders.add(1, { timeoutMs: 6_000 }).catch(String)
  texts.push(String(error))
  texts.push(JSON.stringify(Object.values(app.peer.status().peer?.backup ?? {})))
  await server.start()

  const all = texts.join('\n')
  expect(error).toContain(`postgres://127.0.0.1:${server.port}/`)
  expect(all).not.toMatch(/\bbuckets?\b|the backup|hush/i)
})
