/** History gives way to work, and no failed job vanishes in silence. */
import type { App, QueueJob } from 'conclave/recipes'
import { ensemble } from '@conclave/testing'
import { describe, expect, test } from 'vitest'
import { formatBatch } from '../../src/queue/format/job-batch.ts'
import { keepFailedMs } from '../../src/queue/life/retention.ts'
import { hang, memberOf } from '../members-of.ts'
import { createInFormat1, layout, memberOn, none, numbered, range, warningsOf } from './helpers.ts'

const dayMs = 86_400_000
const fail = ({ fatal }: QueueJob): unknown => fatal(new RangeError('no'))

describe('history', () => {
  test('has the latest keep.count jobs for keep.ms, unless a job has keepMs', async () => {
    await using group = await ensemble({ peers: 1 })
    const warnings = warningsOf('CONCLAVE_HISTORY_DROPPED')
    const queue = (await memberOf(group)).app.queue<number, number>('q', {
      keep: { ms: 60_000, count: 3 },
    })
    // The first ends last.
    queue.work(({ data }) => group.clock.sleep(data === 0 ? 500 : 10 * data).then(() => -data))
    await queue.addAll(range(4).map((data) => ({ data, id: `${data}` })))
    await queue.add(4, { id: '4', keepMs: dayMs })
    await queue.add(5, { id: '5', keepMs: 0 })
    await group.advance(1_000)
    const kept = async (): Promise<string> => (await queue.list()).jobs.map(({ id }) => id).join()
    expect(await kept()).toBe('0,3,4')
    expect(await queue.get('3')).toMatchObject({ state: 'done', result: -3 })
    await group.advance(60_000)
    expect(await kept()).toBe('4')
    expect(await warnings()).toEqual([])
  })

  test('fills at most half of maxBytes with its results, and that is reported once', async () => {
    await using group = await ensemble({ peers: 1 })
    const warnings = warningsOf('CONCLAVE_HISTORY_DROPPED')
    const queue = (await memberOf(group)).app.queue('q', { maxBytes: 200_000 })
    const added = await queue.addAll(numbered(60).map((job) => ({ ...job, keepMs: dayMs })))
    queue.work(() => group.clock.sleep(100).then(() => new Uint8Array(9_000)), { concurrency: 2 })
    await group.advance(10_000)
    const { done, bytes } = await queue.counts()
    expect([done, bytes <= 100_000]).toEqual([10, true])
    expect(await queue.get(added.at(-1)!.id)).toMatchObject({ state: 'done' })
    expect(await warnings()).toEqual([
      expect.stringMatching(/queue q has deleted the data .* 200000/),
    ])
  })

  test('gives way to the adds of a process without a worker, which keep their order', async () => {
    await using group = await ensemble({ peers: 1 })
    const queue = (await memberOf(group)).app.queue<number>('q', { maxBytes: 400 * 605 })
    const worker = queue.work(() => undefined)
    for (const data of range(150)) await queue.add(data, { keepMs: dayMs })
    await worker.stop()
    expect(await queue.counts()).toMatchObject({ done: 150 })

    await expect(queue.add('x'.repeat(300_000) as never)).rejects.toMatchObject({
      code: 'LIMIT_EXCEEDED',
    })
    expect(await queue.counts()).toMatchObject({ done: 150 })
    await Promise.all(range(400).map((data) => queue.add(data, { key: 'k' })))
    const seen: number[] = []
    queue.work(({ data }) => void seen.push(data))
    await group.until(() => seen.length === 400)
    expect(seen).toEqual(range(400))
  })

  test('gives way even if the queue is far beyond a maxBytes that was lowered', async () => {
    await using group = await ensemble({ peers: 1 })
    const queue = (await memberOf(group)).app.queue('q')
    await queue.addAll(numbered(4_400).map((job) => ({ ...job, keepMs: dayMs })))
    const worker = queue.work(() => undefined, { concurrency: 1_000 })
    await group.advance(100)
    await worker.stop()
    await (await memberOf(group)).app.queue('q', { maxBytes: 10_000 }).add(1)
    const { waiting, done } = await queue.counts()
    expect([waiting, done > 0, done < 16]).toEqual([1, true, true])
  })

  test('has no large result that run() has returned', async () => {
    await using group = await ensemble({ peers: 1 })
    const queue = (await memberOf(group)).app.queue<number, Uint8Array>('q', { maxBytes: 100_000 })
    queue.work(({ data }) => new Uint8Array(40_000).fill(data))
    for (const data of range(20)) expect((await queue.run(data))[0]).toBe(data)
    await group.advance(100)
    expect(await queue.counts()).toMatchObject({ ...none, bytes: 0 })
  })

  test('spares the results that run() has had no time to read', async () => {
    await using group = await ensemble({ peers: 1 })
    const queue = (await memberOf(group)).app.queue<number>('q', { keep: { ms: dayMs, count: 1 } })
    queue.work(({ data }) => data)
    expect(await Promise.all(range(30).map((data) => queue.run(data)))).toEqual(range(30))
    await group.advance(6_000)
    expect(await queue.counts()).toMatchObject({ done: 1 })
  })
})

describe('a failed job', () => {
  /** Stores jobs that have failed so many days ago. Their ids are `a`, `b` and so on. */
  async function storeFailed(app: App, nowMs: number, ages: readonly number[]): Promise<void> {
    await createInFormat1(app)
    const txn = (await app.session()).txn()
    for (const [at, days] of ages.entries()) {
      const [batch, id] = [String(at).padStart(20, '0'), 'abcd'[at]!]
      const error = { name: 'Error', message: 'no' }
      const jobs = [
        { at: 0, size: 1, id, state: 'failed' as const, endedMs: nowMs - days * dayMs, error },
      ]
      txn.create(layout.batch(batch), formatBatch({ priority: 0, bytes: 1, jobs }))
      txn.create(layout.data(batch), Uint8Array.of(1)).create(layout.id(id), `${batch}-0`)
    }
    await txn.commit()
    const session = await app.session()
    await session.set(layout.writers, `${ages.length} ${(await app.queue('q').counts()).bytes} 0 0`)
  }

  test('stays while there is room, and after 14 days gives way with a warning', async () => {
    await using group = await ensemble({ peers: 1 })
    const warnings = warningsOf('CONCLAVE_JOB_DROPPED')
    const { app } = await memberOf(group)
    await storeFailed(app, group.clock.now(), [20, 40, 30, keepFailedMs / dayMs - 1])
    const queue = app.queue('q', { maxBytes: 2_600 })
    const worker = queue.work(() => undefined)
    await group.advance(120_000)
    expect(await queue.counts()).toMatchObject({ failed: 4 })
    expect(app.health().works).toMatchObject([
      { problem: 'failing', error: { code: 'LIMIT_EXCEEDED' } },
    ])
    await worker.stop()

    for (const data of range(3)) await queue.add(data)
    await expect(queue.add(3)).rejects.toMatchObject({ code: 'LIMIT_EXCEEDED' })
    expect((await queue.list({ state: 'failed' })).jobs).toMatchObject([{ id: 'd' }])
    await app.close()
    expect(await warnings()).toEqual([
      expect.stringMatching(/dropped 1 failed job .* was b, with the error: no/),
      expect.stringMatching(/dropped 2 failed jobs .* was a/),
    ])
  })
})

describe('onFailed', () => {
  test('runs only after the last attempt, is retried with the error of the job, and then makes it history', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app, errors } = await memberOf(group)
    const queue = app.queue<number>('q', { keep: { ms: 60_000 } })
    const events: string[] = []
    queue.work(
      ({ attempt }) => {
        events.push(`job ${attempt}`)
        throw new Error(`throw ${attempt}`)
      },
      {
        retry: { attempts: 2 },
        onFailed({ id, data, attempt }, { message }) {
          events.push(`hook ${attempt}: ${id} ${data} ${message}`)
          if (attempt === 1) throw new Error('no refund')
        },
      },
    )
    await expect(queue.run(7, { id: 'a' })).rejects.toMatchObject({ code: 'JOB_FAILED' })
    await group.advance(10_000)
    expect(events).toEqual(['job 1', 'job 2', 'hook 1: a 7 throw 2', 'hook 2: a 7 throw 2'])
    expect(errors).toHaveLength(3)
    expect(await queue.get('a')).toMatchObject({
      state: 'failed',
      attempts: 2,
      error: { message: 'throw 2' },
      onFailed: 'done',
    })
    await group.advance(60_000)
    expect(await queue.counts()).toMatchObject({ ...none, bytes: 0 })
  })

  test('runs for a job that a crash has failed', async () => {
    await using group = await ensemble({ peers: 3 })
    const queue = (await memberOn(group, 1)).app.queue('q')
    ;(await memberOn(group, 3)).app.queue('q').work(hang)
    await queue.add(1, { retry: { attempts: 1 } })
    await group.advance(1_000)
    group.crash(3)
    const codes: unknown[] = []
    queue.work(hang, { onFailed: (_, { code }) => codes.push(code) })
    await group.advance(60_000)
    expect(codes).toEqual(['SESSION_EXPIRED'])
  })

  test('survives the crash of its process, and waits for a worker that has it', async () => {
    await using group = await ensemble({ peers: 3 })
    const queue = (await memberOn(group, 1)).app.queue('q')
    ;(await memberOn(group, 3)).app.queue('q').work(fail, { onFailed: hang })
    await queue.add(1, { id: 'a' })
    await group.advance(1_000)
    group.crash(3)
    const calls: string[] = []
    queue.work(() => calls.push('job'))
    await group.advance(60_000)
    ;(await memberOn(group, 2)).app.queue('q').work(hang, { onFailed: ({ id }) => calls.push(id) })
    await group.advance(1_000)
    expect(calls).toEqual(['a'])
  })

  test('that fails for good leaves the job failed, and is reported', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    const queue = app.queue('q', { keep: { ms: 1_000 } })
    queue.work(fail, { onFailed: ({ fatal }) => fatal(new Error('no refund')) })
    await queue.add(1, { id: 'a' })
    await group.advance(60_000)
    expect(await queue.get('a')).toMatchObject({ state: 'failed', error: { name: 'RangeError' } })
    expect(String(app.health().works[0]?.error)).toMatch(/onFailed of job a .* no refund/)
  })

  test('holds back no other job of its key, but a retry of its own job', async () => {
    await using group = await ensemble({ peers: 1 })
    const queue = (await memberOf(group)).app.queue<string>('q')
    const events: string[] = []
    const onFailed = (): unknown => group.clock.sleep(5_000).then(() => events.push('handled'))
    queue.work((job) => (events.push(job.data) === 1 ? fail(job) : undefined), { onFailed })
    await queue.addAll(['a', 'b'].map((id) => ({ id, data: id, key: 'k' })))
    await group.advance(1_000)
    expect(await queue.retry('a')).toBe(true)
    expect(await queue.counts()).toMatchObject({ ...none, waiting: 1 })
    await group.advance(10_000)
    expect(events).toEqual(['a', 'b', 'handled', 'a'])
    expect(await queue.counts()).toMatchObject({ ...none, bytes: 0 })
  })
})
