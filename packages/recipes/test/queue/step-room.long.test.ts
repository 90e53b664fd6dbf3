/** Saved steps stay within the limit of their queue, and some jobs always go on. */
import { CoordinationError } from '@conclave/core'
import type { QueueJob } from 'conclave/recipes'
import { ensemble } from '@conclave/testing'
import { expect, onTestFinished, test, vi } from 'vitest'
import { QueueLink } from '../../src/queue/calls/queue-link.ts'
import { memberOf } from '../members-of.ts'
import { none, numbered, range } from './helpers.ts'

const dayMs = 86_400_000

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
  // oxlint-disable-next-line typescript/unbound-method
  const { submit } = QueueLink.prototype
  const refusing = vi.spyOn(QueueLink.prototype, 'submit')
  onTestFinished(() => refusing.mockRestore())
  refusing.mockImplementation(function (this: QueueLink, what, change, ...rest) {
    if (change.isBacklog !== true) return submit.call(this, what, change, ...rest)
    return Promise.reject(new CoordinationError('LIMIT_EXCEEDED', 'full', { limit: 'memory' }))
  })
  await group.advance(100_000)
  expect([seen, errors.map(String)]).toEqual([
    range(8),
    [expect.stringContaining('no memory left')],
  ])
  refusing.mockRestore()
  await group.advance(31_000)
  expect(seen.toSorted((a, b) => a - b)).toEqual(range(30))
})
