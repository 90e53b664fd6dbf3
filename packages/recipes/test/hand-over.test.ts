/** A lock passes between adjacent contenders of one session without waiting for a commit, and only then. */
import { join, type App, type HeldLock } from 'conclave/recipes'
import { ensemble, type TestEnsemble } from 'conclave/testing'
import { expect, test } from 'vitest'
import { Predecessor, Succession } from '../src/lock/succession.ts'

const queue = '/shop/locks/a'

/** An app at peer 1 whose function has the lock `a` until `end` is called. */
async function holding(group: TestEnsemble, use: (held: HeldLock) => unknown = () => 0) {
  const appAt = (id: number): Promise<App> =>
    join(group.peer(id), '/shop', { clock: group.clock, onError: () => undefined })
  const [app, other] = [await appAt(1), await appAt(2)]
  let end: (() => void) | undefined
  let held: HeldLock | undefined
  const done = app.lock('a', (given) => {
    held = given
    use(given)
    return new Promise<void>((resolve) => (end = resolve))
  })
  await group.until(() => end !== undefined)
  const order: string[] = []
  const calls: Promise<unknown>[] = [done]
  const ask = async (of: App, name: string): Promise<void> => {
    calls.push(of.lock('a', () => order.push(name)))
    await group.advance(50)
  }
  /** Ends the function while nothing can be committed. Returns who has had the lock without a commit. */
  const endCutOff = async (): Promise<readonly string[]> => {
    group.partition([1])
    end?.()
    await group.advance(100)
    return [...order]
  }
  const heal = async (): Promise<void> => {
    group.heal()
    await Promise.all(calls)
  }
  return { app, other, held: held!, order, calls, ask, endCutOff, heal }
}

test('the contenders of a session follow each other without a commit, up to one of another session', async () => {
  await using group = await ensemble()
  const { app, other, order, ask, endCutOff, heal } = await holding(group)
  await ask(app, 'second')
  await ask(app, 'third')
  await ask(other, 'other')
  await ask(app, 'last')

  expect(await endCutOff()).toEqual(['second', 'third'])
  await heal()
  expect(order).toEqual(['second', 'third', 'other', 'last'])
})

test('a call resolves only when its znode is deleted', async () => {
  await using group = await ensemble()
  const { app, calls, ask, endCutOff, heal } = await holding(group)
  await ask(app, 'second')
  let isResolved = false
  void calls[0]?.then(() => (isResolved = true))
  await endCutOff()

  expect(isResolved).toBe(false)
  await heal()
})

test('an owner whose proof is known does not hand over', async () => {
  await using group = await ensemble()
  const { app, ask, endCutOff, heal } = await holding(group, ({ proof }) => proof)
  await ask(app, 'second')

  expect(await endCutOff()).toEqual([])
  await heal()
})

test('the guard of an owner that has handed over fails, although its znode exists', async () => {
  await using group = await ensemble()
  const { app, other, held, ask, endCutOff, heal } = await holding(group)
  await ask(app, 'second')
  await endCutOff()
  const late = (await other.session()).txn().guard(held).create('/late').commit()

  await expect(late).rejects.toMatchObject({ code: 'BAD_VERSION' })
  await heal()
})

test('a waiter whose znode was deleted inherits nothing', async () => {
  await using group = await ensemble()
  const { app, other, order, ask, endCutOff, heal } = await holding(group)
  await ask(app, 'second')
  await ask(app, 'deleted')
  await ask(other, 'other')
  const session = await other.session()
  const name = (await session.children(queue)).find((one) => one.endsWith('2'))
  await session.delete(`${queue}/${name ?? ''}`)
  await group.advance(50)

  expect(await endCutOff()).toEqual(['second'])
  await heal()
  expect(order).toEqual(['second', 'other', 'deleted'])
})

test('the next one starts when an operator takes the lock from a function that hangs', async () => {
  await using group = await ensemble()
  const { app, other, order, ask, endCutOff, heal } = await holding(group)
  await ask(app, 'second')
  await other.forceRelease('a')
  await group.until(() => order.length === 1)

  expect(await endCutOff()).toEqual(['second'])
  await heal()
})

test('a long row needs few watches, and keeps its order and rising tokens', async () => {
  await using group = await ensemble({ peers: 1, limits: { maxSessionWatches: 200 } })
  const app = await join(group.peer(1), '/shop', { clock: group.clock })
  const tokens: bigint[] = []
  const take = (_: unknown, index: number): Promise<unknown> =>
    app.lock('a', async ({ token, signal }) => {
      if (index === 0) await group.clock.sleep(100)
      signal.throwIfAborted()
      return tokens.push(token) - 1
    })
  const places = await Promise.all(Array.from({ length: 500 }, take))

  expect(places).toEqual(places.map((_, index) => index))
  expect(tokens).toEqual([...new Set(tokens)].sort((a, b) => Number(a - b)))
})

test('nobody inherits from one that has left before: the next number can be of a new queue', () => {
  const numbered = (sequence: number): Predecessor =>
    new Predecessor(`${queue}/lock-${'0'.repeat(32)}-000000000${String(sequence)}`)
  const [succession, first, second] = [new Succession(), numbered(0), numbered(1)]
  succession.add('native', first)
  first.end(true)

  expect(succession.add('native', second)).toBeUndefined()
  expect(succession.add('native', numbered(2))?.last).toBe(second)
})
