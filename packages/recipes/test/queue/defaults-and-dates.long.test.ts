/** The option `retry` of a queue, and `runAt` of a job. Times are virtual. */
import type { QueueJob } from 'conclave/recipes'
import { ensemble } from '@conclave/testing'
import { expect, test } from 'vitest'
import { memberOf } from '../members-of.ts'

function attemptsOf(attempts: number): { retry: { attempts: number; backoffMs: number } } {
  return { retry: { attempts, backoffMs: 10 } }
}

test.each([
  ['its own', attemptsOf(4), 4],
  ["that of its app's queue", {}, 5],
])(
  'a job has its own retry, or that of the queue where it was added, or else the worker has %s',
  async (_, options, ofWorker) => {
    await using group = await ensemble({ peers: 1 })
    const [producer, other, worker] = [
      await memberOf(group),
      await memberOf(group),
      await memberOf(group),
    ]
    const attempts: Record<string, number> = {}
    worker.app.queue<string>('q', attemptsOf(5)).work(({ data, attempt }) => {
      attempts[data] = attempt
      throw new Error('planned')
    }, options)
    const queue = producer.app.queue('q', attemptsOf(2))
    await queue.add('own', attemptsOf(3))
    await queue.addAll([{ data: 'addAll' }])
    await producer.app.queue('q').add('another handle')
    await expect(queue.run('run')).rejects.toMatchObject({ code: 'JOB_FAILED' })
    await other.app.queue('q').add('another app')
    await group.advance(5_000)

    expect(attempts).toEqual({
      own: 3,
      addAll: 2,
      'another handle': 2,
      run: 2,
      'another app': ofWorker,
    })
  },
)

test('a queue refuses an invalid retry, and a second one that differs', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)

  expect(() => app.queue('q', attemptsOf(0))).toThrow(/retry\.attempts/)
  app.queue('q', attemptsOf(2))
  app.queue('q', attemptsOf(2))
  expect(() => app.queue('q', attemptsOf(3))).toThrow(/retry of queue q .* already used/)
})

test('a job starts at its runAt, and keeps that as plannedAt through a retry', async () => {
  await using group = await ensemble({ peers: 1 })
  const queue = (await memberOf(group)).app.queue<string>('q')
  const runAt = new Date(group.clock.now() + 60_000)
  const starts: { lateMs: number; plannedAt: Date }[] = []
  queue.work(({ attempt, plannedAt }: QueueJob) => {
    starts.push({ lateMs: group.clock.now() - runAt.getTime(), plannedAt })
    if (attempt === 1) throw new Error('planned')
  })
  await group.advance(1_000)
  await queue.add('add', { id: 'a', runAt })
  await queue.addAll([{ data: 'addAll', runAt: runAt.toTemporalInstant(), group: 'acme' }])
  expect(await queue.get('a')).toMatchObject({ state: 'delayed', dueAt: runAt })
  await queue.run('run', { runAt })
  await group.advance(1_000)

  expect(starts.map(({ plannedAt }) => plannedAt)).toEqual(Array(6).fill(runAt))
  expect(starts.map(({ lateMs }) => Math.floor(lateMs / 1_000))).toEqual([0, 0, 0, 1, 1, 1])
})

test('a runAt in the past is due at once, behind the jobs that wait already', async () => {
  await using group = await ensemble({ peers: 1 })
  const queue = (await memberOf(group)).app.queue<string>('q')
  await queue.add('first')
  await group.advance(1_000)
  await queue.add('past', { runAt: new Date(0) })
  const { waiting, oldestWaitingMs } = await queue.counts()
  const order: string[] = []
  queue.work(({ data }) => order.push(data), { concurrency: 1 })
  await group.advance(1_000)

  expect([waiting, order]).toEqual([2, ['first', 'past']])
  expect(oldestWaitingMs).toBeLessThan(2_000)
})

test.each([
  [{ runAt: new Date(NaN) }, /expected a valid Date/],
  [{ runAt: 1_900_000_000_000 }, /expected a valid Date/],
  [{ runAt: new Date(1_900_000_000_000 * 1_000) }, /the Date \+062178-.* before the year 10000/],
  [{ runAt: '2030-01-01' }, /expected a valid Date/],
  [{ runAt: new Date(0), delayMs: 0 }, /only one of them/],
])('add refuses %o', async (options, message) => {
  await using group = await ensemble({ peers: 1 })
  const queue = (await memberOf(group)).app.queue('q')

  await expect(queue.add(1, options as never)).rejects.toThrow(message)
})

test("addAll says where a job's option belongs", async () => {
  await using group = await ensemble({ peers: 1 })
  const queue = (await memberOf(group)).app.queue('q')

  const adding = queue.addAll([{ data: 1 }], { runAt: new Date(0) } as never)

  await expect(adding).rejects.toThrow('give it to each job, as in [{ data, runAt }]')
})
