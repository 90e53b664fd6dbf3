/** Batches that the leader runs, beside those that read first, as all do on Apache ZooKeeper. Times are virtual. */
import {
  decodeEntry,
  entryPath,
  parseSize,
  readGrants,
  sizeOf,
  sumOf,
} from '@conclave/core/internal'
import { CoordinationError, type Session } from 'conclave'
import { join, type App } from 'conclave/recipes'
import { ensemble, type TestEnsemble } from '@conclave/testing'
import * as fc from 'fast-check'
import { expect, test, vi } from 'vitest'
import { seededEntropy } from '../seeded-entropy.ts'

/** Returns an app whose batches all read first, unless `runsBatches`. */
function appOf(group: TestEnsemble, runsBatches = true, root = '/shop', id = 1): Promise<App> {
  const open = async (): Promise<Session> =>
    Object.defineProperty(await group.peer(id).session(), 'runsBatches', { value: runsBatches })
  const entropy = seededEntropy(root.length + id)
  return join(open, root, { clock: group.clock, entropy })
}

/** Returns the types of the calls that sessions make for `work`. */
async function callsOf(group: TestEnsemble, work: () => Promise<unknown>): Promise<string[]> {
  const before = group.history.length
  await work()
  return group.history
    .slice(before)
    .flatMap((one) => (one.type === 'call' ? one.operation.type : []))
}

/** Rounds begin this far apart, and everything expires between two of them. So a time is compared as its round. */
const roundMs = 10_000
const key = fc.constantFrom('a', 'b', 'c', 'not/plain', '\ud800')
const ttlMs = fc.constantFrom(undefined, Infinity, 0.4 * roundMs, 1.4 * roundMs)
const value = fc.oneof(
  { arbitrary: fc.integer(), weight: 12 },
  fc.constantFrom('text', 2 ** 53 - 2),
)
const by = fc.oneof(
  { arbitrary: fc.integer({ min: -200, max: 200 }), weight: 12 },
  fc.maxSafeInteger(),
)
const verb = fc.constantFrom('set', 'add', 'delete', 'increment', 'take', 'count')
const step = fc.record({ verb, key, value, ttlMs, by, cost: fc.integer({ min: 1, max: 3 }) })
type Step = typeof step extends fc.Arbitrary<infer T> ? T : never

async function perform(app: App, { verb, key, value, ttlMs, by, cost }: Step): Promise<unknown> {
  const map = app.map('m', { maxKeys: 5 })
  if (verb === 'count') return app.counter('c').add(by)
  if (verb === 'delete') return map.delete(key)
  if (verb === 'increment') return map.increment(key, by / 2, { ttlMs })
  if (verb !== 'take') return map[verb](key, value, { ttlMs })
  const limiter = app.limiter('l', { limit: 4, perMs: 1.4 * roundMs })
  const { retryAfterMs, ...taken } = await limiter.take(key, { cost })
  return { ...taken, retryAfter: Math.round(retryAfterMs / roundMs) }
}

/** Returns the entries and grants that have not expired: the time of their removal may differ. Checks the recorded size. */
async function tableAt(session: Session, root: string, nowMs: number): Promise<unknown[]> {
  if ((await session.exists(root)) === undefined) return []
  const [entries, sizes, receipts] = [[], [], []] as [
    unknown[],
    ReturnType<typeof sizeOf>[],
    ReturnType<typeof sizeOf>[],
  ]
  for await (const { path, data, stat } of session.scan(root, { depth: 'subtree' })) {
    if (path.startsWith(`${root}/writers`)) receipts.push(parseSize(data))
    const entry = path.startsWith(`${root}/keys/`) ? decodeEntry({ data, stat }) : undefined
    if (entry === undefined) continue
    sizes.push(sizeOf(path, data, 1))
    if (entry.expiresMs <= nowMs) continue
    const roundOf = (ms: number): number => Math.round((ms - nowMs) / roundMs) + 0
    const content = root.endsWith('/l')
      ? readGrants(entry)
          .grants.filter(({ atMs }) => roundOf(atMs) >= -1)
          .map(({ atMs, cost }) => [roundOf(atMs), cost])
      : [data[0], ...data.subarray(7)]
    entries.push(JSON.stringify([path.slice(root.length), roundOf(entry.expiresMs), content]))
  }
  expect(sumOf(receipts)).toEqual(sumOf(sizes))
  return entries.sort()
}

test('random batches get equal results and equal trees, whether the leader runs them or their writer', async () => {
  const rounds = fc.array(fc.array(step, { minLength: 1, maxLength: 12 }), {
    minLength: 8,
    maxLength: 8,
  })
  let ranCount = 0
  const property = fc.property(rounds, async (all) => {
    await using group = await ensemble({ peers: 1 })
    const session = await group.peer(1).session()
    const apps = [await appOf(group, true, '/leader'), await appOf(group, false, '/writer')]
    const batch = vi.spyOn(await apps[0]!.session(), 'batch')
    for (const steps of all) {
      const { mtime } = await session.set('/', '')
      const [ofLeader, ofWriter] = await Promise.all(
        apps.map(async (app, at) => {
          const root = at === 0 ? '/leader' : '/writer'
          const codeOf = (error: unknown): string => (error as CoordinationError).code
          const results = await Promise.all(steps.map((one) => perform(app, one).catch(codeOf)))
          const map = await tableAt(session, `${root}/maps/m`, mtime)
          const limiter = await tableAt(session, `${root}/limiters/l`, mtime)
          return { results, map, limiter, count: await app.counter('c').get() }
        }),
      )
      expect(ofLeader).toEqual(ofWriter)
      await group.advance(roundMs)
    }
    ranCount += batch.mock.settledResults.filter(({ type }) => type === 'fulfilled').length
  })
  await fc.assert(property, { seed: 1, numRuns: 25 })
  expect(ranCount).toBeGreaterThan(200)
})

test('a batch of each kind is one request, without a read', async () => {
  await using group = await ensemble({ peers: 1 })
  const app = await appOf(group)
  const [map, limiter] = [app.map('m'), app.limiter('l', { limit: 99, perMs: 1_000 })]
  const ofMap = () =>
    Promise.all([map.set('a', 1), map.add('b', 1), map.increment('a'), map.delete('b')])
  for (const work of [ofMap, () => limiter.take('k'), () => app.counter('c').add()]) {
    await work()
    await work()
    expect(await callsOf(group, work)).toEqual(['transaction'])
  }
})

test('the leader gives the ACL of an app to the entries that it creates', async () => {
  await using group = await ensemble({ peers: 1 })
  const acl = [{ permissions: 'rwcd', scheme: 'world', id: 'anyone' }]
  const app = await join(group.peer(1), '/shop', { clock: group.clock, acl })
  await app.map('m').set('first', 1)
  const calls = await callsOf(group, () => app.map('m').set('k', 1))
  const found = await (await app.session()).getAcl(entryPath('/shop/maps/m/keys', 'k'))

  expect([calls, found.acl]).toEqual([['get', 'transaction'], acl])
})

test('refused takes and deletions of absent keys stop costing commits', async () => {
  await using group = await ensemble({ peers: 1 })
  const app = await appOf(group)
  const [map, limiter] = [app.map('m'), app.limiter('l', { limit: 2, perMs: 60_000 })]
  await map.set('k', 1)
  await map.delete('absent')
  for (const key of ['k', 'k', 'other']) await limiter.take(key)

  expect(await callsOf(group, () => map.delete('absent'))).not.toContain('transaction')
  expect(await callsOf(group, () => limiter.take('k'))).not.toContain('transaction')
})

test('a full map that evicts is not offered to the leader again and again', async () => {
  await using group = await ensemble({ peers: 1 })
  const app = await appOf(group)
  const batch = vi.spyOn(await app.session(), 'batch')
  for (let at = 0; at < 20; at += 1)
    await app.map('m', { maxKeys: 2, evict: true }).set(`k${at}`, 1)

  expect(batch.mock.settledResults.map(({ type }) => type)).toEqual(['fulfilled', 'rejected'])
})

test('the copy of a value is freed once the leader has written it', async () => {
  await using group = await ensemble({ peers: 1 })
  await using app = await appOf(group)
  const map = app.map('m')
  await map.set('first', 0)
  const bytes = Buffer.alloc(1_000, 7)
  using transfer = vi.spyOn(ArrayBuffer.prototype, 'transfer')

  await Promise.all([map.set('a', bytes), map.set('b', bytes), map.set('small', 1)])

  expect(transfer).toHaveBeenCalledTimes(2)
  expect([bytes, await map.get('a'), await map.get('b')]).toEqual(
    Array(3).fill(Buffer.alloc(1_000, 7)),
  )
})

test('of many large values for a few keys, only the last ones are written', async () => {
  await using group = await ensemble({ peers: 1 })
  const map = (await appOf(group)).map<Uint8Array>('m')
  await map.set('k', Uint8Array.of())
  const setAll = () =>
    Promise.all(
      Array.from({ length: 120 }, (_, at) =>
        map.set(`k${at % 6}`, new Uint8Array(100_000).fill(at)),
      ),
    )

  expect((await callsOf(group, setAll)).filter((type) => type === 'transaction')).toHaveLength(2)
  expect([(await map.get('k0'))?.[0], (await map.get('k5'))?.[0]]).toEqual([114, 119])
})

const lost = new CoordinationError('RESULT_LOST', 'the test has lost it', { outcome: 'unknown' })

test.each(['reply', 'request'])(
  'T1: after a lost %s, each call counts once and gets its result',
  async (what) => {
    await using group = await ensemble({ peers: 1 })
    const app = await appOf(group)
    const session = await app.session()
    const send = session.batch!.bind(session)
    const batch = vi.spyOn(session, 'batch')
    for (const add of [() => app.map('m').increment('k'), () => app.counter('c').add()]) {
      await add()
      batch.mockImplementationOnce(async (path, data) => {
        if (what === 'reply') await send(path, data)
        throw lost
      })
      expect([await Promise.all([add(), add()]), await add()]).toEqual([[2, 3], 4])
    }
    expect(batch.mock.settledResults.filter(({ value }) => value === lost)).toHaveLength(2)
  },
)

test('T1: a batch that arrives after its writer has given it up is refused', async () => {
  await using group = await ensemble({ peers: 1 })
  const app = await appOf(group)
  const session = await app.session()
  const send = session.batch!.bind(session)
  for (const add of [() => app.map('m').increment('k'), () => app.counter('c').add()]) {
    await add()
    let arrive = (): Promise<unknown> => Promise.resolve()
    vi.spyOn(session, 'batch').mockImplementationOnce((path, data) => {
      const copy = data.slice()
      arrive = () => send(path, copy)
      return Promise.reject(lost)
    })
    expect(await add()).toBe(2)

    await expect(arrive()).rejects.toMatchObject({ code: 'BAD_VERSION' })
  }
})

test('a writer that reads first is not starved by the batches of one that is next to the leader', async () => {
  await using group = await ensemble()
  const leaderId = group.leader!.id
  const [near, far] = [
    await appOf(group, true, '/shop', leaderId),
    await appOf(group, false, '/shop', (leaderId % 3) + 1),
  ]
  for (const add of [
    (app: App) => app.map('m').increment('k'),
    (app: App) => app.counter('c').add(),
  ]) {
    const sums: number[] = []
    let farCount = 0
    const flood = async (): Promise<void> => {
      while (farCount < 10 && sums.length < 500) sums.push(await add(near))
    }
    const flooding = flood()
    for (; farCount < 10; farCount += 1) sums.push(await add(far))
    await flooding

    expect(sums.toSorted((a, b) => a - b)).toEqual(sums.map((_, at) => at + 1))
    expect(sums.length).toBeLessThan(200)
  }
})
