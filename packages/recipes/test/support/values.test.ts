/** A value comes back equal, or is refused with the path of its field, in every recipe that stores or sends one. */
import { runInNewContext } from 'node:vm'
import { isDeepStrictEqual } from 'node:util'
import { Group, type App, type QueueJob } from 'conclave/recipes'
import { ensemble, type TestEnsemble } from '@conclave/testing'
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { memberOf, serve } from '../members-of.ts'

/** Stores or sends a value under a new name, and returns what a reader gets. */
type RoundTrip = (value: unknown, name: string, app: App, group: TestEnsemble) => Promise<unknown>

const viaChannels =
  (direct: boolean): RoundTrip =>
  async (value, name, app, group) => {
    const channels = direct ? app.channels('all', { direct }) : app.channels('all')
    const messages: unknown[] = []
    const subscription = await channels.subscribe(name, (message) => messages.push(message))
    await channels.publish(name, value)
    await group.until(() => messages.length > 0)
    subscription.stop()
    return messages[0]
  }

/** Runs `work` as the owner of a partition, and returns its result. */
async function asOwner<T>(
  name: string,
  app: App,
  group: TestEnsemble,
  work: (owner: { checkpoint: unknown; commit(value: unknown): Promise<void> }) => Promise<T>,
): Promise<T> {
  let result: Promise<T> | undefined
  const partitions = app.partitions(name, { count: 1 }, async (owner) => {
    await (result ??= work(owner)).catch(() => undefined)
    await serve(owner)
  })
  await group.until(() => result !== undefined)
  return result!.finally(() => partitions.stop())
}

const roundTrips = {
  map: async (value, name, app) => {
    await app.map('all').set(name, value)
    return app.map('all').get(name)
  },
  topic: async (value, _, app) => {
    await using events = await app.topic('all').subscribe()
    await app.topic('all').publish(value)
    return ((await events.next()).value as { message: unknown }).message
  },
  channels: viaChannels(false),
  'direct channels': viaChannels(true),
  once: async (value, name, app) => {
    const own = await app.once(name, () => value)
    const later = await app.once(name, () => 'again')
    expect(isDeepStrictEqual([later, (await app.onceRecord(name))?.result], [own, own])).toBe(true)
    return later
  },
  schedules: async (data, name, app, group) => {
    const given: unknown[] = []
    await using plans = app.schedules('all', (run) => run.key === name && given.push(run.data))
    await plans.set(name, new Date(group.clock.now()), { data })
    await group.until(() => given.length > 0)
    expect(isDeepStrictEqual((await plans.get(name))?.data, given[0])).toBe(true)
    await plans.delete(name)
    return given[0]
  },
  checkpoint: async (value, _, app, group) => {
    await asOwner('all', app, group, (owner) => owner.commit(value))
    return asOwner('all', app, group, async (owner) => owner.checkpoint)
  },
  member: async (data, name, app) => {
    const members = new Group(await app.session(), `/${name}`)
    await members.join({ data })
    return (await members.members())[0]?.data
  },
  value: async (value, name, app) => {
    await using writer = await app.value<unknown>(name, { initial: 0 })
    await writer.update(() => value)
    await using reader = await app.value<unknown>(name, { initial: 0 })
    return reader.current
  },
} satisfies Record<string, RoundTrip>

/** Runs `work` as a job, and returns that job as it is stored afterwards. Rejects with the error of its attempt. */
async function afterJob(
  name: string,
  app: App,
  group: TestEnsemble,
  work: (job: QueueJob) => unknown,
) {
  const queue = app.queue(name)
  const worker = queue.work(work)
  await queue.add(0, { id: 'a', keepMs: 60_000, retry: { attempts: 1 } })
  await group.advance(5_000)
  await worker.stop()
  const job = (await queue.get('a'))!
  if (job.error !== undefined) throw Object.assign(new Error(), job.error)
  return job
}

/** These share the format of maps, so only the tests of classes take them. */
const otherRoundTrips = {
  'direct map': async (value, name, app) => {
    const map = app.map('direct', { direct: true })
    await map.set(name, value)
    return map.get(name)
  },
  "a job's data": async (value, name, app) => {
    await app.queue(name).add(value)
    return new Promise((resolve) => app.queue(name).work(({ data }) => resolve(data)))
  },
  "a job's update": async (value, ...rest) =>
    (await afterJob(...rest, ({ update }) => update(value))).data,
  "a job's result": async (value, ...rest) => (await afterJob(...rest, () => value)).result,
  "a job's progress": async (value, name, app, group) => {
    let stored: unknown
    await afterJob(name, app, group, async ({ progress }) => {
      progress(value)
      await group.clock.sleep(3_000)
      stored = (await app.queue(name).get('a'))?.progress
    })
    return stored
  },
} satisfies Record<string, RoundTrip>

const pieces = [
  '\ufeff',
  '\ud83d',
  '\ude00',
  '\ufffd',
  '00e9',
  'é',
  '\0',
  'x'.repeat(29),
  'y'.repeat(61),
]
const texts = fc.array(fc.constantFrom(...pieces), { maxLength: 4 }).map((all) => all.join(''))
const keys = fc.oneof(
  texts,
  fc.constantFrom('__proto__', 'constructor', 'toJSON', 'hasOwnProperty', '7'),
)
// Both formats turn -0 into 0.
const numbers = fc.double({ noNaN: true, noDefaultInfinity: true }).map((number) => number + 0)
const jsonLeaves = fc.oneof(texts, numbers, fc.maxSafeInteger(), fc.constantFrom(true, false, null))
const otherLeaves = fc.oneof(
  fc.date({ noInvalidDate: true }),
  fc.uint8Array().map((bytes) => Buffer.from(bytes)),
  fc.bigInt({ min: -(2n ** 63n), max: 2n ** 64n - 1n }),
  fc.constantFrom(NaN, Infinity, -Infinity),
)
const unfit = [
  new Set([1]),
  new Map(),
  /a/,
  new Error('a'),
  () => 1,
  Symbol('a'),
  2n ** 64n,
  new Int32Array(1),
  new URL('https://shop.test/'),
]

function treesOf(leaves: fc.Arbitrary<unknown>): fc.Arbitrary<unknown> {
  return fc.letrec((tie) => ({
    tree: fc.oneof(
      { maxDepth: 3 },
      leaves,
      fc.array(tie('tree'), { maxLength: 3 }),
      fc.array(fc.tuple(keys, tie('tree')), { maxLength: 3 }).map(Object.fromEntries),
    ),
  })).tree
}

describe.each(Object.entries(roundTrips))('%s', (recipe, roundTrip) => {
  async function start() {
    const group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    let count = 0
    return {
      back: (value: unknown) => roundTrip(value, `n${(count += 1)}`, app, group),
      [Symbol.asyncDispose]: () => group[Symbol.asyncDispose](),
    }
  }

  test('returns an equal value, or names the field that it cannot keep', async () => {
    await using service = await start()
    const isJsonOnly = recipe === 'value'
    const kept = treesOf(isJsonOnly ? jsonLeaves : fc.oneof(jsonLeaves, otherLeaves))
    const refused = isJsonOnly
      ? fc.oneof(fc.constantFrom(...unfit), otherLeaves)
      : fc.constantFrom(...unfit)
    const property = fc.property(kept, refused, async (value, bad) => {
      expect(isDeepStrictEqual(await service.back(value), value)).toBe(true)
      await expect(service.back({ value, items: [0, { 'a b': bad }] })).rejects.toMatchObject({
        code: 'BAD_ARGUMENT',
        message: expect.stringContaining('its field items[1]["a b"] ') as string,
      })
    })

    await fc.assert(property, { seed: 7, numRuns: 30 })
  })

  test('stores the fields of an instance, and the objects of another realm', async () => {
    await using service = await start()
    class Rows {
      readonly count = 1
      readonly parsers = [Number]
      readonly parse = Number
      readonly source = { toJSON: () => 'the shop' }
    }
    const value = [new Rows(), runInNewContext('({ list: [{ a: 1 }] })') as unknown]

    expect(await service.back(value)).toStrictEqual([
      { count: 1, parsers: [null], source: 'the shop' },
      { list: [{ a: 1 }] },
    ])
  })

  test('stops at a cycle, and at the size limit', async () => {
    await using service = await start()
    const account = { owner: {} }
    account.owner = { account }
    // Small in memory, but 10^15 bytes if it is written out.
    let vast: unknown = 'x'.repeat(1_000)
    for (let level = 0; level < 4; level += 1) vast = new Array<unknown>(1_000).fill(vast)

    await expect(service.back(account)).rejects.toThrow('its field owner.account is a circular')
    await expect(service.back(vast)).rejects.toMatchObject({ code: 'LIMIT_EXCEEDED' })
  })
})

class Money {
  readonly #cents = 4_200
  readonly cents = (): number => this.#cents
}

const instant = Temporal.Instant.from('2030-01-01T09:00:00.000000001Z')

describe.each(Object.entries({ ...roundTrips, ...otherRoundTrips }))('%s', (recipe, roundTrip) => {
  test('refuses a URL, and an instance of which nothing would be stored', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)

    await expect(roundTrip({ at: new URL('https://shop.test/') }, 'a', app, group)).rejects.toThrow(
      'its field at is an object of the class URL; store what its toJSON() returns',
    )
    await expect(roundTrip({ amount: new Money() }, 'b', app, group)).rejects.toThrow(
      'its field amount is an instance of the class Money without a public field',
    )
  })

  if (recipe === 'value') return

  test('keeps a value of Temporal', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    const { at } = (await roundTrip({ at: instant }, 'a', app, group)) as { readonly at: unknown }
    expect(at instanceof Temporal.Instant && at.equals(instant)).toBe(true)
  })
})

test('a shared value takes a value of Temporal only if its parse restores it', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const set = async (name: string, parse?: (text: string) => unknown): Promise<string> => {
    await using value = await app.value<unknown>(name, { initial: 0, parse })
    await value.update(() => instant)
    return String(value.current)
  }
  const parseAs = (restore: (text: string) => unknown) => (text: string) =>
    text === '0' ? 0 : restore(JSON.parse(text) as string)

  await expect(set('a')).rejects.toThrow('it would not come back from JSON')
  await expect(
    set(
      'b',
      parseAs(() => Temporal.Now.instant()),
    ),
  ).rejects.toThrow('would not come back')
  expect(
    await set(
      'c',
      parseAs((text) => Temporal.Instant.from(text)),
    ),
  ).toBe(String(instant))
})

test('a result that cannot be stored fails only its own call, and the run never repeats', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)

  await expect(app.once('a', () => new Set([1]))).rejects.toThrow('will not run again')
  expect(await app.once('a', () => 'again')).toBeUndefined()
  expect(await app.onceRecord('a')).toMatchObject({ state: 'done' })
})

test('a checkpoint stays JSON in its znode, and other JSON there replaces it', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const [session, path] = [await app.session(), '/shop/partitions/a%checkpoints/0']
  const read = () => asOwner('a', app, group, async (owner) => owner.checkpoint)
  await asOwner('a', app, group, (owner) => owner.commit({ offset: 7n }))

  expect(Buffer.from((await session.get(path)).data).toString()).toBe('{"offset":"7"}')
  await session.set(path, '{"offset":"8"}')
  expect(await read()).toEqual({ offset: '8' })
  await asOwner('a', app, group, (owner) => owner.commit({ offset: '7' }))
  expect(await read()).toEqual({ offset: '7' })
})

test('a schedule that is set again with the same JSON gets the new types', async () => {
  await using group = await ensemble({ peers: 1 })
  const plans = (await memberOf(group)).app.schedules('a')
  for (const data of [7n, '7', { note: undefined }, {}]) {
    await plans.set('b', '@daily', { data })

    expect((await plans.get('b'))?.data).toStrictEqual(data)
  }
})

test('a value takes a date that its parse restores, and refuses text that readers would change', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const parse = (text: string): Date => new Date(JSON.parse(text) as string)
  const date = await app.value('date', { initial: new Date(0), parse })
  const text = await app.value('text', { initial: '', parse: String, large: true })

  expect(await date.update(() => new Date(5))).toEqual(new Date(5))
  await expect(text.update(() => '\ufeffa')).rejects.toThrow('byte order mark')
  await expect(text.update(() => '\ud83d')).rejects.toThrow('half a surrogate pair')
})

test('an object with more than 65,535 fields comes back', async () => {
  await using group = await ensemble({ peers: 1 })
  const map = (await memberOf(group)).app.map('a')
  const ids = Object.fromEntries(Array.from({ length: 66_000 }, (_, id) => [`k${id}`, 1]))
  await map.set('a', { ids, small: { a: 1 } })

  expect(isDeepStrictEqual(await map.get('a'), { ids, small: { a: 1 } })).toBe(true)
})

test('an instance whose getters show hidden state is refused, and one with computed getters is stored', async () => {
  await using group = await ensemble({ peers: 1 })
  const map = (await memberOf(group)).app.map('a')
  const secrets = new WeakMap<object, number>()
  class Price {
    readonly #cents = 1
    get cents(): number {
      return this.#cents
    }
  }
  class Discount extends Price {}
  class Pin {
    readonly owner = 'ada'
    get digits(): number | undefined {
      return secrets.get(this)
    }
  }
  class User {
    readonly first = 'Ada'
    get names(): string[] {
      return [this.first, 'Lovelace']
    }
    get nonce(): number {
      return Math.random()
    }
    get orders(): Promise<never> {
      return Promise.reject(new Error('not connected'))
    }
    get account(): never {
      throw new Error('not loaded')
    }
  }
  const pin = new Pin()
  secrets.set(pin, 1234)

  await expect(map.set('a', { total: new Discount() })).rejects.toThrow(
    /field total .*getter cents/,
  )
  await expect(map.set('a', [pin])).rejects.toMatchObject({ code: 'BAD_ARGUMENT' })
  await map.set('a', [new User(), Object.assign(new Price(), { toJSON: () => 1 })])
  expect(await map.get('a')).toEqual([{ first: 'Ada' }, 1])
})
