import { CoordinationError, type Session } from 'conclave'
import { Lock, type HeldLock } from 'conclave/recipes'
import { ensemble } from '@conclave/testing'
import { describe, expect, test } from 'vitest'
import { sessionsOf } from '../sessions-of.ts'

describe('Lock', () => {
  test('has one owner at a time, in the order of the calls, with rising tokens', async () => {
    await using group = await ensemble()
    const sessions = await sessionsOf(group)
    const order: string[] = []
    const tokens: bigint[] = []
    const enter = async (session: Session, id: string): Promise<void> => {
      const { clock } = group
      await new Lock(session, '/locks/a', { id, clock }).run(async (held) => {
        order.push(id)
        tokens.push(held.token)
        await group.clock.sleep(200)
        expect(held.signal.aborted).toBe(false)
        expect(order.at(-1), 'nobody has entered meanwhile').toBe(id)
      })
    }
    const running: Promise<void>[] = []
    for (const [index, session] of [...sessions, ...sessions].entries()) {
      running.push(enter(session, `m${index}`))
      await group.advance(10)
    }
    const lock = new Lock(sessions[0], '/locks/a')
    expect((await lock.holder())?.id).toBe('m0')
    expect((await lock.waiters()).map(({ id }) => id)).toEqual(['m1', 'm2', 'm3', 'm4', 'm5'])
    await Promise.all(running)

    expect(order).toEqual(['m0', 'm1', 'm2', 'm3', 'm4', 'm5'])
    expect(tokens).toEqual([...new Set(tokens)].sort((a, b) => (a < b ? -1 : 1)))
    expect(await lock.holder({ read: 'linearizable' })).toBeUndefined()
  })

  test('release is idempotent, and aborts the signal', async () => {
    await using group = await ensemble()
    const sessions = await sessionsOf(group)
    const held = await new Lock(sessions[0], '/a').acquire()
    await Promise.all([held.release(), held.release(), held[Symbol.asyncDispose]()])

    expect(held.signal.aborted).toBe(true)
    expect(held.signal.reason).toMatchObject({ code: 'ABORTED' })
    const lock = new Lock(sessions[1], '/a')
    expect(await lock.holder({ read: 'linearizable' })).toBeUndefined()
  })

  test('tryAcquire returns undefined for a held lock, and the lock after its release', async () => {
    await using group = await ensemble()
    const sessions = await sessionsOf(group)
    const held = await new Lock(sessions[0], '/a').acquire()
    const other = new Lock(sessions[1], '/a')

    expect(await other.tryAcquire()).toBeUndefined()
    await held.release()
    expect(await other.tryAcquire()).toBeDefined()
  })

  test('a caller that cancels leaves no znode in the queue', async () => {
    await using group = await ensemble()
    const sessions = await sessionsOf(group)
    const { clock } = group
    const held = await new Lock(sessions[0], '/a', { clock }).acquire()
    const giving = new AbortController()
    const aborted = new Lock(sessions[1], '/a', { clock }).acquire({ signal: giving.signal })
    const late = new Lock(sessions[2], '/a', { clock }).acquire({ timeoutMs: 100 })
    await group.advance(20)
    giving.abort(new Error('enough'))

    await expect(aborted).rejects.toMatchObject({ code: 'ABORTED', cause: { message: 'enough' } })
    await expect(late).rejects.toMatchObject({ code: 'TIMEOUT', outcome: 'not-applied' })
    expect(await sessions[0].children('/a', { read: 'linearizable' })).toHaveLength(1)
    await held.release()
  })

  test('a caller that cancels during a partition is told that its znode may remain', async () => {
    await using group = await ensemble()
    const sessions = await sessionsOf(group)
    const { clock } = group
    group.partition([1], [2, 3])
    const late = new Lock(sessions[0], '/a', { clock }).acquire({ timeoutMs: 100 })
    await expect(late).rejects.toMatchObject({ code: 'TIMEOUT', outcome: 'unknown' })
    group.heal()
    await new Lock(sessions[1], '/a', { clock }).acquire()
  })

  test('the signal aborts before another member gets the lock of a session that expires', async () => {
    await using group = await ensemble()
    const sessions = await sessionsOf(group)
    const held = await new Lock(sessions[0], '/a').acquire()
    let abortedAtMs = 0
    held.signal.addEventListener('abort', () => (abortedAtMs = group.nowMs))
    const next = new Lock(sessions[1], '/a').acquire().then((lock) => [lock, group.nowMs] as const)
    await group.expireSession(sessions[0])
    const [lock, grantedAtMs] = await next

    expect(abortedAtMs).toBeGreaterThan(0)
    expect(abortedAtMs).toBeLessThan(grantedAtMs)
    expect(lock.token).toBeGreaterThan(held.token)
    await held.release()
  })

  test('the signal aborts if somebody deletes the znode of the owner', async () => {
    await using group = await ensemble()
    const sessions = await sessionsOf(group)
    const held = await new Lock(sessions[0], '/a').acquire()
    await sessions[1].delete(held.proof.path)
    await group.until(() => held.signal.aborted)

    expect(held.signal.reason).toMatchObject({ code: 'NO_NODE' })
  })

  test('a creation or deletion whose reply is lost does not block the others', async () => {
    await using group = await ensemble()
    const [a, b] = await sessionsOf(group)
    const lost = new Set<string>()
    const losing = new Proxy(a, {
      get: (target, name) => {
        const member: unknown = Reflect.get(target, name, target)
        if (typeof member !== 'function') return member
        if (name !== 'create' && name !== 'delete') return member.bind(target) as unknown
        return async (...args: unknown[]) => {
          const result: unknown = await Reflect.apply(member, target, args)
          if (lost.has(name)) return result
          lost.add(name)
          throw new CoordinationError('RESULT_LOST', 'lost', { outcome: 'unknown' })
        }
      },
    })
    await a.create('/a')
    const held = await new Lock(losing, '/a', { clock: group.clock }).acquire()
    expect(await a.children('/a')).toHaveLength(1)
    await held.release()

    expect([...lost]).toEqual(['create', 'delete'])
    expect(await new Lock(b, '/a').tryAcquire()).toBeDefined()
  })

  test('a contender whose znode was deleted enters the queue again', async () => {
    await using group = await ensemble()
    const sessions = await sessionsOf(group)
    const first = await new Lock(sessions[0], '/a').acquire()
    const waiting = new Lock(sessions[1], '/a').acquire()
    await group.advance(20)
    const [, second] = (await sessions[2].children('/a')).sort((a, b) =>
      a.slice(-10) < b.slice(-10) ? -1 : 1,
    )
    await sessions[2].delete(`/a/${second!}`)
    await first.release()

    expect((await waiting).signal.aborted).toBe(false)
  })

  test('a contender does not get the lock when the one before it cancels', async () => {
    await using group = await ensemble()
    const [a, b, c] = await sessionsOf(group)
    const { clock } = group
    const first = await new Lock(a, '/a').acquire()
    const giving = new Lock(b, '/a', { clock }).acquire({ timeoutMs: 100 })
    const given = expect(giving).rejects.toMatchObject({ code: 'TIMEOUT' })
    await group.advance(20)
    let third: HeldLock | undefined
    void new Lock(c, '/a').acquire().then((held) => (third = held))
    await given
    await group.advance(1_000)
    expect(third).toBeUndefined()
    await first.release()

    await group.until(() => third)
  })

  test('run keeps the lock until the function has settled', async () => {
    await using group = await ensemble()
    const [a, b] = await sessionsOf(group)
    let end: () => void = () => undefined
    const run = new Lock(a, '/a').run(() => new Promise<void>((resolve) => (end = resolve)))
    await group.advance(50)
    expect(await new Lock(b, '/a').tryAcquire()).toBeUndefined()
    end()
    await run

    expect(await new Lock(b, '/a').tryAcquire()).toBeDefined()
  })

  test('a function that throws releases the lock after it has settled', async () => {
    await using group = await ensemble()
    const sessions = await sessionsOf(group)
    const lock = new Lock(sessions[0], '/a')
    let held: HeldLock | undefined
    const run = lock.run((one) => {
      held = one
      throw new Error('broken')
    })

    await expect(run).rejects.toThrow('broken')
    expect(held?.signal.aborted).toBe(true)
    expect(await lock.holder()).toBeUndefined()
  })

  test('refuses invalid options', async () => {
    await using group = await ensemble()
    const sessions = await sessionsOf(group)
    const [session] = sessions

    expect(() => new Lock(session, 'a')).toThrow('absolute')
    expect(() => new Lock(session, '/a', { layout: 'java' as 'curator' })).toThrow(
      "expected 'native'",
    )
    await expect(new Lock(session, '/a').acquire({ timeoutMs: -1 })).rejects.toThrow('above 0')
    await expect(new Lock(session, '/a').run(1 as never)).rejects.toThrow('expected a function')
  })
})

describe('layouts', () => {
  test.each([
    ['curator', /^_c_[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}-lock-\d{10}$/],
    ['kazoo', /^[0-9a-f]{32}__lock__\d{10}$/],
  ] as const)('%s: has its names, and waits for its contenders', async (layout, name) => {
    await using group = await ensemble()
    const sessions = await sessionsOf(group)
    // A znode as the other library creates it, without a session of ours.
    const foreign = layout === 'curator' ? '/a/_c_0b8c-lock-' : '/a/0b8c__lock__'
    const { path } = await sessions[0].create(foreign, 'theirs', {
      sequential: true,
      parents: true,
    })
    const waiting = new Lock(sessions[1], '/a', { layout }).acquire()
    await group.advance(50)

    expect((await new Lock(sessions[2], '/a', { layout }).waiters()).length).toBe(1)
    await sessions[0].delete(path)
    const held = await waiting
    expect(held.proof.path.slice('/a/'.length)).toMatch(name)
  })

  test.each([
    ['kazoo', true],
    ['curator', false],
    ['native', false],
  ] as const)("%s: the lock's own znode stays after the last owner: %s", async (layout, stays) => {
    await using group = await ensemble({ peers: 1 })
    const session = await group.peer(1).session()
    await new Lock(session, '/locks/a', { layout, clock: group.clock }).run(() => undefined)
    await group.advance(65_000)

    expect((await session.exists('/locks/a')) !== undefined).toBe(stays)
  })
})

test("a lock keeps its order where ZooKeeper's counter stops at its maximum", async () => {
  await using group = await ensemble({ peers: 1 })
  const ids = ['a', 'b', 'c', 'd', 'e']
  const numbers = [2 ** 31 - 2, 2 ** 31 - 1, -(2 ** 31), 2 ** 31 - 1, 2 ** 31 - 1]
  await (await group.peer(1).session()).create('/a')
  const steps: string[] = []
  const running: Promise<void>[] = []
  for (const id of ids) {
    // A session of its own: the waiters of one session line up by zxid anyway.
    const session = await group.peer(1).session()
    const create = session.create.bind(session)
    const number = String(numbers.shift())
    session.create = (path, data) => create(path + number, data, { mode: 'ephemeral' })
    running.push(
      new Lock(session, '/a', { clock: group.clock }).run(async () => {
        steps.push(id)
        await group.clock.sleep(1_000)
        steps.push(id)
      }),
    )
    await group.advance(50)
  }
  await Promise.all(running)

  expect(steps).toEqual(ids.flatMap((id) => [id, id]))
})

test('calls that begin while the session is suspended get the lock in their order afterwards', async () => {
  await using group = await ensemble()
  const session = await group.peer(3).session({ sessionTimeoutMs: 10_000 })
  const lock = new Lock(session, '/a', { clock: group.clock })
  for (const id of [1, 2]) group.crash(id)
  await group.until(() => session.state === 'suspended')
  const expected = Array.from({ length: 20 }, (_, index) => index)
  const order: number[] = []
  const calls = Promise.all(expected.map((index) => lock.run(() => order.push(index))))
  await group.restart(1)
  await group.until(() => session.state === 'connected')
  await calls

  expect(order).toEqual(expected)
})
