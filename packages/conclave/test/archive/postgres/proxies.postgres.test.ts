/** A real PostgreSQL behind the proxies of hosted databases. */
import { once } from 'node:events'
import { connect, createServer, type AddressInfo } from 'node:net'
import { Client } from 'pg'
import { afterAll, expect, onTestFinished, test, vi } from 'vitest'
import { startPostgres } from '../../../../../test/support/postgres/postgres-server.ts'
import { usingArchive } from '../../../src/archive/using-archive.ts'
import { PostgresObjectStore } from '../../../src/archive/postgres/postgres-object-store.ts'
import { archiveOption } from '../../../src/archive/url/archive-options.ts'
import { newOwner, urlOf } from './databases.ts'

const server = await startPostgres()
afterAll(() => server.close())
const cancelRequestCode = 80_877_102

/** Returns a URL through a proxy that drops cancel requests, and holds its connections until `awake`. */
async function throughProxy(owner: string, awake?: Promise<unknown>): Promise<string> {
  const proxy = createServer((client) => {
    const pass = async (first: Buffer): Promise<void> => {
      if (first.readInt32BE(4) === cancelRequestCode) return void client.end()
      await awake
      const upstream = connect(server.port, '127.0.0.1').on('error', () => undefined)
      upstream.write(first)
      client.on('close', () => upstream.destroy()).pipe(upstream)
      upstream.pipe(client)
    }
    client.on('error', () => undefined).once('data', (first: Buffer) => void pass(first))
  })
  await once(proxy.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void proxy.close())
  return `${urlOf(proxy.address() as AddressInfo, owner)}?sslmode=disable`
}

test('a command waits for a database that resumes', async () => {
  const url = await throughProxy(await newOwner(server), server.query('SELECT pg_sleep(6)'))
  const read = usingArchive('list', url, { timeoutMs: 30_000 }, ({ place }) =>
    place.getVersioned('head'),
  )

  expect(await read).toBeNull()
})

test('attempts on a locked table leave no server processes behind', async () => {
  const owner = await newOwner(server)
  const { place } = archiveOption(await throughProxy(owner))!
  const store = new PostgresObjectStore(place as never)
  onTestFinished(() => store.close())
  await store.put('a', Buffer.from('a'))
  const migration = new Client(urlOf(server, owner))
  onTestFinished(() => migration.end())
  await migration.connect()
  await migration.query('BEGIN; LOCK conclave.objects')
  for (let attempt = 0; attempt < 4; attempt += 1)
    await expect(store.getVersioned('a', AbortSignal.timeout(500))).rejects.toThrow()

  await vi.waitFor(async () => {
    const waiting = await migration.query('SELECT pid FROM pg_locks WHERE NOT granted')
    expect(waiting.rowCount).toBeLessThanOrEqual(1)
  })
})
