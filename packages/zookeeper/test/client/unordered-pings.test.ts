/** The pings that a client sends beside the order of its requests, with scripted servers. */
import { wireErrors, xids } from '@conclave/zookeeper'
import { expect, test } from 'vitest'
import { ClientWorld } from './scripted-servers.ts'

function upWorld(): ClientWorld {
  const world = new ClientWorld()
  world.up()
  return world
}

test('a held sync ping delays no answer to a read ping', async () => {
  const { client, wire } = upWorld()
  const syncing = client.syncUnordered()
  const answers = Promise.all([client.readUnordered('/a'), client.readUnordered('/b')])
  for (const isCurrent of [true, false]) {
    wire.reply(xids.readPing, 0, wireErrors.noNode, (writer) => {
      writer.bool(isCurrent)
      writer.long(7)
    })
  }

  expect(await answers).toEqual([
    { znode: undefined, isCurrent: true, appliedUpTo: 7 },
    { znode: undefined, isCurrent: false, appliedUpTo: 7 },
  ])
  wire.reply(xids.syncPing, 0, 0, (writer) => writer.long(9))
  expect(await syncing).toBe(9)
})

test.each([
  ['ZooKeeper', xids.ping],
  ['a server that only echoes the xid', xids.readPing],
])('%s gets only one read ping, and keeps the connection', async (_, xid) => {
  const { client, wire } = upWorld()
  const first = client.readUnordered('/a')
  wire.take()
  wire.reply(xid, 1)

  expect([await first, await client.readUnordered('/a')]).toEqual([undefined, undefined])
  expect([wire.take(), wire.isClosed]).toEqual([[], false])
})

test.each([xids.leasePing, xids.savePing, xids.lockProbe])(
  'a peer that answers the ping %i without a result is too old, and the client says so',
  (xid) => {
    const { client, wire } = upWorld()
    wire.reply(xid, 1)

    expect(wire.isClosed).toBe(true)
    expect(client.trouble).toContain('before 0.13.0; upgrade it to 0.13.0 (commit 820ccabc) first')
  },
)

test.each([undefined, 'a trouble'])(
  'a peer that tells no version with its lease is too old (%s)',
  (trouble) => {
    const { client, wire } = upWorld()
    wire.reply(xids.leasePing, 1, 0, (writer) => {
      writer.int(8_000)
      if (trouble !== undefined) writer.string(trouble)
    })

    expect(wire.isClosed).toBe(true)
    expect(client.trouble).toContain('before 0.13.0')
  },
)

test('a broken connection ends the waits without a result', async () => {
  const { client, wire } = upWorld()
  const waits = Promise.all([client.readUnordered('/a'), client.syncUnordered()])
  wire.break()

  expect(await waits).toEqual([undefined, undefined])
  expect(await client.readUnordered('/a')).toBeUndefined()
})
