/** What a signal answers, signals that queue up, and restarts. */
import { ensemble } from '@conclave/testing'
import type { QueueJob } from 'conclave/recipes'
import { expect, test } from 'vitest'
import { memberOf } from '../members-of.ts'
import { codeOf, entriesOf, memberOn, range } from './helpers.ts'

const dayMs = 86_400_000

test('a signal is refused after the deadline of its wait, although no worker has seen that', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const queue = app.queue('q')
  queue.work((job) => job.waitFor('paid', { timeoutMs: 1_000 }))
  const result = queue.run(1, { id: 'x' })
  await group.advance(100)
  await queue.pause()
  await group.advance(2_000)
  expect(await queue.signal('x', 'paid')).toBe(false)
  await queue.resume()
  expect(await result).toEqual({ timedOut: true })
})

test('a later wait takes a name whose own wait has timed out', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const queue = app.queue('q')
  queue.work(async (job) => {
    const first = await job.waitFor('paid', { timeoutMs: 1_000 })
    const second = await job.waitFor('reminded', { signals: ['paid'], timeoutMs: dayMs })
    await job.sleep('replay', 100)
    return [first, second]
  })
  const result = queue.run(1, { id: 'x' })
  await group.advance(5_000)
  expect(await queue.signal('x', 'paid', 7)).toBe(true)
  expect(await result).toEqual([{ timedOut: true }, { timedOut: false, signal: 'paid', value: 7 }])
})

test('signals with ids queue up, count once, and outlast restarts', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app, errors } = await memberOf(group)
  const queue = app.queue<number[], number[], { add: number; close: undefined }>('q')
  queue.work(async (job) => {
    const seen = [...job.data]
    for (const turn of range(3)) {
      const got = await job.waitFor(`turn ${turn}`, { signals: ['add', 'close'], timeoutMs: dayMs })
      if (got.signal !== 'add') return seen
      seen.push(got.value)
    }
    throw job.restart(seen)
  })
  await queue.pause()
  await queue.add([], { id: 'x', keepMs: dayMs })
  const send = (all: number[]) =>
    Promise.all(all.map((at) => queue.signal('x', 'add', at, { id: `${at}` })))
  await send([...range(8), 0])
  await queue.resume()
  await group.advance(1_000)
  expect(await send([1, 7, 8])).toEqual([true, true, true])
  await queue.signal('x', 'close')
  await group.advance(1_000)
  expect([(await queue.get('x'))?.result, errors, await entriesOf(app)]).toEqual([range(9), [], []])
})

test.each(['signal', 'cancel'] as const)(
  'a %s that had rejected returns true after the job has ended',
  async (method) => {
    await using group = await ensemble({ peers: 3 })
    const queue = (await memberOn(group, 1)).app.queue('q')
    queue.work((job) => job.waitFor('go', { timeoutMs: dayMs }).catch(() => undefined))
    const answers = new Set<boolean>()
    for (const eighths of range(40)) {
      const { id } = await queue.add(1)
      await group.advance(100)
      const call = (limits?: { signal: AbortSignal }) =>
        method === 'cancel' ? queue.cancel(id, limits) : queue.signal(id, 'go', 1, limits)
      const timeout = new AbortController()
      const aborting = group.clock.sleep(eighths / 8).then(() => timeout.abort())
      const [isStored] = await Promise.all([
        call({ signal: timeout.signal }).catch(() => false),
        aborting,
      ])
      if (isStored) continue
      await group.advance(100)
      if ((await queue.get(id)) === undefined) answers.add(await call())
    }
    expect([...answers]).toEqual([true])
  },
)

test('onError is told of the signals that end with their job', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app, errors } = await memberOf(group)
  const queue = app.queue<string>('q')
  queue.work(async (job) => {
    await job.waitFor('go', { timeoutMs: dayMs })
    if (job.data === 'replaces') await queue.add('next', { id: job.id, replace: true })
    if (job.data === 'sleeps') await job.sleep('rest', dayMs)
  })
  await queue.pause()
  for (const id of ['ends', 'replaces', 'sleeps']) {
    await queue.add(id, { id })
    await Promise.all([queue.signal(id, 'go'), queue.signal(id, 'other', 1, { id: 'a' })])
  }
  await queue.resume()
  await group.advance(1_000)
  await queue.add('next', { id: 'sleeps', replace: true })
  const ids = errors.map((error) => /job (\w+) .* 1 of its signals/.exec(String(error))?.[1])
  expect(ids).toEqual(['ends', 'replaces', 'sleeps'])
})

test("a follower's signal gets its turn beside the steps of the leader's worker", async () => {
  await using group = await ensemble({ peers: 3 })
  const leader = group.peers.indexOf(group.leader!) + 1
  const near = (await memberOn(group, leader)).app.queue<number>('q')
  const far = (await memberOn(group, (leader % 3) + 1)).app.queue('q')
  await far.addAll(range(3).map((data) => ({ data, id: `j${data}` })))
  let count = 0
  near.work(async (job) => {
    if (job.data === 0) await job.waitFor('go', { timeoutMs: dayMs })
    else for (const at of range(500)) await job.step(`s${at}`, () => (count += 1))
  })
  await group.until(() => count > 10)
  expect(await far.signal('j0', 'go')).toBe(true)
  expect(count).toBeLessThan(200)
})

test('a restart keeps the signal that a late worker has not given to the loser of a race', async () => {
  await using group = await ensemble({ peers: 1 })
  const [queue, booked] = [(await memberOf(group)).app.queue('q'), [] as unknown[]]
  queue.work(async (job) => {
    const wait = job.waitFor('next', { signals: ['deposit'], timeoutMs: 9e6 })
    const got = await Promise.race([wait, job.sleep('interest', 60_000)])
    if (got?.timedOut === false) await job.step('book', () => booked.push(got.value))
    throw job.restart(0)
  })
  await queue.add(0, { id: 'x' })
  await group.advance(5_000)
  await queue.pause()
  await group.advance(70_000)
  await queue.signal('x', 'deposit', 20, { id: 'a' })
  await queue.resume()
  await group.advance(5_000)
  expect(booked).toEqual([20])
})

test.each([
  { signals: ['deposit'], id: 'a', isReplayed: false },
  { signals: ['deposit'], id: 'a', isReplayed: true },
  { signals: undefined, id: 'a', isReplayed: false },
  { signals: undefined, id: undefined, isReplayed: true },
])('a restart keeps the signal that the loser of a race has taken: %j', async (given) => {
  await using group = await ensemble({ peers: 1 })
  const { app, errors } = await memberOf(group)
  const [queue, booked] = [app.queue('q'), [] as unknown[]]
  queue.work(async (job) => {
    const wait = job.waitFor('deposit', { signals: given.signals, timeoutMs: dayMs })
    const got = await Promise.race([wait, job.sleep('interest', 60_000)])
    if (got?.timedOut === false) await job.step('book', () => booked.push(got.value))
    else if (given.isReplayed) await job.sleep('pay', 20_000)
    else await job.step('pay', () => group.clock.sleep(20_000))
    throw job.restart(0)
  })
  await queue.add(0, { id: 'x' })
  await group.advance(70_000)
  await queue.signal('x', 'deposit', 20, { id: given.id })
  await group.advance(100_000)
  expect([booked, errors]).toEqual([[20], []])
})

const wait = (job: QueueJob, name = 'a') => job.waitFor(name, { timeoutMs: dayMs })
const sleeps = (job: QueueJob) => job.sleep('1', 1_000).then(() => job.sleep('2', 5_000))

test.each<[string, (job: QueueJob) => Promise<unknown>]>([
  ['won a race', (job) => Promise.race([wait(job), job.sleep('long', dayMs)])],
  [
    'ended beside others',
    (job) => Promise.all([job.sleep('1', 1), wait(job), job.sleep('2', 5_000)]),
  ],
  [
    'ended last',
    (job) => Promise.all([job.sleep('1', 1).then(() => job.sleep('2', 1)), wait(job)]),
  ],
  ['been read', (job) => Promise.all([sleeps(job), wait(job)]).then(([, got]) => got.timedOut)],
  ['been awaited later', (job) => ((early) => sleeps(job).then(() => early))(wait(job))],
])('a restart drops the signal of a wait that has %s', async (_, waitIn) => {
  await using group = await ensemble({ peers: 1 })
  const { app, errors } = await memberOf(group)
  const queue = app.queue<number>('q')
  queue.work(async (job) => {
    await waitIn(job)
    throw job.restart(job.data + 1)
  })
  await queue.add(0, { id: 'x' })
  await group.advance(3_000)
  await queue.signal('x', 'a', 1, { id: 'a' })
  await group.advance(30_000)
  expect([(await queue.get('x'))?.data, errors]).toEqual([1, []])
})

test('onError is told of a signal with an id that ends with the loser of a race', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app, errors } = await memberOf(group)
  const queue = app.queue('q')
  queue.work((job) =>
    Promise.race([wait(job), job.sleep('1', 1)]).then(() => job.sleep('2', 5_000)),
  )
  await queue.add(0, { id: 'x' })
  await group.advance(3_000)
  await queue.signal('x', 'a', 1, { id: 'a' })
  await group.advance(3_000)
  expect(errors.map(String)).toEqual([expect.stringContaining('1 of its signals')])
})

test('onError is told of a restart without a signal that only a losing branch has read', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app, errors } = await memberOf(group)
  const queue = app.queue('q')
  queue.work(async (job) => {
    await Promise.race([wait(job).then(({ value }) => value), job.sleep('1', 1_000)])
    await job.sleep('2', 5_000)
    throw job.restart(0)
  })
  await queue.add(0, { id: 'x' })
  await group.advance(3_000)
  await queue.signal('x', 'a', 1, { id: 'a' })
  await group.advance(30_000)
  expect(errors.map(String)).toEqual([expect.stringContaining('without the signal of waitFor "a"')])
})

test('a second signal without an id is refused while the job waits for one', async () => {
  await using group = await ensemble({ peers: 1 })
  const queue = (await memberOf(group)).app.queue('q')
  queue.work(async (job) => {
    for (const turn of 'ab') await job.waitFor(turn, { signals: ['deposit'], timeoutMs: 9e6 })
  })
  await queue.add(0, { id: 'x' })
  await queue.signal('x', 'deposit', 20)
  await group.advance(1_000)
  await expect(queue.signal('x', 'deposit', 20)).rejects.toThrow('needs the option id')
})

test.each(['signals', 'restart'])(
  'of two equal signals without an id, none is lost in silence if the job takes several by %s',
  async (how) => {
    await using group = await ensemble({ peers: 1 })
    const { app, errors } = await memberOf(group)
    const queue = app.queue('q')
    queue.work(async (job) => {
      if (how === 'restart') await wait(job)
      else await job.waitFor('next', { signals: ['a'], timeoutMs: dayMs })
      throw job.restart(0)
    })
    const sendTwo = async (): Promise<unknown[]> => {
      const send = () => queue.signal('x', 'a', 20).catch(codeOf)
      const answers = [await send(), await send()]
      await queue.resume()
      await group.advance(1_000)
      await queue.pause()
      return answers
    }
    await queue.pause()
    await queue.add(0, { id: 'x' })

    expect(await sendTwo()).toEqual([true, true])
    expect(await sendTwo()).toEqual([true, 'BAD_ARGUMENT'])
    expect(errors.map(String)).toEqual([expect.stringContaining('counted once')])
  },
)
