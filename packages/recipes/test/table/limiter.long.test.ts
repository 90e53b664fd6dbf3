/** Limiters, as applications use them. Times are virtual. */
import { join, type App } from 'conclave/recipes'
import { ensemble, type TestEnsemble } from '@conclave/testing'
import { expect, test } from 'vitest'

function appsOf(group: TestEnsemble): Promise<App[]> {
  return Promise.all(group.peers.map((peer) => join(peer, '/shop', { clock: group.clock })))
}

test('the window slides, a refusal takes nothing, and retryAfterMs is enough', async () => {
  await using group = await ensemble()
  const [app, other] = await appsOf(group)
  const rate = { limit: 5, perMs: 2_000 }
  const limiter = app!.limiter('l', rate)
  expect(await limiter.take('k', { cost: 2 })).toEqual({
    isAllowed: true,
    remaining: 3,
    retryAfterMs: 0,
  })
  await group.advance(1_500)
  await other!.limiter('l', rate).take('k', { cost: 2 })
  const refused = await limiter.take('k', { cost: 3 })

  expect(refused).toMatchObject({ isAllowed: false, remaining: 1 })
  expect(refused.retryAfterMs).toBeLessThan(600)
  await group.advance(refused.retryAfterMs)
  expect(await limiter.take('k', { cost: 3 })).toMatchObject({ isAllowed: true, remaining: 0 })
  expect((await limiter.take('k')).isAllowed).toBe(false)
  await group.advance(rate.perMs + 1)
  expect(await limiter.take('k')).toMatchObject({ isAllowed: true, remaining: 4 })
  await limiter.reset('k')
  expect(await limiter.take('k')).toMatchObject({ isAllowed: true, remaining: 4 })
})

test('calls that come together share a write, and refusals write nothing', async () => {
  await using group = await ensemble()
  const [app] = await appsOf(group)
  const limiter = app!.limiter('l', { limit: 100, perMs: 60_000 })
  await limiter.take('k')
  const session = await app!.session()
  const before = await session.sync()
  const takes = await Promise.all(Array.from({ length: 500 }, () => limiter.take('k')))
  const beganMs = group.nowMs
  for (let count = 0; count < 2_000; count += 1) takes.push(await limiter.take('k'))

  expect(takes.filter(({ isAllowed }) => isAllowed)).toHaveLength(99)
  expect(group.nowMs, 'the loop lets timers run').toBeGreaterThan(beganMs)
  expect((await session.sync()) - before).toBe(1)
})

test('processes that flood one key get its room by turns', async () => {
  await using group = await ensemble()
  const untilMs = group.nowMs + 1_950
  const counts = await Promise.all(
    (await appsOf(group)).map(async (app) => {
      const limiter = app.limiter('l', { limit: 4, perMs: 300 })
      let count = 0
      while (group.nowMs < untilMs) {
        const takes = await Promise.all([1, 2, 3, 4].map(() => limiter.take('k')))
        count += takes.filter(({ isAllowed }) => isAllowed).length
        await group.clock.sleep(3)
      }
      return count
    }),
  )

  expect(counts.sort((a, b) => a - b)).toEqual([8, 8, 12])
})

test('a process whose clock jumps ahead is allowed no more', async () => {
  await using group = await ensemble({ peers: 1 })
  let aheadMs = 0
  const clock = { ...group.clock, now: () => group.clock.now() + aheadMs }
  const limiter = (await join(group.peer(1), '/shop', { clock })).limiter('l', {
    limit: 1,
    perMs: 5_000,
  })
  await limiter.take('k')
  aheadMs = 6_000

  expect((await limiter.take('k')).isAllowed).toBe(false)
})

test('waiting calls go in their order, and a cancelled one takes nothing', async () => {
  await using group = await ensemble()
  const limiter = (await appsOf(group))[0]!.limiter('l', { limit: 3, perMs: 10_000 })
  const beganMs = group.nowMs
  const order: string[] = []
  const wait = async (name: string, cost: number, timeoutMs?: number): Promise<void> => {
    await limiter.wait('k', { cost, timeoutMs })
    order.push(`${name} in window ${Math.floor((group.nowMs - beganMs) / 10_000)}`)
  }
  await Promise.all([
    wait('a', 2),
    wait('large', 3),
    expect(wait('impatient', 1, 500)).rejects.toMatchObject({ code: 'TIMEOUT' }),
    wait('b', 1),
    wait('c', 2),
  ])

  expect(order).toEqual(['a in window 0', 'large in window 1', 'b in window 2', 'c in window 2'])
})

test('a flood of new keys is refused at maxKeys, while known keys continue', async () => {
  await using group = await ensemble()
  const limiter = (await appsOf(group))[0]!.limiter('l', { limit: 2, perMs: 1_000, maxKeys: 50 })
  const takes = await Promise.allSettled(
    Array.from({ length: 400 }, (_, at) => limiter.take(`${at}`)),
  )

  expect(takes.filter(({ status }) => status === 'fulfilled')).toHaveLength(50)
  await expect(limiter.take('new')).rejects.toThrow('limiter l is full: it may have 50 keys')
  expect((await limiter.take('0')).isAllowed).toBe(true)
  await group.advance(1_100)
  expect((await limiter.take('new')).isAllowed).toBe(true)
})

test('the state of a key stays small under a large limit', async () => {
  await using group = await ensemble()
  const [app] = await appsOf(group)
  const limiter = app!.limiter('l', { limit: 1e9, perMs: 5_000 })
  for (let count = 1; count < 400; count += 1) await limiter.take('k')
  let bytes = 0
  for await (const { data } of (await app!.session()).scan('/shop/limiters', { depth: 'subtree' }))
    bytes += data.length

  expect(bytes).toBeLessThan(1_000)
  expect((await limiter.take('k')).remaining).toBe(1e9 - 400)
})

test('without a quorum all calls fail together, with that reason', async () => {
  await using group = await ensemble()
  const limiter = (await appsOf(group))[0]!.limiter('l', { limit: 9, perMs: 1_000 })
  group.partition([group.peers[0]!.id])
  const beganMs = group.nowMs
  const calls = [limiter.take('k'), ...[1, 2, 3, 4, 5].map(() => limiter.wait('k'))]
  calls.push(limiter.wait('other', { timeoutMs: 100 }))
  await Promise.all(calls.map((call) => expect(call).rejects.toThrow('has no quorum')))

  expect(group.nowMs - beganMs).toBeLessThan(9_000)
})

test('bad input is refused at the call', async () => {
  await using group = await ensemble()
  const [app] = await appsOf(group)
  const limiter = app!.limiter('l', { limit: 2, perMs: 1_000 })

  expect(() => app!.limiter('l', undefined as never)).toThrow('option limit is undefined')
  expect(() => app!.limiter('l', { limit: 1, perMs: 0 })).toThrow('option perMs is 0')
  await expect(limiter.wait('k', { cost: 3 })).rejects.toThrow('from 1 to 2')
  await expect(limiter.take(undefined as never)).rejects.toThrow('expected a string')
})

test('a wait that ends with the signal of its task is no failure of that task', async () => {
  await using group = await ensemble()
  const errors: unknown[] = []
  const onError = (error: unknown): number => errors.push(error)
  const app = await join(group.peer(1), '/shop', { clock: group.clock, onError })
  const limiter = app.limiter('mails', { limit: 1, perMs: 3_600_000 })
  let onWaiting = (): void => undefined
  const waiting = new Promise<void>((resolve) => (onWaiting = resolve))
  const task = app.lead('sender', async ({ signal }) => {
    await limiter.wait('account', { signal })
    const second = limiter.wait('account', { signal })
    onWaiting()
    await second
  })
  await waiting
  await task.stop()

  expect(errors).toEqual([])
})

test('an app refuses a second window for a name, but not another limit', async () => {
  await using group = await ensemble({ peers: 1 })
  const [app] = await appsOf(group)
  app!.limiter('l', { limit: 10, perMs: 60_000 })
  app!.limiter('l', { limit: 20, perMs: 60_000 })

  expect(() => app!.limiter('l', { limit: 5, perMs: 1_000 })).toThrow('a window of 60000 ms')
})

test('a process with a shorter window keeps the takes of one with a longer window', async () => {
  await using group = await ensemble()
  const [app, other] = await appsOf(group)
  const long = app!.limiter('l', { limit: 100, perMs: 60_000 })
  const short = other!.limiter('l', { limit: 100, perMs: 100 })
  await long.take('k', { cost: 10 })
  for (let count = 0; count < 80; count += 1) {
    await group.advance(250)
    expect(await short.take('k')).toMatchObject({ isAllowed: true, remaining: 99 })
  }
  await short.giveBack('k')
  await group.advance(30_000)

  expect((await long.peek('k')).remaining).toBe(11)
  await group.advance(20_000)
  await short.take('k')
  await group.advance(1_000)
  expect((await long.peek('k')).remaining, 'the longer window has ended').toBeGreaterThan(98)
})
