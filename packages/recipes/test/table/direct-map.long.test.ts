/** Direct maps, as applications use them. Times are virtual. test/system/acceptance/direct-maps has real processes. */
import { join, type App, type DirectMap, type DirectMapOptions } from 'conclave/recipes'
import { ensemble, type TestEnsemble } from '@conclave/testing'
import { expect, test } from 'vitest'
import { memberOf } from '../members-of.ts'

const direct = { direct: true } as const
const mib = 1024 * 1024

function appAt(group: TestEnsemble, id: number): Promise<App> {
  return join(group.peer(id), '/shop', { clock: group.clock, onError: () => undefined })
}

async function pagesAt(
  group: TestEnsemble,
  id: number,
  options?: Partial<DirectMapOptions>,
): Promise<DirectMap> {
  return (await appAt(group, id)).map('pages', { ...options, ...direct })
}

/** Returns the result of a call, and the time that it took. */
async function timed<T>(group: TestEnsemble, call: () => Promise<T>): Promise<[T, number]> {
  const fromMs = group.clock.now()
  return [await call(), group.clock.now() - fromMs]
}

function followerOf(group: TestEnsemble): number {
  return group.peers.find(({ role }) => role === 'follower')!.id
}

test('every process reads the latest value, and the log has only its key and id', async () => {
  await using group = await ensemble({ peers: 2 })
  const app = await appAt(group, 1)
  const [a, b] = [app.map('pages', direct), await pagesAt(group, 2)]
  const page = { body: 'x'.repeat(50_000), at: new Date(7), bytes: Buffer.of(1, 2) }
  await a.set('/home', page)
  expect([await b.get('/home'), await a.get('/home')]).toEqual([page, page])
  const [store] = await app.stores()
  expect(store).toMatchObject({ kind: 'direct-map', name: 'pages', group: '/shop', keyCount: 1 })
  expect(store!.bytes).toBeLessThan(200)

  await b.set('/home', null, { ttlMs: 5_000 })
  expect([await a.get('/home'), await a.has('/home')]).toEqual([null, true])
  expect(await a.ttl('/home')).toBeCloseTo(5_000, -3)
  await group.advance(5_000)
  expect([await a.has('/home'), await b.ttl('/home')]).toEqual([false, undefined])
  await a.set('/home', 0)
  expect([await b.get('/home'), await b.delete('/home')]).toEqual([0, true])
  expect(await a.get('/home')).toBeUndefined()
})

test('a read keeps its place among the writes of its key, and gets its own copy', async () => {
  await using group = await ensemble({ peers: 1 })
  const pages = await pagesAt(group, 1)
  const calls = [pages.set('k', [1]), pages.get('k'), pages.set('k', [2]), pages.get('k')]
  const [, first, , second] = await Promise.all(calls)
  expect([first, second]).toEqual([[1], [2]])
  ;(second as number[]).push(3)

  expect(await pages.get('k')).toEqual([2])
})

test('values outlive their writer in a process that has read them, and the others miss at once', async () => {
  await using group = await ensemble({ peers: 2 })
  const writer = await appAt(group, 1)
  const b = await pagesAt(group, 2)
  for (const key of ['read', 'unread']) await writer.map('pages', direct).set(key, key)
  await b.get('read')
  await writer.close()
  const c = await pagesAt(group, 1)

  expect(await c.get('read')).toBe('read')
  const [misses, ms] = await timed(group, () =>
    Promise.all([c.get('unread'), b.has('unread'), b.ttl('unread')]),
  )
  expect([misses, ms < 100]).toEqual([[undefined, false, undefined], true])
  expect((await c.keys()).sort()).toEqual(['read', 'unread'])
  const entries: unknown[] = []
  for await (const entry of c.entries()) entries.push(entry)
  expect(entries).toEqual([['read', 'read']])
})

test('a frozen holder costs one deadline, and serves again when it continues', async () => {
  await using group = await ensemble()
  const id = followerOf(group)
  const [frozen, reader] = [await pagesAt(group, id), await pagesAt(group, (id % 3) + 1)]
  await reader.set('a', 'old')
  for (const key of ['a', 'b']) await frozen.set(key, 'new')
  await group.advance(100)
  group.pause(id)

  const [first, firstMs] = await timed(group, () => reader.get('a'))
  const [second, secondMs] = await timed(group, () => reader.get('b'))
  expect([first, firstMs < 300, second, secondMs < 50]).toEqual([undefined, true, undefined, true])
  group.resume(id)
  await group.advance(100)
  expect(await reader.get('a')).toBe('new')
})

test('a fetch ends with its signal, and is a miss at its timeout or when the app closes', async () => {
  await using group = await ensemble()
  const id = followerOf(group)
  const app = await appAt(group, (id % 3) + 1)
  const reader = app.map('pages', direct)
  await (await pagesAt(group, id)).set('k', 1)
  await reader.get('other')
  group.pause(id)

  const [value, ms] = await timed(group, () => reader.get('k', { timeoutMs: 50 }))
  expect([value, ms <= 60]).toEqual([undefined, true])
  const stop = new AbortController()
  void group.clock.sleep(20).then(() => stop.abort())
  await expect(reader.get('k', { signal: stop.signal })).rejects.toMatchObject({ code: 'ABORTED' })
  const closed = group.clock.sleep(20).then(() => app.close())
  expect(await reader.get('k')).toBeUndefined()
  await closed
  await expect(reader.set('k', 2)).rejects.toMatchObject({ code: 'SESSION_CLOSED' })
})

test('a replica that was cut off returns no replaced value, and fetches again after the gap', async () => {
  await using group = await ensemble()
  const id = followerOf(group)
  const [cut, other] = [await pagesAt(group, id), await pagesAt(group, (id % 3) + 1)]
  await cut.set('k', 'old')
  await cut.get('k')
  group.partition([id])
  await other.set('k', 'new')

  await expect(cut.get('k')).rejects.toMatchObject({ code: 'TIMEOUT' })
  group.heal()
  await group.advance(5_000)
  expect(await cut.get('k')).toBe('new')
})

test('a process keeps within maxBytes what it has used last, and the map within maxKeys', async () => {
  await using group = await ensemble({ peers: 1 })
  const pages = await pagesAt(group, 1, { maxBytes: 35_000, maxKeys: 5 })
  const value = 'x'.repeat(10_000)
  for (const key of 'abc') await pages.set(key, value)
  await pages.get('a')
  await pages.set('d', value)
  const held = await Promise.all(['a', 'b', 'c', 'd'].map((key) => pages.has(key)))
  expect(held).toEqual([true, false, true, true])

  for (const key of 'efg') await pages.set(key, key)
  expect(await pages.keys()).toHaveLength(5)
  await pages.clear({ prefix: 'g' })
  expect([await pages.get('f'), await pages.get('g')]).toEqual(['f', undefined])
  await expect(pages.set('f', value.repeat(4))).rejects.toThrow('35000 (maxBytes)')
})

test('reads that race with evictions and later writes return their whole value or a miss', async () => {
  await using group = await ensemble({ peers: 2 })
  const [a, b] = [await pagesAt(group, 1), await pagesAt(group, 2, { maxBytes: 15_000 })]
  const [keys, valueOf] = [['a', 'b', 'c'], (key: string) => key.repeat(10_000)]
  for (const key of keys) await a.set(key, valueOf(key))
  const wanted = [...keys, ...keys, 'c']
  const reads = wanted.map((key) => b.get(key))
  await Promise.all([...reads, b.get('c'), b.set('c', valueOf('d'))])

  const values = await Promise.all(reads)
  expect(values.filter((one, at) => one !== undefined && one !== valueOf(wanted[at]!))).toEqual([])
  for (const key of 'ab') expect(await b.get(key)).toBe(valueOf(key))
})

test('16 MiB reach another process, and a burst beyond 64 MiB is refused', async () => {
  await using group = await ensemble({ peers: 2 })
  const [a, b] = [await pagesAt(group, 1), await pagesAt(group, 2)]
  const bytes = Buffer.alloc(16 * mib, 'abc')
  const burst = await Promise.allSettled(['a', 'b', 'c', 'd'].map((key) => a.set(key, bytes)))
  expect(burst.at(-1)).toMatchObject({ reason: { code: 'BUSY' } })

  for (const value of await Promise.all(['a', 'b', 'c'].map((key) => b.get(key))))
    expect(bytes.equals(value as Buffer)).toBe(true)
})

test.each([
  ['a value above 16 MiB', () => Buffer.alloc(16 * mib + 1), {}, 'LIMIT_EXCEEDED'],
  ['a value that cannot be stored', () => new Set(), {}, 'BAD_ARGUMENT'],
  ['an invalid expiry', () => 'new', { ttlMs: -1 }, 'BAD_OPTION'],
  ['an aborted signal', () => 'new', { signal: AbortSignal.abort() }, 'ABORTED'],
])('a set with %s deletes the key, but not a later value', async (_, valueOf, options, code) => {
  await using group = await ensemble({ peers: 1 })
  const pages = await pagesAt(group, 1)
  await pages.set('k', 'old')
  await expect(pages.set('k', valueOf(), options)).rejects.toMatchObject({ code })
  expect([await pages.get('k'), await pages.keys()]).toEqual([undefined, []])

  await Promise.allSettled([pages.set('k', valueOf(), options), pages.set('k', 'later')])
  expect(await pages.get('k')).toBe('later')
})

test('a set that times out deletes the key when the quorum is back', async () => {
  await using group = await ensemble()
  const id = followerOf(group)
  const [cut, other] = [await pagesAt(group, id), await pagesAt(group, (id % 3) + 1)]
  await other.set('k', 'old')
  group.partition([id])
  await expect(cut.set('k', 'new')).rejects.toMatchObject({ code: 'TIMEOUT' })
  await group.advance(30_000)
  group.heal()
  await group.advance(15_000)

  expect([await other.get('k'), await other.keys()]).toEqual([undefined, []])
})

test('the set of an owner that has lost its lock stores nothing, and leaves a miss', async () => {
  await using group = await ensemble({ peers: 1 })
  const [app, other] = [await appAt(group, 1), await appAt(group, 1)]
  const pages = app.map('pages', direct)
  await pages.set('k', 'old')
  const locked = app.lock('render', async () => {
    await other.forceRelease('render')
    await group.advance(100)
    await pages.set('k', 'late')
  })

  await expect(locked).rejects.toThrow('can no longer write')
  expect(await pages.get('k')).toBeUndefined()
})

test('a job that first uses a direct map, and ends during a close, has finished', async () => {
  await using group = await ensemble({ peers: 1 })
  const [app, other] = [await appAt(group, 1), await appAt(group, 1)]
  let closed: Promise<void> | undefined
  const warm = app.once('warm', async () => {
    await app.map('pages', direct).set('k', 1)
    closed = app.close()
    await group.clock.sleep(10)
    return 'warmed'
  })
  await Promise.allSettled([warm])
  await closed

  expect(await other.once('warm', () => 'repeated')).toBe('warmed')
})

test('one name for both kinds of map is refused, in one app and between processes', async () => {
  await using group = await ensemble({ peers: 1 })
  const [{ app }, { app: other, errors }] = [await memberOf(group), await memberOf(group)]
  await app.map('pages', direct).set('k', 1)
  await app.map('codes', { direct: false }).set('k', 1)

  expect(() => app.map('pages')).toThrow('already uses map pages with direct: true')
  expect(() => app.map('codes', direct)).toThrow('already uses map codes without direct: true')
  await expect(other.map('pages').delete('k')).rejects.toThrow('exists with direct: true')
  await expect(other.map('codes', direct).set('k', 2)).rejects.toThrow('delete /shop/maps/codes')
  expect(errors).toMatchObject([{ code: 'BAD_OPTION' }])
  expect([await app.map('pages', direct).get('k'), await app.map('codes').get('k')]).toEqual([1, 1])
})

test('what a cache cannot keep is refused, and so is an app without a relay', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const untyped = app.map('pages', direct) as unknown as Record<string, () => Promise<unknown>>
  const bySession = await join(() => group.peer(1).session(), '/shop', { clock: group.clock })

  for (const method of ['add', 'take', 'update', 'increment'])
    await expect(untyped[method]!()).rejects.toThrow(`is direct, and has no ${method}()`)
  expect(() => bySession.map('pages', direct)).toThrow("direct maps need a replica's relay")
  expect(() => app.map('other', { direct: 'yes' } as never)).toThrow('true or false')
  expect(() => app.map('other', { ...direct, evict: false } as never)).toThrow('always evicts')
  expect(() => app.map('pages', { ...direct, maxBytes: mib })).toThrow('the same options')
})
