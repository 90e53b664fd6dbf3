/** The example of eviction in docs/recipes/maps.md. */
import { join } from 'conclave/recipes'
import { ensemble } from 'conclave/testing'
import { expect, test } from 'vitest'

test('a map with evict drops nothing while it has room', async () => {
  await using group = await ensemble({ peers: 1 })
  const app = await join(group.peer(1), '/shop', { clock: group.clock })

  const pages = app.map<string>('pages', { maxKeys: 10_000, evict: true })

  for (const path of ['/', '/about']) await pages.set(path, 'text')
  expect(await app.stores()).toMatchObject([{ name: 'pages', keyCount: 2 }])
})
