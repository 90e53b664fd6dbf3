/** `awaitRelease: false`: what a call no longer waits for, and what stays as it is. */
import { join, type App, type LockRunCall, type Owner } from 'conclave/recipes'
import { ensemble, type TestEnsemble } from '@conclave/testing'
import { describe, expect, test } from 'vitest'
import { memberOf, serve } from '../members-of.ts'

type Work = (held: Pick<Owner, 'signal'>) => unknown

const early = { awaitRelease: false }
const calls: Record<string, (app: App, fn: Work, call?: LockRunCall) => Promise<unknown>> = {
  lock: (app, fn, call) => app.lock('x', fn, call),
  'lock of a list': (app, fn, call) => app.lock(['x', 'y'], fn, call),
  'reentrant lock': (app, fn, call) => app.lock('x', fn, { ...call, reentrant: true }),
  tryLock: (app, fn, call) => app.tryLock('x', fn, call),
  tryLockAll: (app, fn, call) => app.tryLockAll(['x', 'y'], fn, call),
  readLock: (app, fn, call) => app.readLock('x', fn, call),
  tryReadLock: (app, fn, call) => app.tryReadLock('x', fn, call),
  semaphore: (app, fn, call) => app.semaphore('x', 1, fn, call),
  trySemaphore: (app, fn, call) => app.trySemaphore('x', 1, fn, call),
}

/** Keeps all writes from being committed, for less than any timeout. Returns the function that ends this. */
function stall(group: TestEnsemble): () => void {
  group.pause(2)
  group.pause(3)
  return () => [2, 3].forEach((id) => group.resume(id))
}

/** Returns true if the promise settles within 100 ms. */
async function settlesSoon(group: TestEnsemble, promise: Promise<unknown>): Promise<boolean> {
  return Promise.race([promise.then(() => true), group.clock.sleep(100).then(() => false)])
}

describe.each(Object.entries(calls))('%s', (_, call) => {
  test.each([
    { given: undefined, returnsEarly: false },
    { given: { awaitRelease: true }, returnsEarly: false },
    { given: early, returnsEarly: true },
  ])('with $given returns before its release: $returnsEarly', async ({ given, returnsEarly }) => {
    await using group = await ensemble()
    const { app, errors } = await memberOf(group)
    const seen: { signal?: AbortSignal; resume?: () => void } = {}
    const result = call(
      app,
      ({ signal }) => Object.assign(seen, { signal, resume: stall(group) }),
      given,
    )
    const wasAborted = result.then(() => seen.signal?.aborted)
    await group.until(() => seen.resume !== undefined)

    expect(await settlesSoon(group, result)).toBe(returnsEarly)
    seen.resume?.()
    expect(await wasAborted).toBe(true)
    expect(errors).toEqual([])
  })

  test('leaves the lock free for the next call of its own process', async () => {
    await using group = await ensemble()
    const { app } = await memberOf(group)
    let runCount = 0
    for (let turn = 0; turn < 5; turn += 1) await call(app, () => (runCount += 1), early)
    await call(app, () => undefined, early)
    const holder = app.holder('x', { read: 'local' })
    const tried = app.tryLock('x', () => 'ran')

    expect([runCount, await holder, await tried]).toEqual([5, undefined, { result: 'ran' }])
  })

  test('refuses a value that is no boolean', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)

    await expect(call(app, () => 1, { awaitRelease: 'no' as never })).rejects.toMatchObject({
      code: 'BAD_OPTION',
      message: expect.stringContaining('awaitRelease') as string,
    })
  })
})

describe('a call that returns before its release', () => {
  test('still rejects with the error of its function, and frees the lock', async () => {
    await using group = await ensemble()
    const [{ app }, other] = [await memberOf(group), await memberOf(group)]

    await expect(app.lock('x', () => Promise.reject(new Error('own')), early)).rejects.toThrow(
      'own',
    )
    expect(await other.app.lock('x', () => 'ran', { timeoutMs: 500 })).toBe('ran')
  })

  test('excludes other processes, whose owners see its writes and get higher tokens', async () => {
    await using group = await ensemble()
    const apps = await Promise.all(
      [1, 2, 3].map((id) => join(group.peer(id), '/shop', { clock: group.clock })),
    )
    const tokens: bigint[] = []
    const add = (app: App): Promise<void> =>
      app.lock(
        'x',
        async ({ token }) => {
          const map = app.map<number>('totals')
          await map.set('sum', ((await map.get('sum', { read: 'local' })) ?? 0) + 1)
          tokens.push(token)
        },
        early,
      )
    await Promise.all(
      apps.map(async (app) => {
        for (let turn = 0; turn < 5; turn += 1) await add(app)
      }),
    )

    expect(await apps[0]?.map('totals').get('sum', { read: 'linearizable' })).toBe(15)
    expect(tokens).toEqual([...new Set(tokens)].sort((a, b) => Number(a - b)))
  })

  test('makes close() wait for the release, which reports a deleted znode', async () => {
    await using group = await ensemble()
    const { app, errors } = await memberOf(group)
    const session = await app.session()
    let resume = (): void => undefined
    await app.lock(
      'x',
      async ({ proof }) => {
        // By then the lock is logged, and has a znode.
        await group.advance(1_200)
        resume = stall(group)
        void session.delete(proof.path)
      },
      early,
    )
    const closed = app.close()

    expect([await settlesSoon(group, closed), errors]).toEqual([false, []])
    resume()
    await closed
    expect(errors).toMatchObject([{ code: 'LOCK_LOST', outcome: 'unknown' }])
  })
})

test.each(Object.keys(calls).filter((name) => !name.startsWith('reentrant')))(
  'an owner as the options of %s aborts the signal of its function',
  async (name) => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    const outer = await app.acquire('outer')
    const inner = calls[name]?.(app, (held) => Promise.all([serve(held), outer.release()]), outer)

    expect(await settlesSoon(group, Promise.resolve(inner))).toBe(true)
  },
)
