/** The examples of docs/recipes/cache.md. */
import { join } from 'conclave/recipes'
import { ensemble } from 'conclave/testing'
import { expect, test } from 'vitest'

test('a cache has the routes, and follows them', async () => {
  await using group = await ensemble({ peers: 1 })
  const app = await join(group.peer(1), '/shop', { clock: group.clock })
  const session = await group.peer(1).session()
  await session.create('/routes/acme', 'eu', { parents: true })
  const table = new Map<string, Uint8Array>()
  const setRoute = (path: string, data: Uint8Array): unknown => table.set(path, data)
  const removeRoute = (path: string): unknown => table.delete(path)
  const stopping = new AbortController()
  const { signal } = stopping

  await using routes = await app.cache('/routes')
  const route = routes.znodes.get('/routes/acme')?.data

  const follow = async (): Promise<void> => {
    for await (const { type, path, data } of routes.changes({ signal })) {
      if (type === 'deleted') removeRoute(path)
      else setRoute(path, data)
    }
  }
  const following = follow()
  await session.txn().delete('/routes/acme').create('/routes/zenith', 'us').commit()
  await group.until(() => table.has('/routes/zenith'))
  stopping.abort()
  await following

  expect(new TextDecoder().decode(route)).toBe('eu')
  expect([...table.keys()]).toEqual(['/routes', '/routes/zenith'])
})
