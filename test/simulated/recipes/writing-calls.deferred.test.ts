/** The table "How a write ends" of docs/recipes/endings.md: every writing call of `App`, with each way to end. */
import type { Call } from 'conclave'
import { join, type App } from 'conclave/recipes'
import { ensemble, type TestEnsemble } from 'conclave/testing'
import { describe, expect, test } from 'vitest'
import { losingReplies, type Fate } from '../../../packages/recipes/test/lost-replies.ts'

/** Writes to the thing with this name. */
type Write = (name: string, call?: Call) => Promise<unknown>

interface WritingCall {
  /** Does what the call needs first, for the names `warm` and `x`. */
  readonly prepare: (app: App) => Write | Promise<Write>
  /** How often the call for `x` has taken effect. */
  readonly effectCount: (app: App) => Promise<number>
  /** How long it waits for a quorum by default. */
  readonly defaultMs?: number
  /** False if `close()` cancels it, instead of giving it two seconds. */
  readonly isFlushed?: false
}

const both = ['warm', 'x']
const rate = { limit: 5, perMs: 3_600_000 }
const daily = '0 0 * * *'
const countOf = (found: unknown): number => Number(found !== undefined && found !== false)

const mapWith =
  (value: number | undefined, write: (map: ReturnType<App['map']>) => Write) =>
  async (app: App): Promise<Write> => {
    if (value !== undefined) for (const key of both) await app.map('m').set(key, value)
    return write(app.map('m'))
  }
const inMap = async (app: App): Promise<number> =>
  (await app.map<number>('m').get('x', { read: 'linearizable' })) ?? 0

const limiterWith =
  (cost: number, write: (limiter: ReturnType<App['limiter']>) => Write) =>
  async (app: App): Promise<Write> => {
    for (const key of both) await app.limiter('l', rate).take(key, { cost })
    return write(app.limiter('l', rate))
  }
const remaining = async (app: App): Promise<number> =>
  (await app.limiter('l', rate).take('x')).remaining + 1

const plansWith =
  (write: (plans: ReturnType<App['schedules']>) => Write) =>
  async (app: App): Promise<Write> => {
    for (const key of both) await app.schedules('p').set(key, daily)
    return write(app.schedules('p'))
  }
const planOf = (app: App) => app.schedules('p').get('x', { read: 'linearizable' })

/** A call with a function, which counts its runs here. */
function running(
  call: (app: App, name: string, fn: () => void, call?: Call) => Promise<unknown>,
): WritingCall {
  let count = 0
  return {
    prepare(app) {
      count = 0
      return (name, options) => call(app, name, () => void (count += Number(name === 'x')), options)
    },
    effectCount: () => Promise.resolve(count),
    isFlushed: false,
  }
}

const calls: Record<string, WritingCall> = {
  'topic.publish': {
    prepare: (app) => (name, call) => app.topic('t').publish(name, call),
    async effectCount(app) {
      await app.topic('t').publish('end')
      let count = 0
      for await (const event of await app.topic('t').subscribe({ since: 'oldest' })) {
        if (event.type === 'gap' || event.message === 'end') break
        count += Number(event.message === 'x')
      }
      return count
    },
    defaultMs: 10_000,
  },
  'map.set': {
    prepare: mapWith(undefined, (map) => (key, call) => map.set(key, 1, call)),
    effectCount: inMap,
    defaultMs: 4_000,
  },
  'map.add': {
    prepare: mapWith(undefined, (map) => (key, call) => map.add(key, 1, call)),
    effectCount: inMap,
    defaultMs: 4_000,
  },
  'map.update': {
    prepare: mapWith(0, (map) => (key, call) => map.update(key, (n) => Number(n) + 1, call)),
    effectCount: inMap,
    defaultMs: 4_000,
  },
  'map.delete': {
    prepare: mapWith(1, (map) => (key, call) => map.delete(key, call)),
    effectCount: async (app) => 1 - (await inMap(app)),
    defaultMs: 4_000,
  },
  'map.take': {
    prepare: mapWith(1, (map) => (key, call) => map.take(key, call)),
    effectCount: async (app) => 1 - (await inMap(app)),
    defaultMs: 4_000,
  },
  'limiter.take': {
    prepare: limiterWith(1, (limiter) => (key, call) => limiter.take(key, call)),
    effectCount: async (app) => 4 - (await remaining(app)),
    defaultMs: 4_000,
  },
  'limiter.giveBack': {
    prepare: limiterWith(3, (limiter) => (key, call) => limiter.giveBack(key, call)),
    effectCount: async (app) => (await remaining(app)) - 2,
    defaultMs: 4_000,
  },
  'limiter.reset': {
    prepare: limiterWith(1, (limiter) => (key, call) => limiter.reset(key, call)),
    effectCount: async (app) => (await remaining(app)) - 4,
    defaultMs: 4_000,
  },
  'counter.add': {
    prepare: (app) => (name, call) => app.counter('c').add(name === 'x' ? 1 : 0, call),
    effectCount: (app) => app.counter('c').get(),
  },
  'value.update': {
    async prepare(app) {
      const value = await app.value('v', { initial: 0 })
      return (name, call) => value.update((n) => n + Number(name === 'x'), call)
    },
    effectCount: async (app) => (await app.value('v', { initial: 0 })).current,
  },
  'schedules.set': {
    prepare: (app) => (key, call) => app.schedules('p').set(key, daily, call),
    effectCount: async (app) => countOf(await planOf(app)),
  },
  'schedules.delete': {
    prepare: plansWith((plans) => (key, call) => plans.delete(key, call)),
    effectCount: async (app) => 1 - countOf(await planOf(app)),
  },
  'schedules.pause': {
    prepare: plansWith((plans) => (key, call) => plans.pause(key, call)),
    effectCount: async (app) => countOf((await planOf(app))?.isPaused),
  },
  forceRelease: {
    async prepare(app) {
      for (const name of both) {
        // The handle ends when its znode is deleted.
        await app.acquire(name)
      }
      return (name, call) => app.forceRelease(name, call)
    },
    effectCount: async (app) => 1 - countOf(await app.holder('x', { read: 'linearizable' })),
  },
  lock: running((app, ...rest) => app.lock(...rest)),
  readLock: running((app, ...rest) => app.readLock(...rest)),
  semaphore: running((app, name, ...rest) => app.semaphore(name, 2, ...rest)),
  tryLock: { ...running((app, ...rest) => app.tryLock(...rest)), defaultMs: 4_000 },
  once: running((app, ...rest) => app.once(...rest)),
}

/** Joins at the third peer, and makes the call once. `fates` decides about the next writes, of which the lock table has none. */
async function setUp(group: TestEnsemble, { prepare }: WritingCall, { hasTable = true } = {}) {
  const options = { clock: group.clock, onError: () => undefined, sessionTimeoutMs: 60_000 }
  const fates: Fate[] = []
  const open = async (given: object) => {
    const session = await group.peer(3).session(given)
    if (!hasTable) Object.defineProperty(session, 'locks', { value: undefined })
    return losingReplies(session, () => fates.shift() ?? 'answered')
  }
  const app = await join(open, '/shop', options)
  const write = await prepare(app)
  await write('warm')
  return { app, write, fates, other: await join(group.peer(1), '/shop', options) }
}

function errorOf(call: Promise<unknown>): Promise<{ code?: string; outcome?: string } | undefined> {
  return call.then(
    () => undefined,
    (error: unknown) => error as object,
  )
}

describe.each(Object.entries(calls))('%s', (_, call) => {
  const { effectCount, defaultMs, isFlushed = true } = call

  /** An error may only say `not-applied` if that is true. */
  async function expectTrue(error: { outcome?: string } | undefined, other: App): Promise<void> {
    expect(await effectCount(other)).toBeLessThanOrEqual(error?.outcome === 'unknown' ? 1 : 0)
  }

  test('without a quorum times out, and says why', async () => {
    await using group = await ensemble()
    const { write, other } = await setUp(group, call)
    group.partition([3])
    const error = await errorOf(write('x', { timeoutMs: 500 }))
    group.heal()
    await group.advance(3_000)

    expect(error).toMatchObject({ code: 'TIMEOUT', waitedFor: 'quorum' })
    await expectTrue(error, other)
  })

  test(`without a quorum waits ${defaultMs ?? 'until there is one'} by default`, async () => {
    await using group = await ensemble()
    const { write, other } = await setUp(group, call)
    group.partition([3])
    const beganMs = group.nowMs
    const ended = errorOf(write('x')).then((error) => ({ error, ms: group.nowMs - beganMs }))
    await group.advance(12_000)
    group.heal()
    const { error, ms } = await ended

    const seen = error ? [error.code, Math.floor(ms / 1_000) * 1_000] : await effectCount(other)
    expect(seen).toEqual(defaultMs === undefined ? 1 : ['TIMEOUT', defaultMs])
  })

  test.each<Fate>(['reply-lost', 'request-lost'])('takes effect once after %s', async (fate) => {
    await using group = await ensemble()
    const { write, fates, other } = await setUp(group, call, { hasTable: false })
    fates.push(fate)
    await write('x')

    expect(fates).toEqual([])
    expect(await effectCount(other)).toBe(1)
  })

  test.each(['before', 'during'])('rejects with an abort %s it', async (when) => {
    await using group = await ensemble()
    const { write, other } = await setUp(group, call)
    const aborting = new AbortController()
    if (when === 'before') aborting.abort()
    group.partition([3])
    const ended = errorOf(write('x', { signal: aborting.signal }))
    await group.advance(100)
    aborting.abort()
    const error = await ended
    group.heal()
    await group.advance(3_000)

    expect(error).toMatchObject({ code: 'ABORTED' })
    await expectTrue(when === 'before' ? undefined : error, other)
  })

  test(`that nobody awaits is ${isFlushed ? 'written' : 'cancelled'} by close()`, async () => {
    await using group = await ensemble()
    const { app, write, other } = await setUp(group, call)
    // The call must wait for this one, so it is not sent yet when the close begins.
    void errorOf(write('warm'))
    await group.advance(0)
    const ended = errorOf(write('x'))
    await app.close()

    expect(await ended).toEqual(isFlushed ? undefined : expect.any(Error))
    expect(await effectCount(other)).toBe(Number(isFlushed))
  })
})
