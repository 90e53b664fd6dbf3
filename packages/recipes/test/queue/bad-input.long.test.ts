import type { AddAllError, Queue } from 'conclave/recipes'
import { ensemble } from '@conclave/testing'
import { describe, expect, test } from 'vitest'
import { memberOf } from '../members-of.ts'
import { warningsOf } from './helpers.ts'

/** Encodes to 200 bytes. */
const data = 'x'.repeat(198)
const jobsOf = (count: number) => Array.from({ length: count }, () => ({ data }))

describe('a queue refuses', () => {
  test('each mistake with its value and its remedy, and stores nothing', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    const queue: Queue = app.queue('q')
    const bad = (value: unknown): never => value as never
    const mistakes: [() => unknown, string, RegExp][] = [
      [() => app.queue(''), 'BAD_ARGUMENT', /name of one of the queues/],
      [() => app.queue('r', bad({ maxbytes: 1 })), 'BAD_OPTION', /did you mean maxBytes/],
      [() => app.queue('r', { maxRunning: 0 }), 'BAD_OPTION', /maxRunning is 0/],
      [() => app.queue('r', bad({ rate: { limit: 1 } })), 'BAD_OPTION', /rate.windowMs/],
      [() => queue.add(1, bad({ delay: 5 })), 'BAD_OPTION', /delayMs/],
      [() => queue.add(1, { delayMs: -1 }), 'BAD_OPTION', /delayMs is -1/],
      [() => queue.add(1, { priority: 0.5 }), 'BAD_OPTION', /priority is 0.5/],
      [() => queue.add(1, bad({ id: 7 })), 'BAD_OPTION', /id .*expected a string/],
      [() => queue.add(1, { key: 'é'.repeat(101) }), 'LIMIT_EXCEEDED', /202 bytes.* 200/],
      [() => queue.add(1, { replace: true }), 'BAD_OPTION', /needs the option id/],
      [() => queue.add(1, bad({ retry: null })), 'BAD_OPTION', /attempts: 3/],
      [() => queue.add({ to: new Set() }), 'BAD_ARGUMENT', /queue q .*field to .*Set/],
      [() => queue.add('x'.repeat(524_288)), 'LIMIT_EXCEEDED', /524293 bytes.* 524288: store/],
      [() => queue.addAll(bad({ data })), 'BAD_ARGUMENT', /expected an array/],
      [() => queue.addAll(bad([{ data }, 'x'])), 'BAD_ARGUMENT', /nothing.*index 1.*{ data }/],
      [() => queue.addAll(bad([{ data }, { data, jobId: 1 }])), 'BAD_OPTION', /index 1.*jobId/],
      [() => queue.work(bad(undefined)), 'BAD_ARGUMENT', /expected a function/],
      [() => queue.work(String, { concurrency: 0 }), 'BAD_OPTION', /concurrency is 0/],
      [() => queue.work(String, bad({ limiter: {} })), 'BAD_OPTION', /limiter/],
      [() => queue.work(String, bad({ onFailed: 1 })), 'BAD_OPTION', /onFailed is 1.*function/],
      [() => queue.work(String, bad({ maxStalledCount: 1 })), 'BAD_OPTION', /crashes/],
      [() => queue.add(1, { retry: { attempts: 1, crashes: 0 } }), 'BAD_OPTION', /crashes is 0/],
      [() => app.queue('r', bad({ keep: 5 })), 'BAD_OPTION', /keep is 5.*ms:/],
      [() => app.queue('r', bad({ keep: { count: 5 } })), 'BAD_OPTION', /keep.ms/],
      [() => queue.add(1, bad({ group: 7 })), 'BAD_OPTION', /group .*expected a string/],
      [() => queue.add(1, { group: '' }), 'BAD_OPTION', /group .*at least one character/],
      [() => queue.add(1, { group: 'x'.repeat(201) }), 'LIMIT_EXCEEDED', /group has 201 bytes/],
      [
        () => app.queue('r', { perGroup: {} }),
        'BAD_OPTION',
        /perGroup .*maxRunning, rate or maxBytes/,
      ],
      [() => app.queue('r', bad({ perGroup: 2 })), 'BAD_OPTION', /perGroup is 2/],
      [() => app.queue('r', { perGroup: { maxRunning: 0 } }), 'BAD_OPTION', /p.maxRunning is 0/],
      [() => app.queue('r', bad({ perGroup: { concurrency: 1 } })), 'BAD_OPTION', /p.maxRunning/],
      [() => app.queue('r', bad({ perGroup: { rate: { limit: 1 } } })), 'BAD_OPTION', /p.rate.win/],
      [() => queue.delete(bad({ force: true })), 'BAD_OPTION', /force/],
      [() => queue.get(bad(7)), 'BAD_ARGUMENT', /id for get\(\)/],
      [() => queue.list(bad({ state: 'active' })), 'BAD_OPTION', /'running'/],
      [() => queue.list({ after: 'x' }), 'BAD_OPTION', /next of the previous page/],
      [() => queue.clear(bad({})), 'BAD_OPTION', /option state/],
    ]
    for (const [mistake, code, message] of mistakes) {
      await expect(Promise.resolve().then(mistake)).rejects.toMatchObject({
        code,
        message: expect.stringMatching(message) as unknown,
      })
    }
    expect(await (await app.session()).exists('/shop/queues')).toBeUndefined()
  })

  test('jobs beyond maxBytes in every process, says which were added, and continues to work', async () => {
    await using group = await ensemble({ peers: 1 })
    const queue = (await memberOf(group)).app.queue('q', { maxBytes: 1_500 * 800 + 1 })
    await queue.add(data, { id: 'a' })
    const error = (await queue.addAll(jobsOf(2_000)).catch((one: unknown) => one)) as AddAllError
    expect(error).toMatchObject({ code: 'LIMIT_EXCEEDED', outcome: 'not-applied' })
    expect(error.message).toMatch(/maxBytes is 1200001.*first 1499 of the 2000 jobs/)
    expect(await queue.get(error.added.at(-1)!.id)).toMatchObject({ state: 'waiting' })
    expect(await queue.counts()).toMatchObject({ waiting: 1_500, bytes: 1_200_001 })

    const other = (await memberOf(group)).app.queue('q')
    await expect(other.add(data)).rejects.toMatchObject({ code: 'LIMIT_EXCEEDED' })
    expect(await other.add(data, { id: 'a' })).toEqual({ id: 'a', isNew: false })
    other.work(() => undefined)
    await group.advance(5_000)
    expect(await queue.addAll(jobsOf(1_500))).toHaveLength(1_500)
  })

  test('adds beyond a quota, while its worker continues', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app, errors } = await memberOf(group)
    const queue = app.queue('q')
    await queue.addAll(jobsOf(50))
    await (await app.session()).setQuota('/shop/queues/q', { hard: { bytes: 50_000 } })
    queue.work(() => group.clock.sleep(1))
    for (let count = 0; count < 5; count += 1)
      await expect(queue.add('x'.repeat(60_000))).rejects.toMatchObject({
        code: 'QUOTA_EXCEEDED',
        message: expect.not.stringContaining('operation') as unknown,
      })
    await group.advance(1_000)
    expect(await queue.counts()).toMatchObject({ waiting: 0, running: 0 })
    expect(errors).toEqual([])
  })

  test('a format of a later release', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    await app.queue('q').add(1)
    await (await app.session()).set('/shop/queues/q', '{"format":4}')
    await expect(app.queue('q').add(2)).rejects.toThrow(/format 4 .*upgrade Conclave/)
  })

  test('a second worker, and other options, in one app', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    const worker = app.queue('q', { maxRunning: 2 }).work(String)
    expect(() => app.queue('q').work(String)).toThrow(/started twice/)
    expect(() => app.queue('q', { maxRunning: 3 })).toThrow(/maxRunning of queue q is 3.* with 2/)
    await worker.stop()
    app.queue('q').work(String)
    await group.advance(100)
    expect(await app.queue('q').counts()).toMatchObject({ workers: 1 })
  })
})

describe('a queue reports', () => {
  test('to a process whose option another has replaced, and keeps what is left out', async () => {
    await using group = await ensemble({ peers: 1 })
    const [old, next, silent] = [
      await memberOf(group),
      await memberOf(group),
      await memberOf(group),
    ]
    old.app.queue('q', { maxBytes: 5_000, maxRunning: 1 }).work(String)
    await group.advance(100)
    await next.app.queue('q', { maxBytes: 9_000 }).add(1)
    await silent.app.queue('q').add(2)
    await old.app.queue('q').add(3)
    await group.expireSession(await old.app.session())
    await group.advance(1_000)

    expect(await old.app.queue('q').counts()).toMatchObject({ maxBytes: 9_000, workers: 1 })
    expect(old.errors).toMatchObject([{ code: 'BAD_OPTION' }])
    expect(String(old.errors[0])).toMatch(/maxBytes of queue q is 5000 in this process.* 9000/)
    expect([...next.errors, ...silent.errors]).toEqual([])
  })

  test('a backlog without a worker once, and neither a paused nor a tended one', async () => {
    await using group = await ensemble({ peers: 1 })
    const warnings = warningsOf('CONCLAVE_QUEUE_UNATTENDED')
    const { app } = await memberOf(group)
    await app.queue('paused').pause()
    app.queue('tended').work(() => group.clock.sleep(100_000), { concurrency: 1 })
    for (let round = 0; round < 3; round += 1) {
      for (const name of ['paused', 'tended', 'forgotten']) await app.queue(name).addAll(jobsOf(2))
      await group.advance(70_000)
    }
    expect(await warnings()).toEqual([
      expect.stringMatching(/forgotten has no worker. 2 jobs .* 60 s/),
    ])
    await group.advance(100_000)
  })
})
