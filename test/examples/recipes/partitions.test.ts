/** The examples of docs/recipes/partitions.md. */
import { join, type App } from 'conclave/recipes'
import { ensemble } from 'conclave/testing'
import { expect, test } from 'vitest'

test('partitions distribute streams, and no entry counts twice', { timeout: 30_000 }, async () => {
  await using group = await ensemble()
  const streams = Array.from({ length: 12 }, () => 20)
  const read = async (stream: number, from: number): Promise<number | undefined> => {
    await group.clock.sleep(20)
    return from < (streams[stream] ?? 0) ? from + 1 : undefined
  }
  const session = await group.peer(1).session()
  await session.create('/shop/positions', '', { parents: true })
  for (const stream of streams.keys()) await session.create(`/shop/positions/${stream}`, '0')
  const start = (app: App): void => {
    app.partitions('streams', { count: 12 }, async (owner) => {
      const path = `/shop/positions/${owner.partition}`
      const { data } = await session.get(path, { read: 'linearizable' })
      let position = Number(new TextDecoder().decode(data))
      while (!owner.signal.aborted) {
        const next = await read(owner.partition, position)
        if (next === undefined) continue
        await session.txn().guard(owner).set(path, String(next)).commit()
        position = next
      }
    })
  }
  const apps = await Promise.all(
    group.peers.map((peer) => join(peer, '/shop', { clock: group.clock })),
  )
  apps.forEach(start)
  await group.advance(5_000)

  const positions = await Promise.all(
    [...streams.keys()].map((stream) => session.get(`/shop/positions/${stream}`)),
  )
  expect(positions.map(({ data }) => new TextDecoder().decode(data))).toEqual(streams.map(String))
})
