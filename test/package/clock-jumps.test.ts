/** The recipes while somebody sets the wall clock of the machine, which the peers share. Times are virtual. */
import { join, type App, type Clock } from 'conclave/recipes'
import { ensemble, type TestEnsemble } from 'conclave/testing'
import { expect, onTestFinished, test, vi } from 'vitest'
import { VirtualTime } from '../../packages/testing/src/virtual-time.ts'
import { Deadline, remainingLimits } from '../../packages/recipes/src/support/calls/deadline.ts'
import { hang, serve } from '../../packages/recipes/test/members-of.ts'

const hourMs = 3_600_000

interface Machine extends AsyncDisposable {
  readonly group: TestEnsemble
  readonly clock: Clock
  readonly errors: unknown[]
  readonly join: () => Promise<App>
  readonly jump: (ms: number) => void
}

async function machine(): Promise<Machine> {
  let offsetMs = Date.UTC(2030, 0)
  const wall = vi.spyOn(VirtualTime.prototype, 'wallMs', 'get')
  wall.mockImplementation(function (this: VirtualTime) {
    return offsetMs + Math.floor(this.nowMs)
  })
  onTestFinished(() => wall.mockRestore())
  const group = await ensemble({ peers: 1 })
  const clock = { ...group.clock, monotonic: () => group.nowMs }
  const errors: unknown[] = []
  return {
    group,
    clock,
    errors,
    join: () => join(group.peer(1), '/shop', { clock, onError: (error) => errors.push(error) }),
    jump: (ms) => (offsetMs += ms),
    [Symbol.asyncDispose]: () => group.close(),
  }
}

test('a limiter frees a key a window after it has noticed that the clock was set back', async () => {
  await using host = await machine()
  const limiter = (await host.join()).limiter('l', { limit: 2, perMs: 10_000 })
  const take = async (): Promise<boolean> => (await limiter.take('k')).isAllowed
  await limiter.take('k', { cost: 2 })
  host.jump(-hourMs)
  await host.group.advance(61_000)

  const refused = await limiter.take('k')
  expect(refused.isAllowed).toBe(false)
  expect(refused.retryAfterMs).toBeLessThan(10_200)
  await host.group.advance(refused.retryAfterMs + 10)
  expect([await take(), await take(), await take()]).toEqual([true, true, false])
})

test('the takes before and after the clock was set back share one limit', async () => {
  await using host = await machine()
  const limiter = (await host.join()).limiter('l', { limit: 3, perMs: 10_000 })
  const take = async (): Promise<boolean> => (await limiter.take('k')).isAllowed
  await limiter.take('k', { cost: 2 })
  host.jump(-hourMs)

  expect([await take(), await take()]).toEqual([true, false])
  await host.group.advance(10_200)
  expect(await limiter.take('k')).toMatchObject({ isAllowed: true, remaining: 2 })
})

test('a fixed window ends although the clock was set back', async () => {
  await using host = await machine()
  const limiter = (await host.join()).limiter('l', { limit: 2, perMs: 10_000 })
  await limiter.count('k', { step: 1 })
  host.jump(-hourMs)
  await limiter.count('k', { step: 1 })

  expect(await limiter.count('k', { step: 1 })).toEqual({ hits: 3, resetMs: 10_000 })
  await host.group.advance(10_100)
  expect((await limiter.count('k', { step: 1 })).hits).toBe(1)
})

test('a direct map still fetches values after a miss and a clock that was set back', async () => {
  await using host = await machine()
  const apps = [await host.join(), await host.join(), await host.join()]
  const [reader, writer, leaver] = apps.map((app) => app.map('pages', { direct: true }))
  await leaver!.set('lost', 1)
  await apps[2]!.close()
  expect(await reader!.get('lost')).toBeUndefined()
  await host.group.advance(100)
  host.jump(-hourMs)

  await writer!.set('kept', 2)
  expect(await reader!.get('kept')).toBe(2)
})

test('an unused ticket delays a counter briefly, although the clock is set back meanwhile', async () => {
  await using host = await machine()
  const app = await host.join()
  await app.counter('n').add()
  const ticket = '/shop/counters/n/writers/turn-dead'
  await (await app.session()).create(ticket, '0', { mode: 'ephemeral' })
  const adding = app.counter('n').add(1, { timeoutMs: 1_000 })
  await host.group.advance(100)
  host.jump(-hourMs)

  expect(await adding).toBe(2)
})

test.for([-hourMs, hourMs])('a call keeps its time when the clock jumps by %i ms', async (ms) => {
  await using host = await machine()
  const { clock } = host
  const limits = remainingLimits({ timeoutMs: 1_000 }, clock)
  const deadline = new Deadline({ timeoutMs: 1_000 }, clock, 'a call')
  const beganMs = host.group.nowMs
  await deadline.during(async () => {
    await host.group.advance(400)
    host.jump(ms)
  })

  expect(limits().timeoutMs).toBeCloseTo(600, -1)
  let endedMs: number | undefined
  void deadline.awaitAtMost(hang()).then(() => (endedMs = host.group.nowMs))
  await host.group.advance(2_000)
  expect(endedMs! - beganMs).toBeCloseTo(1_000, -1)
})

test.for([-hourMs, hourMs])('a grace period keeps its length after a jump by %i ms', async (ms) => {
  await using host = await machine()
  const app = await host.join()
  // No session of this test ends by the jump, because only the app sees it.
  const now = vi.spyOn(host.clock, 'now')
  let abortedMs: number | undefined
  const locked = app.lock('x', async (owner) => {
    await serve(owner)
    abortedMs = host.group.nowMs
  })
  await host.group.advance(100)
  const beganMs = host.group.nowMs
  const closed = Promise.allSettled([locked, app.close({ graceMs: 5_000 })])
  await host.group.advance(1_000)
  now.mockImplementation(() => host.group.clock.now() + ms)
  await host.group.advance(6_000)

  expect(abortedMs! - beganMs).toBeCloseTo(5_000, -2)
  await closed
})

test('a stuck lock is reported after a minute, although the clock was set back', async () => {
  await using host = await machine()
  const [holder, waiter] = [await host.join(), await host.join()]
  for (const app of [holder, waiter]) {
    app.lock('x', serve).catch(() => undefined)
    await host.group.advance(15_000)
  }
  host.jump(-hourMs)
  await host.group.advance(90_000)

  expect(host.errors.map(String)).toEqual([expect.stringContaining('is stuck')])
})

test('partitions move to the survivor, although the clock is set back meanwhile', async () => {
  await using host = await machine()
  const apps = [await host.join(), await host.join()]
  const counts = [0, 0]
  for (const [at, app] of apps.entries()) {
    app.partitions('p', { count: 4 }, async (owner) => {
      counts[at]! += 1
      await serve(owner)
      counts[at]! -= 1
    })
    await host.group.advance(50)
    host.jump(-hourMs)
  }
  await host.group.advance(10_000)
  expect(counts).toEqual([2, 2])
  await apps[0]!.close()
  host.jump(-hourMs)
  await host.group.advance(10_000)

  expect(counts).toEqual([0, 4])
})
