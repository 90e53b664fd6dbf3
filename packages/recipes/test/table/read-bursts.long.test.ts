/** More reads of a map at once than it has in flight. Times are virtual. */
import type { UnorderedReads } from '@conclave/core/internal'
import { ensemble, type TestEnsemble } from '@conclave/testing'
import { expect, test, vi } from 'vitest'
import { SharedMap } from '../../src/map/shared-map.ts'
import { memberOf } from '../members-of.ts'

const keys = Array.from({ length: 2_000 }, (_, at) => `k${at}`)

/** Returns a map in which each key has itself as its value. Each read of it first awaits `delay`. */
async function slowMap(
  group: TestEnsemble,
  delay: (path: string, onWait?: () => void) => Promise<unknown>,
) {
  const { app } = await memberOf(group)
  const [map, session] = [app.map<string>('m'), await app.session()]
  await Promise.all(keys.map((key) => map.set(key, key)))
  const { unordered } = session
  const counts = { now: 0, most: 0 }
  const find: UnorderedReads['find'] = async (path, read, onWait) => {
    counts.most = Math.max(counts.most, (counts.now += 1))
    if (read !== 'local') await delay(path, onWait)
    counts.now -= 1
    return unordered!.find(path, read)
  }
  Object.defineProperty(session, 'unordered', { value: { known: () => undefined, find } })
  return { map, counts }
}

const never = (): Promise<never> => new Promise(() => undefined)

test('a burst has 256 reads in flight, and its tail does not time out while they are answered', async () => {
  await using group = await ensemble({ peers: 1 })
  const { map, counts } = await slowMap(group, () => group.clock.sleep(1_000))

  expect([await Promise.all(keys.map((key) => map.get(key))), counts.most]).toEqual([keys, 256])
})

test('without answers, all reads of a burst time out together, and local ones fall back together', async () => {
  await using group = await ensemble({ peers: 1 })
  const { map } = await slowMap(group, never)
  const failing = Promise.allSettled(keys.map((key) => map.get(key)))
  const local = Promise.all(keys.map((key) => map.get(key, { read: 'local' })))

  expect(await Promise.race([local, group.advance(1_100)])).toEqual(keys)
  expect(await Promise.race([failing, group.advance(3_500)])).toMatchObject(
    keys.map(() => ({ reason: { code: 'TIMEOUT' } })),
  )
})

test('a read that is held back keeps its place before a later write of its key', async () => {
  await using group = await ensemble({ peers: 1 })
  const { map } = await slowMap(group, () => group.clock.sleep(100))
  const burst = Promise.all(keys.map((key) => map.get(key)))
  await map.set('k1999', 'later')

  expect([await burst, await map.get('k1999')]).toEqual([keys, 'later'])
})

test('reads that wait for the leader hold back no read of another key', async () => {
  await using group = await ensemble({ peers: 1 })
  const { map } = await slowMap(group, async (path, onWait) => {
    if (!path.endsWith('/k0')) return
    onWait?.()
    await group.clock.sleep(3_000)
  })
  const waiting = Promise.all(keys.map(() => map.get('k0')))

  expect(await map.get('k1', { timeoutMs: 100 })).toBe('k1')
  await waiting
})

test('a burst of reads gets all values of a direct map from another process', async () => {
  await using group = await ensemble({ peers: 1 })
  const members = [await memberOf(group), await memberOf(group)]
  const [writer, reader] = members.map(({ app }) => app.map('m', { direct: true }))
  await Promise.all(keys.map((key) => writer!.set(key, key)))

  expect(await Promise.all(keys.map((key) => reader!.get(key)))).toEqual(keys)
})

test('a burst of reads of a direct map begins a few at a time', async () => {
  await using group = await ensemble({ peers: 1 })
  const map = (await memberOf(group)).app.map('m', { direct: true })
  using indexReads = vi.spyOn(SharedMap.prototype, 'get')

  const reads = Array.from({ length: 2_000 }, (_, at) => map.has(`k${at}`))

  expect(indexReads).toHaveBeenCalledTimes(512)
  expect(await Promise.all(reads)).not.toContain(true)
})

test.each(['set', 'delete', 'clear'] as const)(
  'a read of a direct map that is held back does not see a later %s',
  async (write) => {
    await using group = await ensemble({ peers: 1 })
    const map = (await memberOf(group)).app.map('m', { direct: true })
    await map.set('a', 'old')
    const get = Reflect.get(SharedMap.prototype, 'get')
    using indexReads = vi.spyOn(SharedMap.prototype, 'get').mockImplementation(function (
      this: SharedMap,
      key,
    ) {
      return key === 'a' ? get.call(this, key) : group.clock.sleep(200)
    })
    const others = Array.from({ length: 600 }, (_, at) => map.get(`k${at}`))

    const reads = [map.get('a'), map.get('a')]
    await {
      set: () => map.set('a', 'new'),
      delete: () => map.delete('a'),
      clear: () => map.clear(),
    }[write]()

    expect(await Promise.all(reads)).toEqual(['old', 'old'])
    await Promise.all(others)
    expect(indexReads).toHaveBeenCalledTimes(602)
  },
)

test('a burst of reads of a direct map is not held back behind reads that get no answer', async () => {
  await using group = await ensemble({ peers: 1 })
  const map = (await memberOf(group)).app.map('m', { direct: true })
  using indexReads = vi.spyOn(SharedMap.prototype, 'get').mockImplementation(async () => {
    await group.clock.sleep(4_000)
    throw new Error('no answer')
  })
  const beganMs = group.clock.now()

  await Promise.allSettled(Array.from({ length: 2_000 }, (_, at) => map.get(`k${at}`)))

  expect(group.clock.now() - beganMs).toBeLessThan(5_000)
  expect(indexReads).toHaveBeenCalledTimes(2_000)
})
