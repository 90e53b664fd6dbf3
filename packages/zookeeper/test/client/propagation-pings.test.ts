/** The pings behind local reads of web sessions, with scripted servers. */
import { xids } from '@conclave/zookeeper'
import { expect, test } from 'vitest'
import { ClientWorld } from './scripted-servers.ts'

function upWorld(): ClientWorld {
  const world = new ClientWorld()
  world.up()
  return world
}

test('a held spread ping delays no answer about pending writes', async () => {
  const { client, wire } = upWorld()
  const spreading = client.spread()
  const answers = Promise.all([client.isPending('/a'), client.isPending('/b')])
  for (const isPending of [true, false])
    wire.reply(xids.pendingPing, 0, 0, (writer) => writer.bool(isPending))

  expect(await answers).toEqual([true, false])
  wire.reply(xids.spreadPing, 0, 0, (writer) => writer.bool(true))
  await spreading
})

test.each([
  ['a peer of 0.9.0', xids.pendingPing],
  ['ZooKeeper', xids.ping],
])('%s is asked once, and nothing waits for it', async (_, xid) => {
  const { client, wire } = upWorld()
  const first = client.isPending('/a')
  wire.take()
  wire.reply(xid, 1)

  expect([await first, await client.isPending('/a')]).toEqual([false, false])
  await client.spread()
  expect([wire.take(), wire.isClosed]).toEqual([[], false])
})

test('a broken connection ends the waits, and then any write may be pending', async () => {
  const { client, wire } = upWorld()
  const waits = Promise.all([client.isPending('/a'), client.spread()])
  wire.break()

  expect(await waits).toEqual([true, undefined])
  expect(await client.isPending('/a')).toBe(true)
})
