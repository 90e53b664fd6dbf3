import { Semaphore, type HeldLock } from 'conclave/recipes'
import { ensemble } from '@conclave/testing'
import { describe, expect, test, vi } from 'vitest'
import { sessionsOf } from '../sessions-of.ts'

describe('Semaphore', () => {
  test('has at most `size` owners, and lets the others in one by one, in their order', async () => {
    await using group = await ensemble()
    const sessions = await sessionsOf(group)
    const owners: [number, HeldLock][] = []
    for (let index = 0; index < 6; index += 1) {
      const semaphore = new Semaphore(sessions[index % 3]!, '/s', 2, { id: `m${index}` })
      void semaphore.acquire().then((held) => owners.push([index, held]))
      await group.advance(10)
    }
    const semaphore = new Semaphore(sessions[0], '/s', 2)
    expect((await semaphore.holders()).map(({ id }) => id)).toEqual(['m0', 'm1'])
    expect((await semaphore.waiters()).map(({ id }) => id)).toEqual(['m2', 'm3', 'm4', 'm5'])
    // The second owner leaves first: the first one that waits must notice that, too.
    for (const leaving of [1, 0, 3, 2]) {
      const count = owners.length
      await owners.find(([index]) => index === leaving)?.[1].release()
      await group.advance(50)
      expect(owners).toHaveLength(count + 1)
    }

    expect(owners.map(([index]) => index)).toEqual([0, 1, 2, 3, 4, 5])
  })

  test.each(['TIMEOUT', 'ABORTED'])(
    'ends with %s while the write of a new owner is unanswered',
    async (code) => {
      await using group = await ensemble({ peers: 1 })
      const { clock } = group
      const session = await group.peer(1).session()
      const semaphore = new Semaphore(session, '/a', 2, { clock })
      await semaphore.acquire()
      const set = vi.spyOn(session, 'set').mockReturnValue(new Promise(() => undefined))
      const cancelling = new AbortController()
      const onError = vi.fn<(error: unknown) => void>()
      semaphore
        .acquire(code === 'TIMEOUT' ? { timeoutMs: 300 } : { signal: cancelling.signal })
        .catch(onError)
      await group.advance(300)
      cancelling.abort()
      await group.advance(100)

      expect(set).toHaveBeenCalledOnce()
      expect(onError.mock.calls).toMatchObject([[{ code }]])
      expect(await semaphore.holders()).toHaveLength(1)
    },
  )

  test('waiters of a session share one list, even if later reads overtake earlier ones', async () => {
    await using group = await ensemble({ peers: 1 })
    const { clock } = group
    const session = await group.peer(1).session()
    const get = session.get.bind(session)
    let delayMs = 1_000
    session.get = async (path) => {
      await clock.sleep((delayMs -= 10))
      return get(path)
    }
    const lists = vi.spyOn(session, 'children')
    const semaphore = new Semaphore(session, '/a', 2, { clock })
    await Promise.all(Array.from({ length: 60 }, () => semaphore.run(() => clock.sleep(100))))

    expect(lists.mock.calls.length).toBeLessThan(30)
  })

  test('refuses a member with another size', async () => {
    await using group = await ensemble()
    const [a, b] = await sessionsOf(group)
    const held = await new Semaphore(a, '/s', 2).acquire()

    await expect(new Semaphore(b, '/s', 3).acquire()).rejects.toMatchObject({
      code: 'BAD_OPTION',
      message:
        'semaphore /s has the size "2", but this member uses 3: give all members the same size',
    })
    expect(await b.children('/s')).toHaveLength(1)
    await held.release()
  })

  test('tryAcquire returns undefined without a free permit', async () => {
    await using group = await ensemble()
    const [a, b] = await sessionsOf(group)
    const held = await new Semaphore(a, '/s', 1).tryAcquire()

    expect(held).toBeDefined()
    expect(await new Semaphore(b, '/s', 1).tryAcquire()).toBeUndefined()
  })
})
