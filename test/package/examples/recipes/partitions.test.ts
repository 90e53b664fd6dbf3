/** The examples of docs/recipes/leader.md. */
import { join, type App, type PartitionOwner } from 'conclave/recipes'
import { ensemble } from 'conclave/testing'
import { expect, test } from 'vitest'

test('partitions distribute streams, and no entry is read twice', async () => {
  await using group = await ensemble()
  const streams = Array.from({ length: 12 }, (): number[] => [])
  const read = async (stream: number, from: number): Promise<number> => {
    await group.clock.sleep(200)
    streams[stream]?.push(from)
    return from + 1
  }
  const start = (app: App): void => {
    app.partitions('streams', { count: 12 }, async (owner: PartitionOwner<number, number>) => {
      let position = owner.checkpoint ?? 0
      while (!owner.signal.aborted) {
        position = await read(owner.partition, position)
        await owner.commit(position)
      }
    })
  }
  const apps = await Promise.all(
    group.peers.map((peer) => join(peer, '/shop', { clock: group.clock })),
  )
  apps.forEach(start)
  for (const app of apps) {
    await group.advance(1_000)
    await app.close()
  }

  const session = await group.peer(1).session()
  const { data } = await session.get('/shop/partitions/streams%checkpoints/3')
  expect(Number(new TextDecoder().decode(data))).toBe(streams[3]?.length)
  for (const entries of streams) {
    expect(entries.length).toBeGreaterThan(10)
    expect(entries).toEqual([...entries.keys()])
  }
})
