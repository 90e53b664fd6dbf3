/** The example of docs/recipes/members.md. */
import { join } from 'conclave/recipes'
import { ensemble } from 'conclave/testing'
import { expect, test } from 'vitest'

test('no index is built before all shards are loaded', async () => {
  await using group = await ensemble({ peers: 1 })
  const events: string[] = []
  const start = async (loadMs: number): Promise<void> => {
    const app = await join(group.peer(1), '/shop', { clock: group.clock })
    const loadShard = () => group.clock.sleep(loadMs).then(() => events.push('loaded'))
    const buildIndex = () => Promise.resolve(events.push('index'))

    await loadShard()
    await app.barrier('import/loaded', 3, { timeoutMs: 600_000 })
    await buildIndex()
  }
  await Promise.all([100, 200, 900].map(start))

  expect(events).toEqual(['loaded', 'loaded', 'loaded', 'index', 'index', 'index'])
})
