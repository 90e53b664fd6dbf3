/** Free locks that share transactions, and the watch that their owners defer. Counted in the history of the test kit. */
import { ensemble, type TestEnsemble } from 'conclave/testing'
import { describe, expect, test } from 'vitest'
import { memberOf, type Member } from './members-of.ts'

/** Returns a member whose folder of locks exists. */
async function lockerOf(group: TestEnsemble): Promise<Member> {
  const member = await memberOf(group)
  await member.app.lock('first', () => 1)
  return member
}

/** Returns the number of operations of each transaction that `act` sends. */
async function sizesOf(group: TestEnsemble, act: () => Promise<unknown>): Promise<number[]> {
  const before = group.history.length
  await act()
  return group.history.slice(before).flatMap((entry) => {
    const { operation } = entry as { operation?: { operations?: readonly unknown[] } }
    return operation?.operations?.length ?? []
  })
}

function names(length: number, prefix = 'n'): string[] {
  return Array.from({ length }, (_, at) => `${prefix}${at}`)
}

describe('free locks', () => {
  test('that are taken together need two transactions, and leave nothing behind', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await lockerOf(group)
    const all = () =>
      Promise.all(names(20).map((name) => app.lock(name, ({ proof }) => proof.path)))

    expect(await sizesOf(group, all)).toEqual([40, 40])
    expect((await all()).map((path) => path.split('/')[3])).toEqual(names(20))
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

  test('pay for taken names less and less often', async () => {
    await using group = await ensemble({ peers: 1 })
    const [{ app }, other] = [await lockerOf(group), await memberOf(group)]
    const taken = names(40, 'taken')
    for (const name of taken) await other.app.acquire(name)
    const sizes = await sizesOf(group, async () => {
      for (const name of taken) {
        const refused = app.lock(name, () => 1, { timeoutMs: 10 }).catch(() => 'refused')
        const free = names(7, `${name}-`).map((one) => app.lock(one, () => 1))
        expect(await Promise.all([refused, ...free])).toEqual(['refused', 1, 1, 1, 1, 1, 1, 1])
      }
    })

    expect(sizes.filter((size) => size === 16).length).toBeLessThan(10)
    await other.app.close({ timeoutMs: 1 })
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

  test('fit into a frame of Apache ZooKeeper', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await lockerOf(group)
    const long = names(600, 'x'.repeat(1_000))
    const sizes = await sizesOf(group, () => Promise.all(long.map((one) => app.lock(one, () => 1))))

    expect(Math.max(...sizes) * 1_000).toBeLessThan(2 ** 19)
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
  test('a function that has read its signal is aborted at once', async () => {
    await using group = await ensemble({ peers: 1 })
    const [{ app }, other] = [await lockerOf(group), await memberOf(group)]
    const seen = await app.lock('a', async ({ signal }) => {
      const beganMs = group.nowMs
      await other.app.forceRelease('a')
      await group.advance(1)
      return { isAborted: signal.aborted, isEarly: group.nowMs - beganMs < 50 }
    })

    expect(seen).toEqual({ isAborted: true, isEarly: true })
  })

  test.each([0, 100])(
    'a function that ignores its signal for %i ms is reported once',
    async (ms) => {
      await using group = await ensemble({ peers: 1 })
      const [{ app, errors }, other] = [await lockerOf(group), await memberOf(group)]
      await app.lock('a', async () => {
        await other.app.forceRelease('a')
        await group.advance(ms)
      })

      expect(errors).toMatchObject([{ code: 'NO_NODE', outcome: 'unknown' }])
    },
  )

  test('a function that ignores its signal is abandoned in time', async () => {
    await using group = await ensemble({ peers: 1 })
    const [{ app }, other] = [await lockerOf(group), await memberOf(group)]
    const hang = () => other.app.forceRelease('a').then(() => new Promise(() => undefined))

    await expect(app.lock('a', hang, { abandonAfterMs: 100 })).rejects.toThrow('was abandoned')
  })
})
