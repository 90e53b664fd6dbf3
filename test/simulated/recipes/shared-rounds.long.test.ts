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

  test('none is answered by the rest of a round that has begun before its call', async () => {
    await using group = await ensemble({ seed: 1 })
    const session = await during(group, new WireSessions(group, kind).connect(1))
    const timed = async (): Promise<number> => {
      const beganMs = group.nowMs
      await session.get('/', linearizable)
      return group.nowMs - beganMs
    }
    let aloneMs = Infinity
    for (let count = 0; count < 50; count += 1) {
      aloneMs = Math.min(aloneMs, await during(group, timed()))
    }
    const reads: Promise<number>[] = []
    for (let count = 0; count < 200; count += 1) {
      reads.push(timed())
      await group.advance(0.05)
    }

    expect(Math.min(...(await during(group, Promise.all(reads))))).toBeGreaterThan(0.8 * aloneMs)
  })

  test('each sees the writes before its call', async () => {
    await using group = await ensemble({ seed: 1, peers: 5 })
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
