/** Large uploads to a real PostgreSQL, over connections that are half-open or slow. */
import { once } from 'node:events'
import { connect, createServer, type AddressInfo } from 'node:net'
import { afterAll, expect, onTestFinished, test } from 'vitest'
import { startPostgres } from '../../../../../test/support/postgres/postgres-server.ts'
import { newOwner, objectStoreAt, urlOf } from './databases.ts'

const server = await startPostgres()
afterAll(() => server.close())
const large = Buffer.alloc(200_000, 1)

interface Link {
  /** After so many more bytes from the client, the link holds everything back, even the server's end. */
  passes: number
  /** Resolves when the link begins to hold data back. */
  readonly stalled: Promise<unknown>
  resume(): void
}

/** Returns an object store that has made a large upload, and its connections. */
async function throughRelay() {
  const links: Link[] = []
  const relay = createServer((client) => {
    const upstream = connect(server.port, '127.0.0.1')
    const resume = (): void => {
      link.passes = Infinity
      client.resume()
    }
    // `once` of node:events would reject at an error of the socket, also for a link whose stall no test awaits.
    const stalled = new Promise((resolve) => client.once('pause', resolve))
    const link: Link = { passes: Infinity, stalled, resume }
    links.push(link)
    client.on('data', (data: Buffer) => {
      link.passes -= data.length
      if (link.passes >= 0) upstream.write(data)
      else client.pause().unshift(data)
    })
    upstream.on('data', (data) => link.passes < 0 || client.write(data))
    client.on('error', () => undefined).on('close', () => upstream.destroy())
    upstream.on('error', () => undefined).on('close', () => link.passes < 0 || client.destroy())
  })
  await once(relay.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void relay.close())
  const url = urlOf(relay.address() as AddressInfo, await newOwner(server))
  const place = objectStoreAt(`${url}?sslmode=disable`)
  await place.put('a', large)
  return { place, links, bulk: links[0]! }
}

test('an upload leaves a connection that has become half-open while it was idle', async () => {
  const { place, bulk } = await throughRelay()
  bulk.passes = 0

  // The upload waits behind the list, which has the same connection.
  await Promise.all([place.list('chains/'), place.put('b', large)])

  expect(await place.get('b')).toEqual(large)
})

test('an upload fails as soon as another connection finds a new server', async () => {
  const { place, bulk } = await throughRelay()
  bulk.passes = large.length / 2
  const failure = place.put('b', large).catch((error: unknown) => error)
  await bulk.stalled
  await server.stop('SIGQUIT')
  await server.start()

  await place.getVersioned('head')

  expect(await failure).toMatchObject({ message: expect.stringContaining('terminated') as string })
  await place.put('b', large)
})

test('a slow upload is not begun again', async () => {
  const { place, links, bulk } = await throughRelay()
  bulk.passes = large.length / 2
  const upload = place.put('b', large)
  await bulk.stalled

  // This connects to the same server, and outlasts the time limit of a small request.
  await place.getVersioned('head')
  await server.query('SELECT pg_sleep(6)')
  bulk.resume()
  await upload

  expect(links).toHaveLength(2)
})
