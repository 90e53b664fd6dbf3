/** A call whose lock was lost rejects, and one whose signal has only aborted does not. */
import { inspect } from 'node:util'
import { Lock, type App, type HeldLock } from 'conclave/recipes'
import { ensemble } from '@conclave/testing'
import { describe, expect, test } from 'vitest'
import { memberOf, serve } from '../members-of.ts'

type Fn = (owner: { readonly signal: AbortSignal }) => Promise<string>

const lost = { code: 'LOCK_LOST', outcome: 'unknown', result: 'secret' }

describe.each<[string, (app: App, fn: Fn) => Promise<unknown>]>([
  ['lock', (app, fn) => app.lock('a', fn)],
  ['several locks', (app, fn) => app.lock(['a', 'b'], fn)],
  ['a reentrant lock', (app, fn) => app.lock('a', fn, { reentrant: true })],
  ['awaitRelease: false', (app, fn) => app.lock('a', fn, { awaitRelease: false })],
  ['a semaphore', (app, fn) => app.semaphore('a', 1, fn)],
  ['Lock.run', async (app, fn) => new Lock(await app.session(), '/a').run(fn)],
])('%s', (_, run) => {
  test('rejects with the result if its session has ended', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app, errors } = await memberOf(group)
    const error = await run(app, async () => {
      await group.expireSession(await app.session())
      return 'secret'
    }).catch((reason: unknown) => reason)

    expect([error, errors]).toMatchObject([lost, []])
    expect(inspect(error)).not.toContain('secret')
  })

  test('resolves if its session was only suspended', async () => {
    await using group = await ensemble()
    const { app, errors } = await memberOf(group)
    const result = await run(app, async (owner) => {
      group.partition([1])
      await serve(owner)
      group.heal()
      return 'done'
    })

    expect([result, errors]).toEqual(['done', []])
  })
})

test('a loss counts even if the signal had aborted before', async () => {
  await using group = await ensemble({ peers: 1 })
  const [{ app }, other] = [await memberOf(group), await memberOf(group)]
  const after = (lose: () => Promise<unknown>): Promise<string> =>
    app.lock(
      'a',
      (held) =>
        serve(held)
          .then(lose)
          .then(() => 'secret'),
      { maxRunMs: 10 },
    )

  await expect(after(() => Promise.resolve())).resolves.toBe('secret')
  await expect(after(() => other.app.forceRelease('a'))).rejects.toMatchObject(lost)
  await expect(after(async () => group.expireSession(await app.session()))).rejects.toMatchObject(
    lost,
  )
})

test('a callback that has released its lock has not lost it', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const result = await app.lock('a', async ({ release }) => {
    await release()
    await group.expireSession(await app.session())
    return 'done'
  })

  expect(result).toBe('done')
})

test('once rejects only if another member has taken over', async () => {
  await using group = await ensemble({ peers: 1 })
  const [{ app }, other] = [await memberOf(group), await memberOf(group)]
  const outlast = (key: string, meanwhile: () => unknown): Promise<unknown> =>
    app.once(key, async () => {
      await group.expireSession(await app.session())
      await meanwhile()
      return 'secret'
    })

  expect(await outlast('a', () => undefined)).toBe('secret')
  await expect(outlast('b', () => other.app.once('b', () => 'second'))).rejects.toMatchObject(lost)
  expect(await app.once('b', () => 'third')).toBe('second')
})

test('the end of a block rejects if its lock was lost', async () => {
  await using group = await ensemble({ peers: 1 })
  const [{ app }, other] = [await memberOf(group), await memberOf(group)]
  const block = async (meanwhile: (held: HeldLock) => unknown, ttlMs?: number): Promise<string> => {
    await using held = await app.acquire('a', { ttlMs })
    await meanwhile(held)
    await group.advance(100)
    return 'done'
  }
  const expire = async (): Promise<void> => group.expireSession(await app.session())
  const error = { code: 'LOCK_LOST', outcome: 'unknown' }

  await expect(block(() => undefined, 1_000)).resolves.toBe('done')
  await expect(block((held) => held.release().then(expire))).resolves.toBe('done')
  await expect(block(expire)).rejects.toMatchObject(error)
  await expect(block(() => other.app.forceRelease('a'))).rejects.toMatchObject(error)
  await expect(block(() => undefined, 10)).rejects.toMatchObject(error)
})

describe('ttlMs', () => {
  test('aborts the signal, and then releases the lock without a report', async () => {
    await using group = await ensemble({ peers: 1 })
    const [{ app, errors }, other] = [await memberOf(group), await memberOf(group)]
    const held = await app.acquire('a', { ttlMs: 5_000 })
    const next = other.app.acquire('a')
    await group.advance(4_900)
    expect(held.signal.aborted).toBe(false)
    const { token } = await next
    await held.release()

    expect([held.signal.reason, errors]).toMatchObject([{ code: 'TIMEOUT' }, []])
    expect(await app.holder('a')).toMatchObject({ token })
  })

  test('needs no release before close(), and must be a time', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app, errors } = await memberOf(group)
    await expect(app.acquire('a', { ttlMs: 0 })).rejects.toMatchObject({ code: 'BAD_OPTION' })
    await app.tryAcquire('a', { ttlMs: 3_600_000 })
    await app.close()

    expect(errors).toEqual([])
  })
})

test('a leader whose callback returns at once leads until its signal aborts', async () => {
  await using group = await ensemble({ peers: 1 })
  const members = [await memberOf(group), await memberOf(group)]
  const signals: AbortSignal[] = []
  const [first] = members.map(({ app }) => app.lead('a', ({ signal }) => signals.push(signal)))
  const aborts = (): boolean[] => signals.map(({ aborted }) => aborted)
  await group.advance(120_000)
  expect(aborts()).toEqual([false])

  await first?.stop()
  await group.advance(1_000)
  expect(aborts()).toEqual([true, false])

  await group.expireSession(await members[1]!.app.session())
  await group.advance(5_000)
  expect([aborts(), ...members.map(({ errors }) => errors)]).toEqual([[true, true, false], [], []])
})
