import { Barrier } from 'conclave/recipes'
import { ensemble } from '@conclave/testing'
import { describe, expect, test } from 'vitest'
import { memberOf } from './members-of.ts'

const path = '/shop/barriers/start'

describe('a barrier', () => {
  test('takes a burst one group at a time, and a call that waits for that can be cancelled', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    const stopping = new AbortController()
    const burst = Promise.all(Array.from({ length: 40 }, () => app.barrier('start', 2)))
    const cancelled = app
      .barrier('start', 2, { signal: stopping.signal })
      .catch((error: unknown) => error)
    const session = await app.session()
    await group.advance(10)
    expect((await session.children(path).catch(() => [])).length).toBeLessThanOrEqual(2)
    stopping.abort()

    expect(await cancelled).toMatchObject({ code: 'ABORTED', outcome: 'not-applied' })
    await burst
  })

  test('lets whole groups pass in the order of arrival, and leaves nothing', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    const passed: number[] = []
    const arrive = (number: number) => app.barrier('start', 3).then(() => passed.push(number))
    const waits = [1, 2].map(arrive)
    await group.advance(1_000)
    expect(passed).toEqual([])
    waits.push(...[3, 4, 5, 6, 7].map(arrive))
    await group.advance(1_000)
    expect(passed.sort((a, b) => a - b)).toEqual([1, 2, 3, 4, 5, 6])

    await Promise.all([...waits, arrive(8), arrive(9)])
    await group.advance(7_000)
    expect(await (await app.session()).exists(path)).toBeUndefined()
  })

  test('does not count a call that was cancelled, or whose process has died', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    const session = await group.peer(1).session()
    const dying = new Barrier(session, path, 2, { clock: group.clock }).wait()
    const died = expect(dying).rejects.toMatchObject({ code: 'SESSION_EXPIRED' })
    await group.advance(100)
    await group.expireSession(session)
    await died

    for (let attempt = 0; attempt < 2; attempt += 1) {
      await expect(app.barrier('start', 2, { timeoutMs: 500 })).rejects.toMatchObject({
        code: 'TIMEOUT',
        outcome: 'not-applied',
        message: expect.stringContaining('number 1 of 2') as unknown,
      })
    }
  })

  test('lets a member pass that was counted while it was cut off', async () => {
    await using group = await ensemble()
    const { app } = await memberOf(group)
    const first = await app.session()
    const waiting = app.barrier('start', 2, { timeoutMs: 60_000 })
    await group.advance(100)
    const other = await group.peer(2).session()
    group.partition([1])
    await new Barrier(other, path, 2, { clock: group.clock }).wait()
    await group.advance(15_000)
    group.heal()

    await waiting
    expect(first.state).toBe('expired')
  })

  test('deletes the receipts of dead processes after an hour', async () => {
    await using group = await ensemble({ peers: 1 })
    const session = await group.peer(1).session()
    const barrier = new Barrier(session, path, 1, { clock: group.clock })
    await session.create(`${path}/passed-dead`, '', { parents: true })
    await barrier.wait()
    await group.advance(100)
    expect(await session.children(path)).toEqual(['passed-dead'])
    // A peer that runs would tick all the time.
    group.crash(1)
    await group.advance(3_601_000)
    await group.start()
    const later = await group.peer(1).session()
    await new Barrier(later, path, 1, { clock: group.clock }).wait()
    await group.advance(100)

    expect(await later.children(path)).toEqual([])
  })

  test('refuses a bad size, and another size than that of those who wait', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    const first = app.barrier('start', 2)
    await group.advance(100)

    await expect(app.barrier('start', 1_001)).rejects.toThrow('is 1001: expected an integer')
    await expect(app.barrier('start', 3)).rejects.toThrow('is 3 here, but others wait with 2')
    await Promise.all([first, app.barrier('start', 2)])
  })
})
