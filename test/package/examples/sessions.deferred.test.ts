/** The examples of docs/zookeeper/sessions.md. */
import { ensemble } from 'conclave/testing'
import { expect, test } from 'vitest'

const text = (data: Uint8Array | undefined): string => new TextDecoder().decode(data)

test('a version makes a write a compare-and-set', async () => {
  await using group = await ensemble()
  const session = await group.peer(1).session()

  await session.create('/shop/stock', '10', { parents: true })
  const { data, stat } = await session.get('/shop/stock')
  const left = Number(new TextDecoder().decode(data)) - 1
  await session.set('/shop/stock', String(left), { version: stat.version }) // or BAD_VERSION

  expect(text(session.peek('/shop/stock')?.data)).toBe('9')
  const stale = session.set('/shop/stock', '0', { version: stat.version })
  await expect(stale).rejects.toMatchObject({ code: 'BAD_VERSION' })
})

test('a transaction returns one result for each operation', async () => {
  await using group = await ensemble()
  const session = await group.peer(1).session()
  await session.create('/shop/stock', '9', { parents: true })

  const stock = await session.get('/shop/stock')
  const { results } = await session
    .txn()
    .set('/shop/stock', '8', { version: stock.stat.version })
    .create('/shop/order-', 'one lamp', { sequential: true })
    .commit()

  expect(results).toMatchObject([{ type: 'set' }, { path: '/shop/order-0000000001' }])
})

test('a watch keeps a cache until its signal aborts', async () => {
  await using group = await ensemble()
  const session = await group.peer(1).session()
  await session.create('/shop/stock', '9', { parents: true })

  const cache = new Map<string, Uint8Array>()
  const stopping = new AbortController()
  const { signal } = stopping
  const write = async (): Promise<void> => {
    await group.until(() => cache.has('/shop/stock'))
    await session.txn().delete('/shop/stock').create('/shop/open', 'yes').commit()
    await group.until(() => cache.has('/shop/open'))
    stopping.abort()
  }
  const writing = write()

  while (!signal.aborted && !session.alive.aborted) {
    cache.clear()
    const changes = session.watch('/shop', { depth: 'subtree', initial: true, signal })
    for await (const change of changes) {
      if (change.type === 'gap') break // changes were lost: start again
      if (change.type === 'deleted') cache.delete(change.path)
      else cache.set(change.path, change.data)
    }
  }
  await writing

  expect([...cache.keys()]).toEqual(['/shop', '/shop/open'])
  expect(text(cache.get('/shop/open'))).toBe('yes')
})

test('a scan reads parents before their children', async () => {
  await using group = await ensemble()
  const session = await group.peer(1).session()
  await session.create('/shop/stock', '9', { parents: true })

  const sizes = new Map<string, number>()

  for await (const { path, stat } of session.scan('/shop', { depth: 'subtree' })) {
    sizes.set(path, stat.dataLength)
  }

  expect([...sizes]).toEqual([
    ['/shop', 0],
    ['/shop/stock', 1],
  ])
})

test('an ACL lets other sessions read, but not write', async () => {
  await using group = await ensemble()
  const session = await group.peer(1).session()
  await session.create('/shop/stock', '9', { parents: true })

  await session.authenticate('digest', 'billing:password')
  await session.create('/shop/prices', '{}', {
    acl: [
      { scheme: 'auth', id: '', permissions: 'all' },
      { scheme: 'world', id: 'anyone', permissions: 'r' },
    ],
  })

  const other = await group.peer(1).session()
  expect(text((await other.get('/shop/prices')).data)).toBe('{}')
  await expect(other.set('/shop/prices', '')).rejects.toMatchObject({ code: 'NO_AUTH' })
})

test('a quota counts what its subtree uses', async () => {
  await using group = await ensemble()
  const session = await group.peer(1).session()
  await session.create('/shop/stock', '9', { parents: true })

  await session.setQuota('/shop', { soft: { count: 1_000 }, hard: { bytes: 10_000_000 } })
  const quota = await session.getQuota('/shop')

  expect(quota?.used).toEqual({ count: 2, bytes: 1 })
})
