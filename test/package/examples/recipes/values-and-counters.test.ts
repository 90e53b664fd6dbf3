/** The examples of docs/recipes/values-and-counters.md. */
import { join } from 'conclave/recipes'
import { ensemble } from 'conclave/testing'
import { expect, test } from 'vitest'

test('a value and a counter are the same everywhere', async () => {
  await using group = await ensemble()
  const { clock } = group
  const app = await join(group.peer(1), '/shop', { clock })
  const other = await join(group.peer(2), '/shop', { clock })
  const seen: number[] = []
  const resize = (size: number): void => void seen.push(size)

  const settings = await app.value('settings', { initial: { batchSize: 100 } })
  const { batchSize } = settings.current
  resize(batchSize)

  const others = await other.value('settings', { initial: { batchSize: 100 } })
  const stopping = new AbortController()
  const { signal } = stopping
  const follow = async (settings: typeof others): Promise<void> => {
    for await (const { batchSize } of settings.changes({ signal })) resize(batchSize)
  }
  const following = follow(others)
  await settings.update((current) => ({ ...current, batchSize: current.batchSize * 2 }))
  await group.until(() => seen.includes(200))
  stopping.abort()
  await following

  const count = await app.counter('orders').add()
  await other.counter('orders').add(5)
  expect([count, await app.counter('orders').get()]).toEqual([1, 6])
})

test('a large value exceeds a znode', async () => {
  await using group = await ensemble({ peers: 1 })
  const app = await join(group.peer(1), '/shop', { clock: group.clock })
  const loadRoutes = (): string[] =>
    Array.from({ length: 50_000 }, (_, at) => `/tenants/${at}/orders`)

  const routes = await app.value<string[]>('routes', { initial: [], large: true })
  await routes.update(() => loadRoutes())

  const other = await app.value<string[]>('routes', { initial: [], large: true })
  expect(other.current.at(-1)).toBe('/tenants/49999/orders')
})
