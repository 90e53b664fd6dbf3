/** `getOrSet` of both kinds of map. Times are virtual. The simulation's workload `get-or-set` adds faults. */
import { CoordinationError } from 'conclave'
import { join, type App, type MapOptions, type SharedMap } from 'conclave/recipes'
import { ensemble } from '@conclave/testing'
import * as fc from 'fast-check'
import { describe, expect, onTestFinished, test } from 'vitest'
import { hang } from '../members-of.ts'

const planned = new Error('planned')

/** A process on each peer, each with the map. */
async function shop(options: MapOptions & { direct?: boolean }, peers = 2) {
  const group = await ensemble({ peers })
  onTestFinished(() => group.close())
  const errors: unknown[] = []
  const onError = (error: unknown): unknown => errors.push(error)
  const apps = await Promise.all(
    group.peers.map((peer) => join(peer, '/shop', { clock: group.clock, onError })),
  )
  const maps = apps.map((app) => app.map('m', options as MapOptions))
  const [a, b] = maps as [SharedMap, SharedMap]
  const loads: unknown[] = []
  /** Returns a loader that ends after `ms`. It throws a value that is an error. */
  const slow =
    (value: unknown, ms = 100) =>
    async (): Promise<unknown> => {
      loads.push(value)
      await group.clock.sleep(ms)
      if (value instanceof Error) throw value
      return value
    }
  /** Begins a call, and waits until its loader runs. */
  const loading = async (...given: Parameters<SharedMap['getOrSet']>) => {
    const count = loads.length
    const result = a.getOrSet(...given).catch((error: unknown) => error)
    await group.until(() => loads.length > count)
    return { result }
  }
  const timed = async (call: Promise<unknown>): Promise<[unknown, number]> => {
    const fromMs = group.nowMs
    return [await call, group.nowMs - fromMs]
  }
  return { group, apps: apps as [App, App], maps, a, b, errors, loads, slow, loading, timed }
}

describe.each([
  ['a map', {}],
  ['a direct map', { direct: true }],
])('getOrSet of %s', (_, kind) => {
  test.each([0, 100, 25_000])('loads once for 200 callers in two processes (%i ms)', async (ms) => {
    const { a, b, loads, slow, errors } = await shop({ ...kind, ttlMs: 5_000 })
    const calls = [a, b].flatMap((map) =>
      Array.from({ length: 100 }, () => map.getOrSet('a/key', slow({ at: new Date(7) }, ms))),
    )
    const values = await Promise.all(calls)

    expect(values).toEqual(Array(200).fill({ at: new Date(7) }))
    expect([new Set(values).size, loads.length, errors]).toEqual([200, 1, []])
    expect(await b.getOrSet('a/key', hang)).toEqual({ at: new Date(7) })
    expect(await a.ttl('a/key')).toBeGreaterThan(4_000)
  })

  test('hides a key that is being loaded, stores null, and takes ttlMs', async () => {
    const { b, slow, loading } = await shop(kind)
    const { result } = await loading('k', slow(null, 1_000), { ttlMs: 60_000 })
    const reads = [b.get('k'), b.has('k'), b.ttl('k'), b.keys(), Array.fromAsync(b.entries())]
    expect(await Promise.all(reads)).toEqual([undefined, false, undefined, [], []])

    expect([await result, await b.getOrSet('k', hang), await b.keys()]).toEqual([null, null, ['k']])
    expect(await b.ttl('k')).toBeCloseTo(60_000, -3)
  })

  test.each<[string, (map: SharedMap) => Promise<unknown>, unknown]>([
    ['set', (map) => map.set('a/k', 'later'), 'later'],
    ['set that expires', (map) => map.set('a/k', 'later', { ttlMs: 1 }), undefined],
    ['delete', async (map) => expect(await map.delete('a/k')).toBe(false), undefined],
    ['clear', (map) => map.clear(), undefined],
    ['clear by prefix', (map) => map.clear({ prefix: 'a/' }), undefined],
  ])('never overwrites a later %s', async (__, write, stored) => {
    const { b, slow, loading } = await shop(kind)
    const { result } = await loading('a/k', slow('old', 1_000))
    await write(b)

    expect([await result, await b.get('a/k')]).toEqual(['old', stored])
  })

  test('does not give a call after a delete the load from before it', async () => {
    const { a, b, slow, loading } = await shop(kind)
    const { result } = await loading('k', slow('old', 1_000))
    await b.delete('k')

    expect(await a.getOrSet('k', slow('new', 2_000))).toBe('new')
    expect([await result, await b.get('k')]).toEqual(['old', 'new'])
  })

  test.each([
    ['throws', planned, planned],
    ['returns undefined', undefined, undefined],
    ['returns what no map holds', () => 1, expect.objectContaining({ code: 'BAD_ARGUMENT' })],
  ])('lets another process load at once after a loader that %s', async (__, value, end) => {
    const { b, slow, loading, timed } = await shop(kind)
    const { result } = await loading('k', slow(value, 200))
    const [other, ms] = await timed(b.getOrSet('k', () => 'other'))

    expect([await result, other]).toEqual([end, 'other'])
    expect(ms).toBeLessThan(400)
  })

  test.each([
    ['undefined at once', undefined, 1],
    ['an error once a second loader has thrown', planned, 2],
  ])('shares %s', async (__, end, loadCount) => {
    const { a, loads, slow } = await shop(kind)
    const calls = Array.from({ length: 100 }, () =>
      a.getOrSet('k', slow(end)).catch((error: unknown) => error),
    )

    expect([await Promise.all(calls), loads.length]).toEqual([Array(100).fill(end), loadCount])
  })

  test.each([
    ['abort()', AbortSignal.abort().reason, 5],
    ['AbortSignal.timeout()', new DOMException('too slow', 'TimeoutError'), 1],
    ["a job's signal", new CoordinationError('TIMEOUT', 'maxRunMs is over'), 5],
    ['abort(), as a cause', new Error('no rates', { cause: AbortSignal.abort().reason }), 5],
    ['abort(error)', new Error('the browser has left'), 1],
  ])('does not share the reason of %s, which only the loader knows', async (__, reason, count) => {
    const { a, slow } = await shop(kind)
    const leaving = Array.from({ length: count }, () =>
      a.getOrSet('k', slow(reason)).catch((error: unknown) => error),
    )
    const staying = [a.getOrSet('k', slow('rates')), a.getOrSet('k', slow('rates'))]

    expect(await Promise.all(leaving)).toEqual(Array(count).fill(reason))
    expect(await Promise.all(staying)).toEqual(['rates', 'rates'])
  })

  test('neither queues all calls behind a source that keeps timing out, nor floods it', async () => {
    const { a, loads, slow, timed } = await shop(kind)
    const load = slow(new DOMException('too slow', 'TimeoutError'), 500)
    const calls = Array.from({ length: 100 }, () => a.getOrSet('k', load))
    const [, ms] = await timed(Promise.allSettled(calls))

    expect(ms).toBeLessThan(3_000)
    expect(loads).toHaveLength(2)
  })

  test('replaces a load that hangs, in its own process and in another', async () => {
    const { a, b, loads, slow, loading, timed } = await shop(kind)
    await loading('k', slow('hangs', 3_600_000))
    const [values, ms] = await timed(Promise.all([a, b].map((map) => map.getOrSet('k', slow(2)))))

    expect([values, loads]).toEqual([
      [2, 2],
      ['hangs', 2],
    ])
    expect(ms).toBeLessThan(37_000)
  })

  test('stores an overdue load, unless the key was deleted after it was taken over', async () => {
    const { group, b, loads, slow, loading } = await shop(kind)
    const calls = [await loading('kept', slow(1, 50_000)), await loading('gone', slow(1, 50_000))]
    for (const key of ['kept', 'gone']) void b.getOrSet(key, slow(2, 50_000)).catch(() => undefined)
    await group.until(() => loads.length === 4)
    await b.delete('gone')
    await Promise.all(calls.map(({ result }) => result))

    expect([await b.get('kept'), await b.get('gone')]).toEqual([1, undefined])
  })

  test('lets the others wait for as long as the timeoutMs of the loading call', async () => {
    const { b, slow, loading } = await shop(kind)
    await loading('k', slow(1, 50_000), { timeoutMs: 60_000 })

    expect(await b.getOrSet('k', () => 2)).toBe(1)
  })

  test('takes over from a process that has crashed, and at once from one that closes', async () => {
    const { group, apps, maps, slow, loading, timed } = await shop(kind, 3)
    const [, b, c] = maps as [SharedMap, SharedMap, SharedMap]
    const closed = b.getOrSet('closed', slow('own', 3_000))
    await loading('crashed', slow(1, 3_600_000))
    await group.advance(100)
    await apps[1].close()
    const [value, ms] = await timed(c.getOrSet('closed', () => 2))
    expect([value, ms < 100, await closed]).toEqual([2, true, 'own'])
    await expect(b.getOrSet('new', () => 1)).rejects.toMatchObject({ code: 'SESSION_CLOSED' })

    group.crash(1)
    expect(await timed(c.getOrSet('crashed', () => 2))).toEqual([
      2,
      expect.toSatisfy((n) => n < 7_000),
    ])
  })

  test('ends a call at its timeout or abort, and still stores its load', async () => {
    const { a, b, loads, slow, loading } = await shop(kind)
    const { result } = await loading('k', slow(1, 2_000), { timeoutMs: 500 })
    const stop = new AbortController()
    const aborted = b
      .getOrSet('k', slow(2), { signal: stop.signal })
      .catch((error: unknown) => error)
    const behindAborted = b.getOrSet('k', slow(3))
    expect(await result).toMatchObject({ code: 'TIMEOUT' })
    stop.abort()

    expect(await aborted).toMatchObject({ code: 'ABORTED' })
    expect([await behindAborted, loads]).toEqual([1, [1]])
    await expect(a.getOrSet('k', hang, stop)).rejects.toMatchObject({ code: 'ABORTED' })
  })

  test("does not fail the other calls with the abort of one call's loader", async () => {
    const { group, a, loads, loading } = await shop(kind)
    const stop = new AbortController()
    const { signal } = stop
    await loading('k', () => (loads.push(1), group.clock.sleep(1_000, signal)), { signal })
    const other = a.getOrSet('k', () => 2)
    await group.advance(50)
    stop.abort()

    expect(await other).toBe(2)
  })

  test('refuses a loader that asks for its own key, and lets it ask for another', async () => {
    const { a } = await shop(kind)
    const cycle = a.getOrSet('k', () => a.getOrSet('other', () => a.getOrSet('k', () => 1)))

    await expect(cycle).rejects.toThrow(/would wait for itself/)
    expect(await a.getOrSet('k', () => a.getOrSet('other', () => 2))).toBe(2)
  })

  test('stops waiting for a process whose loads keep failing', async () => {
    const { group, a, b, slow } = await shop(kind)
    let isDone = false
    const fail = async (): Promise<void> => {
      for (let count = 0; count < 50 && !isDone; count += 1)
        await a.getOrSet('k', slow(undefined, 2_000))
    }
    const failing = fail()
    await group.advance(500)
    const fromMs = group.nowMs
    isDone = (await b.getOrSet('k', () => 1)) === 1

    expect(group.nowMs - fromMs).toBeLessThan(7_000)
    await failing
  })

  test('returns the loaded value soon without a quorum, and stores nothing', async () => {
    const { group, a, b, loads, slow, timed, errors } = await shop(kind)
    await a.set('warm', 0)
    group.partition([1], [2])
    for (const [round, limitMs] of [2_700, 2_700, 500].entries()) {
      const calls = Array.from({ length: 50 }, () => a.getOrSet('k', slow(round)))
      expect(await timed(Promise.all(calls))).toEqual([
        Array(50).fill(round),
        expect.toSatisfy((ms) => ms < limitMs),
      ])
      expect(await a.getOrSet(`quick ${round}`, () => 1, { timeoutMs: 300 })).toBe(1)
      await group.advance(10_000)
    }
    group.heal()
    await group.advance(20_000)

    expect([loads, await b.get('k')]).toEqual([[0, 1, 2], undefined])
    expect(errors.map(String).filter((text) => text.includes('getOrSet'))).toEqual([])
    expect([await a.getOrSet('k', () => 3), await b.get('k')]).toEqual([3, 3])
  })

  test('still hits in an outage of the shared storage, and loads at once', async () => {
    const { apps, a, timed } = await shop(kind)
    await a.set('warm', 0)
    const value = { cause: 'the server is down', isOutage: true, stopsReads: false }
    Object.defineProperty(await apps[0].session(), 'storageTrouble', { value })

    const calls = Promise.all([a.getOrSet('warm', hang), a.getOrSet('k', () => 1)])
    expect(await timed(calls)).toEqual([[0, 1], expect.toSatisfy((ms) => ms < 100)])
  })

  test('evicts values before reservations', async () => {
    const { a, b, slow, loading } = await shop({ ...kind, maxKeys: 3, evict: true, ttlMs: 60_000 })
    const { result } = await loading('k', slow(1, 1_000))
    for (let at = 0; at < 10; at += 1) await b.set(`other ${at}`, at)

    expect([await result, await a.get('k')]).toEqual([1, 1])
  })

  test('refuses bad arguments, even for a hit', async () => {
    const { a } = await shop(kind)
    await a.set('k', 1)

    await expect(a.getOrSet('k', 2 as never)).rejects.toThrow(/expected a function/)
    await expect(a.getOrSet(7 as never, hang)).rejects.toThrow(/expected a string/)
    await expect(a.getOrSet('k', hang, { ttlMs: 0 })).rejects.toThrow(/ttlMs/)
  })

  test('never returns a value from before a write that had ended', async () => {
    const { group, maps } = await shop({ ...kind, maxKeys: 4, evict: true })
    const step = fc.record({
      type: fc.constantFrom('read', 'read', 'read', 'fail', 'set', 'delete', 'clear'),
      at: fc.integer({ min: 0, max: 1 }),
      pauseMs: fc.integer({ min: 0, max: 12 }),
      loadMs: fc.integer({ min: 0, max: 40 }),
    })
    let runCount = 0
    const property = fc.property(
      fc.array(step, { minLength: 20, maxLength: 40 }),
      async (steps) => {
        const key = `key ${(runCount += 1)}`
        let [version, announced] = [0, 0]
        const ages: Promise<number>[] = []
        for (const { type, at, pauseMs, loadMs } of steps) {
          const [map, floor] = [maps[at]!, announced]
          const load = async (): Promise<number> => {
            const read = version
            await group.clock.sleep(loadMs)
            if (type === 'fail') throw planned
            return read
          }
          if (type === 'read' || type === 'fail') {
            const ageOf = (value: unknown): number => floor - (value as number)
            ages.push(
              map
                .getOrSet(key, load, { ttlMs: 30 })
                .then(ageOf, (error: unknown) => Number(error !== planned)),
            )
          } else {
            version += 1
            await (type === 'set'
              ? map.set(key, version, { ttlMs: 5 })
              : type === 'clear'
                ? map.clear()
                : map.delete(key))
            announced = version
          }
          await group.clock.sleep(pauseMs)
        }
        expect(Math.max(0, ...(await Promise.all(ages)))).toBe(0)
      },
    )
    await fc.assert(property, { seed: 1, numRuns: 6 })
  })
})

test('a direct map loads a value that no process has any more', async () => {
  const { apps, a, b } = await shop({ direct: true })
  await a.set('k', 1)
  await apps[0].close()

  expect([await b.getOrSet('k', () => 2), await b.get('k')]).toEqual([2, 2])
})

test.each<[string, (map: SharedMap) => Promise<unknown>, unknown]>([
  ['add', (map) => map.add('k', 2), true],
  ['increment', (map) => map.increment('k', 2), 2],
  ['update', (map) => map.update('k', (old = 2) => old), 2],
])('%s takes a key that is being loaded for absent, and wins', async (_, write, answer) => {
  const { b, slow, loading } = await shop({})
  const { result } = await loading('k', slow(1, 1_000))

  expect([await write(b), await result, await b.get('k')]).toEqual([answer, 1, 2])
})

test('a full map returns the loaded values, and reports once that it cannot store them', async () => {
  const { a, errors } = await shop({ maxKeys: 1 })
  await a.set('full', 0)

  expect([await a.getOrSet('k', () => 1), await a.getOrSet('k', () => 2)]).toEqual([1, 2])
  expect(errors.map(String)).toEqual([expect.stringMatching(/cannot store.*maxKeys/)])
})

test('the reservation of a crashed process is swept', async () => {
  const { group, apps, b, slow, loading } = await shop({}, 3)
  await loading('k', slow(1, 3_600_000))
  group.crash(1)
  await group.advance(5_000)
  await b.get('k')
  expect(await apps[1].stores()).toMatchObject([{ keyCount: 1 }])
  await group.advance(180_000)

  expect(await apps[1].stores()).toMatchObject([{ keyCount: 0 }])
})
