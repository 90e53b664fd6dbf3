import { inspect } from 'node:util'
import type { QueueJob } from 'conclave/recipes'
import { ensemble } from '@conclave/testing'
import { describe, expect, test } from 'vitest'
import { memberOf, serve } from '../members-of.ts'
import { none, range } from './helpers.ts'

describe('a queue', () => {
  test('spreads its jobs over the workers, runs each once, and leaves nothing behind', async () => {
    await using group = await ensemble({ peers: 1 })
    const runs: number[][] = [[], []]
    const peaks = [0, 0]
    for (const [at, seen] of runs.entries()) {
      let count = 0
      const work = async ({ data }: QueueJob<number>): Promise<void> => {
        seen.push(data)
        peaks[at] = Math.max(peaks[at]!, (count += 1))
        await group.clock.sleep(50)
        count -= 1
      }
      ;(await memberOf(group)).app.queue<number>('q').work(work, { concurrency: 3 })
    }
    const { app, errors } = await memberOf(group)
    const queue = app.queue<number>('q')
    await queue.addAll(range(200).map((data) => ({ data, id: data % 2 ? `${data}` : undefined })))
    await group.advance(5_000)

    expect(runs.flat().sort((a, b) => a - b)).toEqual(range(200))
    expect(peaks).toEqual([3, 3])
    expect(await queue.counts()).toMatchObject({ ...none, workers: 2, bytes: 0 })
    const session = await app.session()
    await group.advance(60_000)
    for (const folder of ['jobs', 'data', 'ids'])
      expect(await session.countDescendants(`/shop/queues/q/${folder}`)).toBe(0)
    expect(errors).toEqual([])
  })

  test('takes what a map takes, up to 512 KiB', async () => {
    await using group = await ensemble({ peers: 1 })
    const queue = (await memberOf(group)).app.queue('q')
    const large = range(4).map((at) => String(at).repeat(524_000))
    const values = [
      undefined,
      null,
      { at: new Date(5), n: 2n, b: Buffer.of(1) },
      '\ud800',
      ...large,
    ]
    await queue.addAll(values.map((data) => ({ data })))
    const seen: unknown[] = []
    queue.work(({ data }) => void seen.push(data), { concurrency: 1 })
    await group.advance(1_000)
    expect(seen).toEqual(values)
  })

  test('starts the lowest priority first, then the oldest, and a delayed job when it is due', async () => {
    await using group = await ensemble({ peers: 1 })
    const queue = (await memberOf(group)).app.queue<string>('q')
    const addedMs = group.clock.now()
    await queue.add('late', { delayMs: 600_000, priority: -9 })
    await queue.addAll([{ data: 'c', priority: 1 }, { data: 'b1' }, { data: 'a', priority: -1 }])
    await queue.add('b2')
    await group.advance(2_000)
    const counts = await queue.counts()
    expect(counts).toMatchObject({ ...none, waiting: 4, delayed: 1, workers: 0 })
    expect(counts.oldestWaitingMs).toBeGreaterThanOrEqual(2_000)

    const started = new Map<string, number>()
    queue.work(({ data }) => void started.set(data, group.clock.now()), { concurrency: 1 })
    await group.advance(601_000)
    expect([...started.keys()]).toEqual(['a', 'b1', 'b2', 'c', 'late'])
    expect(started.get('late')! - addedMs).toBeGreaterThanOrEqual(600_000)
    expect(started.get('late')! - addedMs).toBeLessThan(600_200)
  })

  test('retries with a backoff that doubles, keeps the failed job, and runs it again on request', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app, errors } = await memberOf(group)
    const queue = app.queue<string>('q')
    const times: number[] = []
    const work = ({ attempt }: QueueJob): void => {
      if (times.push(group.clock.now()) <= 3) throw new TypeError(`attempt ${attempt}`)
    }
    queue.work(work, { retry: { attempts: 3 } })
    const { id } = await queue.add('x')
    await group.advance(10_000)
    expect(
      [times[1]! - times[0]!, times[2]! - times[1]!].map((ms) => Math.floor(ms / 1_000)),
    ).toEqual([1, 2])
    const error = { name: 'TypeError', message: 'attempt 3' }
    expect(await queue.get(id)).toMatchObject({ state: 'failed', attempts: 3, data: 'x', error })
    expect(errors).toHaveLength(3)
    expect(app.health().works).toMatchObject([
      { problem: 'failing', error: { code: 'JOB_FAILED' } },
    ])

    await queue.pause()
    expect(await queue.retry(id)).toBe(true)
    expect(await queue.retry(id)).toBe(false)
    expect(await queue.get(id)).toMatchObject({ id, state: 'waiting', attempts: 0, data: 'x' })
    await queue.resume()
    await group.advance(100)
    expect(times).toHaveLength(4)
    expect(await queue.get(id)).toBeUndefined()
  })

  test('fails a job at once for fatal, and postpones it without a report for later', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app, errors } = await memberOf(group)
    const queue = app.queue<number>('q')
    const seen: number[][] = []
    queue.work(async ({ data, attempt, update, progress, later, fatal }) => {
      seen.push([data, attempt])
      if (data === 2) throw fatal(new RangeError('no'))
      progress({ step: data })
      await update(data + 1)
      throw later(5_000)
    })
    const { id } = await queue.add(0, { retry: { attempts: 1 } })
    await group.advance(6_000)
    expect(await queue.get(id)).toMatchObject({ state: 'delayed', data: 2, progress: { step: 1 } })
    await group.advance(6_000)
    expect(seen).toEqual([
      [0, 1],
      [1, 1],
      [2, 1],
    ])
    expect(await queue.get(id)).toMatchObject({ state: 'failed', error: { name: 'RangeError' } })
    expect(errors).toEqual([new RangeError('no')])
    await queue.remove(id)
    expect(await (await app.session()).countDescendants('/shop/queues/q/data')).toBe(1)
  })

  test('shows the progress of a running job, and aborts one that is removed', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app, errors } = await memberOf(group)
    const signals: AbortSignal[] = []
    app.queue('q').work((job) => {
      signals.push(job.signal)
      for (const step of range(100)) job.progress(step)
      return serve(job)
    })
    const queue = (await memberOf(group)).app.queue('q')
    const { id } = await queue.add(1)
    await group.advance(100)
    expect((await queue.list()).jobs).toMatchObject([{ id, state: 'running', progress: 99 }])
    expect(await queue.remove(id)).toBe(true)
    expect(await queue.remove(id)).toBe(false)
    await group.advance(60_000)
    expect(signals.map(({ aborted }) => aborted)).toEqual([true])
    expect(await queue.counts()).toMatchObject({ ...none, bytes: 0 })
    expect(errors).toEqual([])
  })

  test('is listed in pages, and cleared by state', async () => {
    await using group = await ensemble({ peers: 1 })
    const queue = (await memberOf(group)).app.queue('q')
    expect(await queue.list()).toEqual({ jobs: [], next: undefined })
    expect(await queue.counts()).toMatchObject(none)
    const jobs = range(300).map((data) => ({ data, delayMs: data % 3 === 0 ? 9_000 : 0 }))
    const ids = (await queue.addAll(jobs)).map(({ id }) => id)
    const listed: string[] = []
    let after: string | undefined
    do {
      const page = await queue.list({ state: 'waiting', limit: 50, after })
      listed.push(...page.jobs.map(({ id }) => id))
      after = page.next
    } while (after !== undefined)
    expect(listed).toEqual(ids.filter((_, at) => at % 3 !== 0))
    expect(await queue.clear({ state: 'waiting' })).toBe(200)
    expect(await queue.retry(ids[0]!)).toBe(true)
    expect(await queue.counts()).toMatchObject({ ...none, delayed: 99, waiting: 1 })
  })
})

describe('an id', () => {
  test('adds nothing while its job is waiting or kept, in any process', async () => {
    await using group = await ensemble({ peers: 1 })
    const [a, b] = [(await memberOf(group)).app.queue('q'), (await memberOf(group)).app.queue('q')]
    const options = { id: 'order/7', keepMs: 5_000 }
    const added = await Promise.all([a, a, b, b].map((queue, data) => queue.add(data, options)))
    expect(added.filter(({ isNew }) => isNew)).toHaveLength(1)
    let count = 0
    a.work(() => (count += 1))
    await group.advance(1_000)
    expect(await b.add(9, options)).toEqual({ id: 'order/7', isNew: false })
    expect(await b.get('order/7')).toMatchObject({ state: 'done', result: 1 })
    await group.advance(5_000)
    expect(await a.counts()).toMatchObject({ ...none, bytes: 0 })
    expect(await b.add(9, options)).toEqual({ id: 'order/7', isNew: true })
  })

  test('is free after a failure, and the failed job stays', async () => {
    await using group = await ensemble({ peers: 1 })
    const queue = (await memberOf(group)).app.queue('q')
    const worker = queue.work(({ fatal }) => Promise.reject(fatal('no')))
    await queue.add('first', { id: 'a' })
    await group.advance(100)
    await worker.stop()
    expect(await queue.add('second', { id: 'a' })).toMatchObject({ isNew: true })
    const [failed] = (await queue.list({ state: 'failed' })).jobs
    expect(await queue.get(failed!.id)).toMatchObject({ data: 'first' })
    expect(await queue.get('a')).toMatchObject({ data: 'second', state: 'waiting' })
  })

  test('with replace debounces a waiting job, and follows a running one', async () => {
    await using group = await ensemble({ peers: 1 })
    const queue = (await memberOf(group)).app.queue<number>('q')
    const events: string[] = []
    queue.work(async ({ data }) => {
      events.push(`start ${data}`)
      await group.clock.sleep(5_000)
      events.push(`end ${data}`)
    })
    for (const data of [1, 2, 3]) {
      await queue.add(data, { id: 'a', replace: true, delayMs: 1_000 })
      await group.advance(600)
    }
    await group.advance(1_000)
    await Promise.all([4, 5].map((data) => queue.add(data, { id: 'a', replace: true })))
    await group.advance(15_000)
    expect(events).toEqual(['start 3', 'end 3', 'start 5', 'end 5'])
    expect(await queue.counts()).toMatchObject({ ...none, bytes: 0 })
  })

  test('of a job that stands for the options of a call does not name the next job', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app, errors } = await memberOf(group)
    const queue = app.queue<number>('q')
    queue.work(async (job) => {
      await app.map('seen').set(`${job.data}`, true, job)
      if (job.data < 2) await queue.add(job.data + 1, job)
    })
    await queue.add(0, { id: 'a' })
    await group.advance(1_000)
    expect((await app.map('seen').keys()).sort()).toEqual(['0', '1', '2'])
    expect(errors).toEqual([])
  })

  test("takes no key from a schedule's run, and gives a schedule no data from a job", async () => {
    await using group = await ensemble({ peers: 1 })
    const { app, errors } = await memberOf(group)
    const queue = app.queue<string>('q')
    const tenants = app.schedules('tenants', async (run) => {
      await queue.add('plain', run)
      await queue.add('ordered', { signal: run.signal, key: run.key })
      await queue.add('other', { ...run, key: 'other' })
      await queue.add('unclear', { ...run, priority: 1 })
    })
    await tenants.set('ada', new Date(group.clock.now() + 500))
    await group.advance(1_000)
    const { jobs } = await queue.list()
    expect(jobs.map(({ key }) => key)).toEqual([undefined, 'ada', 'other'])
    expect(errors.map(String)).toEqual([
      expect.stringMatching(/option key is .* copied from the run.* run.signal/),
    ])

    const refusals: unknown[] = []
    const note = (error: unknown): void => void refusals.push(error)
    queue.work(async (job) => {
      await tenants.set(job.data, '@yearly', job)
      const { data, ...rest } = job
      expect(inspect(rest)).not.toContain(data)
      await tenants.set('copy', '@yearly', { ...job }).catch(note)
      await queue.add('copy', { ...job, id: job.id }).catch(note)
    })
    await group.advance(1_000)
    expect(await tenants.get('plain')).toMatchObject({ data: undefined })
    expect(refusals).toMatchObject(range(6).map(() => ({ code: 'BAD_OPTION' })))
  })
})

describe('the jobs of a key', () => {
  test('run one at a time and in order, whatever their priorities, retries and workers', async () => {
    await using group = await ensemble({ peers: 1 })
    const ended = new Map<number, number[]>(range(5).map((key) => [key, []]))
    const tokens = new Map<number, bigint>()
    const running = new Set<number>()
    const faults: string[] = []
    const work = async ({ data, attempt, token, fatal }: QueueJob<number>): Promise<void> => {
      const key = data % 5
      if (running.has(key) || token <= (tokens.get(key) ?? 0n)) faults.push(`job ${data}`)
      running.add(key)
      tokens.set(key, token)
      await group.clock.sleep(data % 7)
      running.delete(key)
      if (data % 11 === 0 && attempt === 1) throw new Error('again')
      ended.get(key)!.push(data)
      if (data % 13 === 0) throw fatal('for good')
    }
    const queues = await Promise.all(
      range(3).map(async () => (await memberOf(group)).app.queue<number>('q')),
    )
    for (const queue of queues) queue.work(work, { retry: { attempts: 2, backoffMs: 50 } })
    for (const part of range(6)) {
      const jobs = range(50).map((at) => 50 * part + at)
      await queues[part % 3]!.addAll(
        jobs.map((data) => ({ data, key: `${data % 5}`, priority: data % 3 })),
      )
    }
    await group.advance(20_000)
    expect(faults).toEqual([])
    for (const [key, order] of ended) expect(order).toEqual(range(60).map((at) => 5 * at + key))
  })
})

describe('the limits of a queue', () => {
  test('allow no more than maxRunning jobs in all processes', async () => {
    await using group = await ensemble({ peers: 1 })
    let [count, peak, doneCount] = [0, 0, 0]
    const work = async (): Promise<void> => {
      peak = Math.max(peak, (count += 1))
      await group.clock.sleep(30)
      count -= 1
      doneCount += 1
    }
    for (let at = 0; at < 3; at += 1)
      (await memberOf(group)).app.queue('q', { maxRunning: 4 }).work(work)
    await (await memberOf(group)).app.queue('q').addAll(range(100).map((data) => ({ data })))
    await group.advance(5_000)
    expect([peak, doneCount]).toEqual([4, 100])
  })

  test('allow no more starts than the rate in any window', async () => {
    await using group = await ensemble({ peers: 1 })
    const starts: number[] = []
    const rate = { limit: 5, windowMs: 1_000 }
    for (let at = 0; at < 2; at += 1)
      (await memberOf(group)).app.queue('q', { rate }).work(() => starts.push(group.clock.now()))
    await (await memberOf(group)).app.queue('q').addAll(range(40).map((data) => ({ data })))
    await group.advance(7_500)
    expect(starts).toHaveLength(40)
    for (const [at, ms] of starts.slice(5).entries())
      expect(ms - starts[at]!).toBeGreaterThanOrEqual(1_000)
  })
})

describe('run()', () => {
  test('returns the result, also of a job that was there, and rejects when the job fails', async () => {
    await using group = await ensemble({ peers: 1 })
    const queue = (await memberOf(group)).app.queue<number>('q')
    await queue.add(2, { id: 'early' })
    const early = queue.run(99, { id: 'early' })
    await group.advance(100)
    ;(await memberOf(group)).app.queue<number>('q').work(({ data, fatal }) => {
      if (data < 0) throw fatal(new RangeError('negative'))
      return data === 0 ? () => 'no data' : { square: BigInt(data * data) }
    })
    const outcomes = Promise.allSettled([early, queue.run(3), queue.run(-1), queue.run(0)])
    await group.advance(1_000)
    expect(await outcomes).toMatchObject([
      { value: { square: 4n } },
      { value: { square: 9n } },
      { reason: { code: 'JOB_FAILED', cause: { name: 'RangeError', message: 'negative' } } },
      { reason: { code: 'RESULT_LOST' } },
    ])
    await group.advance(60_000)
    expect(await queue.counts()).toMatchObject({ ...none, failed: 1 })
  })

  test('rejects when the job is removed, and leaves the job after a timeout', async () => {
    await using group = await ensemble({ peers: 1 })
    const queue = (await memberOf(group)).app.queue('q')
    const outcomes = Promise.allSettled([
      queue.run(1, { id: 'a' }),
      queue.run(2, { timeoutMs: 500 }),
    ])
    await group.advance(1_000)
    await queue.remove('a')
    expect(await outcomes).toMatchObject([
      { reason: { code: 'NO_NODE' } },
      {
        reason: {
          code: 'TIMEOUT',
          outcome: 'unknown',
          message: expect.stringContaining('is stored, and still runs') as unknown,
        },
      },
    ])
    expect(await queue.counts()).toMatchObject({ waiting: 1 })
  })

  test('frees the id of a job that is done, unless that has keepMs', async () => {
    await using group = await ensemble({ peers: 1 })
    const queue = (await memberOf(group)).app.queue<number, number>('q')
    queue.work(({ data }) => 2 * data)
    expect(await queue.run(1, { id: 'a' })).toBe(2)
    expect(await queue.get('a')).toBeUndefined()
    expect(await queue.run(50, { id: 'a', keepMs: 5_000 })).toBe(100)
    expect(await queue.run(7, { id: 'a' })).toBe(100)
    expect(await queue.counts()).toMatchObject({ ...none, done: 1 })
    await group.advance(6_000)
    expect(await queue.add(7, { id: 'a' })).toEqual({ id: 'a', isNew: true })
    await group.advance(61_000)
    expect(await queue.counts()).toMatchObject({ ...none, bytes: 0 })
  })

  test('rejects if the job returns what it should throw', async () => {
    await using group = await ensemble({ peers: 1 })
    const queue = (await memberOf(group)).app.queue('q')
    let callCount = 0
    queue.work(({ later, fatal }) => ((callCount += 1) === 1 ? later(10) : fatal('no address')))
    await expect(queue.run(1)).rejects.toMatchObject({ code: 'JOB_FAILED' })
    expect(callCount).toBe(2)
  })
})

describe('a call that was written for BullMQ', () => {
  test.each([
    [['welcome', { to: 'ada' }], 'a job has no name'],
    [['welcome', {}, { delay: 5 }], 'a job has no name'],
    [['welcome', { attempts: 3 }], 'write retry: { attempts }'],
    [[{}, { retry: { attempts: 3, delay: 5 } }], 'write retry.backoffMs'],
  ])('add(%j) names the remedy', async (given, remedy) => {
    await using group = await ensemble({ peers: 1 })
    const queue = (await memberOf(group)).app.queue('q')
    await expect(queue.add(...(given as [unknown]))).rejects.toThrow(remedy)
    expect(await queue.counts()).toMatchObject(none)
  })
})
