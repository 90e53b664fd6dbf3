import type { App } from 'conclave/recipes'
import { ensemble } from '@conclave/testing'
import { describe, expect, test, vi } from 'vitest'
import { TableLease } from '../../src/lock/table/table-lease.ts'
import { memberOf, serve } from '../members-of.ts'

const reentrant = { reentrant: true }

async function isFree(app: App, name: string): Promise<boolean> {
  return (await app.tryLock(name, () => true)) !== undefined
}

describe('a lock of several names', () => {
  test('does not deadlock with the opposite order', async () => {
    await using group = await ensemble({ peers: 1 })
    const [a, b] = [await memberOf(group), await memberOf(group)]
    const call = { timeoutMs: 1_000 }
    const [first, second] = await Promise.all([
      a.app.lock(['x', 'y', 'x'], ({ owner }) => owner('y').token, call),
      b.app.lock(['y', 'x'], ({ owner }) => owner('y').token, call),
    ])

    expect(second).not.toBe(first)
  })

  test('releases what it has when the wait for the rest is over', async () => {
    await using group = await ensemble({ peers: 1 })
    const [{ app }, other] = [await memberOf(group), await memberOf(group)]
    await other.app.acquire('y')

    const both = app.lock(['x', 'y'], () => 1, { timeoutMs: 200 })
    await expect(both).rejects.toMatchObject({ code: 'TIMEOUT' })
    expect(await isFree(other.app, 'x')).toBe(true)
  })

  test('begins again if it loses a lock during the wait, and aborts if it does so later', async () => {
    await using group = await ensemble({ peers: 1 })
    const [{ app }, other] = [await memberOf(group), await memberOf(group)]
    const held = await other.app.acquire('y')
    const both = app.lock(['x', 'y'], async (locks) => {
      const wasAborted = locks.signal.aborted
      await other.app.forceRelease('x')
      await serve(locks)
      return wasAborted
    })
    await group.advance(100)
    await group.expireSession(await app.session())
    await group.advance(100)
    await held.release()

    await expect(both).rejects.toMatchObject({ code: 'LOCK_LOST', result: false })
  })

  test('needs three round trips for any number of free locks', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    const names = Array.from({ length: 100 }, (_, at) => `n${at}`)
    await app.lock('first', () => 1)
    using batches = vi.spyOn(TableLease.prototype, 'onSent')

    const ran = await app.tryLockAll(names, ({ owner }) => names.map((name) => owner(name).token))

    expect(ran?.result).toHaveLength(100)
    expect(batches).toHaveBeenCalledTimes(3)
  })

  test('holds no later lock while it waits, and none after a refusal', async () => {
    await using group = await ensemble({ peers: 1 })
    const [{ app }, other] = [await memberOf(group), await memberOf(group)]
    const names = ['a', 'b', 'c', 'd', 'e']
    const areFree = () => Promise.all(names.map((name) => isFree(other.app, name)))
    const held = await other.app.acquire('c')
    expect(await app.tryLockAll(names, () => 1)).toBeUndefined()
    expect(await areFree()).toEqual([true, true, false, true, true])

    const all = app.lock(names, areFree)
    await group.advance(100)
    expect(await areFree()).toEqual([false, false, false, true, true])
    await held.release()

    expect(await all).toEqual([false, false, false, false, false])
    expect(await areFree()).toEqual([true, true, true, true, true])
  })

  test('leaves none behind if the session may not hold so many', async () => {
    await using group = await ensemble({ peers: 1, limits: { maxSessionEphemerals: 8 } })
    const { app } = await memberOf(group)
    const names = Array.from({ length: 12 }, (_, at) => `n${at}`)

    await expect(app.lock(names, () => 1)).rejects.toThrow(/maxSessionEphemerals/)
    for (const name of names) expect(await isFree(app, name)).toBe(true)
  })

  test('refuses bad names before it takes a lock', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)

    await expect(app.lock([], () => 1)).rejects.toThrow('empty list')
    await expect(app.lock(['x', ''], () => 1)).rejects.toThrow('is ""')
    await expect(app.lock(['x'], ({ owner }) => owner('y'))).rejects.toThrow('owner("y")')
  })
})

describe('a reentrant lock', () => {
  test('lets in its own function, and no other of the process', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app, errors } = await memberOf(group)
    const tokenOf = (): Promise<bigint> => app.lock('x', ({ token }) => token, reentrant)
    const tokens = app.lock(
      'x',
      async ({ token }) => {
        await group.clock.sleep(500)
        await app.lock('x', ({ release }) => release(), reentrant)
        return [token, await app.lock('y', tokenOf, reentrant)]
      },
      reentrant,
    )
    await group.advance(100)
    const stranger = await tokenOf()
    const [outer = 0n, inner] = await tokens

    expect([inner, stranger > outer, errors]).toEqual([outer, true, []])
  })

  test('is kept for an inner function that outlasts the outer one, but not for a later one', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    const stillHeld = async (): Promise<boolean> => {
      await group.clock.sleep(100)
      return !(await isFree(app, 'x'))
    }
    const keeping = app.lock('other', () => group.clock.sleep(1_000), reentrant)
    const { token, inner, later } = await app.lock(
      'x',
      (held) => ({
        token: held.token,
        inner: app.lock('x', stillHeld, reentrant),
        later: group.clock.sleep(500).then(() => app.lock('x', (next) => next.token, reentrant)),
      }),
      reentrant,
    )

    expect(await inner).toBe(true)
    expect(await later).toBeGreaterThan(token)
    await keeping
  })

  test('is not entered again after it was lost', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    const loseAndEnter = async (): Promise<string> => {
      await group.expireSession(await app.session())
      return app.lock('x', () => 'entered', reentrant)
    }

    await expect(app.lock('x', loseAndEnter, reentrant)).rejects.toMatchObject({
      code: 'SESSION_SUSPENDED',
    })
  })
})

describe('a function that waits for its own lock', () => {
  const call = { timeoutMs: 1_000 }
  const one = (): number => 1
  const cases: Record<string, (app: App) => Promise<unknown>> = {
    directly: (app) => app.lock('x', () => app.lock('x', one, call)),
    briefly: (app) => app.lock('x', () => app.lock('x', one, { timeoutMs: 20 })),
    'through another lock': (app) =>
      app.lock('x', () => app.lock('y', async () => await app.acquire('x', call))),
    'as a reader': (app) => app.readLock('x', () => app.lock(['w', 'x'], one, call)),
    'as a writer': (app) => app.lock('x', () => app.readLock('x', one, call)),
  }

  test.each(Object.entries(cases))('is reported: %s', async (_, wait) => {
    await using group = await ensemble({ peers: 1 })
    const { app, errors } = await memberOf(group)

    await expect(wait(app)).rejects.toMatchObject({ code: 'TIMEOUT' })
    expect(errors.map(String)).toEqual([expect.stringMatching(/lock x .* for itself/)])
  })

  test('is rejected after 10 s, and frees the name', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    const sinceMs = group.clock.now()

    await expect(app.lock('x', async () => await app.lock('x', one))).rejects.toThrow(/reentrant/)
    expect(Math.round((group.clock.now() - sinceMs) / 1_000)).toBe(10)
    expect(await app.tryLock('x', one)).toEqual({ result: 1 })
  })

  test('is rejected as a reader behind a writer, and not without one', async () => {
    await using group = await ensemble({ peers: 1 })
    const [{ app }, other] = [await memberOf(group), await memberOf(group)]
    const nested = async (): Promise<number> => {
      await group.clock.sleep(1_000)
      return await app.readLock('x', one)
    }
    expect(await app.readLock('x', nested)).toBe(1)

    const reading = app.readLock('x', nested).catch(String)
    await group.advance(100)
    expect(await other.app.lock('x', one)).toBe(1)
    expect(await reading).toContain('holds that lock as a reader')
  })

  test('keeps waiting if it has stopped awaiting the call', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    let inner: Promise<number> | undefined
    await app.lock('x', async () => {
      await Promise.race([(inner = app.lock('x', one)), group.clock.sleep(2_000)])
      await group.clock.sleep(20_000)
    })

    expect(await inner).toBe(1)
  })

  test('is reported while it waits, and other waiters are not', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app, errors } = await memberOf(group)
    const giveUp = new AbortController()
    const holding = app.lock('x', async () => {
      void app.lock('x', one)
      await group.clock.sleep(1_000)
      await app.lock('x', one, { signal: giveUp.signal }).catch(one)
    })
    await group.advance(100)
    const others = [app.lock('x', one), app.lock('y', () => app.lock('x', one))]
    await group.advance(800)
    expect(errors).toEqual([])
    await group.advance(500)
    expect(errors).toHaveLength(1)

    giveUp.abort()
    await Promise.all([holding, ...others])
  })
})

test('a wrapper that takes the parameters of lock() takes one name or a list', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const traced = (...args: Parameters<typeof app.lock>): Promise<unknown> => app.lock(...args)

  expect(await traced('invoice/7', ({ token }) => token)).toBeGreaterThan(0n)
  expect(await traced(['a', 'b'], ({ owner }) => owner('b').token)).toBeGreaterThan(0n)
})
