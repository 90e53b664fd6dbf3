/** Limiters with `exact: false`, and what both kinds can do besides taking. Times are virtual. */
import { join, type App, type Limiter } from 'conclave/recipes'
import { ensemble, type TestEnsemble } from '@conclave/testing'
import { describe, expect, test } from 'vitest'
import { seededEntropy } from '../seeded-entropy.ts'

function appOf(group: TestEnsemble, id = 1): Promise<App> {
  return join(group.peer(id), '/shop', { clock: group.clock })
}

async function limiterOf(app: App, limit: number, more?: object): Promise<Limiter> {
  const limiter = app.limiter('l', { limit, perMs: 10_000, exact: false, ...more })
  await limiter.ready()
  return limiter
}

async function allowedOf(limiter: Limiter, count: number, key = 'k'): Promise<number> {
  const takes = await Promise.all(Array.from({ length: count }, () => limiter.take(key)))
  return takes.filter(({ isAllowed }) => isAllowed).length
}

test.each([true, false])(
  'exact: %s: peek takes nothing, and giveBack makes room',
  async (exact) => {
    await using group = await ensemble({ peers: 1 })
    const one = await limiterOf(await appOf(group), 5, { exact })
    const other = await limiterOf(await appOf(group), 5, { exact })
    const seen = async (cost = 1) => group.advance(100).then(() => other.peek('k', { cost }))
    expect(await seen()).toEqual({ isAllowed: true, remaining: 5, retryAfterMs: 0, resetMs: 0 })
    await one.take('k')
    await group.advance(2_900)
    await one.take('k', { cost: 4 })

    const full = await seen(2)
    expect(full).toMatchObject({ isAllowed: false, remaining: 0 })
    expect([full.resetMs, full.retryAfterMs].map((ms) => Math.round(ms / 100))).toEqual([70, 99])
    await one.giveBack('k', { cost: 3 })
    expect(await seen()).toMatchObject({ isAllowed: true, remaining: 3 })
    await group.advance(7_000)
    expect((await seen()).remaining, 'the older take has kept its time').toBe(4)
    await one.giveBack('k', { cost: 5 })
    expect((await seen()).remaining).toBe(5)
    await Promise.all([one.take('k', { cost: 2 }), one.giveBack('k'), one.take('k')])
    expect((await seen()).remaining).toBe(3)
    await other.reset('k')
    await group.advance(100)
    expect((await one.peek('k')).remaining).toBe(5)
  },
)

test('a lone process waits for nothing, the window slides, and retryAfterMs is enough', async () => {
  await using group = await ensemble({ peers: 1 })
  const app = await appOf(group)
  const limiter = await limiterOf(app, 5, { perMs: 2_000 })
  const beganMs = group.nowMs
  const taken = await limiter.take('k', { cost: 2 })
  expect([taken, group.nowMs]).toEqual([
    { isAllowed: true, remaining: 3, retryAfterMs: 0 },
    beganMs,
  ])
  await group.advance(1_500)
  await app.limiter('l', { limit: 5, perMs: 2_000, exact: false }).take('k', { cost: 2 })
  const refused = await limiter.take('k', { cost: 3 })

  expect(refused).toMatchObject({ isAllowed: false, remaining: 1 })
  await group.advance(refused.retryAfterMs)
  expect(await allowedOf(limiter, 9)).toBe(3)
  await limiter.wait('k')
  expect(Math.round((group.nowMs - beganMs) / 100)).toBe(35)
})

test('without a quorum each process limits for itself, and they add up afterwards', async () => {
  await using group = await ensemble()
  const app = await appOf(group, 1)
  const rate = { perMs: 60_000 }
  const [one, other] = [
    await limiterOf(app, 9, rate),
    await limiterOf(await appOf(group, 2), 9, rate),
  ]
  group.partition([1])

  expect([await allowedOf(one, 20), await allowedOf(other, 4)]).toEqual([9, 4])
  await expect(limiterOf(app, 9, rate)).resolves.toBeDefined()
  const late = app.limiter('late', { limit: 1, perMs: 1_000, exact: false })
  await expect(late.ready()).rejects.toThrow('has no quorum')
  expect(await allowedOf(late, 2)).toBe(1)
  await group.advance(11_000)
  group.heal()
  await group.advance(15_000)
  expect(await allowedOf(other, 1)).toBe(0)
  await group.advance(31_000)
  expect((await other.peek('k')).remaining, 'late news counts from the take').toBe(9)
})

test('a new process hears what one that has closed took last, whatever its clock', async () => {
  await using group = await ensemble({ peers: 1 })
  const app = await appOf(group)
  const old = await limiterOf(app, 5)
  await allowedOf(old, 3)
  await app.close()
  await group.advance(6_000)
  const clock = { ...group.clock, now: () => group.clock.now() + 3_600_000 }
  const next = await limiterOf(await join(group.peer(1), '/shop', { clock }), 5)

  const { remaining, resetMs } = await next.peek('k')
  expect([remaining, Math.round(resetMs / 1_000)]).toEqual([2, 4])
  expect(await allowedOf(old, 5), 'requests that outlast close() are still limited').toBe(2)
})

test('a scan writes nothing and is forgotten, while a heavy key stays limited', async () => {
  await using group = await ensemble({ peers: 1 })
  const app = await appOf(group)
  const limiter = await limiterOf(app, 100, { maxKeys: 50 })
  await allowedOf(limiter, 100, 'heavy')
  await allowedOf(limiter, 2, 'light')
  await group.advance(100)
  const session = await app.session()
  const before = await session.sync()
  for (let at = 0; at < 2_000; at += 1) expect(await allowedOf(limiter, 1, `${at}`)).toBe(1)
  await group.advance(100)

  expect(await session.sync()).toBe(before)
  const left = await Promise.all(['0', '1999', 'light', 'heavy'].map((key) => limiter.peek(key)))
  expect(left.map(({ remaining }) => remaining)).toEqual([100, 99, 98, 0])
})

test('an app without a relay refuses exact: false, and names the remedy', async () => {
  await using group = await ensemble({ peers: 1 })
  const app = await join(() => group.peer(1).session(), '/shop', { clock: group.clock })

  await expect(limiterOf(app, 5)).rejects.toMatchObject({
    code: 'UNIMPLEMENTED',
    message: expect.stringContaining('pass exact: true') as unknown,
  })
  expect(await allowedOf(await limiterOf(app, 5, { exact: true }), 9)).toBe(5)
})

describe('over the relay', () => {
  const sum = async (counts: Promise<number>[]): Promise<number> =>
    (await Promise.all(counts)).reduce((total, count) => total + count)

  test('bursts at three replicas get exactly the limit, even before ready()', async () => {
    await using group = await ensemble()
    const apps = [await appOf(group, 1), await appOf(group, 2), await appOf(group, 3)]
    const all = apps.map((app) => app.limiter('l', { limit: 5, perMs: 60_000, exact: false }))
    const counts: number[] = []
    for (const key of ['a', 'b', 'c'])
      counts.push(await sum(all.map((limiter) => allowedOf(limiter, 10, key))))

    expect(counts).toEqual([5, 5, 5])
  })

  test('takes count once through two rollouts, and are logged only every 10 s', async () => {
    await using group = await ensemble({ peers: 1 })
    const start = async () => {
      const app = await appOf(group)
      return { app, limiter: await limiterOf(app, 1_000, { perMs: 600_000 }) }
    }
    const running = [await start(), await start()]
    const session = await group.peer(1).session()
    const before = await session.sync()
    const takeEverywhere = async (): Promise<void> => {
      for (const { limiter } of running) await allowedOf(limiter, 4)
      await group.advance(500)
    }
    for (let round = 0; round < 40; round += 1) await takeEverywhere()
    expect((await session.sync()) - before).toBeLessThanOrEqual(10)

    for (let round = 0; round < 4; round += 1) {
      running.push(await start())
      await running.shift()?.app.close()
      await takeEverywhere()
    }
    await group.advance(20_000)
    const usages = await Promise.all(running.map(({ limiter }) => limiter.peek('k')))
    expect(usages.map(({ remaining }) => remaining)).toEqual([648, 648])
  })

  test('a key that reaches its limit is logged at once, so the crash of all processes does not lift it', async () => {
    await using group = await ensemble()
    const logins = await limiterOf(await appOf(group), 5, { perMs: 900_000 })
    await logins.take('grace')
    await group.advance(1_000)
    await allowedOf(logins, 8, 'ada')
    await group.advance(100)
    await allowedOf(logins, 8, 'alan')
    await group.advance(1_000)
    group.crash(1)
    await group.advance(5_000)
    const later = await limiterOf(await appOf(group, 2), 5, { perMs: 900_000 })

    expect([await allowedOf(later, 1, 'ada'), await allowedOf(later, 1, 'alan')]).toEqual([0, 0])
  })

  test('the last takes of a crashed process count in its replacement, which logs them', async () => {
    await using group = await ensemble({ peers: 3 })
    const start = async (id: number) => {
      const app = await appOf(group, id)
      return { app, limiter: await limiterOf(app, 5, { perMs: 600_000 }) }
    }
    const [crashing, survivor] = [await start(1), await start(2)]
    // The first take is logged at once, and the others would be 10 s later.
    for (const count of [1, 3])
      await allowedOf(crashing.limiter, count).then(() => group.advance(500))
    group.crash(1)
    await group.advance(5_000)
    const replacement = await start(3)
    expect((await replacement.limiter.peek('k')).remaining).toBe(1)

    await group.advance(20_000)
    expect((await survivor.limiter.peek('k')).remaining).toBe(1)
    expect((await (await start(3)).limiter.peek('k')).remaining).toBe(1)
  })

  test('a new process agrees with the others while no write is possible, and then applies their refunds', async () => {
    await using group = await ensemble({ peers: 4 })
    const one = await limiterOf(await appOf(group, 1), 5, { perMs: 600_000 })
    const app = await appOf(group, 2)
    await Promise.all([allowedOf(one, 3, 'refunded'), allowedOf(one, 3, 'reset')])
    await group.advance(100)
    group.crash(3)
    group.crash(4)
    await Promise.all([one.giveBack('refunded'), one.reset('reset')])
    await allowedOf(one, 1, 'reset')
    const other = app.limiter('l', { limit: 5, perMs: 600_000, exact: false })
    await group.advance(500)
    expect(await sum([one, other].map((limiter) => allowedOf(limiter, 10)))).toBe(5)

    await group.restart(3)
    await other.ready({ timeoutMs: 60_000 })
    await group.advance(20_000)
    const usages = await Promise.all(['refunded', 'reset', 'k'].map((key) => other.peek(key)))
    expect(usages.map(({ remaining }) => remaining)).toEqual([3, 4, 0])
  })

  test('the refunds of one process do not keep the takes of another out of the log', async () => {
    await using group = await ensemble({ peers: 1 })
    const apps = [await appOf(group), await appOf(group)]
    const [one, other] = [await limiterOf(apps[0]!, 100), await limiterOf(apps[1]!, 100)]
    await allowedOf(one, 2)
    await allowedOf(other, 1)
    await group.advance(50)
    await other.giveBack('k')
    await group.advance(50)
    for (const app of apps) await app.close()

    expect((await (await limiterOf(await appOf(group), 100)).peek('k')).remaining).toBe(98)
  })

  test('a take that waits for the others ends with its signal, and at close()', async () => {
    await using group = await ensemble()
    const app = await appOf(group, 2)
    const limiter = await limiterOf(app, 1)
    await limiterOf(await appOf(group, 1), 1)
    group.partition([1])
    const stopping = new AbortController()
    const cancelled = limiter.take('a', { signal: stopping.signal })
    stopping.abort()
    const last = limiter.take('a')
    const beganMs = group.nowMs
    const closed = app.close()

    await expect(cancelled).rejects.toMatchObject({ code: 'ABORTED', outcome: 'not-applied' })
    expect([(await last).isAllowed, group.nowMs - beganMs < 100]).toEqual([true, true])
    await closed
  })

  test('no process is starved by the one whose takes leave the window', async () => {
    await using group = await ensemble({ peers: 1 })
    const all: Limiter[] = []
    const options = { clock: group.clock, entropy: seededEntropy(1) }
    while (all.length < 3)
      all.push(await limiterOf(await join(group.peer(1), '/shop', options), 1, { perMs: 1_000 }))
    const endMs = group.nowMs + 30_000
    const counts = all.map(async (limiter) => {
      const wait = () => limiter.wait('k', { timeoutMs: Math.ceil(endMs - group.nowMs) })
      let count = 0
      while (await wait().catch(() => undefined)) count += 1
      return count
    })

    expect(await sum(counts)).toBe(30)
    expect(Math.min(...(await Promise.all(counts)))).toBeGreaterThan(2)
  })
})

test('foreign messages in its topic are ignored, and bad input is refused', async () => {
  await using group = await ensemble({ peers: 1 })
  const app = await appOf(group)
  const junk = ['text', ['id', 1, group.nowMs, 0, [['k', 5, 10_000, 0, [10_000, 'all']]]]]
  for (const message of junk) await app.topic('limiter:l').publish(message)
  const limiter = await limiterOf(app, 5)

  await app.channels('limiter l', { direct: true }).publish('1', { from: 'a', batch: 1 })
  await expect(limiter.take('k', { signal: AbortSignal.abort() })).rejects.toThrow('cancelled')
  expect((await limiter.take('k')).remaining).toBe(4)
  await expect(limiter.giveBack('k', { cost: 6 })).rejects.toThrow('from 1 to 5')
  await expect(limiterOf(app, 5, { exact: 0 })).rejects.toThrow('option exact is 0')
  await expect(limiterOf(app, 5, { maxBytes: 9 })).rejects.toThrow('with maxKeys')
})
