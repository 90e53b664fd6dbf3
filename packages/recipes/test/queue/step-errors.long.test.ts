/** The attempts of each step, its last error, and what a retry by hand makes of that. */
import type { QueueJob } from 'conclave/recipes'
import { ensemble } from '@conclave/testing'
import { expect, test } from 'vitest'
import { hang, memberOf, serve } from '../members-of.ts'
import { codeOf, entriesOf, fail, layout, memberOn, none, range } from './helpers.ts'

const twice = { retry: { attempts: 2, backoffMs: 100 } }

test('a catch gets only the last error, as the same copy in each run', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app, errors } = await memberOf(group)
  const [queue, attempts, caught] = [app.queue('q'), [] as number[], [] as unknown[]]
  queue.work(async (job) => {
    const cause = new RangeError('deep')
    const pay = () => fail(`no ${attempts.push(job.attempt)}`, { status: 402, body: {}, cause })
    await job.step('pay', pay, twice).catch((error: unknown) => caught.push(error))
    await job.sleep('rest', 1_000)
  })
  await queue.add(1, { id: 'x' })
  await group.advance(50)
  const retrying = {
    state: 'delayed',
    attempts: 1,
    error: { message: 'no 1' },
    step: { name: 'pay' },
  }
  expect(await queue.get('x')).toMatchObject(retrying)
  await group.advance(500)
  expect(await queue.get('x')).toMatchObject({ error: undefined, step: { name: 'rest' } })
  await group.advance(2_000)
  const copy = { message: 'no 2', status: 402, cause: { name: 'RangeError', message: 'deep' } }
  expect([attempts, errors.length]).toEqual([[1, 2], 2])
  expect(caught).toMatchObject([copy, copy])
  expect(caught[0]).not.toHaveProperty('body')
})

test.each([
  { how: 'as it is', wrap: (error: unknown) => error },
  { how: 'as a cause', wrap: (cause: unknown) => new Error('no', { cause }) },
])('a last error that is thrown $how fails its job at once', async ({ wrap }) => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const queue = app.queue('q')
  let runCount = 0
  queue.work(async (job) => {
    runCount += 1
    await job
      .step('a', () => fail('no'), twice)
      .catch((error: unknown) => {
        throw wrap(error)
      })
  })
  await queue.add(1, { id: 'x' })
  await group.advance(60_000)
  expect(await queue.get('x')).toMatchObject({ state: 'failed', attempts: 2, step: { name: 'a' } })
  expect(runCount).toBe(2)
})

test('many steps that fail side by side keep their counts in a small summary', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const queue = app.queue('q')
  let count = 0
  const options = { retry: { attempts: 3, backoffMs: 2_000 } }
  queue.work(async (job) => {
    const all = range(1_000).map((at) =>
      job.step(`s${at}`, () => fail(`${(count += 1) > 0}`), options),
    )
    return (await Promise.allSettled(all)).length
  })
  const { id } = await queue.add(1)
  await group.advance(1_000)
  const stat = await (await app.session()).exists(layout.batch(id.slice(0, -2)))
  expect(stat?.dataLength).toBeLessThan(10_000)
  await group.advance(10_000)
  expect([count, await queue.counts(), await entriesOf(app)]).toMatchObject([3_000, none, []])
})

test('a step with one attempt is not repeated after a crash, and its catch is told', async () => {
  await using group = await ensemble({ peers: 3 })
  const seen: unknown[] = []
  const fn = (job: QueueJob) =>
    job
      .step('pay', () => (seen.push('pay'), hang()), { retry: { attempts: 1 } })
      .catch((error: unknown) => seen.push(codeOf(error)))
  const queue = (await memberOn(group, 1)).app.queue('q')
  ;(await memberOn(group, 3)).app.queue('q').work(fn)
  await queue.add(1)
  await group.advance(1_000)
  group.crash(3)
  queue.work(fn)
  await group.advance(40_000)
  expect(seen).toEqual(['pay', 'SESSION_EXPIRED'])
})

test('maxRunMs costs a step an attempt, and its compensation gets a run of its own', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const [queue, seen] = [app.queue('q', { retry: { attempts: 1 } }), [] as unknown[]]
  queue.work(
    (job) =>
      job
        .step('a', () => (seen.push(job.attempt), serve(job)), twice)
        .catch((error: unknown) =>
          job.step('b', () => (job.signal.aborted ? 'late' : codeOf(error))),
        ),
    { maxRunMs: 1_000 },
  )
  expect([await queue.run(1), seen]).toEqual(['TIMEOUT', [1, 2]])
})

test('later() inside a step costs no attempt, and after a last error it is reported', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app, errors } = await memberOf(group)
  const [queue, seen] = [app.queue('q'), [] as number[]]
  queue.work(async (job) => {
    const poll = () => (seen.push(job.attempt) < 4 ? job.later(100) : job.fatal('no'))
    await job.step('a', poll, twice).catch(() => Promise.reject(job.later(1_000)))
  })
  await queue.add(1)
  await group.advance(5_000)
  expect(seen).toEqual([1, 1, 1, 1])
  expect(errors.map(String)).toEqual(['no', expect.stringContaining('throw later() inside it')])
})

test('a step that fails inside a lock releases it, and runs no step of its catch', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const [queue, seen] = [app.queue('q'), [] as string[]]
  queue.work((job) =>
    app
      .lock('l', () => job.step('a', () => (job.attempt === 1 ? fail('no') : 'done')))
      .catch(() => job.step('undo', () => seen.push('undo'))),
  )
  const result = queue.run(1)
  await group.advance(500)
  expect(await app.lock('l', () => 'free', { timeoutMs: 100 })).toBe('free')
  expect([await result, seen]).toEqual(['done', []])
})

test('a retry continues a compensation, even after a deploy without its catch', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const [queue, seen] = [app.queue('q', twice), [] as string[]]
  let [isDown, hasCatch] = [true, true]
  queue.work(async (job) => {
    const act = (name: string) => job.step(name, () => (isDown ? fail('down') : seen.push(name)))
    await act('ship').catch((error: unknown) =>
      hasCatch ? act('refund') : Promise.reject(error as Error),
    )
  })
  await queue.add(1, { id: 'x' })
  await group.advance(1_000)
  isDown = false
  for (hasCatch of [false, false, true]) {
    expect(await queue.retry('x')).toBe(true)
    await group.advance(1_000)
  }
  expect([seen, await queue.counts()]).toMatchObject([['refund'], none])
})

test('retryAll leaves the workflows to retry() that onFailed has handled', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const queue = app.queue<string>('q')
  queue.work(
    async (job) => {
      if (job.data === 'steps') await job.step('charge', () => 1)
      throw job.fatal('no')
    },
    { onFailed: () => undefined },
  )
  await queue.addAll(['plain', 'steps'].map((id) => ({ id, data: id })))
  await group.advance(1_000)
  expect([await queue.retryAll(), await queue.retry('steps')]).toEqual([1, true])
})

test.each([
  { updates: true, runCount: 18 },
  { updates: false, runCount: 3 },
])('update() ends a row of crashes, but not for ever: %o', async ({ updates, runCount }) => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const queue = app.queue<number>('q')
  let count = 0
  queue.work(async (job) => {
    count += 1
    if (updates) await job.update(count)
    await serve(job)
  })
  await queue.add(0, { id: 'x' })
  while ((await queue.get('x'))?.state !== 'failed') {
    await group.advance(1_000)
    if ((await queue.get('x'))?.state === 'running') await group.expireSession(await app.session())
    else await group.advance(300_000)
    await group.advance(100)
  }
  expect(count).toBe(runCount)
})

test('a step that is retried beside a running one may repeat its inner step', async () => {
  await using group = await ensemble({ peers: 1 })
  const queue = (await memberOf(group)).app.queue('q')
  queue.work((job) =>
    Promise.all([
      job.step('outer', async () => {
        const inner = await job.step('inner', () => job.attempt)
        return job.attempt === 1 ? fail('once') : inner
      }),
      job.step('slow', () => group.clock.sleep(60_000).then(() => 2)),
    ]),
  )
  expect(await queue.run(1)).toEqual([1, 2])
})

test('a step that is abandoned spends an attempt, and its last error reaches the catch', async () => {
  await using group = await ensemble({ peers: 1 })
  const [queue, attempts] = [(await memberOf(group)).app.queue('q'), [] as number[]]
  queue.work(
    (job) => {
      const hang = () => new Promise<void>(() => attempts.push(job.attempt))
      return job.step('hang', hang, { retry: { attempts: 3 } }).catch(codeOf)
    },
    { maxRunMs: 1_000, abandonAfterMs: 1_000, retry: { attempts: 8 } },
  )
  expect([await queue.run(1), attempts]).toEqual(['TIMEOUT', [1, 2, 3]])
})
