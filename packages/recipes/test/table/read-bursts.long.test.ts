/** More reads of a map at once than it has in flight. Times are virtual. */
import type { UnorderedReads } from '@conclave/core/internal'
import { ensemble, type TestEnsemble } from 'conclave/testing'
import { expect, test } from 'vitest'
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
