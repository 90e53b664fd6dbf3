/** Limits and order hold, and nothing is stuck in silence. */
import type { Session } from 'conclave'
import type { QueueJob } from 'conclave/recipes'
import { ensemble } from '@conclave/testing'
import { describe, expect, test } from 'vitest'
import { QueueState } from '../../src/queue/queue-state.ts'
import { StartPacer } from '../../src/queue/working/start-pacer.ts'
import { sessionsOf } from '../../src/support/calls/sessions.ts'
import { LastSample } from '../../src/table/last-sample.ts'
import { hang, memberOf } from '../members-of.ts'
import { seededEntropy } from '../seeded-entropy.ts'
import { layout, memberOn, numbered, range } from './helpers.ts'

describe('a rate', () => {
  test.each([800, 950, 1_010, 1_030])(
    'holds although a commit stalls after %i ms',
    async (stallsAtMs) => {
      await using group = await ensemble({ peers: 3, seed: 12 })
      const followers = group.peers.filter(({ id }) => id !== group.leader!.id)
      const { app } = await memberOn(group, group.leader!.id)
      const queue = app.queue('q', { rate: { limit: 10, windowMs: 1_000 } })
      await queue.addAll(numbered(40))
      const starts: number[] = []
      queue.work(() => void starts.push(group.clock.now()))
      await group.until(() => starts.length > 0)
      await group.advance(stallsAtMs)
      for (const { id } of followers) group.pause(id)
      await group.advance(900)
      for (const { id } of followers) group.resume(id)
      // Without the refund, the returned claims would cost one more window.
      await group.advance(2_500)
      expect(starts).toHaveLength(40)
      expect(
        Math.min(...starts.slice(10).map((ms, at) => ms - starts[at]!)),
      ).toBeGreaterThanOrEqual(1_000)
    },
  )

  test('counts the starts from now that a clock has left in the future', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    const queue = app.queue('q', { rate: { limit: 5, windowMs: 10_000 } })
    await queue.addAll(numbered(5))
    const starts = [[group.clock.now() + 3_600_000, 5]]
    await (
      await app.session()
    ).set(layout.usage, JSON.stringify({ format: 1, running: {}, starts, claimed: 0 }))
    let count = 0
    queue.work(() => void (count += 1))
    await group.advance(9_000)
    expect(count).toBe(0)
    await group.advance(2_000)
    expect(count).toBe(5)
  })
})

test.each([
  [1, 1],
  [Infinity, 10],
])(
  'a late producer leaves maxRunning %d of a worker, and is told',
  async (maxRunning, expected) => {
    await using group = await ensemble({ peers: 1 })
    const old = await memberOf(group)
    const queue = (await memberOf(group)).app.queue('q', { maxRunning })
    queue.work(hang)
    await group.advance(100)
    await old.app.queue('q', { maxRunning: 5 }).addAll(numbered(20))
    await group.advance(1_000)
    expect(await queue.counts()).toMatchObject({ running: expected })
    expect(old.errors).toMatchObject([{ code: 'BAD_OPTION' }])
  },
)

test('a worker replaces the limit that its own app, as a producer, could not', async () => {
  await using group = await ensemble({ peers: 1 })
  await (await memberOf(group)).app.queue('q', { maxRunning: 5 }).add(0)
  const queue = (await memberOf(group)).app.queue('q', { maxRunning: 2 })
  await queue.addAll(numbered(9))
  queue.work(hang)
  await group.advance(1_000)
  expect(await queue.counts()).toMatchObject({ running: 2 })
})

describe('a worker that prefetches', () => {
  test.each([1, 2, 3, 5, 8])('keeps the order of priorities if job %i is slow', async (slow) => {
    await using group = await ensemble({ peers: 3 })
    const queue = (await memberOf(group)).app.queue<number>('q')
    await queue.addAll(range(16).map((at) => ({ data: 15 - at, priority: 15 - at })))
    const starts: number[] = []
    const work = ({ data }: QueueJob<number>): unknown => {
      starts.push(data)
      // It ends while the return of the prefetched jobs is in flight.
      return data === slow ? group.clock.sleep(102) : undefined
    }
    queue.work(work, { concurrency: 1 })
    await group.advance(1_000)
    expect(starts).toEqual(range(16))
  })

  test('lets no slot wait for a commit between jobs of 20 ms, and prefetches no longer ones', async () => {
    await using group = await ensemble({ peers: 3 })
    const { app } = await memberOf(group)
    const queue = app.queue<number>('q')
    await queue.addAll(range(140).map((at) => ({ data: at < 100 ? 20 : 1_000 })))
    const starts: number[] = []
    queue.work(({ data }) => (starts.push(group.clock.now()), group.clock.sleep(data)), {
      concurrency: 4,
    })
    await group.advance(3_000)
    expect(starts[99]! - starts[19]!).toBeCloseTo(400)
    expect(await queue.counts()).toMatchObject({ running: 4 })
  })
})

test('jobs that have blocked the event loop pause the next start for a twentieth of that time', async () => {
  await using group = await ensemble({ peers: 1 })
  const pacer = new StartPacer(group.clock)
  pacer.onStarted(40)
  expect(pacer.pause).toBeUndefined()
  pacer.onStarted(1_160)
  await group.advance(59)
  expect(pacer.pause).toBeDefined()
  await group.advance(2)
  expect(pacer.pause).toBeUndefined()
})

describe('a worker is stuck', () => {
  test.each([
    ['its slots', {}],
    ['maxRunning', { maxRunning: 1 }],
  ])('if jobs that await their own queue hold %s for a minute', async (_, limits) => {
    await using group = await ensemble({ peers: 1 })
    const { app, errors } = await memberOf(group)
    const queue = app.queue<string>('q', limits)
    await queue.addAll(range(10).map((at) => ({ id: `order-${at}`, data: 'order' })))
    queue.work(({ data, signal }) =>
      data === 'order' ? queue.run('invoice', { signal }) : undefined,
    )
    await group.advance(59_000)
    expect(errors).toEqual([])
    await group.advance(240_000)
    expect(errors.map(String)).toEqual([expect.stringMatching(/queue q is stuck.* job order-0/)])
    expect(app.health().works).toMatchObject([{ problem: 'stuck' }])

    for (const at of range(10)) await queue.remove(`order-${at}`)
    await group.advance(1_000)
    expect(app.health().works[0]).not.toHaveProperty('problem')
  })

  test('neither while its jobs report progress, nor while no job waits', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app, errors } = await memberOf(group)
    await app.queue('alone').add(1)
    app.queue('alone').work(hang, { concurrency: 1 })
    await app.queue('busy').addAll(numbered(2))
    const work = async ({ progress }: QueueJob): Promise<void> => {
      for (const step of range(5)) await group.clock.sleep(30_000).then(() => progress(step))
    }
    app.queue('busy').work(work, { concurrency: 1 })
    await group.advance(310_000)
    expect(errors).toEqual([])
  })
})

test('a new session replaces the cached settings and usage, even with older ones, as after a restore', async () => {
  await using later = await ensemble({ peers: 1 })
  await using restored = await ensemble({ peers: 1 })
  const sessions: Session[] = []
  for (const [group, count] of [
    [later, 20],
    [restored, 1],
  ] as const) {
    const queue = (await memberOf(group)).app.queue('q', { maxRunning: count })
    queue.work(() => undefined)
    for (const data of range(count)) await queue.run(data)
    await queue.pause()
    sessions.push(await group.peer(1).session())
  }
  const [before, after] = sessions as [Session, Session]
  const { clock } = later
  const host = {
    sessions: sessionsOf(before, clock, seededEntropy(1)),
    lastSample: new LastSample(clock),
    onError: String,
  }
  const state = new QueueState(host, 'q', layout.root)
  for (const session of sessions) await state.load(session, 'operator')
  expect(state.settings.value.maxRunning).toBe(1)
  expect(state.usage.version).toBe((await after.exists(layout.usage))?.version)
})
