/** Special cases in which a peer once differed from Apache ZooKeeper, or failed. */
import {
  opcodes,
  readMultiResponse,
  wireErrors,
  writeAddWatchRequest,
  writeAuthRequest,
  writeMultiReadRequest,
  writeMultiRequest,
  writeRemoveWatchesRequest,
  writeSetDataRequest,
  writeSetWatches2Request,
  writeWatchedPathRequest,
  xids,
  type CreateRequest,
  type MultiPart,
} from '@conclave/zookeeper'
import { expect, test } from 'vitest'
import { WireClient, type Reply } from './wire-client.ts'
import { bytes, create, exists, get, open31, served, set, sync } from './wire-requests.ts'

const made: CreateRequest = { path: '/m', data: null, acl: open31, flags: 0 }

function multi(client: WireClient, ...parts: readonly MultiPart[]): Promise<Reply> {
  return client.ask(opcodes.multi, (writer) => writeMultiRequest(writer, parts))
}

test('a multiRead without a path is refused, and the peer continues', async () => {
  const { peer, port } = await served()
  const { client } = await WireClient.open(port)
  const request = { path: null, watch: false }
  const reply = await client.ask(opcodes.multiRead, (writer) =>
    writeMultiReadRequest(writer, [{ opcode: opcodes.getData, request }]),
  )

  expect(reply.error).toBe(wireErrors.marshallingError)
  expect((await get(client, '/')).error).toBe(0)
  expect(peer.status()).toMatchObject({ ready: true })
})

test('C6: a request about watches sees the watches that earlier writes have fired', async () => {
  const { port } = await served()
  const { client } = await WireClient.open(port)
  await create(client, '/a')
  const { zxid } = await get(client, '/a', true)
  const restoration = { relativeZxid: zxid, data: ['/a'], exist: [], child: [] }
  const [, check] = await Promise.all([
    set(client, '/a', 'y'),
    client.ask(opcodes.checkWatches, (writer) =>
      writeRemoveWatchesRequest(writer, { path: '/a', watcherType: 2 }),
    ),
    set(client, '/a', 'z'),
    client.ask(opcodes.setWatches2, (writer) =>
      writeSetWatches2Request(writer, {
        ...restoration,
        persistent: [],
        persistentRecursive: [],
      }),
    ),
  ])

  expect(check.error).toBe(wireErrors.noWatcher)
  expect(client.log).toEqual([
    '1',
    '2',
    'changed /a',
    '3',
    `4 ${String(wireErrors.noWatcher)}`,
    '5',
    'changed /a missed',
    '6',
  ])
})

test('in a multi, the flags decide what is created, and invalid flags refuse it', async () => {
  const { port } = await served()
  const { client } = await WireClient.open(port)
  const noTtl = { ...made, path: '/t', ttlMs: 1_000 }
  const container = { opcode: opcodes.create, request: { ...made, flags: 4 } } as const
  const done = await multi(client, container, { opcode: opcodes.createTtl, request: noTtl })
  const unknown = await multi(client, { opcode: opcodes.create, request: { ...made, flags: 7 } })
  const ttl = await multi(client, { opcode: opcodes.create2, request: { ...made, flags: 5 } })
  const strange = { opcode: opcodes.createTtl, request: { ...noTtl, flags: 7 } } as const

  expect(readMultiResponse(done.body).map(({ opcode }) => opcode)).toEqual([15, 1])
  expect([unknown.error, ttl.error]).toEqual([-5, -5])
  expect(readMultiResponse((await multi(client, strange)).body)).toEqual([
    { opcode: -1, error: wireErrors.badArguments },
  ])
})

test('createContainer makes a container even with the flags of a persistent znode', async () => {
  const { port } = await served()
  const { client } = await WireClient.open(port)
  const reply = await create(client, '/c-', { flags: 2 }, opcodes.createContainer)

  expect([reply.error, reply.body.string()]).toEqual([0, '/c-0000000000'])
  expect((await exists(client, '/c-0000000000')).error).toBe(0)
})

test('a missing path is refused for a set, and accepted for a watch', async () => {
  const { port } = await served()
  const { client } = await WireClient.open(port)
  const setData = await client.ask(opcodes.setData, (writer) =>
    writeSetDataRequest(writer, { path: null, data: null, version: -1 }),
  )
  const addWatch = await client.ask(opcodes.addWatch, (writer) =>
    writeAddWatchRequest(writer, { path: null, mode: 1 }),
  )
  const removeWatches = await client.ask(opcodes.removeWatches, (writer) =>
    writeRemoveWatchesRequest(writer, { path: null, watcherType: 1 }),
  )
  await create(client, '/a')

  expect([setData, addWatch, removeWatches].map(({ error }) => error)).toEqual([-8, 0, -121])
  expect(client.log).toEqual(['1 -8', '2', '3 -121', '4'])
})

test('reads treat the empty path as the root, and watches do not', async () => {
  const { port } = await served()
  const { client } = await WireClient.open(port)
  const children = await client.ask(opcodes.getChildren, (writer) =>
    writeWatchedPathRequest(writer, { path: '', watch: true }),
  )
  await create(client, '/a')
  await sync(client)

  expect(children.body.strings()).toEqual(['zookeeper'])
  expect(client.log).toEqual(['1', '2', '3'])
})

test('exists refuses a path with a NUL, other reads find no znode', async () => {
  const { port } = await served()
  const { client } = await WireClient.open(port)

  expect((await exists(client, '/\0')).error).toBe(wireErrors.badArguments)
  expect((await get(client, '/\0')).error).toBe(wireErrors.noNode)
})

test('the reply to an unknown opcode has the zxid -1', async () => {
  const { port } = await served()
  const { client } = await WireClient.open(port)

  expect(await client.ask(77)).toMatchObject({ zxid: -1, error: wireErrors.unimplemented })
})

test('a reconfig that cannot be parsed is refused', async () => {
  const { port } = await served()
  const { client } = await WireClient.open(port)

  expect((await client.ask(opcodes.reconfig)).error).toBe(wireErrors.marshallingError)
})

test('a digest proof without a colon is both the user and the password', async () => {
  const { port } = await served()
  const { client } = await WireClient.open(port)
  const proof = { type: 0, scheme: 'digest', proof: bytes('carl') }
  const proved = await client.ask(opcodes.auth, (w) => writeAuthRequest(w, proof), xids.auth)
  const acl = [{ permissions: 31, scheme: 'digest', id: 'carl:3hh2QubHX2DRDynlLKtUzfZ2hw0=' }]
  await create(client, '/mine', { acl })

  expect(proved.error).toBe(0)
  expect((await get(client, '/mine')).error).toBe(0)
})

test('SASL is declined with a token of null, which Java needs to report AuthFailed', async () => {
  const { port } = await served()
  const { client } = await WireClient.open(port)
  const { error, body } = await client.ask(opcodes.sasl, (writer) =>
    writer.buffer(new Uint8Array()),
  )

  expect([error, body.buffer()]).toEqual([wireErrors.ok, null])
})
