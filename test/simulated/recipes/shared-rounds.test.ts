/** Linearizable reads of one session over the wire: they share quorum rounds, but only rounds that begin after their call. */
import { ensemble, type TestEnsemble } from 'conclave/testing'
import { describe, expect, test } from 'vitest'
import { WireSessions } from './wire-sessions.ts'

const linearizable = { read: 'linearizable' } as const

/** Lets time pass until the promise has settled. */
async function during<T>(group: TestEnsemble, promise: Promise<T>): Promise<T> {
  let isSettled = false
  const watched = promise.finally(() => (isSettled = true))
  await group.until(() => isSettled)
  return watched
}

describe.each(['port', 'socket'] as const)('over a %s', (kind) => {
  test('a hundred linearizable reads take about as long as two', async () => {
    await using group = await ensemble({ seed: 1 })
    const session = await during(group, new WireSessions(group, kind).connect(1))
    const msOf = async (count: number): Promise<number> => {
      const beganMs = group.clock.now()
      const reads = Array.from({ length: count }, () => session.get('/', linearizable))
      await during(group, Promise.all(reads))
      return group.clock.now() - beganMs
    }

    expect(await msOf(100)).toBeLessThan(5 * (await msOf(1)) + 5)
  })

  test.each([1, 2, 3])('each sees the writes before its call, with seed %d', async (seed) => {
    await using group = await ensemble({ seed, peers: 5 })
    const wire = new WireSessions(group, kind)
    const writer = await group.peer(2).session()
    await writer.create('/count', '')
    const readers = await during(group, Promise.all([1, 3, 4].map((id) => wire.connect(id))))
    const reads: Promise<boolean>[] = []
    for (let version = 1; version <= 200; version += 1) {
      await writer.set('/count', '')
      for (const reader of readers) {
        reads.push(reader.get('/count', linearizable).then(({ stat }) => stat.version >= version))
      }
    }

    expect(await during(group, Promise.all(reads))).not.toContain(false)
  })
})
