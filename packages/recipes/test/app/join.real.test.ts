import type { Peer, Session } from 'conclave'
import { join, type App } from 'conclave/recipes'
import { ensemble, type TestEnsemble } from '@conclave/testing'
import { describe, expect, onTestFinished, test } from 'vitest'

/** Joins on a peer, and notes the sessions that are opened. */
async function joinOn(peer: Peer): Promise<{ app: App; sessions: Session[] }> {
  const sessions: Session[] = []
  const open = async (): Promise<Session> => {
    const session = await peer.session()
    sessions.push(session)
    return session
  }
  const app = await join(open, '/billing')
  onTestFinished(() => app.close())
  return { app, sessions }
}

/** Resolves when the signal aborts. */
function aborted(signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal.aborted) resolve()
    else signal.addEventListener('abort', () => resolve(), { once: true })
  })
}

async function lose(group: TestEnsemble, session: Session | undefined): Promise<void> {
  if (session !== undefined) await group.expireSession(session)
}

describe('eachSession', () => {
  test('runs the work again in the next session after an expiry', async () => {
    await using group = await ensemble()
    const { app, sessions } = await joinOn(group.peer(1))
    const seen: string[] = []
    app.eachSession('noting', async (session, signal) => {
      seen.push(session.id)
      await aborted(signal)
    })
    await group.until(() => seen.length === 1)
    await lose(group, sessions[0])
    await group.until(() => seen.length === 2)

    expect(seen).toEqual(sessions.map((session) => session.id))
    await app.close()
    expect(sessions[1]?.state).toBe('closed')
  })

  test('a session that has ended before join() resolves is replaced', async () => {
    await using group = await ensemble({ peers: 1 })
    const ended = await group.peer(1).session()
    await ended.close()
    const sessions = [ended]
    const open = async (): Promise<Session> => sessions.pop() ?? group.peer(1).session()
    const app = await join(open, '/billing', { clock: group.clock })

    expect(await app.counter('a').add()).toBe(1)
    await app.close()
  })

  test('ends when the work resolves, and stop is idempotent', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await joinOn(group.peer(1))
    const work = app.eachSession('short', async () => undefined)
    await group.until(() => app.health().works.length === 0)
    await work.stop()
    await work.stop()

    expect(app.health()).toEqual({ ok: true, state: 'connected', error: undefined, works: [] })
    await app.close()
    expect(app.health().state).toBe('closed')
  })
})

describe('lock', () => {
  test('continues waiting in the next session after an expiry', async () => {
    await using group = await ensemble()
    const { app, sessions } = await joinOn(group.peer(1))
    await using other = await join(group.peer(2), '/billing')
    let free: () => void = () => undefined
    const held = other.lock('invoice/7', () => new Promise<void>((resolve) => (free = resolve)))
    await group.advance(50)
    const waiting = app.lock('invoice/7', ({ token }) => token)
    await group.advance(50)
    await lose(group, sessions[0])
    free()
    await held

    expect(await waiting).toBeTypeOf('bigint')
    expect((await sessions[1]?.exists('/billing/locks/invoice%2F7'))?.numChildren ?? 0).toBe(0)
  })

  test('tryLock runs the function only if the lock is free, readLock shares it', async () => {
    await using group = await ensemble()
    await using app = await join(group.peer(1), '/billing')
    await using other = await join(group.peer(2), '/billing')
    const tried = await app.lock('a', () => other.tryLock('a', () => 1))
    const shared = await app.readLock('a', () => other.readLock('a', () => 2))

    expect([tried, shared]).toEqual([undefined, 2])
    expect(await other.tryLock('a', () => undefined)).toEqual({ result: undefined })
  })

  test('rejects with the error of the function, and with TIMEOUT after a wait', async () => {
    await using group = await ensemble({ peers: 1 })
    const app = await join(group.peer(1), '/billing', { clock: group.clock })
    const broken = app.lock('a', () => {
      throw new Error('broken')
    })
    await expect(broken).rejects.toThrow('broken')
    const nested = app.lock('a', () => app.lock('a', () => undefined, { timeoutMs: 100 }))

    await expect(nested).rejects.toMatchObject({ code: 'TIMEOUT', outcome: 'not-applied' })
    await expect(app.lock('', () => undefined)).rejects.toMatchObject({ code: 'BAD_ARGUMENT' })
  })
})

describe('lead', () => {
  test('another member leads when the function fails, and the error is reported', async () => {
    await using group = await ensemble()
    const { clock } = group
    const errors: string[] = []
    const onError = (error: unknown, work: string): void => {
      errors.push(`${work}: ${String(error)}`)
    }
    const broken = await join(group.peer(1), '/billing', { clock, onError })
    const fine = await join(group.peer(2), '/billing', { clock })
    broken.lead('poller', () => {
      throw new Error('broken')
    })
    await group.until(() => errors.length > 0)
    expect(broken.health()).toMatchObject({ ok: false, works: [{ state: 'failed' }] })
    let isLeading = false
    fine.lead('poller', async ({ signal }) => {
      isLeading = true
      await aborted(signal)
      isLeading = false
    })
    await group.until(() => isLeading)
    await fine.close()

    expect(isLeading).toBe(false)
    expect(errors[0]).toBe('lead poller: Error: broken')
    await broken.close()
  })

  test('the same function never runs twice at the same time in one process', async () => {
    await using group = await ensemble()
    const { app, sessions } = await joinOn(group.peer(1))
    let running = 0
    let free: () => void = () => undefined
    let runCount = 0
    app.lead('poller', async () => {
      running += 1
      runCount += 1
      expect(running).toBe(1)
      // Ignores its signal.
      await new Promise<void>((resolve) => (free = resolve))
      running -= 1
    })
    await group.until(() => running === 1)
    await lose(group, sessions[0])
    await group.advance(5_000)
    expect(runCount).toBe(1)
    free()
    await group.until(() => runCount === 2)
    free()
  })
})

describe('close', () => {
  test('aborts the functions, waits for them, then frees what they owned, then ends the session', async () => {
    await using group = await ensemble()
    const { app, sessions } = await joinOn(group.peer(1))
    const steps: string[] = []
    await using other = await join(group.peer(2), '/billing')
    const locked = app.lock('a', async ({ signal }) => {
      const next = other.lock('a', () => {
        steps.push(`the next owner begins, the session is ${sessions[0]!.state}`)
      })
      next.catch(() => undefined)
      await aborted(signal)
      steps.push('aborted')
      await group.advance(100)
      steps.push('settled')
    })
    await group.advance(100)
    await Promise.all([app.close(), app.close(), locked])
    await group.until(() => steps.length === 3)

    expect(steps.slice(0, 2)).toEqual(['aborted', 'settled'])
    expect(sessions[0]?.state).toBe('closed')
    await expect(app.lock('a', () => undefined)).rejects.toMatchObject({ code: 'SESSION_CLOSED' })
    expect(() => app.lead('a', () => undefined)).toThrow('the app is closed')
    await app.close()
  })

  test('names a function that ignores its signal, which keeps its lock', async () => {
    await using group = await ensemble()
    const app = await join(group.peer(1), '/billing', { clock: group.clock })
    const other = await join(group.peer(2), '/billing', { clock: group.clock })
    let free: () => void = () => undefined
    const held = app.lock('a', () => new Promise<void>((resolve) => (free = resolve)))
    await group.advance(100)

    await expect(app.close({ timeoutMs: 500 })).rejects.toMatchObject({
      code: 'TIMEOUT',
      message: expect.stringContaining('lock a still runs') as string,
    })
    expect(await other.tryLock('a', () => 1)).toBeUndefined()
    free()
    await held
    await app.close()
    expect(await other.tryLock('a', () => 1)).toEqual({ result: 1 })
  })

  test('a peer that is gone ends the wait for a session', async () => {
    await using group = await ensemble()
    const app = await join(group.peer(1), '/billing', { clock: group.clock })
    await group.peer(1).close()
    await group.until(() => app.health().error)

    expect(app.health()).toMatchObject({ ok: false, state: 'opening' })
    await expect(app.ready({ timeoutMs: 1_000 })).rejects.toMatchObject({ code: 'TIMEOUT' })
    await app.close()
  })
})

test('join refuses invalid arguments', async () => {
  await using group = await ensemble({ peers: 1 })
  const peer = group.peer(1)

  await expect(join(5 as never, '/a')).rejects.toThrow('expected a peer')
  await expect(join(peer, 'a')).rejects.toThrow('paths are absolute')
  await expect(join(peer, '/a', { tiemout: 1 } as never)).rejects.toThrow('no such option')
  await expect(join('nowhere', '/a')).rejects.toMatchObject({ code: 'BAD_OPTION' })
  await expect(join(peer, '/a', { sessionTimeoutMs: 1 })).rejects.toMatchObject({
    code: 'BAD_OPTION',
  })
})

test('acquire holds a lock until it is released, or until the app closes', async () => {
  await using group = await ensemble({ peers: 1 })
  const [first, second] = [await joinOn(group.peer(1)), await joinOn(group.peer(1))]
  const held = await first.app.acquire('invoice/7')
  expect(await second.app.tryLock('invoice/7', () => 'mine')).toBeUndefined()
  await held.release()

  const next = await second.app.acquire('invoice/7')
  expect(next.token).toBeGreaterThan(held.token)
  await second.app.close()
  expect(next.signal.aborted).toBe(true)
  expect(await first.app.tryLock('invoice/7', () => 'mine')).toEqual({ result: 'mine' })
  await first.app.close()
})

test('a leader can take release and publish out of its argument, and guard its writes', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await joinOn(group.peer(1))
  let isOver = false
  app.lead('poller', async ({ publish, release, signal, proof }) => {
    await publish('http://poller')
    await release()
    expect(signal.aborted).toBe(true)
    const late = (await app.session()).txn().guard({ proof }).create('/late')
    await expect(late.commit()).rejects.toMatchObject({ code: 'NO_NODE' })
    isOver = true
  })

  await group.until(() => isOver)
  await app.close()
})
