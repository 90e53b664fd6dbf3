/** The collections and the lease of docs/start/coming-from-redis.md. */
import { join } from 'conclave/recipes'
import { ensemble } from 'conclave/testing'
import { expect, test } from 'vitest'

test('a small set has each member once, and vanishes with the last one', async () => {
  await using group = await ensemble({ peers: 1 })
  const app = await join(group.peer(1), '/shop', { clock: group.clock })

  const sets = app.map<string[]>('viewers')
  const sadd = (key: string, member: string) =>
    sets.update(key, (old = []) => [...new Set(old).add(member)])
  const srem = (key: string, member: string) =>
    sets.update(key, (old = []) => {
      const rest = old.filter((one) => one !== member)
      return rest.length > 0 ? rest : undefined
    })

  await Promise.all(['ada', 'bob', 'ada'].map((user) => sadd('film', user)))
  expect(await sets.get('film')).toEqual(['ada', 'bob'])
  expect(await srem('film', 'ada')).toEqual(['bob'])
  await srem('film', 'bob')
  expect(await sets.keys()).toEqual([])
})

test('a capped list keeps its newest items', async () => {
  await using group = await ensemble({ peers: 1 })
  const app = await join(group.peer(1), '/shop', { clock: group.clock })

  const lists = app.map<string[]>('searches')
  const lpush = (key: string, item: string) =>
    lists.update(key, (old = []) => [item, ...old].slice(0, 20))

  const items = Array.from({ length: 25 }, (_, at) => String(at))
  await Promise.all(items.map((item) => lpush('ada', item)))
  expect(await lists.get('ada')).toEqual(items.slice(5).reverse())
})

test('only its owner extends or releases a lease', async () => {
  await using group = await ensemble({ peers: 1 })
  const app = await join(group.peer(1), '/shop', { clock: group.clock })

  const leases = app.map<string>('leases')
  const term = { ttlMs: 30_000 }
  const ifOwner = (owner: string, next?: string) => (current?: string) => {
    if (current !== owner) throw new Error('the lease is lost') // nothing is written
    return next
  }
  const acquire = (key: string, owner: string) => leases.add(key, owner, term)
  const extend = (key: string, owner: string) => leases.update(key, ifOwner(owner, owner), term)
  const release = (key: string, owner: string) => leases.update(key, ifOwner(owner))

  expect([await acquire('cart', 'ada'), await acquire('cart', 'bob')]).toEqual([true, false])
  await group.advance(20_000)
  await extend('cart', 'ada')
  await group.advance(20_000)
  await expect(extend('cart', 'bob')).rejects.toThrow('lost')
  expect(await acquire('cart', 'bob')).toBe(false)
  await group.advance(10_001)
  expect(await acquire('cart', 'bob')).toBe(true)
  await expect(release('cart', 'ada')).rejects.toThrow('lost')
  await release('cart', 'bob')
  expect(await acquire('cart', 'ada')).toBe(true)
})
