/** Calls that run side by side. random-workflows/ combines them at random. */
import { ensemble } from '@conclave/testing'
import { expect, test } from 'vitest'
import { memberOf } from '../members-of.ts'
import { range } from './helpers.ts'

const dayMs = 86_400_000

test('a race keeps its winner when the loser ends too, and new code may drop a call', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app, errors } = await memberOf(group)
  const queue = app.queue('q')
  const winners: unknown[] = []
  let hasAudit = true
  queue.work(async (job) => {
    if (hasAudit) await job.step('audit', () => 1)
    const quote = (name: string, ms: number) =>
      job.step(name, () => group.clock.sleep(ms).then(() => name))
    winners.push(await Promise.race([quote('slow', 500), quote('fast', 100)]))
    hasAudit = false
    await job.sleep('rest', 5_000)
  })
  await queue.run(1)
  expect([winners, errors]).toEqual([['fast', 'fast'], []])
})

test.each([
  { signalMs: 1_000, winner: 'signal' },
  { signalMs: 9_000, winner: 'sleep' },
])('a late worker gives the race to what happened first: $winner', async ({ signalMs, winner }) => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const queue = app.queue('q')
  queue.work((job) =>
    Promise.race([
      job.sleep('a', 5_000).then(() => 'sleep'),
      job.waitFor('b', { timeoutMs: dayMs }).then(() => 'signal'),
    ]),
  )
  const result = queue.run(1, { id: 'x' })
  await group.advance(100)
  await queue.pause()
  await group.advance(signalMs)
  await queue.signal('x', 'b')
  await group.advance(10_000)
  await queue.resume()
  expect(await result).toBe(winner)
})

test('a sleep and a signal take effect beside a step that runs', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const [queue, seen] = [app.queue('q'), [] as string[]]
  queue.work((job) =>
    Promise.all([
      job.step('long', () => group.clock.sleep(60_000)),
      job.sleep('a', 1_000).then(() => seen.push('slept')),
      job.waitFor('b', { timeoutMs: dayMs }).then(() => seen.push('signalled')),
    ]),
  )
  await queue.add(1, { id: 'x' })
  await group.advance(2_000)
  await (await memberOf(group)).app.queue('q').signal('x', 'b')
  await group.advance(100)
  expect(seen).toEqual(['slept', 'signalled'])
})

test('a sleep that has begun ignores its duration, and one in the past ends at once', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const [queue, dueMs] = [app.queue('q'), group.clock.now() + 5_000]
  queue.work(async (job) => {
    await job.sleep('until', group.clock.now() < dueMs ? dueMs - group.clock.now() : NaN)
    await job.sleep('past', -0.5 - dayMs)
    return group.clock.now() - dueMs
  })
  expect(await queue.run(1)).toBeLessThan(100)
})

test('a job may write while a loser waits', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app, errors } = await memberOf(group)
  const queue = app.queue<number>('q')
  queue.work(async (job) => {
    await Promise.race([job.step('a', () => 1), job.sleep('b', dayMs)])
    await job.update(2)
    return job.step('c', () => job.data)
  })
  expect([await queue.run(1), errors]).toEqual([2, []])
})

test('the steps of a forEach run, and onError is told that nothing follows them', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app, errors } = await memberOf(group)
  const [queue, seen] = [app.queue('q'), [] as number[]]
  queue.work(async (job) => {
    for (const at of range(2))
      void (async () => {
        await job.step(`first ${at}`, () => seen.push(at))
        await job.step(`second ${at}`, () => seen.push(-1))
      })()
  })
  await queue.run(1)
  expect([seen, errors.map(String)]).toEqual([[0, 1], [expect.stringContaining('use no forEach')]])
})
