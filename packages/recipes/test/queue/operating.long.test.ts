/** The calls with which an operator finds jobs, and changes many at once. */
import type { JobListOptions, ListedJob, Queue } from 'conclave/recipes'
import { ensemble } from '@conclave/testing'
import { expect, test, vi } from 'vitest'
import { openQueue } from '../../src/queue/calls/open-queue.ts'
import { countDoneJobs } from '../../src/queue/reading/inspection.ts'
import { selectionOf } from '../../src/queue/reading/selection.ts'
import { memberOf } from '../members-of.ts'
import { createInFormat1, layout, numbered, range } from './helpers.ts'

async function listAll(queue: Queue, options: JobListOptions): Promise<ListedJob[]> {
  const all: ListedJob[] = []
  let after: string | undefined
  do {
    const { jobs, next } = await queue.list({ ...options, after })
    all.push(...jobs)
    after = next
  } while (after !== undefined)
  return all
}

test('the newest jobs come first, each once, in a queue of format 1 too', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  await createInFormat1(app)
  const queue = app.queue('q')
  const ids = (await queue.addAll(numbered(100))).map(({ id }) => id)

  const newest = await listAll(queue, { order: 'newest', limit: 7 })

  expect(newest.map(({ id }) => id)).toEqual(ids.toReversed())
  // The place of a page serves both orders, and needs no earlier call of this process.
  const { jobs } = await queue.list({ order: 'newest', after: ids[40], limit: 2 })
  expect(jobs.map(({ id }) => id)).toEqual([ids[39], ids[38]])
})

test('a page of the newest jobs reads few batches', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  await app.queue('q').addAll(range(600).map((data) => ({ data, priority: data })))
  const session = await app.session()
  const findAll = vi.spyOn(session, 'findAll')

  const { jobs } = await (await openQueue(session, layout.root)).list({ order: 'newest', limit: 3 })

  expect(jobs.map(({ priority }) => priority)).toEqual([599, 598, 597])
  expect(findAll.mock.calls.flatMap(([paths]) => paths)).toHaveLength(128)
})

test('a job has the times at which its last attempt started and ended', async () => {
  await using group = await ensemble({ peers: 1 })
  const queue = (await memberOf(group)).app.queue('q')
  await queue.add(0, { id: 'a', keepMs: 60_000, delayMs: 1_000 })
  const starts: number[] = []
  queue.work(async ({ attempt, signal }) => {
    starts.push(group.clock.now())
    await group.clock.sleep(3_000, signal)
    if (attempt === 1) throw new Error('once')
  })
  const near = (ms: number | undefined) => expect.closeTo(ms ?? NaN, -2) as number
  const times = async () => {
    const { state, startedAt, endedAt } = (await queue.get('a'))!
    return [state, startedAt?.getTime(), endedAt?.getTime()]
  }

  await group.advance(2_000)
  expect(await times()).toEqual(['running', near(starts[0]), undefined])
  await group.advance(2_500)
  expect(await times()).toEqual(['delayed', undefined, undefined])
  await group.advance(10_000)
  expect(await times()).toEqual(['done', near(starts[1]), near(starts[1]! + 3_000)])
})

test('errors are grouped and counted, and the jobs of one are listed and retried once', async () => {
  await using group = await ensemble({ peers: 1 })
  const queue = (await memberOf(group)).app.queue<number>('q')
  await queue.addAll(numbered(100))
  const runs = range(100).map(() => 0)
  const work = ({ data, fatal }: { data: number; fatal: (cause: unknown) => Error }): never => {
    runs[data]! += 1
    if (data < 10) throw new Error('the provider is down')
    throw fatal(data < 40 ? new TypeError('no template') : new Error(`no user ${data}`))
  }
  queue.work(work, { retry: { attempts: 2, backoffMs: 60_000 } })
  await group.advance(1_000)

  const groups = await queue.errors()

  expect(groups.map(({ error, failed, retrying }) => [error.message, failed, retrying])).toEqual([
    ['no user 99', 60, 0],
    ['no template', 30, 0],
    ['the provider is down', 0, 10],
  ])
  expect(groups[0]!.error.stack).toMatch(
    /^at .*work.* \(queue\/operating\.long\.test\.ts:\d+:\d+\)/,
  )
  expect(await queue.counts()).toMatchObject({ delayed: 10, retrying: 10, failed: 90 })
  const error = groups[1]!.id
  expect(await listAll(queue as Queue, { error, limit: 8 })).toHaveLength(30)
  expect(await queue.retryAll({ error })).toBe(30)
  await group.advance(1_000)
  expect(await queue.retryAll()).toBe(90)
  await group.advance(1_000)
  expect(runs).toEqual(range(100).map((at) => (at < 10 ? 1 : at < 40 ? 3 : 2)))
  expect(await queue.clear({ state: 'failed', error })).toBe(30)
})

test.each([
  { count: 1_000, bytes: 100, maxWrites: 4 },
  { count: 12, bytes: 200_000, maxWrites: 6 },
])('retryAll keeps the data of $count jobs, in $maxWrites writes', async (sizes) => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const queue = app.queue<string>('q')
  const texts = range(sizes.count).map((at) => String(at).padEnd(sizes.bytes, '.'))
  await queue.addAll(texts.map((data) => ({ data })))
  const failing = queue.work(({ fatal }) => Promise.reject(fatal('no template')))
  await group.advance(5_000)
  await failing.stop()
  const writes = vi.spyOn(await app.session(), 'txn')

  expect(await queue.retryAll()).toBe(sizes.count)

  expect(writes.mock.calls.length).toBeLessThanOrEqual(sizes.maxWrites)
  const seen: string[] = []
  queue.work(({ data }) => void seen.push(data))
  await group.advance(5_000)
  expect(seen).toEqual(texts)
})

test('a job that was seen is not confused with a later one that has its id', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const queue = app.queue('q')
  await queue.add('old', { id: 'a', delayMs: 60_000 })
  const opened = await openQueue(await app.session(), layout.root)
  const see = async () => {
    const { id, state, addedAt } = (await queue.get('a'))!
    return { id, state, addedMs: addedAt.getTime() }
  }
  const old = await see()
  await group.advance(10)
  await queue.add('new', { id: 'a', delayMs: 60_000, replace: true })

  expect(await opened.changeSeen('remove', old, {})).toBe(false)
  expect(await opened.changeSeen('retry', old, {})).toBe(false)
  expect(await opened.cancelSeen(old, {})).toBe(false)
  expect(await opened.signalSeen(old, 'go', 1, {})).toBe(false)
  expect(await opened.signalSeen(await see(), 'go', 2, {})).toBe(true)
  expect(await opened.cancelSeen(await see(), {})).toBe(true)
  expect(await opened.changeSeen('remove', await see(), {})).toBe(true)
})

test('clear takes the age of a finished job from its end, and that of another from its add', async () => {
  await using group = await ensemble({ peers: 1 })
  const queue = (await memberOf(group)).app.queue('q', { keep: { ms: 1e9 } })
  queue.work(() => undefined)
  await queue.addAll([0, 8_000, 1e8].map((delayMs) => ({ data: 0, id: `${delayMs}`, delayMs })))
  await group.advance(10_000)
  await queue.add(0, { id: 'young', delayMs: 1e8 })

  expect(await queue.clear({ state: 'done', olderThanMs: 5_000 })).toBe(1)
  expect(await queue.clear({ state: 'delayed', olderThanMs: 5_000 })).toBe(1)
  expect((await queue.list()).jobs.map(({ id }) => id)).toEqual(['8000', 'young'])
})

test('a job that grows old enough during a clear stays', () => {
  const isSelected = selectionOf({ state: 'failed', olderThanMs: 5_000 })
  const failedAt = (endedMs: number) => ({ at: 0, size: 0, state: 'failed', endedMs }) as const

  expect(isSelected(failedAt(5_000), 0, 10_000)).toBe(true)
  expect(isSelected(failedAt(5_000), 0, 20_000)).toBe(true)
  expect(isSelected(failedAt(5_001), 0, 20_000)).toBe(false)
})

test('the receipts count the jobs that are done, and neither failed nor removed ones', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const queue = app.queue<number>('q')
  await queue.addAll(numbered(50))
  await queue.add(0, { id: 'removed', delayMs: 1e8 })
  const onFailed = (): void => undefined
  queue.work(({ data, fatal }) => (data < 5 ? Promise.reject(fatal('no')) : 1), { onFailed })
  await group.advance(1_000)
  await queue.remove('removed')

  expect(await countDoneJobs(await app.session(), layout.root, {})).toBe(45)
})

test('a wrong order, age or error is refused', async () => {
  await using group = await ensemble({ peers: 1 })
  const queue = (await memberOf(group)).app.queue('q')

  await expect(queue.list({ order: 'desc' as never })).rejects.toThrow(/order .*newest/)
  await expect(queue.clear({ state: 'done', olderThanMs: -1 })).rejects.toThrow(/olderThanMs/)
  await expect(queue.retryAll({ error: 'no user' })).rejects.toThrow(/error .*errors\(\)/)
})

test('a filter that is undefined does not select all jobs', async () => {
  await using group = await ensemble({ peers: 1 })
  const queue = (await memberOf(group)).app.queue<number>('q')
  await queue.addAll(numbered(3))
  const worker = queue.work(({ fatal }) => Promise.reject(fatal('no template')))
  await group.advance(1_000)
  await worker.stop()
  const error = (await queue.errors()).find((one) => one.error.code === 'EBOUNCE')?.id
  const state = 'failed'

  await expect(queue.clear({ state, error })).rejects.toThrow(/error is undefined/)
  await expect(queue.clear({ state, olderThanMs: undefined })).rejects.toThrow(/Ms is undefined/)
  await expect(queue.clear({ state, olderThan: undefined } as never)).rejects.toThrow(/no such/)
  await expect(queue.retryAll({ error })).rejects.toThrow(/error is undefined/)
  expect(await queue.clear({ state, signal: undefined })).toBe(3)
})
