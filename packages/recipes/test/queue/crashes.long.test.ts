/** Crashes have a budget of their own. */
import type { QueueJob } from 'conclave/recipes'
import { ensemble } from '@conclave/testing'
import { expect, test } from 'vitest'
import { hang, memberOf, serve } from '../members-of.ts'
import { layout, memberOn, none, numbered } from './helpers.ts'

test('with one attempt and two crashes, a killed job repeats, and one that throws does not', async () => {
  await using group = await ensemble({ peers: 3 })
  const options = { retry: { attempts: 1, crashes: 2 } }
  const queue = (await memberOn(group, 1)).app.queue<string>('q')
  ;(await memberOn(group, 3)).app.queue('q').work(hang)
  await queue.add('killed', options)
  await group.advance(1_000)
  group.crash(3)
  const runs: string[] = []
  queue.work(({ data, attempt }) => {
    runs.push(`${data} ${attempt}`)
    if (data === 'throwing') throw new Error('no')
  })
  await group.advance(60_000)
  await queue.add('throwing', options)
  await group.advance(60_000)
  expect(runs).toEqual(['killed 1', 'throwing 1'])
  expect(await queue.counts()).toMatchObject({ ...none, failed: 1 })
})

test('a crash costs no attempt of the jobs that were prefetched', async () => {
  await using group = await ensemble({ peers: 3 })
  const queue = (await memberOn(group, 1)).app.queue<number>('q')
  await queue.addAll(numbered(300))
  let count = 0
  ;(await memberOn(group, 3)).app.queue('q').work(() => {
    if ((count += 1) === 100) group.crash(3)
    return count < 100 ? undefined : hang()
  })
  await group.until(() => count >= 100)
  expect((await queue.counts()).running).toBeGreaterThan(10)
  const attempts = new Set<number>()
  queue.work(({ attempt }) => void attempts.add(attempt))
  await group.advance(60_000)
  expect([...attempts]).toEqual([1])
  expect(await queue.counts()).toMatchObject(none)
})

test('lost sessions are reported, and fail a job only three times in a row', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app, errors } = await memberOf(group)
  const queue = app.queue('q')
  const script = ['lose', 'lose', 'later', 'lose', 'throw', 'lose', 'lose', 'lose']
  const attempts: number[] = []
  queue.work(async (job) => {
    const step = script[attempts.push(job.attempt) - 1]
    if (step === 'later') throw job.later(10)
    if (step === 'throw') throw new Error('no')
    await serve(job)
  })
  await queue.add(1, { id: 'a' })
  for (const [at, step] of script.entries()) {
    await group.until(() => attempts.length > at, { withinMs: 400_000 })
    if (step === 'lose') await group.expireSession(await app.session())
  }
  await group.advance(1_000)
  expect(attempts).toEqual([1, 1, 1, 1, 1, 2, 2, 2])
  expect(await queue.get('a')).toMatchObject({ state: 'failed' })
  expect(errors.filter((error) => String(error).includes('counts as a crash'))).toHaveLength(5)
  expect(errors.at(-1)).toMatchObject({ code: 'JOB_FAILED' })
})

test('a job that ignores the abort of a deploy moves once its process has ended, and counts no crash', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  app.queue('q').work(hang)
  const queue = (await memberOf(group)).app.queue('q')
  await queue.add(1, { id: 'a', retry: { attempts: 2, crashes: 1 } })
  await group.advance(100)
  const started: QueueJob[] = []
  queue.work((job) => void started.push(job))
  const session = await app.session()
  app.close({ graceMs: 1_000, timeoutMs: 60_000 }).catch(() => undefined)
  await group.advance(5_000)
  expect(started).toEqual([])
  await group.expireSession(session)
  await group.advance(1_000)
  expect(started).toMatchObject([{ id: 'a', attempt: 1 }])
  await group.advance(60_000)
})

test('workers that each live for 15 s free the job of a crashed one, and its share of maxRunning', async () => {
  await using group = await ensemble({ peers: 3 })
  const queue = (await memberOn(group, 1)).app.queue<number>('q', { maxRunning: 1 })
  ;(await memberOn(group, 3)).app.queue('q').work(hang)
  await queue.addAll(numbered(2))
  await group.advance(1_000)
  group.crash(3)
  const done: number[] = []
  for (let count = 0; count < 4; count += 1) {
    const worker = queue.work(({ data }) => void done.push(data))
    await group.advance(15_000)
    await worker.stop()
  }
  expect(done.toSorted()).toEqual([0, 1])
})

test('they also free it if the clock was set back after the crash was dated', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const [queue, session] = [app.queue('q'), await app.session()]
  const path = layout.batch((await queue.add(1)).id.slice(0, -2))
  const gone = { worker: 'w', sinceMs: group.clock.now() + 3_600_000 }
  const jobs = [{ at: 0, size: 1, state: 'running', worker: 'w', attempts: 1, gone }]
  await session.set(path, JSON.stringify({ format: 1, priority: 0, bytes: 1, jobs }))
  for (let count = 0; count < 2; count += 1) {
    const worker = queue.work(() => undefined)
    await group.advance(15_000)
    await worker.stop()
  }
  expect(await queue.counts()).toMatchObject(none)
})
