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

test('ZooKeeper is asked once, and nothing waits for it', async () => {
  const { client, wire } = upWorld()
  const first = client.isPending('/a')
  wire.take()
  wire.reply(xids.ping, 1)

  expect([await first, await client.isPending('/a')]).toEqual([false, false])
  await client.spread()
  expect([wire.take(), wire.isClosed]).toEqual([[], false])
})

test.each([xids.leasePing, xids.savePing, xids.pendingPing, xids.spreadPing])(
  'a peer that answers the ping %i without a result is too old, and the client says so',
  (xid) => {
    const { client, wire } = upWorld()
    wire.reply(xid, 1)

    expect(wire.isClosed).toBe(true)
    expect(client.trouble).toContain('before 0.10.0; upgrade it to 0.10.0 first')
  },
)

test('a broken connection ends the waits, and then any write may be pending', async () => {
  const { client, wire } = upWorld()
  const waits = Promise.all([client.isPending('/a'), client.spread()])
  wire.break()

  expect(await waits).toEqual([true, undefined])
  expect(await client.isPending('/a')).toBe(true)
})
