/** What ZooKeeper clients get at a limit of a peer: an error that all of them know, on a connection that stays. */
import { opcodes, wireErrors, writeAddWatchRequest } from '@conclave/zookeeper'
import { expect, test } from 'vitest'
import { WireClient } from './wire-client.ts'
import { create, exists, get, served } from './wire-requests.ts'

test.each([
  ['maxSessionEphemerals', 1],
  ['maxChildren', 2],
  ['maxZnodes', 5],
  ['maxTreeBytes', 400],
  ['maxDataBytes', 100],
  ['maxTxnBytes', 400],
  ['maxPathLength', 4],
] as const)('a create above %s is refused with badArguments', async (limit, most) => {
  const { port } = await served({}, { [limit]: most })
  const { client } = await WireClient.open(port)
  await create(client, '/a', { flags: 1 })
  const data = new Uint8Array(500)

  expect((await create(client, '/long', { flags: 1, data })).error).toBe(wireErrors.badArguments)
  expect((await get(client, '/a')).error).toBe(wireErrors.ok)
})

test.each(['maxSessionWatches', 'maxHostedWatches'] as const)(
  'a watch above %s is refused on its request, and the others stay',
  async (limit) => {
    const { port } = await served({}, { [limit]: 2 })
    const { client } = await WireClient.open(port)
    const addWatch = client.ask.bind(client, opcodes.addWatch, (writer) =>
      writeAddWatchRequest(writer, { path: '/d', mode: 0 }),
    )
    const replies = client.inOnePiece(() => [
      exists(client, '/a', true),
      exists(client, '/b', true),
      exists(client, '/c', true),
      get(client, '/', true),
      addWatch(),
      exists(client, '/c'),
    ])
    const { noNode, badArguments } = wireErrors
    const errors = (await Promise.all(replies)).map(({ error }) => error)
    expect(errors).toEqual([noNode, noNode, badArguments, badArguments, badArguments, noNode])

    expect((await exists(client, '/a', true)).error).toBe(noNode)
    await create(client, '/a')
    expect(client.log).toContain('created /a')
    expect((await exists(client, '/c', true)).error).toBe(noNode)
  },
)

test('a client can write and read a znode above 1 MiB if maxDataBytes is raised', async () => {
  const { port } = await served({}, { maxDataBytes: 3 * 2 ** 20 })
  const { client } = await WireClient.open(port)
  const data = new Uint8Array(3 * 2 ** 20).fill(7)

  expect((await create(client, '/large', { data })).error).toBe(wireErrors.ok)
  const { error, body } = await get(client, '/large')
  expect(error).toBe(wireErrors.ok)
  expect(body.remaining).toBeGreaterThan(data.length)
})
