/** A job's result, context and id are its own. */
import { AsyncLocalStorage } from 'node:async_hooks'
import type { Queue } from 'conclave/recipes'
import { ensemble, type TestEnsemble } from '@conclave/testing'
import { describe, expect, test, vi } from 'vitest'
import { memberOf } from '../members-of.ts'
import { layout, memberOn, none, range } from './helpers.ts'

describe('a job', () => {
  test.each([
    ['a function', 1, false],
    ['a function', 10, false],
    ['an async function', 10, true],
  ])('has its own result if %s with %i slots reuses a buffer', async (_, concurrency, isAsync) => {
    await using group = await ensemble({ peers: 1 })
    const queue = (await memberOf(group)).app.queue<number, Uint8Array>('q')
    const buffer = new Uint8Array(1)
    queue.work(({ data }) => (isAsync ? Promise.resolve(buffer.fill(data)) : buffer.fill(data)), {
      concurrency,
    })
    const results = await Promise.all(range(40).map((data) => queue.run(data)))
    expect(results.map(([byte]) => byte)).toEqual(range(40))
  })

  test('sees the async context of work(), and not what an earlier job has entered', async () => {
    await using group = await ensemble({ peers: 1 })
    const queue = (await memberOf(group)).app.queue<string | null>('q')
    const tenants = new AsyncLocalStorage<string>()
    tenants.run('system', () =>
      queue.work(({ data }) => {
        if (data !== null) tenants.enterWith(data)
        return group.clock.sleep(5).then(() => tenants.getStore())
      }),
    )
    const seen = []
    for (const data of ['acme', null, null])
      seen.push(await tenants.run('caller', () => queue.run(data)))
    expect(seen).toEqual(['acme', 'system', 'system'])
  })

  test('builds each update on the last, even on one that is in flight, and not on a refused one', async () => {
    await using group = await ensemble({ peers: 1 })
    const queue = (await memberOf(group)).app.queue<object>('q')
    queue.work(async (job) => {
      if (job.attempt > 1) return job.data
      await job.update({ ...job.data, a: 1 })
      await job.update({ ...job.data, set: new Set() }).catch(() => undefined)
      await Promise.all([job.update({ ...job.data, b: 2 }), job.update({ ...job.data, c: 3 })])
      throw new Error('again')
    })
    expect(await queue.run({})).toEqual({ a: 1, b: 2, c: 3 })
  })

  test('keeps its id for its function after a failure, a new job with that id, and a retry', async () => {
    await using group = await ensemble({ peers: 1 })
    const queue = (await memberOf(group)).app.queue('q')
    const ids: string[] = []
    queue.work(({ id, fatal }) => (ids.push(id) === 1 ? fatal('down') : undefined))
    for (let round = 0; round < 2; round += 1) {
      await queue.add(7, { id: 'receipt-7' })
      await group.advance(100)
    }
    const [failed] = (await queue.list({ state: 'failed' })).jobs
    expect(await queue.retry(failed!.id)).toBe(true)
    await group.advance(100)
    expect(ids).toEqual(['receipt-7', 'receipt-7', 'receipt-7'])
  })

  test('takes its id back at a retry, once no job that is waiting, running or kept has it', async () => {
    await using group = await ensemble({ peers: 1 })
    const queue = (await memberOf(group)).app.queue<string>('q')
    const operator = (await memberOf(group)).app.queue<string>('q')
    let isDown = true
    queue.work(({ fatal }) => (isDown ? Promise.reject(fatal('down')) : group.clock.sleep(1_000)))
    for (const data of ['first', 'second']) {
      await queue.add(data, { id: 'a' })
      await group.advance(100)
    }
    isDown = false
    const { id: first } = (await queue.list()).jobs[0]!
    expect(await operator.retry(first)).toBe(true)
    expect(await operator.get('a')).toMatchObject({ data: 'first' })

    const { id: second } = (await queue.list({ state: 'failed' })).jobs[0]!
    expect(await operator.retry(second)).toBe(false)
    await group.advance(2_000)
    await queue.add('third', { id: 'a', delayMs: 1_000, keepMs: 1_000 })
    for (const state of ['delayed', 'running', 'done']) {
      await group.advance(state === 'delayed' ? 500 : 1_000)
      expect(await operator.get('a')).toMatchObject({ state })
      expect(await operator.retry(second)).toBe(false)
    }
    await group.advance(1_000)
    expect(await operator.retry(second)).toBe(true)
    expect(await queue.add('fourth', { id: 'a' })).toEqual({ id: 'a', isNew: false })
    await group.advance(2_000)
    expect(await queue.counts()).toMatchObject(none)
  })

  test('is not started by the process that still runs it, after a crash has failed it and somebody retries it', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    const queue = app.queue('q')
    const events: string[] = []
    queue.work(async () => {
      events.push('start')
      await group.clock.sleep(120_000)
      events.push('end')
    })
    const { id } = await queue.add(1, { retry: { attempts: 1 } })
    await group.advance(100)
    await group.expireSession(await app.session())
    const other = (await memberOf(group)).app.queue('q').work(() => undefined)
    await group.advance(30_000)
    await other.stop()
    expect(await queue.retry(id)).toBe(true)
    await group.advance(300_000)
    expect(events).toEqual(['start', 'end', 'start', 'end'])
  })

  test('is not started again, or freed, by the process that still runs it after a lost session', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    const queue = app.queue<string>('q')
    const events: string[] = []
    queue.work(async ({ data }) => {
      events.push(`start ${data}`)
      await group.clock.sleep(data === 'first' ? 120_000 : 1)
      events.push(`end ${data}`)
    })
    await queue.addAll(['first', 'second'].map((data) => ({ data, key: 'ada' })))
    await group.advance(100)
    await group.expireSession(await app.session())
    await group.advance(60_000)
    expect(await queue.counts()).toMatchObject({ running: 1, waiting: 1 })

    // Another worker frees it, and gives it back.
    const other = (await memberOf(group)).app.queue('q').work(({ later }) => later(1_000))
    await group.advance(25_000)
    await other.stop()
    await group.advance(5_000)
    expect(events).toEqual(['start first'])
    await group.advance(200_000)
    expect(events.join()).toBe(
      'start first,end first,start first,end first,start second,end second',
    )
  })
})

describe('an id', () => {
  /** Starts the job `old` with the id `a`, which ignores its signal for 5 s. */
  async function withRunningJob(group: TestEnsemble): Promise<[Queue<string>, string[]]> {
    const queue = (await memberOf(group)).app.queue<string>('q')
    const events: string[] = []
    ;(await memberOf(group)).app.queue<string>('q').work(async ({ data }) => {
      events.push(`start ${data}`)
      await group.clock.sleep(5_000)
      events.push(`end ${data}`)
    })
    await queue.add('old', { id: 'a' })
    await group.until(() => events.length > 0)
    return [queue, events]
  }

  test.each<[string, boolean, (queue: Queue<string>) => Promise<unknown>]>([
    ['removed', false, (queue) => queue.remove('a')],
    ['cleared', false, (queue) => queue.clear({ state: 'running' })],
    ['replaced and removed', true, (queue) => queue.remove('a')],
    ['replaced by one that was cleared', true, (queue) => queue.clear({ state: 'waiting' })],
  ])('runs no new job beside one that was %s', async (_, isReplaced, remove) => {
    await using group = await ensemble({ peers: 1 })
    const [queue, events] = await withRunningJob(group)
    if (isReplaced) await queue.add('between', { id: 'a', replace: true })
    await remove(queue)
    expect(await queue.add('new', { id: 'a' })).toEqual({ id: 'a', isNew: true })
    await group.advance(11_000)
    expect(events).toEqual(['start old', 'end old', 'start new', 'end new'])
    expect(await queue.counts()).toMatchObject({ ...none, bytes: 0 })
    expect(await queue.add('again', { id: 'a' })).toMatchObject({ isNew: true })
  })

  test('gives run() the result of a job that replaces its own, and not of one that follows a removal', async () => {
    await using group = await ensemble({ peers: 1 })
    const [a, b] = [(await memberOf(group)).app.queue('q'), (await memberOf(group)).app.queue('q')]
    b.work(({ data }) => data)
    const outcomes = Promise.allSettled(
      ['replaced', 'removed'].map((id) => a.run('ada', { id, delayMs: 5_000 })),
    )
    await group.advance(100)
    await b.add('bob', { id: 'replaced', replace: true, delayMs: 5_000 })
    await b.add('cy', { id: 'replaced', replace: true })
    await Promise.all([b.remove('removed'), b.run('bob', { id: 'removed' })])
    expect(await outcomes).toMatchObject([{ value: 'cy' }, { reason: { code: 'NO_NODE' } }])
  })

  test('is listed once while a replaced job still runs, and each row is what get returns', async () => {
    await using group = await ensemble({ peers: 1 })
    const [queue] = await withRunningJob(group)
    await queue.add('new', { id: 'a', replace: true })
    const { jobs } = await queue.list()
    expect(await Promise.all(jobs.map(({ id }) => queue.get(id)))).toMatchObject([
      { id: expect.not.stringMatching(/^a$/) as unknown, state: 'running', data: 'old' },
      { id: 'a', state: 'waiting', data: 'new' },
    ])
  })

  test('is found by remove although its job is replaced between the two reads', async () => {
    await using group = await ensemble({ peers: 1 })
    const adder = (await memberOf(group)).app.queue('q')
    const { app } = await memberOf(group)
    const session = await app.session()
    const debounce = (): Promise<unknown> => adder.add(1, { id: 'a', replace: true })
    await debounce()
    const findAll = session.findAll.bind(session)
    let raceCount = 0
    vi.spyOn(session, 'findAll').mockImplementation(async (paths, options) => {
      const found = await findAll(paths, options)
      if (paths[0] === layout.id('a') && (raceCount += 1) <= 3) await debounce()
      return found
    })
    expect(await app.queue('q').remove('a')).toBe(true)
    expect(raceCount).toBeGreaterThan(3)
    expect(await adder.counts()).toMatchObject(none)
  })
})

describe('after an add has rejected although its job was stored', () => {
  /** Adds 7 with the id `a` while there is no quorum. */
  async function rejectedAdd(group: TestEnsemble, reason?: Error): Promise<Queue> {
    const queue = (await memberOn(group, group.leader!.id)).app.queue('q')
    const followers = group.peers.filter(({ id }) => id !== group.leader!.id)
    await queue.add(6, { id: 'b' })
    for (const { id } of followers) group.pause(id)
    const aborting = new AbortController()
    const adding = queue.add(7, { id: 'a', timeoutMs: 200, signal: aborting.signal })
    if (reason) void group.clock.sleep(100).then(() => aborting.abort(reason))
    await expect(adding).rejects.toMatchObject({ outcome: 'unknown' })
    for (const { id } of followers) group.resume(id)
    await group.advance(5_000)
    return queue
  }

  test.each([
    ['a repeat adds nothing', undefined, 7, [6, 7]],
    [
      'a repeat after AbortSignal.timeout() adds nothing',
      new DOMException('', 'TimeoutError'),
      7,
      [6, 7],
    ],
    ['an add of other data is a new job', undefined, 8, [6, 7, 8]],
    ['an add is a new job if the caller had cancelled', new Error('gone'), 7, [6, 7, 7]],
  ] as const)('and has run, %s, and so is the next add', async (_, reason, data, expected) => {
    await using group = await ensemble({ peers: 3 })
    const queue = await rejectedAdd(group, reason)
    const sent: unknown[] = []
    queue.work((job) => void sent.push(job.data))
    await group.advance(100)
    await queue.add(data, { id: 'a' })
    await group.advance(100)
    expect(sent).toEqual(expected)
    expect(await queue.add(7, { id: 'a' })).toMatchObject({ isNew: true })
  })

  test('and has run, a repeat with run() is not told to run it again', async () => {
    await using group = await ensemble({ peers: 3 })
    const queue = await rejectedAdd(group)
    queue.work(() => 'sent')
    await group.advance(100)
    await expect(queue.run(7, { id: 'a' })).rejects.toMatchObject({ code: 'RESULT_LOST' })
  })

  test.each<[string, (queue: Queue) => Promise<unknown>]>([
    ['removed', (queue) => queue.remove('a')],
    ['cleared', (queue) => queue.clear({ state: 'waiting' })],
    ['deleted', (queue) => queue.delete({ dropJobs: true })],
  ])('and was %s, a repeat adds it', async (_, remove) => {
    await using group = await ensemble({ peers: 3 })
    const queue = await rejectedAdd(group)
    await remove(queue)
    expect(await queue.add(7, { id: 'a' })).toMatchObject({ isNew: true })
  })

  test('and another process has deleted its queue, a repeat adds it', async () => {
    await using group = await ensemble({ peers: 3 })
    const queue = await rejectedAdd(group)
    const { app } = await memberOf(group)
    await app.queue('q').delete({ dropJobs: true })
    expect(await queue.add(7, { id: 'a' })).toMatchObject({ isNew: true })
  })
})
