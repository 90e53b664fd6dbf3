import { CoordinationError } from 'conclave'
import { Counter, Value } from 'conclave/recipes'
import { ensemble } from '@conclave/testing'
import { describe, expect, test, vi } from 'vitest'

const path = '/billing/values/rate'

describe('Value', () => {
  test('is initial until somebody sets it, and then the same for all', async () => {
    await using group = await ensemble()
    const options = { initial: 10, parse: Number, clock: group.clock }
    const values = await Promise.all(
      group.peers.map(async (peer) => new Value(await peer.session(), path, options)),
    )
    const [a, b] = [values[0]!, values[1]!]
    await Promise.all(values.map((value) => value.ready()))
    expect(b.current).toBe(10)

    expect(await a.update((rate) => rate + 1)).toBe(11)
    expect(a.current).toBe(11)
    await group.until(() => b.current === 11)
  })

  test('the outcome is unknown if the session ends after a write whose result was lost', async () => {
    await using group = await ensemble({ peers: 1 })
    const session = await group.peer(1).session()
    const value = new Value(session, '/rate', { initial: 0, clock: group.clock })
    const txn = session.txn()
    vi.spyOn(session, 'txn').mockReturnValueOnce(txn)
    vi.spyOn(txn, 'commit').mockImplementationOnce(() => {
      vi.spyOn(session, 'find').mockImplementation(async (path) => {
        await session.close()
        return session.get(path)
      })
      return Promise.reject(new CoordinationError('RESULT_LOST', 'lost', { outcome: 'unknown' }))
    })

    await expect(value.update(() => 1)).rejects.toMatchObject({
      code: 'SESSION_CLOSED',
      outcome: 'unknown',
    })
  })

  test('concurrent updates are all applied', async () => {
    await using group = await ensemble()
    const options = { initial: 0, clock: group.clock }
    const values = await Promise.all(
      group.peers.map(async (peer) => new Value(await peer.session(), path, options)),
    )
    const updates = values.flatMap((value) =>
      Array.from({ length: 10 }, () => value.update((count) => count + 1)),
    )
    const results = await Promise.all(updates)

    expect(results.sort((x, y) => x - y)).toEqual(Array.from({ length: 30 }, (_, at) => at + 1))
  })

  test('keeps the last valid value while the text is not valid, and reports that', async () => {
    await using group = await ensemble({ peers: 1 })
    const session = await group.peer(1).session()
    const errors: string[] = []
    const rate = new Value(session, path, {
      initial: 10,
      parse: Number,
      onInvalid: ({ message }) => errors.push(message),
    })
    await rate.ready()
    await rate.update(() => 5)
    await session.set(path, 'many')
    await group.until(() => errors.length === 1)
    await session.set(path, '')
    await group.until(() => errors.length === 2)

    expect(rate.current).toBe(5)
    expect(errors[0]).toContain('is "many" since version 1, which is not valid: parse returned NaN')
    expect(errors[1]).toContain('the text is empty')
    await expect(rate.update(() => Number.NaN)).rejects.toThrow('the new value NaN is not valid')
    await expect(rate.update((last) => last + 1)).rejects.toThrow('its stored text is not valid')
    expect((await session.get(path)).data).toHaveLength(0)
    expect(await rate.update(() => 6)).toBe(6)
    await session.delete(path, { recursive: true })
    await group.until(() => rate.current === 10)
  })

  test('changes begins with the present value, and ends with the session', async () => {
    await using group = await ensemble()
    const session = await group.peer(1).session()
    const name = new Value(session, path, { initial: 'a', parse: String })
    const seen: string[] = []
    const noted = (async () => {
      for await (const one of name.changes()) seen.push(one)
    })().catch((error: unknown) => (error as CoordinationError).code)
    await group.until(() => seen.length === 1)
    await name.update(() => 'b')
    await group.until(() => seen.length === 2)
    expect(new TextDecoder().decode((await session.get(path)).data)).toBe('b')
    await group.expireSession(session)

    expect(await noted).toBe('SESSION_EXPIRED')
    expect(seen).toEqual(['a', 'b'])
    await expect(name.ready()).rejects.toMatchObject({ code: 'SESSION_EXPIRED' })
  })

  test('an update that is cancelled says whether it can still take effect', async () => {
    await using group = await ensemble()
    const session = await group.peer(1).session()
    const value = new Value(session, path, { initial: 0, clock: group.clock })
    await value.update(() => 1)
    group.partition([1])
    const given = { timeoutMs: 500 }

    await expect(value.update((one) => one + 1, given)).rejects.toMatchObject({
      code: 'TIMEOUT',
      outcome: 'unknown',
    })
  })
})

describe('Counter', () => {
  test('counts each call once, for all members', async () => {
    await using group = await ensemble()
    const counters = await Promise.all(
      group.peers.map(
        async (peer) => new Counter(await peer.session(), '/n', { clock: group.clock }),
      ),
    )
    const added = counters.flatMap((one) => [one.add(), one.add(5), one.add(-2)])
    await Promise.all(added)

    expect(await counters[0]!.get()).toBe(12)
  })

  test('many calls at once need a few writes, and each returns its own count', async () => {
    await using group = await ensemble()
    const session = await group.peer(1).session()
    const counter = new Counter(session, '/n', { clock: group.clock })
    const counts = await Promise.all(Array.from({ length: 1_000 }, () => counter.add()))

    expect(counts).toEqual(Array.from({ length: 1_000 }, (_, at) => at + 1))
    expect((await session.get('/n')).stat.version).toBeLessThan(5)
  })

  test('a call that is cancelled says whether it can still count', async () => {
    await using group = await ensemble()
    const counter = new Counter(await group.peer(1).session(), '/n', { clock: group.clock })
    await counter.add()
    group.partition([1])
    const add = (): Promise<unknown> =>
      counter.add(1, { timeoutMs: 500 }).catch((error: unknown) => error)
    const outcomes = [add(), group.advance(10).then(add)]

    expect(await Promise.all(outcomes)).toMatchObject([
      { code: 'TIMEOUT', outcome: 'unknown' },
      { code: 'TIMEOUT', outcome: 'not-applied' },
    ])
    group.heal()
    await group.advance(5_000)
    expect(await counter.get()).toBe(2)
  })

  test('refuses what is no integer', async () => {
    await using group = await ensemble({ peers: 1 })
    const session = await group.peer(1).session()
    const counter = new Counter(session, '/n')
    await expect(counter.add(0.5)).rejects.toThrow('add(0.5): a counter only has integers')
    await session.create('/n', 'a lot')

    await expect(counter.add()).rejects.toThrow('has the text "a lot": set the znode to an integer')
    await session.set('/n', String(Number.MAX_SAFE_INTEGER))
    await expect(counter.add()).rejects.toMatchObject({ code: 'LIMIT_EXCEEDED' })
  })

  test('a count that would be too large rejects only its own call', async () => {
    await using group = await ensemble({ peers: 1 })
    const session = await group.peer(1).session()
    const counter = new Counter(session, '/n', { clock: group.clock })
    const max = Number.MAX_SAFE_INTEGER
    // The second one does not fit after the first.
    const calls = [max, max, -max, 1].map((by) => counter.add(by))

    expect(await Promise.allSettled(calls)).toMatchObject([
      { value: max },
      { reason: { code: 'LIMIT_EXCEEDED' } },
      { value: 0 },
      { value: 1 },
    ])
    expect(await counter.get()).toBe(1)
  })
})
