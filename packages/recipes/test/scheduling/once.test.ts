import type { Session } from 'conclave'
import { join, Once, type Owner } from 'conclave/recipes'
import { ensemble, type TestEnsemble } from '@conclave/testing'
import { describe, expect, test } from 'vitest'

const path = '/billing/once/migrate-42'

function onceOn(group: TestEnsemble, session: Session, id = 'a'): Once {
  return new Once(session, path, { id, clock: group.clock })
}

async function pairOn(group: TestEnsemble): Promise<[Session, Session]> {
  return Promise.all([group.peer(1).session(), group.peer(2).session()])
}

/** A function that ends when the test says so, and one that waits until it has begun. */
function held(): {
  fn: (owner: Owner) => Promise<string>
  end: (result: string) => void
  owners: Owner[]
} {
  let end: (result: string) => void = () => undefined
  const ended = new Promise<string>((resolve) => (end = resolve))
  const owners: Owner[] = []
  const fn = (owner: Owner): Promise<string> => {
    owners.push(owner)
    return Promise.race([
      ended,
      new Promise<string>((_, reject) => {
        owner.signal.addEventListener('abort', () => reject(new Error('stopped')))
      }),
    ])
  }
  return { fn, end, owners }
}

describe('Once', () => {
  test('the function runs in one member, and all members get its result', async () => {
    await using group = await ensemble()
    const [one, two] = await pairOn(group)
    const { fn, end, owners } = held()
    const results = Promise.all([
      onceOn(group, one).run(fn),
      onceOn(group, one).run(fn),
      onceOn(group, two).run(fn),
    ])
    await group.advance(5_000)
    expect(owners).toHaveLength(1)
    end('migrated')

    expect(await results).toEqual(['migrated', 'migrated', 'migrated'])
    expect(await onceOn(group, two).run(fn)).toBe('migrated')
    expect(owners).toHaveLength(1)
    expect(owners[0]?.signal.aborted).toBe(true)
  })

  test('record shows who ran the function, when, and its result', async () => {
    await using group = await ensemble({ peers: 1 })
    const session = await group.peer(1).session()
    const once = onceOn(group, session, 'host-7')
    expect(await once.record()).toBeUndefined()
    const beganMs = group.clock.now()
    await once.run(async () => {
      await group.clock.sleep(2_000)
      return { rows: 3, at: new Date(0) }
    })

    const record = await once.record()
    expect(record).toMatchObject({
      state: 'done',
      by: 'host-7',
      error: undefined,
      result: { rows: 3, at: new Date(0) },
    })
    expect(record!.startedAt.getTime() - beganMs).toBeLessThan(50)
    expect(record!.endedAt!.getTime() - record!.startedAt.getTime()).toBeGreaterThanOrEqual(2_000)
  })

  test('with others: skip, a call returns at once while another member runs the function', async () => {
    await using group = await ensemble()
    const [one, two] = await pairOn(group)
    const { fn, end } = held()
    const first = onceOn(group, one).run(fn)
    await group.until(() => two.peek(path)?.stat.version === 1)

    expect(await onceOn(group, two).run(fn, { others: 'skip' })).toBeUndefined()
    end('done')
    expect(await first).toBe('done')
  })

  test('a member that waits runs the function after the process of another has died', async () => {
    await using group = await ensemble()
    const [one, two] = await pairOn(group)
    const dying = held()
    const first = onceOn(group, one).run(dying.fn)
    first.catch(() => undefined)
    await group.until(() => dying.owners.length === 1)
    const second = onceOn(group, two).run(async ({ token }) => token > dying.owners[0]!.token)
    group.crash(1)

    expect(await second).toBe(true)
    await expect(first).rejects.toMatchObject({ code: 'PEER_FAILED' })
  })

  test('with interrupted: skip, the function never runs again after its process has died', async () => {
    await using group = await ensemble()
    const [one, two] = await pairOn(group)
    const dying = held()
    const first = onceOn(group, one).run(dying.fn)
    first.catch(() => undefined)
    await group.until(() => dying.owners.length === 1)
    const second = onceOn(group, two).run(dying.fn, { interrupted: 'skip' })
    group.crash(1)

    expect(await second).toBeUndefined()
    expect(dying.owners).toHaveLength(1)
    expect(await onceOn(group, two).record()).toMatchObject({ state: 'interrupted', by: 'a' })
  })

  test('an error rejects the call that ran the function; then another member runs it', async () => {
    await using group = await ensemble()
    const [one, two] = await pairOn(group)
    const error = new TypeError('no such table')
    const failing = onceOn(group, one, 'first').run(() => Promise.reject(error))
    await expect(failing).rejects.toBe(error)

    const once = onceOn(group, two)
    expect(await once.record({ read: 'linearizable' })).toMatchObject({
      state: 'failed',
      error: { name: 'TypeError', message: 'no such table' },
    })
    await expect(once.run(() => 1, { failed: 'keep' })).rejects.toThrow(
      /has failed in first: TypeError: no such table/,
    )
    expect(await once.run(() => 2)).toBe(2)
  })

  test('signal aborts the function, and the key is free for another member at once', async () => {
    await using group = await ensemble()
    const [one, two] = await pairOn(group)
    const { fn, owners } = held()
    const controller = new AbortController()
    const given = onceOn(group, one).run(fn, { signal: controller.signal })
    given.catch(() => undefined)
    await group.until(() => owners.length === 1)
    const next = onceOn(group, two).run(() => 'next')
    const beganMs = group.nowMs
    controller.abort(new Error('enough'))

    await expect(given).rejects.toMatchObject({ code: 'ABORTED' })
    expect(await next).toBe('next')
    expect(group.nowMs - beganMs).toBeLessThan(100)
  })

  test('timeoutMs limits the wait for another member, but not the function', async () => {
    await using group = await ensemble()
    const [one, two] = await pairOn(group)
    const long = onceOn(group, one).run(() => group.clock.sleep(5_000), { timeoutMs: 100 })
    await group.until(() => two.peek(path)?.stat.version === 1)

    await expect(onceOn(group, two).run(() => 1, { timeoutMs: 100 })).rejects.toMatchObject({
      code: 'TIMEOUT',
    })
    expect(await long).toBeUndefined()
  })

  test('a result that cannot be stored is an error, and the function does not run again', async () => {
    await using group = await ensemble({ peers: 1 })
    const session = await group.peer(1).session()
    let runCount = 0
    const call = (): Promise<unknown> =>
      onceOn(group, session).run(() => {
        runCount += 1
        return 'x'.repeat(200_000)
      })

    await expect(call()).rejects.toThrow(/has finished and will not run again, but its result/)
    expect(await call()).toBeUndefined()
    expect(runCount).toBe(1)
  })

  test('guard(owner) refuses a write after the run, and forget() lets the function run again', async () => {
    await using group = await ensemble({ peers: 1 })
    const session = await group.peer(1).session()
    const once = onceOn(group, session)
    const owners: Owner[] = []
    const run = (): Promise<unknown> =>
      once.run(async (owner) => {
        owners.push(owner)
        await session.txn().guard(owner).create(`/written-${owners.length}`).commit()
      })
    await run()
    const late = session.txn().guard(owners[0]!).create('/late').commit()
    await expect(late).rejects.toMatchObject({ code: 'NO_NODE' })

    await once.forget()
    await once.forget()
    await run()
    expect(await session.exists('/written-2')).toBeDefined()
  })

  test('keepMs limits how long the record is kept after the run', async () => {
    await using group = await ensemble({ peers: 1 })
    const session = await group.peer(1).session()
    const once = new Once(session, '/once/invoice', { clock: group.clock })
    let runCount = 0
    const run = (): Promise<number | undefined> =>
      once.run(
        async () => {
          await group.clock.sleep(120_000)
          return (runCount += 1)
        },
        { keepMs: 60_000 },
      )
    expect([await run(), await run()]).toEqual([1, 1])
    await group.advance(180_000)
    expect(await once.record()).toBeUndefined()

    expect(await run()).toBe(2)
  })

  test('invalid options and a foreign znode are refused', async () => {
    await using group = await ensemble({ peers: 1 })
    const session = await group.peer(1).session()
    await session.create(path, 'a note', { parents: true })
    const once = onceOn(group, session)

    await expect(once.run(() => 1)).rejects.toThrow(/holds "a note", which is no record of a run/)
    const unknown = once.run(() => 1, { others: 'leave' as 'skip' })
    await expect(unknown).rejects.toThrow(/option others is "leave": expected 'wait' or 'skip'/)
    expect(() => new Once(session, 'billing')).toThrow(/path/)
  })

  test('a session with too many watches to notice a deletion runs the function once, and the call rejects', async () => {
    await using group = await ensemble({ peers: 1, limits: { maxSessionWatches: 1 } })
    const session = await group.peer(1).session()
    // It lasts as long as the session.
    session.watch('/')
    const { fn, owners } = held()
    const result = onceOn(group, session).run(fn)

    await expect(result).rejects.toMatchObject({ code: 'LIMIT_EXCEEDED' })
    expect(owners).toHaveLength(1)
  })
})

test('a call that times out while it claims a failed run leaves the run to the next call', async () => {
  await using group = await ensemble()
  const app = await join(group.peer(3), '/shop', { clock: group.clock, onError: () => undefined })
  await expect(app.once('a', () => Promise.reject(new Error('failed')))).rejects.toThrow('failed')
  group.partition([3])

  await expect(app.once('a', () => 1, { timeoutMs: 200 })).rejects.toMatchObject({
    code: 'TIMEOUT',
  })
  group.heal()
  expect(await app.once('a', () => 2)).toBe(2)
})
