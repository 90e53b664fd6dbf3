/** Tests node-zookeeper-client on three peers. */
import { promisify } from 'node:util'
import zookeeper, { type Client, type Event } from 'node-zookeeper-client'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { servingEnsemble, type ServingEnsemble } from './ensemble.ts'
import { connectedClient, create, exists } from './node-client.ts'

let ensemble: ServingEnsemble

beforeAll(async () => {
  ensemble = await servingEnsemble()
})
afterAll(() => ensemble.close())

/** Returns a connected client of one peer. */
function connected(peer: number): Promise<Client> {
  return connectedClient(`127.0.0.1:${String(ensemble.ports[peer] ?? 0)}`)
}

test('a client on one peer sees the writes of a client on another', async () => {
  const [writer, reader] = await Promise.all([connected(0), connected(1)])
  const createWith = promisify<string, Buffer, string>((path, data, done) =>
    writer.create(path, data, done),
  )
  const set = promisify<string, Buffer, unknown>((path, data, done) =>
    writer.setData(path, data, done),
  )
  expect(await createWith('/n', Buffer.from('one'))).toBe('/n')

  // The reader's peer may not have applied the create yet, so both events are possible.
  let onEvent: (event: Event) => void = () => undefined
  const told = new Promise<Event>((resolve) => {
    onEvent = resolve
  })
  await exists(reader, '/n', onEvent)
  await set('/n', Buffer.from('two'))
  const event = await told
  const data = await new Promise<string>((resolve, reject) => {
    reader.getData('/n', (error, value) => {
      if (error instanceof Error) reject(error)
      else resolve(value.toString())
    })
  })

  expect(event.getPath()).toBe('/n')
  expect(['NODE_DATA_CHANGED', 'NODE_CREATED']).toContain(event.getName())
  expect(['one', 'two']).toContain(data)
  writer.close()
  reader.close()
})

test('an ephemeral is deleted when its client closes', async () => {
  const [owner, witness] = await Promise.all([connected(2), connected(2)])
  await create(owner, '/e', zookeeper.CreateMode.EPHEMERAL)
  const gone = new Promise<string>((resolve) => {
    void exists(witness, '/e', (event) => resolve(event.getName()))
  })
  owner.close()

  expect(await gone).toBe('NODE_DELETED')
  witness.close()
})

test('a transaction is all or nothing', async () => {
  const client = await connected(0)
  const commit = (path: string, version: number): Promise<string> =>
    new Promise((resolve) => {
      client
        .transaction()
        .create(path)
        .check('/', version)
        .commit((error) => resolve(error instanceof Error ? error.message : 'done'))
    })

  expect(await commit('/t', -1)).toBe('done')
  expect(await commit('/u', 7)).toContain('BAD_VERSION')
  expect(await exists(client, '/u')).toBeNull()
  client.close()
})
