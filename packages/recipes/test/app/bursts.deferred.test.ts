/** Thousands of calls at once: they are paced in their order, and refused before they fill the memory. */
import { declareMemoryLimit } from '@conclave/runtime'
import type { App } from 'conclave/recipes'
import { ensemble } from '@conclave/testing'
import { expect, onTestFinished, test, vi } from 'vitest'
import { memberOf, serve } from '../members-of.ts'

const nothing = (): void => undefined
const busy = { code: 'BUSY', outcome: 'not-applied' }

function times<T>(length: number, act: (index: number) => Promise<T>): Promise<T[]> {
  return Promise.all(Array.from({ length }, (_, index) => act(index)))
}

/** Makes calls until the test ends, and ignores how they end. */
function flood(app: App, count: number, act: (name: string) => Promise<unknown>): void {
  const ended = times(count, (at) => act(String(at)).catch(nothing))
  onTestFinished(() => Promise.all([app.close().catch(nothing), ended]).then(nothing))
}

test.each<[string, (app: App, name: string) => Promise<unknown>]>([
  ['lock', (app, name) => app.lock(name, nothing)],
  ['once', (app, name) => app.once(name, nothing)],
  ['barrier', (app, name) => app.barrier(name, 1)],
  ['holder', (app, name) => app.holder(name)],
  ['counter.add', (app, name) => app.counter(name).add()],
  ['schedules.set', (app, name) => app.schedules('reports').set(name, '0 3 * * *')],
])('of a burst of %s on many names, only 256 calls send requests at a time', async (_, call) => {
  await using group = await ensemble()
  const { app } = await memberOf(group)
  await call(app, 'first')
  const session = await app.session()
  const spies = (['find', 'children', 'txn', 'sync'] as const).map((one) => vi.spyOn(session, one))
  const batches = vi.spyOn(session.locks!, 'send').mock.calls
  const namesSent = (): number =>
    batches.flatMap(([{ ops }]) => ops.match(/\/locks\//g) ?? []).length
  const sentCount = (): number =>
    spies.reduce((sum, { mock }) => sum + mock.calls.length, namesSent())
  group.partition([1])
  // The reads of a session wait for its writes.
  const written = session.set('/shop', 'open').catch(nothing)
  const burst = times(600, (at) => call(app, String(at)))
  await group.advance(10)
  const countInOutage = sentCount()
  group.heal()
  await Promise.all([written, burst])

  // A counter begins with two reads.
  expect([256, 2 * 256]).toContain(countInOutage)
})

test('calls that were held back get a lock in their order, with rising tokens', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const owners: [number, bigint][] = []
  await times(300, (at) => app.lock('one', ({ token }) => owners.push([at, token])))

  expect(owners.map(([at]) => at)).toEqual([...owners.keys()])
  expect(owners.every(([at, token]) => token > (owners[at - 1]?.[1] ?? 0n))).toBe(true)
})

test('calls that wait for an owner or a member hold back no other', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const reentrant = { reentrant: true }
  flood(app, 300, () => app.lock('taken', serve))
  flood(app, 300, () => app.once('running', serve))
  flood(app, 300, (name) => app.once(name, serve))
  flood(app, 300, (name) => app.barrier(name, 2))
  flood(app, 1, () =>
    app.lock('outer', () => times(300, () => app.lock('outer', serve, reentrant)), reentrant),
  )
  await group.advance(1_000)

  expect(await app.tryLock('free', () => 1)).toEqual({ result: 1 })
})

test('a call that is held back can time out or be cancelled, and has no effect', async () => {
  await using group = await ensemble()
  const { app } = await memberOf(group)
  await app.lock('first', nothing)
  group.partition([1])
  const burst = times(256, (at) => app.lock(String(at), nothing))
  const stopping = new AbortController()
  const cancelled = app.once('late', () => 1, { signal: stopping.signal })
  stopping.abort()

  await expect(cancelled).rejects.toMatchObject({ code: 'ABORTED', outcome: 'not-applied' })
  await expect(app.lock('late', nothing, { timeoutMs: 100 })).rejects.toMatchObject({
    code: 'TIMEOUT',
    outcome: 'not-applied',
    waitedFor: 'quorum',
  })
  group.heal()
  await burst
  expect([await app.holder('late'), await app.once('late', () => 2)]).toEqual([undefined, 2])
})

test('tries are refused behind 3,000 calls, and others behind 10,000, but reads are not', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const stopping = new AbortController()
  const lock = (name: string): Promise<unknown> =>
    app.lock(name, nothing, { signal: stopping.signal })
  flood(app, 256 + 3_000, lock)
  const refused: Promise<unknown>[] = [app.tryLock('a', nothing), app.tryAcquire('a')]
  flood(app, 10_000 - 3_256, lock)
  refused.push(lock('a'), app.once('a', nothing), app.barrier('a', 1), app.forceRelease('a'))
  const [outcomes, holder] = [Promise.allSettled(refused), app.holder('a')]
  stopping.abort()

  expect(await outcomes).toMatchObject(refused.map(() => ({ reason: busy })))
  expect(await holder).toBeUndefined()
  expect(await app.tryLock('a', () => 1)).toEqual({ result: 1 })
})

test.each<[string, (app: App) => Promise<unknown>]>([
  ['once', (app) => app.once('done', nothing)],
  ['holder', (app) => app.holder('a')],
  ['durable', (app) => app.durable(nothing)],
])('in a container without free memory, 2,000 calls of %s are admitted', async (_, call) => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  await call(app)
  declareMemoryLimit(2 ** 20)
  onTestFinished(() => declareMemoryLimit(undefined))
  const burst = times(2_000, () => call(app))

  await expect(call(app)).rejects.toThrow("the container's memory is low")
  await burst
})

test('additions to 10,000 counters refuse one more counter, but no more additions', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const stopping = new AbortController()
  flood(app, 10_000, (name) => app.counter(name).add(1, { signal: stopping.signal }))
  const outcomes = Promise.allSettled([app.counter('new').add(), app.counter('9999').add()])
  stopping.abort()

  expect(await outcomes).toMatchObject([{ reason: busy }, { value: 1 }])
})

test('readers that try a lock do not each list the readers that have it', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  flood(app, 10, () => app.readLock('page', serve))
  await group.advance(100)
  const listings = vi.spyOn(await app.session(), 'children')

  expect(await times(200, () => app.tryReadLock('page', () => 1))).not.toContain(undefined)
  expect(listings.mock.calls.length).toBeLessThan(10)
})

test('reads of a map that must take the ordered way are made 256 at a time', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const [map, session] = [app.map('prices'), await app.session()]
  await map.set('a', 1)
  const unordered = { known: nothing, find: () => Promise.resolve('unavailable') }
  Object.defineProperty(session, 'unordered', { value: unordered })
  const find = session.find.bind(session)
  const counts = { now: 0, most: 0 }
  vi.spyOn(session, 'find').mockImplementation(async (path, options) => {
    if (path.endsWith('/a')) counts.most = Math.max(counts.most, (counts.now += 1))
    await group.clock.sleep(1)
    if (path.endsWith('/a')) counts.now -= 1
    return find(path, options)
  })

  expect(new Set(await times(600, () => map.get('a')))).toEqual(new Set([1]))
  expect(counts.most).toBe(256)
})

test('a call of once that times out in the line names the member that runs it now', async () => {
  await using group = await ensemble({ peers: 1 })
  const first = (await memberOf(group, { id: 'first' })).app
  const { app } = await memberOf(group, { id: 'second' })
  flood(first, 1, () => first.once('key', serve))
  await group.advance(100)
  flood(app, 2, () => app.once('key', serve))
  const last = app.once('key', nothing, { timeoutMs: 5_000 }).catch((error: unknown) => error)
  await group.advance(100)
  await first.close()

  expect(await last).toMatchObject({ code: 'TIMEOUT', holder: 'second' })
})

test('beyond 200,000 pending reads, a read is refused at once', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const map = app.map('prices')
  const written = map.set('a', 1)
  const burst = times(200_000, () => map.get('a'))

  await expect(map.has('a')).rejects.toMatchObject({
    ...busy,
    message: expect.stringContaining('the limit is 200000') as string,
  })
  await written
  expect([new Set(await burst), await map.has('a')]).toEqual([new Set([1]), true])
})
