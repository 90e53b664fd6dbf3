/** Locks that nobody else wants: their tokens, and how their owners learn of a forced release. */
import { ensemble, type TestEnsemble } from '@conclave/testing'
import { describe, expect, test } from 'vitest'
import { keepZnodes, memberOf, type Member } from '../members-of.ts'

/** Returns a member whose folder of locks exists. */
async function lockerOf(group: TestEnsemble): Promise<Member> {
  const member = await memberOf(group)
  await member.app.lock('first', () => 1)
  return member
}

/** A lock that has been held for so long is logged, and so has a znode. */
const loggedMs = 1_200

function names(length: number): string[] {
  return Array.from({ length }, (_, at) => `n${at}`)
}

describe('free locks', () => {
  test('that are taken together have distinct tokens, and leave nothing behind', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await lockerOf(group)
    const tokens = await Promise.all(names(20).map((name) => app.lock(name, ({ token }) => token)))

    expect(new Set(tokens).size).toBe(20)
    expect(await (await app.session()).children('/shop/locks')).toEqual([])
  })

  test('give one name that is wanted twice two tokens', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await lockerOf(group)
    const [first, , second] = await Promise.all(
      ['a', 'b', 'a'].map((name) => app.lock(name, ({ token }) => token)),
    )

    expect(second).toBeGreaterThan(first!)
  })

  test('do not fail because one of them is aborted', async () => {
    await using group = await ensemble()
    const { app } = await lockerOf(group)
    const aborting = new AbortController()
    const aborted = app.lock('a', () => 'a', { signal: aborting.signal })
    const other = app.lock('b', () => 'b')
    await group.advance(0)
    aborting.abort()

    await expect(aborted).rejects.toMatchObject({ code: 'ABORTED' })
    expect(await other).toBe('b')
    expect(await app.holder('a')).toBeUndefined()
  })

  test('have no holder, and are free for a try, right after a release that nobody awaits', async () => {
    await using group = await ensemble()
    const { app } = await lockerOf(group)
    const held = await app.acquire('a')
    const before = app.lock('b', () => 1)
    await group.advance(0)
    void held.release()

    const [holder, tried] = await Promise.all([app.holder('a'), app.tryLock('a', () => 'ran')])
    expect([holder, tried]).toEqual([undefined, { result: 'ran' }])
    await before
  })
})

describe('the znode of a free lock is deleted', () => {
  const lost = { code: 'LOCK_LOST', outcome: 'unknown', cause: { code: 'NO_NODE' } }

  test('a function that has read its signal is aborted at once', async () => {
    await using group = await ensemble({ peers: 1 })
    const [{ app }, other] = [await lockerOf(group), await memberOf(group)]
    const seen = app.lock('a', async ({ signal }) => {
      const beganMs = group.nowMs
      await other.app.forceRelease('a')
      await group.advance(1)
      return { isAborted: signal.aborted, isEarly: group.nowMs - beganMs < 50 }
    })

    await expect(seen).rejects.toMatchObject({ result: { isAborted: true, isEarly: true } })
  })

  test.each(['entry', 'znode'])(
    'a function that reads its signal late finds it aborted: %s',
    async (kind) => {
      await using group = await ensemble({ peers: 1 })
      if (kind === 'znode') await keepZnodes(group)
      const [{ app }, other] = [await lockerOf(group), await memberOf(group)]
      const isAborted = app.lock('a', async (held) => {
        await other.app.forceRelease('a')
        await group.advance(1)
        return held.signal.aborted
      })

      await expect(isAborted).rejects.toMatchObject({ result: true })
    },
  )

  test('a function that ends before the event arrives fails its call', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app, errors } = await lockerOf(group)
    const session = await app.session()
    const call = app.lock('a', async ({ proof }) => {
      await group.advance(loggedMs)
      void session.delete(proof.path)
    })

    await expect(call).rejects.toMatchObject(lost)
    expect(errors).toEqual([])
  })

  test.each([0, 100])('a function that ignores its signal for %i ms fails its call', async (ms) => {
    await using group = await ensemble({ peers: 1 })
    const [{ app, errors }, other] = [await lockerOf(group), await memberOf(group)]
    const call = app.lock('a', async () => {
      await other.app.forceRelease('a')
      await group.advance(ms)
    })

    await expect(call).rejects.toMatchObject(lost)
    expect(errors).toEqual([])
  })

  test('a function that ignores its signal is abandoned in time', async () => {
    await using group = await ensemble({ peers: 1 })
    const [{ app }, other] = [await lockerOf(group), await memberOf(group)]
    const hang = () => other.app.forceRelease('a').then(() => new Promise(() => undefined))

    await expect(app.lock('a', hang, { abandonAfterMs: 100 })).rejects.toThrow('was abandoned')
  })
})
