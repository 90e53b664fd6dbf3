/** Steps and signals under crashes, deploys, lost sessions and full queues. The queue's simulation mixes these at random. */
import { Buffer } from 'node:buffer'
import type { QueueJob } from 'conclave/recipes'
import { ensemble } from '@conclave/testing'
import { expect, test, vi } from 'vitest'
import { hang, memberOf, serve } from '../members-of.ts'
import { entriesOf, layout, memberOn, none, numbered, range } from './helpers.ts'

const dayMs = 86_400_000

test('after a crash, new code runs its new step and the unsaved one, and ignores one that it lacks', async () => {
  await using group = await ensemble({ peers: 3 })
  const runs: string[] = []
  const steps = (names: string[], hanging?: string) => async (job: QueueJob) => {
    for (const name of names)
      await job.step(name, () => (runs.push(name), name === hanging ? hang() : undefined))
  }
  const queue = (await memberOn(group, 1)).app.queue('q')
  ;(await memberOn(group, 3)).app.queue('q').work(steps(['old', 'charge', 'ship'], 'ship'))
  await queue.add(1)
  await group.advance(1_000)
  group.crash(3)
  queue.work(steps(['audit', 'charge', 'ship']))
  await group.advance(40_000)
  expect(runs).toEqual(['old', 'charge', 'ship', 'audit', 'ship'])
  expect(await queue.counts()).toMatchObject({ ...none, bytes: 0 })
})

test.each([
  { stepMs: 15_000, runs: ['first', 'second got first'] },
  { stepMs: 45_000, runs: ['first', 'second', 'second got second'] },
])(
  'a step that outlasts its session is saved until the next claim: %o',
  async ({ stepMs, runs }) => {
    await using group = await ensemble({ peers: 1 })
    const seen: string[] = []
    const work = (name: string, ms: number) => async (job: QueueJob) => {
      const by = await job.step(
        'a',
        () => (seen.push(name), group.clock.sleep(ms).then(() => name)),
      )
      await job.sleep('b', 30_000)
      seen.push(`${name} got ${by}`)
    }
    const { app } = await memberOf(group)
    const worker = app.queue('q').work(work('first', stepMs))
    await app.queue('q').add(1)
    await group.advance(100)
    await group.expireSession(await app.session())
    ;(await memberOf(group)).app.queue('q').work(work('second', 1))
    await group.advance(stepMs + 1_000)
    await worker.stop()
    await group.advance(60_000)
    expect(seen).toEqual(runs)
  },
)

test('crashes fail a job only if no step is saved between them', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const queue = app.queue('q')
  const script = ['lose', 'pass', 'lose', 'pass', 'lose', 'lose']
  const runs: string[] = []
  queue.work(async (job) => {
    for (const name of ['a', 'b', 'c'])
      await job.step<unknown>(name, () => script[runs.push(name) - 1] === 'pass' || serve(job))
  })
  await queue.add(1, { id: 'x', retry: { attempts: 1, crashes: 2 } })
  for (let count = 0; count < 4; count += 1) {
    await group.advance(2_000)
    await group.expireSession(await app.session())
  }
  await group.advance(1_000)
  expect(runs).toEqual(['a', 'a', 'b', 'b', 'c', 'c'])
  expect(await queue.get('x')).toMatchObject({ state: 'failed', step: { name: 'c' } })
})

test('a deploy hands a job over between two steps, even one that runs at most once', async () => {
  await using group = await ensemble({ peers: 1 })
  const [old, next] = [await memberOf(group), await memberOf(group)]
  const runs: string[] = []
  const work = (by: string) => async (job: QueueJob) => {
    for (const at of range(3))
      await job
        .step(`s${at}`, () => (runs.push(by), group.clock.sleep(3_000)))
        .catch(() => runs.push('catch'))
  }
  old.app.queue('q').work(work('old'))
  await old.app.queue('q').add(1, { retry: { attempts: 1 } })
  await group.advance(1_000)
  next.app.queue('q').work(work('next'))
  await old.app.close({ graceMs: 5_000 })
  await group.advance(7_000)
  expect([runs, old.errors, next.errors]).toEqual([['old', 'next', 'next'], [], []])
  expect(await next.app.queue('q').counts()).toMatchObject(none)
})

test('a step that has returned early because of shutdownSignal is not saved', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const queue = (await memberOf(group)).app.queue('q')
  app.queue('q').work((job) => job.step('a', () => serve({ signal: app.shutdownSignal })))
  const result = queue.run(1)
  await group.advance(1_000)
  await app.close({ graceMs: 5_000 })
  queue.work((job) => job.step('a', () => 'whole'))
  expect(await result).toBe('whole')
})

test('a signal whose reply is lost can be sent again', async () => {
  await using group = await ensemble({ peers: 3 })
  const queue = (await memberOn(group, 1)).app.queue('q')
  await queue.add(1, { id: 'a' })
  const outcomes = new Set<unknown>()
  for (const timeoutMs of range(12)) {
    const sending = queue.signal('a', 'paid', 'card', { timeoutMs })
    outcomes.add(await sending.catch((error: unknown) => (error as { outcome: string }).outcome))
  }
  expect([...outcomes]).toEqual(expect.arrayContaining(['unknown', true]))
  expect(await entriesOf((await memberOn(group, 1)).app)).toHaveLength(1)
})

test('signal() refuses a bad argument, and what exceeds the limits of a job', async () => {
  await using group = await ensemble({ peers: 1 })
  const queue = (await memberOf(group)).app.queue('q')
  await queue.addAll(['many', 'large'].map((id) => ({ id, data: 1 })))
  const large = 'x'.repeat(400_000)
  await Promise.all(range(250).map((at) => queue.signal('many', `s${at}`)))
  await Promise.all(range(2).map((at) => queue.signal('large', `s${at}`, large)))

  await expect(queue.signal('many', 'more')).rejects.toThrow('the job has 250 signals')
  await expect(queue.signal('large', 'more', large)).rejects.toThrow('the limit is 1048576')
  await expect(queue.signal('many', '')).rejects.toThrow(
    'the name for signal() of queue q is empty',
  )
  await expect(queue.signal('large', 'a', () => 1)).rejects.toThrow('the value for signal()')
  expect(await queue.signal('many', 's0')).toBe(true)
})

test('a queue that is full of steps saves results and takes awaited signals, and its other jobs wait', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app, errors } = await memberOf(group)
  const queue = app.queue<number>('q', { maxBytes: 10_000 })
  const begun: number[] = []
  await queue.addAll(range(3).map((data) => ({ data, id: `j${data}` })))
  queue.work(
    async (job) => {
      await job.step('a', () => (begun.push(job.data), 'x'.repeat(6_000)))
      await job.waitFor('go', { timeoutMs: dayMs })
    },
    { concurrency: 1 },
  )
  await group.advance(100_000)
  expect(begun).toEqual([0, 1])
  expect(errors.map(String)).toEqual([expect.stringContaining('wait before their next step')])
  await expect(queue.signal('j2', 'go')).rejects.toMatchObject({ code: 'LIMIT_EXCEEDED' })
  expect(await queue.signal('j0', 'go')).toBe(true)
  await group.advance(31_000)
  expect(begun).toEqual([0, 1, 2])
})

test('a stored log is read, and a sleep that was over stays over if the clock is set back', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const [queue, session] = [app.queue('q'), await app.session()]
  const { id } = await queue.add(1)
  const farOff = 'cb4280000000000000'
  const entries = [
    ['step "a"', '07'],
    ['sleep "b"', farOff],
    ['signal "c"', 'a178'],
    ['waitFor "d"', farOff],
  ] as const
  for (const [at, [key, value]] of entries.entries()) {
    const data = Buffer.concat([Buffer.from(`${key}\n`), Buffer.from(value, 'hex')])
    await session.create(`${layout.data(id.slice(0, -2))}-0.${at}`, data)
  }
  const log = `{"name":"${id}","count":4,"bytes":64,"signals":["h5kj2gINF"],"timeouts":["P6WDTckg0"]}`
  const batch = `{"format":1,"priority":0,"bytes":1,"jobs":[{"at":0,"size":1,"log":${log}}]}`
  await session.set(layout.batch(id.slice(0, -2)), batch)
  const seen: unknown[] = []
  queue.work(async ({ step, sleep, waitFor }) => {
    await sleep('b', dayMs)
    seen.push(await step('a', () => 0))
    for (const name of ['c', 'd']) seen.push(await waitFor(name, { timeoutMs: dayMs }))
  })
  await group.advance(100)
  expect(seen).toEqual([7, { timedOut: false, value: 'x' }, { timedOut: true }])
})

test.each([
  { what: 'sleeping jobs', jobCount: 32, sleepCount: 1, scaled: 'jobCount' },
  { what: 'sleeps of a job', jobCount: 1, sleepCount: 8, scaled: 'sleepCount' },
] as const)('ten times the $what take at most twelve times the requests', async (small) => {
  const costOf = async (size: { jobCount: number; sleepCount: number }): Promise<number> => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    const [queue, session] = [app.queue('q'), await app.session()]
    await queue.addAll(numbered(size.jobCount))
    const [reads, commits] = [vi.spyOn(session, 'findAll'), vi.spyOn(session, 'txn')]
    let doneCount = 0
    queue.work(async (job) => {
      for (const at of range(size.sleepCount)) await job.sleep(`s${at}`, 20)
      doneCount += 1
    })
    await group.until(() => doneCount === size.jobCount)
    return reads.mock.calls.flatMap(([paths]) => paths).length + commits.mock.calls.length
  }
  const cost = await costOf(small)
  expect(cost).toBeGreaterThan(10)
  expect(await costOf({ ...small, [small.scaled]: 10 * small[small.scaled] })).toBeLessThan(
    12 * cost,
  )
})

test('a crash between the writes of parallel steps repeats none that has one attempt', async () => {
  await using group = await ensemble({ peers: 3, seed: 1 })
  const [first, second] = [await memberOn(group, 1), await memberOn(group, 2)]
  const seen: string[] = []
  let [gate, hasCrashed] = [undefined as Promise<void> | undefined, false]
  const fn = (job: QueueJob) =>
    Promise.allSettled(
      ['a', 'b', 'c', 'd'].map(async (name) => {
        const act = async () => {
          seen.push(name)
          await (gate ??= group.clock.sleep(100))
          return 'x'.repeat(200_000)
        }
        await job.step(name, act, { retry: { attempts: 1 } })
        if (!hasCrashed) group.crash(1)
        hasCrashed = true
      }),
    )
  first.app.queue('q').work(fn)
  await second.app.queue('q').add(1)
  await group.advance(5_000)
  second.app.queue('q').work(fn)
  await group.advance(100_000)
  expect([seen, await second.app.queue('q').counts()]).toMatchObject([['a', 'b', 'c', 'd'], none])
})
