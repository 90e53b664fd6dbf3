/** Saved steps stay within the limit of their queue, and some jobs always go on. */
import { CoordinationError } from '@conclave/core'
import type { QueueJob, QueueLimits } from 'conclave/recipes'
import { ensemble, type TestEnsemble } from '@conclave/testing'
import { expect, onTestFinished, test, vi } from 'vitest'
import { QueueLink } from '../../src/queue/calls/queue-link.ts'
import type { Change } from '../../src/queue/writing/change.ts'
import { memberOf } from '../members-of.ts'
import { none, numbered, range } from './helpers.ts'

const dayMs = 86_400_000

/** Refuses changes for lack of memory, until the returned function is called. */
function fillMemory(isRefused: (change: Change) => boolean): () => void {
  // oxlint-disable-next-line typescript/unbound-method
  const { submit } = QueueLink.prototype
  const refusing = vi.spyOn(QueueLink.prototype, 'submit')
  onTestFinished(() => refusing.mockRestore())
  refusing.mockImplementation(function (this: QueueLink, what, change, ...rest) {
    if (!isRefused(change)) return submit.call(this, what, change, ...rest)
    return Promise.reject(new CoordinationError('LIMIT_EXCEEDED', 'full', { limit: 'memory' }))
  })
  return () => refusing.mockRestore()
}

test('later steps wait in a full queue, and all jobs end once their signals come', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app, errors } = await memberOf(group)
  const maxBytes = 400_000
  const queue = app.queue('q', { maxBytes })
  const added = await queue.addAll(numbered(100))
  queue.work(async (job) => {
    await job.sleep('first', 1_000)
    await job.step('large', () => 'x'.repeat(20_000))
    await job.waitFor('go', { timeoutMs: dayMs })
    await job.step('last', () => 1)
  })
  await group.advance(100_000)
  expect((await queue.counts()).bytes).toBeLessThan(2 * maxBytes)
  expect(errors.map(String)).toEqual([expect.stringContaining('wait before their next step')])
  for (let round = 0; round < 10; round += 1) {
    for (const { id, step } of (await queue.list()).jobs)
      if (step?.type === 'waitFor') await queue.signal(id, 'go')
    await group.advance(31_000)
  }
  expect([added.length, await queue.counts()]).toMatchObject([100, none])
})

test('far beyond its limit, a queue still finishes its oldest jobs with their descendants', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const queue = app.queue<number>('q', { maxBytes: 20_000 })
  await queue.addAll(range(20).map(() => ({ data: 2 })))
  queue.work(
    async (job) => {
      await job.step('large', () => 'x'.repeat(5_000))
      if (job.data > 0) await job.run('child', queue, job.data - 1)
    },
    { concurrency: 20 },
  )
  await group.advance(600_000)
  expect(await queue.counts()).toMatchObject({ ...none, bytes: 0 })
})

test('once the leader refuses steps as backlog, only the oldest jobs go on, and no step runs twice', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app, errors } = await memberOf(group)
  const [queue, seen] = [app.queue<number>('q'), [] as number[]]
  await queue.addAll(numbered(30))
  const run = async (job: QueueJob<number>): Promise<void> => {
    await job.sleep('first', 1_000)
    await job.step('second', () => seen.push(job.data))
    await job.sleep('last', 300_000)
  }
  queue.work(run, { concurrency: 1 })
  await group.advance(500)
  const free = fillMemory(({ isBacklog }) => isBacklog === true)
  await group.advance(100_000)
  expect([seen, errors.map(String)]).toEqual([
    range(8),
    [expect.stringContaining('no memory left')],
  ])
  free()
  await group.advance(31_000)
  expect(seen.toSorted((a, b) => a - b)).toEqual(range(30))
})

/** The job `holder` waits for a signal, and its end frees the memory that the results of two others need. */
async function withUnsavedResults(group: TestEnsemble, limits?: QueueLimits) {
  const { app } = await memberOf(group)
  const queue = app.queue<number>('q', limits)
  const seen = { steps: [] as number[], runningCount: 0, mostRunning: 0 }
  await queue.add(-1, { id: 'holder', group: 'acme' })
  const run = async (job: QueueJob<number>): Promise<void> => {
    if (job.id === 'holder') await job.waitFor('go', { timeoutMs: dayMs }).then(() => free())
    else await job.step('large', () => seen.steps.push(job.data) && 'x'.repeat(50_000))
    seen.mostRunning = Math.max(seen.mostRunning, (seen.runningCount += 1))
    await group.clock.sleep(5_000)
    seen.runningCount -= 1
  }
  const work = queue.work(run, { concurrency: 2 })
  await group.advance(500)
  const free = fillMemory(({ bytes }) => bytes > 50_000)
  await queue.addAll(range(2).map((data) => ({ data, group: 'acme' })))
  await group.advance(300_000)
  return { queue, seen, work }
}

test('results wait for memory without their slots, and no step runs twice', async () => {
  await using group = await ensemble({ peers: 1 })
  const { queue, seen } = await withUnsavedResults(group)

  await queue.signal('holder', 'go')
  await group.advance(20_000)

  expect(seen).toMatchObject({ steps: [0, 1], mostRunning: 2 })
  expect(await queue.counts()).toMatchObject(none)
})

test.each([{ maxRunning: 2 }, { perGroup: { maxRunning: 2 } }])(
  'results that fill %j are given up only for a job that waits, and the queue drains',
  async (limits) => {
    await using group = await ensemble({ peers: 1 })
    const { queue, seen } = await withUnsavedResults(group, limits)
    expect(seen.steps).toEqual([0, 1])

    await queue.signal('holder', 'go')
    await group.advance(60_000)

    expect(await queue.counts()).toMatchObject(none)
  },
)

test('a result that waits for memory lets its job be removed, and its worker stop', async () => {
  await using group = await ensemble({ peers: 1 })
  const { queue, work } = await withUnsavedResults(group)
  const [first] = (await queue.list({ state: 'running' })).jobs

  await queue.remove(first?.id as string)
  await Promise.all([work.stop(), group.advance(40_000)])

  const { running, waiting, delayed } = await queue.counts()
  expect([running, waiting + delayed]).toEqual([0, 2])
})
