import { AsyncLocalStorage } from 'node:async_hooks'
import { CoordinationError, type Session } from 'conclave'
import { join, Value } from 'conclave/recipes'
import { ensemble } from '@conclave/testing'
import { describe, expect, test, vi } from 'vitest'
import { memberOf } from '../members-of.ts'

const path = '/app/values/list'

async function setUp(large = false) {
  const group = await ensemble({ peers: 1 })
  const session = await group.peer(1).session()
  await session.create('/app/values', undefined, { parents: true })
  const options = { initial: [] as string[], clock: group.clock, large }
  const value = new Value(session, path, options)
  const other = new Value(await group.peer(1).session(), path, options)
  const stored = async () => (await other.ready(), other.current)
  return { group, session, value, other, stored, [Symbol.asyncDispose]: () => group.close() }
}

const append = (entry: string) => (list: string[]) => [...list, entry]

/** Returns each call's list as text, or its error. */
async function outcomes(calls: Promise<string[]>[]): Promise<unknown[]> {
  const settled = await Promise.allSettled(calls)
  return settled.map((one) =>
    one.status === 'fulfilled' ? one.value.join('') : (one.reason as unknown),
  )
}

type Commit = ReturnType<Session['txn']>['commit']

/** Replaces the commit of the session's next transaction. */
function onNextCommit(session: Session, instead: (commit: Commit) => ReturnType<Commit>): void {
  const txn = session.txn()
  const commit = txn.commit.bind(txn)
  vi.spyOn(session, 'txn').mockReturnValueOnce(txn)
  vi.spyOn(txn, 'commit').mockImplementationOnce(() => instead(commit))
}

const lost = () => new CoordinationError('RESULT_LOST', 'lost', { outcome: 'unknown' })

describe.for([{ large: false }, { large: true }])('concurrent updates, %o,', ({ large }) => {
  test('share one write, and each returns its own value', async () => {
    await using given = await setUp(large)
    const { value, session } = given
    const calls = [
      value.update(append('a')),
      value.update((list) => Promise.resolve([...list, 'b'])),
      value.update(append('c')),
    ]

    expect(await outcomes(calls)).toEqual(['a', 'ab', 'abc'])
    expect((await session.get(path)).stat.version).toBe(0)
    expect(value.current).toEqual(['a', 'b', 'c'])
  })

  test('are not changed by a function that mutates its argument, and then fails', async () => {
    await using given = await setUp(large)
    const failure = new Error('no')
    const fail = (list: string[]): never => {
      list.push('x')
      throw failure
    }
    const invalid = (list: string[]) => [...list, new Map() as never]
    const changes = [append('a'), fail, invalid, append('b')]

    expect(await outcomes(changes.map((change) => given.value.update(change)))).toMatchObject([
      'a',
      failure,
      { code: 'BAD_ARGUMENT' },
      'ab',
    ])
  })

  test('run again after a conflict, even one whose function has thrown', async () => {
    await using given = await setUp(large)
    const { value, other, session } = given
    onNextCommit(session, (commit) => other.update(append('x')).then(() => commit()))
    const needsX = (list: string[]) => (expect(list).toContain('x'), [...list, 'b'])

    expect(await outcomes([value.update(append('a')), value.update(needsX)])).toEqual(['xa', 'xab'])
  })

  test('take effect once if the reply is lost', async () => {
    await using given = await setUp(large)
    onNextCommit(given.session, (commit) => commit().then(() => Promise.reject(lost())))
    const calls = ['a', 'b'].map((entry) => given.value.update(append(entry)))

    expect(await outcomes(calls)).toEqual(['a', 'ab'])
    expect(await given.stored()).toEqual(['a', 'b'])
  })

  test('all have an unknown outcome if the session ends before the reply', async () => {
    await using given = await setUp(large)
    onNextCommit(given.session, async (commit) => {
      await commit()
      await given.session.close()
      throw lost()
    })
    const calls = ['a', 'b'].map((entry) => given.value.update(append(entry)))

    expect(await outcomes(calls)).toMatchObject([{ outcome: 'unknown' }, { outcome: 'unknown' }])
  })
})

describe('an update', () => {
  test.for([1, 2])('that is too large for a znode fails alone, in place %i', async (at) => {
    await using given = await setUp()
    const changes = [append('a'), () => ['b']].toSpliced(at, 0, append('x'.repeat(2 ** 21)))
    const results = await outcomes(changes.map((change) => given.value.update(change)))

    expect(results.splice(at, 1)).toMatchObject([{ code: 'LIMIT_EXCEEDED' }])
    expect(results).toEqual(['a', 'b'])
  })

  test('does not wait for a later function, which is called once', async () => {
    await using given = await setUp()
    const first = given.value.update(append('a'))
    const slow = vi.fn(async (list: string[]) => (await first, [...list, 'b']))
    const calls = [first, given.value.update(slow), given.value.update(append('c'))]

    expect(await outcomes(calls)).toEqual(['a', 'ab', 'abc'])
    expect(slow).toHaveBeenCalledOnce()
  })

  test('calls a slow function again if its argument was never written', async () => {
    await using given = await setUp()
    const { value, other, session, group } = given
    onNextCommit(session, (commit) => other.update(append('x')).then(() => commit()))
    const slow = async (list: string[]) => (await group.clock.sleep(1_000), [...list, 'b'])

    expect(await outcomes([value.update(append('a')), value.update(slow)])).toEqual(['xa', 'xab'])
  })

  test('that a function starts comes after those that wait', async () => {
    await using given = await setUp()
    const { value } = given
    const inner = Promise.withResolvers<string[]>()
    const outer = (list: string[]) => (inner.resolve(value.update(append('c'))), [...list, 'a'])
    const calls = [value.update(outer), value.update(append('b')), inner.promise]

    expect(await outcomes(calls)).toEqual(['a', 'ab', 'abc'])
  })

  test('sees the earlier ones in `current` too', async () => {
    await using given = await setUp()
    const { value } = given
    const calls = ['a', 'b'].map((entry) => value.update(() => [...value.current, entry]))

    expect(await outcomes(calls)).toEqual(['a', 'ab'])
  })

  test('runs its function in the async context of its call', async () => {
    await using given = await setUp()
    const storage = new AsyncLocalStorage<string>()
    const change = (list: string[]) => [...list, storage.getStore() ?? '?']
    const calls = ['a', 'b'].map((entry) => storage.run(entry, () => given.value.update(change)))

    expect(await outcomes(calls)).toEqual(['a', 'ab'])
  })

  test('that is aborted has no effect, and fails no other', async () => {
    await using given = await setUp()
    const { value } = given
    const stop = new AbortController()
    const calls = [
      value.update(append('a')),
      value.update(append('x'), { signal: stop.signal }),
      value.update(append('b')),
    ]
    onNextCommit(given.session, (commit) => (stop.abort(), commit()))

    expect(await outcomes(calls)).toMatchObject(['a', { code: 'ABORTED' }, 'ab'])
  })

  test('of an owner is not written in the next session, although its neighbours are', async () => {
    await using group = await ensemble({ peers: 1 })
    const sessions: Session[] = []
    const connect = async () => sessions[sessions.push(await group.peer(1).session()) - 1]!
    await using app = await join(connect, '/app', { clock: group.clock, onError: () => undefined })
    const value = await app.value('list', { initial: [] as string[] })
    const locked = Promise.withResolvers<void>()
    const started = Promise.withResolvers<void>()
    const owning = app.lock('list', async () => {
      locked.resolve()
      await started.promise
      return value.update(append('x'))
    })
    await locked.promise
    onNextCommit(sessions[0]!, () => sessions[0]!.close().then(() => Promise.reject(lost())))
    const before = value.update(append('a'))
    started.resolve()

    expect(await outcomes([before, owning])).toMatchObject(['a', expect.any(CoordinationError)])
    expect(await value.update(append('b'))).toEqual(['a', 'b'])
  })
})

describe('updates through different objects of a value', () => {
  test('share writes in the order of their calls, and each object has its own in current', async () => {
    await using group = await ensemble({ peers: 1 })
    const app = await join(group.peer(1), '/app', { clock: group.clock })
    const values = await Promise.all(
      Array.from({ length: 50 }, () => app.value('n', { initial: 0 })),
    )
    // Without the watch, only the write can set `current`.
    await Promise.all(values.map((value) => value.close()))
    const calls = values.map(async (value) => [await value.update((n) => n + 1), value.current])

    expect(await Promise.all(calls)).toEqual(values.map((_, at) => [at + 1, 50]))
    expect(await (await app.session()).exists('/app/values/n')).toMatchObject({ version: 0 })
  })

  test('keep the limits and the format of their own object', async () => {
    await using given = await setUp()
    const { value, session, group } = given
    const options = { initial: [] as string[], clock: group.clock }
    const large = new Value(session, path, { ...options, large: true, chunkBytes: 1_024 })
    const number = new Value(session, path, {
      ...options,
      initial: 0,
      parse: parseNumber,
      onInvalid: vi.fn(),
    })
    const long = 'b'.repeat(2_000)
    const calls = [
      value.update(append('a')),
      number.update((n) => n + 1).then(() => []),
      large.update(append(long)),
      value.update(append('c')),
    ]

    expect(await outcomes(calls)).toMatchObject([
      'a',
      { code: 'BAD_ARGUMENT' },
      `a${long}`,
      { code: 'BAD_OPTION' },
    ])
  })

  test("do not share one call's abort", async () => {
    await using given = await setUp()
    const { value, session, group } = given
    const twin = new Value(session, path, { initial: [] as string[], clock: group.clock })
    const stop = new AbortController()
    const aborted = value.update((list) => (stop.abort(), list), { signal: stop.signal })

    expect(await outcomes([aborted, twin.update(append('b'))])).toMatchObject([
      { code: 'ABORTED' },
      'b',
    ])
  })
})

function parseNumber(text: string): number {
  if (Number.isNaN(Number(text))) throw new Error('no number')
  return Number(text)
}

test('a function that waits for an update behind it is reported once', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app, errors } = await memberOf(group)
  const open = () => app.value('total', { initial: 0 })
  const [outer, inner] = [await open(), await open()]
  const updating = outer.update(() => inner.update(() => 1, { timeoutMs: 20_000 })).catch(String)
  await group.advance(21_000)

  expect(errors.map(String)).toEqual([expect.stringContaining('wait behind it')])
  expect(await updating).toContain('20000 ms')
})
