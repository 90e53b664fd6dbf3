/** Saved steps stay within the limit of their queue, and some jobs always go on. */
import { CoordinationError } from '@conclave/core'
import type { QueueJob, QueueLimits } from 'conclave/recipes'
import { ensemble, type TestEnsemble } from '@conclave/testing'
import { expect, onTestFinished, test, vi } from 'vitest'
import { QueueLink } from '../../src/queue/calls/queue-link.ts'
import { batchLimits } from '../../src/queue/format/job-batch.ts'
import type { Change } from '../../src/queue/writing/change.ts'
import { memberOf } from '../members-of.ts'
import { entriesOf, none, numbered, range } from './helpers.ts'

const dayMs = 86_400_000

const noMemory = new CoordinationError('LIMIT_EXCEEDED', 'full', { limit: 'memory' })

/** Refuses changes, until the returned function is called. */
function fillMemory(isRefused: (change: Change) => boolean, error = noMemory): () => void {
  // oxlint-disable-next-line typescript/unbound-method
  const { submit } = QueueLink.prototype
  const refusing = vi.spyOn(QueueLink.prototype, 'submit')
  onTestFinished(() => refusing.mockRestore())
  refusing.mockImplementation(function (this: QueueLink, what, change, ...rest) {
    if (!isRefused(change)) return submit.call(this, what, change, ...rest)
    return Promise.reject(error)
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
async function withUnsavedResults(
  group: TestEnsemble,
  limits?: QueueLimits,
  error?: CoordinationError,
) {
  const { app, errors } = await memberOf(group)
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
  const free = fillMemory(({ bytes }) => bytes > 50_000, error)
  await queue.addAll(range(2).map((data) => ({ data, group: 'acme' })))
  await group.advance(300_000)
  return { app, errors, queue, seen, work, free, run }
}

test('results wait for memory without their slots, and no step runs twice', async () => {
  await using group = await ensemble({ peers: 1 })
  const { queue, seen } = await withUnsavedResults(group)

  await queue.signal('holder', 'go')
  await group.advance(20_000)

  expect(seen).toMatchObject({ steps: [0, 1], mostRunning: 2 })
  expect(await queue.counts()).toMatchObject(none)
})

test.each([{ maxRunning: 1 }, { perGroup: { maxRunning: 1 } }])(
  'results that wait take no place under %j, and their jobs continue within it',
  async (limits) => {
    await using group = await ensemble({ peers: 1 })
    const { queue, seen } = await withUnsavedResults(group, limits)

    await queue.signal('holder', 'go')
    await group.advance(60_000)

    expect(seen).toMatchObject({ steps: [0, 1], mostRunning: 1 })
    expect(await queue.counts()).toMatchObject(none)
  },
)

test('results wait for a quota too, and onError is told', async () => {
  await using group = await ensemble({ peers: 1 })
  const error = new CoordinationError('QUOTA_EXCEEDED', 'full')
  const { queue, seen, errors } = await withUnsavedResults(group, undefined, error)

  await queue.signal('holder', 'go')
  await group.advance(20_000)

  expect([seen.steps, await queue.counts()]).toMatchObject([[0, 1], none])
  expect(String(errors[0])).toContain('wait until they can save their steps')
})

test('a worker that stops keeps its results until they are saved', async () => {
  await using group = await ensemble({ peers: 1 })
  const { queue, seen, work, free, run } = await withUnsavedResults(group)

  const stopped = work.stop()
  await group.advance(300_000)
  free()
  await Promise.all([stopped, group.advance(2_000)])
  queue.work(run)
  await group.advance(10_000)

  expect([seen.steps, await queue.counts()]).toMatchObject([[0, 1], { ...none, delayed: 1 }])
})

test('results that wait for memory let their app close', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await withUnsavedResults(group)
  let isClosed = false

  void app.close().then(() => (isClosed = true))
  await group.advance(90_000)

  expect(isClosed).toBe(true)
})

test('a job whose result waits keeps its slot while another of its steps runs', async () => {
  await using group = await ensemble({ peers: 1 })
  const [queue, seen] = [(await memberOf(group)).app.queue<number>('q'), [] as string[]]
  const slow = async (data: number): Promise<void> => {
    seen.push(`begin ${data}`)
    await group.clock.sleep(5_000)
    seen.push(`end ${data}`)
  }
  await queue.addAll(numbered(2))
  fillMemory(({ bytes }) => bytes > 50_000)
  queue.work(
    ({ step, data }) =>
      data === 0
        ? Promise.all([step('large', () => 'x'.repeat(50_000)), step('slow', () => slow(0))])
        : slow(1),
    { concurrency: 1 },
  )
  await group.advance(20_000)
  expect(seen).toEqual(['begin 0', 'end 0', 'begin 1', 'end 1'])
})

test('the jobs of a crowded batch go on one at a time, and take only signals that they wait for', async () => {
  const { textBytes } = batchLimits
  onTestFinished(() => void (batchLimits.textBytes = textBytes))
  batchLimits.textBytes = 2_000
  await using group = await ensemble({ peers: 1 })
  const { app, errors } = await memberOf(group)
  const [queue, seen] = [app.queue<number>('q'), [] as number[]]
  await queue.addAll(range(2).map((data) => ({ data, id: `j${data}` })))
  queue.work(async (job) => {
    await Promise.all(range(100).map((at) => job.waitFor(`w${at}`, { timeoutMs: 1_000 })))
    await job.step('last', () => seen.push(job.data))
    await job.waitFor('go', { timeoutMs: dayMs })
  })
  await group.advance(60_000)
  expect([seen, errors.map(String)]).toEqual([[0], [expect.stringContaining('added together')]])
  await expect(queue.signal('j1', 'go')).rejects.toThrow('send it again later')
  await queue.signal('j0', 'go')
  await group.advance(31_000)
  expect([seen, await queue.signal('j1', 'go')]).toEqual([[0, 1], true])
})

/** The job `x` has nearly 1 MiB of signals, and is about to restart with large data. */
async function withLargeSignals(group: TestEnsemble) {
  const { app, errors } = await memberOf(group)
  const queue = app.queue<string, number[], { text: string }>('q')
  await queue.add('', { id: 'x', keepMs: dayMs })
  for (const at of range(10))
    await queue.signal('x', 'text', `${at}`.repeat(100_000), { id: `${at}` })
  const run = async (job: QueueJob<string, { text: string }>): Promise<number[]> => {
    if (job.data === '') throw job.restart('x'.repeat(500_000))
    const digits: number[] = []
    for (const at of range(10)) {
      const { value } = await job.waitFor(`${at}`, { signals: ['text'], timeoutMs: 1_000 })
      digits.push(Number(value?.[0]))
    }
    return digits
  }
  return { app, errors, queue, work: () => queue.work(run) }
}

test("a restart with large signals and large data fits into ZooKeeper's requests", async () => {
  await using group = await ensemble({ peers: 1, limits: { maxTxnBytes: 1024 * 1024 } })
  const { app, errors, queue, work } = await withLargeSignals(group)
  work()
  await group.advance(5_000)
  expect([(await queue.get('x'))?.result, errors, await entriesOf(app)]).toEqual([
    range(10),
    [],
    [],
  ])
})

test.each(['repeated', 'removed'])(
  'a restart that fails midway is %s without leftovers',
  async (how) => {
    await using group = await ensemble({ peers: 1 })
    const { app, queue, work } = await withLargeSignals(group)
    const free = fillMemory(({ bytes }) => bytes >= 500_000, new CoordinationError('ABORTED', 'no'))
    work()
    await group.advance(500)
    expect(await entriesOf(app)).toHaveLength(20)
    free()
    if (how === 'removed') await queue.remove('x')
    await group.advance(10_000)
    const result = how === 'removed' ? undefined : range(10)
    expect([(await queue.get('x'))?.result, await entriesOf(app)]).toEqual([result, []])
  },
)
