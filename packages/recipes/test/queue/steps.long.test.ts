/** Steps, sleeps and signals, while nothing fails but the job's own function. */
import type { App, QueueJob } from 'conclave/recipes'
import { ensemble } from '@conclave/testing'
import { expect, test } from 'vitest'
import { memberOf } from '../members-of.ts'
import { entriesOf, none, numbered, range } from './helpers.ts'

const [hourMs, dayMs] = [3_600_000, 86_400_000]

test('a job sleeps through a week without a slot, and runs each step once', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app, errors } = await memberOf(group)
  const queue = app.queue<string, number[]>('q')
  const seen: string[] = []
  queue.work(
    async ({ data, step, sleep }) => {
      const days: number[] = []
      try {
        for (const day of data === 'week' ? range(7) : []) {
          days.push(await step(`mail ${day}`, () => (seen.push(`mail ${day}`), group.clock.now())))
          await sleep(`night ${day}`, dayMs)
        }
      } finally {
        seen.push(`end of ${data}`)
      }
      return days
    },
    { concurrency: 1 },
  )
  await queue.add('week', { id: 'a', keepMs: dayMs })
  await queue.run('other')
  await group.advance(hourMs)
  const step = { type: 'sleep', name: 'night 0' }
  expect(await queue.get('a')).toMatchObject({ state: 'delayed', attempts: 0, step })
  await group.advance(7 * dayMs)

  expect(seen.filter((one) => one !== 'end of other')).toEqual([
    ...range(7).map((day) => `mail ${day}`),
    'end of week',
  ])
  const { result = [], step: last } = (await queue.get('a'))!
  const gaps = result.slice(1).map((ms, at) => ms - result[at]!)
  expect(gaps.filter((ms) => ms >= dayMs && ms < dayMs + 1_000)).toHaveLength(6)
  expect([last, await entriesOf(app), errors]).toEqual([undefined, [], []])
})

test('a step returns the same value in its first run and in a replay', async () => {
  await using group = await ensemble({ peers: 1 })
  const queue = (await memberOf(group)).app.queue('q')
  class Receipt {
    readonly at = new Date(7)
    readonly items = [1n, undefined]
  }
  const seen: unknown[] = []
  queue.work(async (job) => {
    const receipt = await job.step('a\n\ud800', () => new Receipt())
    seen.push([
      Object.getPrototypeOf(receipt),
      structuredClone(receipt),
      await job.step<unknown>('b', () => undefined),
    ])
    receipt.items.pop()
    await job.sleep('c', 100)
  })
  await queue.run(1)
  const expected = [Object.prototype, { at: new Date(7), items: [1n, undefined] }, undefined]
  expect(seen).toEqual([expected, expected])
})

test('the first signal of a name counts, whether it comes before, during or after the start of its wait', async () => {
  await using group = await ensemble({ peers: 1 })
  const queue = (await memberOf(group)).app.queue('q')
  const sender = (await memberOf(group)).app.queue('q')
  expect(await sender.signal('a', 'early', 0)).toBe(false)
  await queue.add(1, { id: 'a', keepMs: dayMs })
  const answers = [await sender.signal('a', 'early', 1), await sender.signal('a', 'early', 2)]
  queue.work(async (job) => {
    await job.step('send', () => sender.signal('a', 'during', 3))
    const results = []
    for (const name of ['early', 'during', 'never', 'late'])
      results.push(await job.waitFor(name, { timeoutMs: hourMs }))
    return results
  })
  await group.advance(1.5 * hourMs)
  expect((await sender.list()).jobs).toMatchObject([{ step: { type: 'waitFor', name: 'late' } }])
  answers.push(await sender.signal('a', 'never'), await sender.signal('a', 'late'))
  await group.advance(100)
  answers.push(await sender.signal('a', 'other'))

  expect(answers).toEqual([true, false, false, true, false])
  expect((await queue.get('a'))?.result).toEqual([
    { timedOut: false, value: 1 },
    { timedOut: false, value: 3 },
    { timedOut: true },
    { timedOut: false, value: undefined },
  ])
})

test('a signal wakes a job whose wait was suspended while another step still ran', async () => {
  await using group = await ensemble({ peers: 1 })
  const queue = (await memberOf(group)).app.queue('q')
  queue.work((job) =>
    Promise.all([
      job.sleep('a', 2_000),
      job.waitFor('b', { timeoutMs: dayMs }),
      job.step('c', () => group.clock.sleep(1_000).then(() => queue.signal(job.id, 'b', 7))),
    ]),
  )
  const result = await queue.run(1, { timeoutMs: 3_000 })
  expect(result).toEqual([undefined, { timedOut: false, value: 7 }, true])
})

test('a signal wakes its job at any moment of the suspension', async () => {
  await using group = await ensemble({ peers: 1 })
  const queue = (await memberOf(group)).app.queue<number>('q')
  const sender = (await memberOf(group)).app.queue('q')
  queue.work(async (job) => {
    await job.step('ask', () => {
      void group.clock.sleep(job.data).then(() => sender.signal(job.id, 'answer', job.data))
    })
    return (await job.waitFor('answer', { timeoutMs: dayMs })).value
  })
  for (let ms = 0; ms < 6; ms += 0.125) expect(await queue.run(ms, { timeoutMs: 3_000 })).toBe(ms)
})

test('each step has all attempts, and retry() keeps the steps before it', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const queue = app.queue('q')
  const runs: string[] = []
  const failures = { a: 1, b: 1, c: 2, d: 0 }
  queue.work(
    async (job) => {
      for (const name of ['a', 'b', 'c', 'd'] as const) {
        const run = (): void => {
          runs.push(name)
          if (failures[name]-- > 0) throw new Error(`no ${name}`)
        }
        await job.step(name, run)
      }
    },
    { retry: { attempts: 2, backoffMs: 10 }, onFailed: (_, { message }) => runs.push(message) },
  )
  await queue.add(1, { id: 'x' })
  await group.advance(1_000)
  const step = { type: 'step', name: 'c' }
  expect(await queue.get('x')).toMatchObject({ state: 'failed', attempts: 2, step })
  await queue.retry('x')
  await group.advance(1_000)
  expect(runs).toEqual(['a', 'a', 'b', 'b', 'c', 'c', 'no c', 'c', 'd'])
  expect(await queue.counts()).toMatchObject({ ...none, bytes: 0 })
  expect(await entriesOf(app)).toEqual([])
})

test('retry() ends a sleep, but no wait for a signal and no later sleep', async () => {
  await using group = await ensemble({ peers: 1 })
  const queue = (await memberOf(group)).app.queue('q')
  queue.work(async (job) => {
    await job.sleep('long', dayMs)
    await job.sleep('short', hourMs)
    await job.waitFor('paid', { timeoutMs: 2 * dayMs })
  })
  await queue.add(1, { id: 'a' })
  const seen = []
  for (const ms of [100, hourMs, 100]) {
    await group.advance(100)
    seen.push((await queue.get('a'))?.step?.name)
    if (ms === hourMs) await group.advance(ms)
    else seen.push(await queue.retry('a'))
  }
  expect(seen).toEqual(['long', true, 'short', 'paid', false])
})

test('a sleeping job holds back its key, and one that replaces it starts from the first step', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const queue = app.queue<string>('q')
  const seen: string[] = []
  queue.work(async (job) => {
    await job.step('begin', () => seen.push(`begin ${job.data}`))
    await job.sleep('wait', 1_000)
    seen.push(`end ${job.data}`)
  })
  await queue.addAll([
    { data: 'a', id: 'x', key: 'k' },
    { data: 'b', key: 'k' },
  ])
  await group.advance(500)
  await queue.add('c', { id: 'x', key: 'k', replace: true })
  await group.advance(3_000)
  expect(seen).toEqual(['begin a', 'begin b', 'end b', 'begin c', 'end c'])
  expect(await entriesOf(app)).toEqual([])
})

test('a step that lasts is shown, and no later step runs once its job is removed', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app, errors } = await memberOf(group)
  const queue = app.queue('q')
  const seen: string[] = []
  queue.work(async (job) => {
    for (const name of ['a', 'b', 'c'])
      await job.step(name, () => (seen.push(name), group.clock.sleep(3_000)))
  })
  await queue.add(1, { id: 'x' })
  await group.advance(4_500)
  expect(await queue.get('x')).toMatchObject({ step: { type: 'step', name: 'b' } })
  await queue.remove('x')
  await group.advance(10_000)
  expect([seen, await entriesOf(app), errors]).toEqual([['a', 'b'], [], []])
})

test('maxRunMs limits each attempt, and a step that it has cut short is not saved', async () => {
  await using group = await ensemble({ peers: 1 })
  const queue = (await memberOf(group)).app.queue('q')
  const lengths = [5_000, 500]
  queue.work(
    async (job) => {
      await job.sleep('a', 60_000)
      const wait = () => group.clock.sleep(lengths.shift()!, job.signal)
      return job.step('b', () =>
        wait().then(
          () => 'whole',
          () => 'partial',
        ),
      )
    },
    { maxRunMs: 1_000 },
  )
  const result = queue.run(1)
  await group.advance(70_000)
  expect(await result).toBe('whole')
})

test('clear() and delete() remove logs that are too many znodes for one transaction', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const queue = app.queue<number>('q')
  const worker = queue.work(async (job) => {
    await Promise.all(range(900).map((at) => job.step(`s${at}`, () => at)))
    if (job.data < 4) throw job.fatal('no')
    await job.sleep('long', dayMs)
  })
  await queue.addAll(numbered(8))
  await group.advance(5_000)
  await worker.stop()
  expect(await queue.clear({ state: 'failed' })).toBe(4)
  expect(await entriesOf(app)).toHaveLength(4 * 901)
  expect(await queue.delete({ dropJobs: true })).toBe(true)
})

const wait = { timeoutMs: 1 }
const many = (count: number, call: (name: string) => Promise<unknown>) =>
  Promise.all(range(count).map((at) => call(`s${at}`)))
/** The caller's async context does not show this lock. */
async function withHiddenLock<T>(app: App, fn: () => Promise<T>): Promise<T> {
  const lock = await Promise.resolve().then(() => app.acquire('l'))
  return fn().finally(() => lock.release())
}
const mistakes: Record<string, (job: QueueJob, app: App) => Promise<unknown>> = {
  'step "a" was called twice': (job) => many(2, () => job.step('a', () => 1)),
  'the name for sleep() is a number': (job) => job.sleep(5 as never, 5),
  'the name for step() has 201 bytes': (job) => job.step('x'.repeat(201), () => 1),
  'step "a"': (job) => job.step('a', Promise.resolve() as never),
  'the result of step "a"': (job) => job.step('a', () => ({ callback: () => 1 })),
  'ms of sleep "a"': (job) => job.sleep('a', '1d' as never),
  'timeoutMs of waitFor "a"': (job) => job.waitFor('a', undefined as never),
  'sleep "b" was called inside step "a"': (job) => job.step('a', () => job.sleep('b', 1)),
  'waitFor "a" was called inside lock l': (job, app) => app.lock('l', () => job.waitFor('a', wait)),
  'sleep "a" was called inside lock l': async (job, app) => {
    const lock = await app.acquire('l')
    await job.sleep('a', 1).finally(() => lock.release())
  },
  'sleep "a" would suspend the job while it has lock l': (job, app) =>
    withHiddenLock(app, () => job.sleep('a', dayMs)),
  'went on after waitFor "a"': async (job, app) => {
    const ask = async () => {
      for (const key of ['x', 'y', 'z']) await app.map('m').set(key, 1)
      await app.lock('l', () => job.step('b', () => 1))
    }
    await Promise.all([job.waitFor('a', { timeoutMs: dayMs }), ask()])
  },
  'sleep "a" was still open': (job) => (void job.sleep('a', dayMs), job.step('b', () => 1)),
  'sleep "a" was called inside the function of update()': async (job, app) =>
    (await app.value('v', { initial: 0 })).update(() => job.sleep('a', 1).then(() => 1)),
  'waitFor "a" was called inside the loader of getOrSet()': (job, app) =>
    app.map('m').getOrSet('k', () => job.waitFor('a', wait)),
  'for which waitFor "a" still waits': (job) =>
    Promise.all([job.waitFor('a', wait), job.waitFor('b', { ...wait, signals: ['a'] })]),
  retries: (job) => job.step('a', () => 1, { retries: 3 } as never),
  'step "a" has thrown restart()': (job) => job.step('a', () => Promise.reject(job.restart(1))),
  'run "a" got a string as its queue': (job) => job.run('a', 'q' as never, 1),
  'the child at index 1 is invalid': (job, app) =>
    job.runAll('a', app.queue('q'), [{ data: 1 }, { data: 2, priority: 0.5 }]),
  'has 10001 jobs': (job, app) => job.runAll('a', app.queue('q'), numbered(10_001)),
  'step "s1000" is one too many': (job) => many(1_001, (name) => job.step(name, () => 1)),
  'waitFor "s250" is one too many': (job) => many(251, (name) => job.waitFor(name, wait)),
  'step "s2" cannot be saved': (job) => many(3, (name) => job.step(name, () => 'x'.repeat(4e5))),
}

test.each(Object.entries(mistakes))('a mistake fails its job at once: %s', async (text, fn) => {
  await using group = await ensemble({ peers: 1 })
  const { app, errors } = await memberOf(group)
  const queue = app.queue('q')
  queue.work((job) => fn(job, app).catch(() => undefined))
  await expect(queue.run(1, { timeoutMs: 1_000 })).rejects.toMatchObject({
    code: 'JOB_FAILED',
    message: expect.stringContaining(text) as unknown,
  })
  expect(errors).toHaveLength(1)
  expect(await app.lock('l', () => 'free')).toBe('free')
})

test('a step that catches the error of a step inside it is not saved', async () => {
  await using group = await ensemble({ peers: 1 })
  const queue = (await memberOf(group)).app.queue('q')
  queue.work((job) => {
    const charge = () => (job.attempt === 1 ? Promise.reject(new Error('down')) : 'charged')
    return job.step('outer', () => job.step('inner', charge).catch(() => 'skipped'))
  })
  expect(await queue.run(1)).toBe('charged')
})

test.each(['calls a step', 'calls a step with a lock', 'returns'])(
  'a function that %s after a wait has suspended its job fails that job',
  async (then) => {
    await using group = await ensemble({ peers: 1 })
    const { app, errors } = await memberOf(group)
    const queue = app.queue('q')
    const failures: string[] = []
    queue.work(
      async (job) => {
        void job.waitFor('a', { timeoutMs: dayMs })
        await group.clock.sleep(100)
        const step = () => job.step('b', () => 1)
        if (then === 'calls a step') await step()
        else if (then !== 'returns') await withHiddenLock(app, step)
      },
      { onFailed: (_, error) => failures.push(error.message) },
    )
    await queue.add(1, { id: 'x' })
    await group.advance(1_000)
    const reasons = [expect.stringContaining('went on after waitFor "a"')]
    expect(errors.map(String)).toEqual(reasons)
    expect(failures).toEqual(reasons)
    expect(await queue.get('x')).toMatchObject({ state: 'failed', attempts: 1 })
    expect(await app.lock('l', () => 'free')).toBe('free')
  },
)

test('a sleep may follow a lock that is released or expires, or run beside a step that has one', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app, errors } = await memberOf(group)
  const queue = app.queue('q')
  queue.work(async (job) => {
    await job.step('expiring', () => app.acquire('other', { ttlMs: dayMs }).then(Boolean))
    const locked = () => withHiddenLock(app, () => group.clock.sleep(100))
    await Promise.all([job.step('locked', locked), job.sleep('a', 500)])
    return 'done'
  })
  const result = queue.run(1)
  await group.advance(1_000)
  expect(await result).toBe('done')
  expect(errors).toEqual([])
})

test('a worker that stops between two steps lets their function release the lock of a helper', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app, errors } = await memberOf(group)
  const queue = app.queue('q')
  const fn = (job: QueueJob) =>
    withHiddenLock(app, async () => {
      await job.step('a', () => group.clock.sleep(200))
      return job.step('b', () => 'done')
    })
  const worker = queue.work(fn)
  const result = queue.run(1)
  await group.advance(100)
  const stopped = worker.stop()
  await group.advance(500)
  await stopped
  queue.work(fn)
  await group.advance(1_000)
  expect(await result).toBe('done')
  expect(errors).toEqual([])
})

test('a step may take a lock or run in one, and onFailed has no steps', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app, errors } = await memberOf(group)
  const queue = app.queue('q')
  queue.work(
    async (job) => {
      const a = await job.step('a', () => app.lock('l', () => job.step('inner', () => 1)))
      const b = await app.lock('l', () => job.step('b', () => 2))
      await job.sleep('c', 1)
      throw job.fatal(`${a} ${b}`)
    },
    { onFailed: (job) => job.step('a', () => 3) },
  )
  await queue.add(1)
  await group.advance(1_000)
  expect(errors.map(String)).toEqual(['1 2', expect.stringContaining('called in onFailed')])
})
