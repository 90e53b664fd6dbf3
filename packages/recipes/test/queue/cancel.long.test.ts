/** When a cancellation reaches a function, and what follows it. */
import { ensemble } from '@conclave/testing'
import { expect, test } from 'vitest'
import { memberOf } from '../members-of.ts'
import { codeOf, fail, familiesOf, none, range } from './helpers.ts'

const dayMs = 86_400_000

test('all open calls reject together, once no step runs, and the compensation works', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app, errors } = await memberOf(group)
  const [queue, seen] = [app.queue('q'), [] as string[]]
  queue.work(async (job) => {
    const act = (name: string, ms = 0) =>
      job.step(name, () => group.clock.sleep(ms).then(() => seen.push(name)))
    const all = await Promise.allSettled([
      act('pack', 5_000).then(() => act('ship')),
      job.sleep('a', dayMs),
      job.waitFor('b', { timeoutMs: dayMs }),
      job.step('flaky', () => fail('no'), { retry: { attempts: 9, backoffMs: 2_000 } }),
    ])
    await act('refund')
    await job.sleep('replay', 100)
    return all.map((one) => one.status === 'rejected' && codeOf(one.reason))
  })
  const result = queue.run(1, { id: 'x' })
  await group.advance(1_000)
  expect([await queue.cancel('x'), await queue.cancel('x')]).toEqual([true, true])
  expect(await result).toEqual(range(4).map(() => 'CANCELLED'))
  expect([seen, errors.length, await queue.cancel('x')]).toEqual([['pack', 'refund'], 1, false])
})

test('a job that has not begun fails without a call, and nobody is alarmed', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app, errors } = await memberOf(group)
  const [queue, seen] = [app.queue('q'), [] as unknown[]]
  queue.work(() => seen.push('run'), { onFailed: (_, { code }) => seen.push(code) })
  await queue.add(1, { id: 'x', delayMs: dayMs })
  await queue.cancel('x')
  await group.advance(1_000)
  expect([seen, errors, app.health().works]).toMatchObject([
    ['CANCELLED'],
    [],
    [{ state: 'running', error: undefined }],
  ])
  expect([await queue.retryAll(), await queue.cancel('y')]).toEqual([0, false])
})

test('a plain job runs to its end, and is not retried', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const [queue, seen] = [app.queue<string>('q', { keep: { ms: dayMs } }), [] as string[]]
  queue.work(async ({ data }) => {
    await group.clock.sleep(1_000)
    if (seen.push(data) && data === 'throws') fail('no')
  })
  await queue.addAll(['returns', 'throws'].map((id) => ({ id, data: id })))
  await group.advance(100)
  await Promise.all([queue.cancel('returns'), queue.cancel('throws')])
  await group.advance(1_000)
  expect((await queue.list()).jobs).toMatchObject([
    { state: 'done' },
    { state: 'failed', error: { code: 'CANCELLED' } },
  ])
  expect(seen).toHaveLength(2)
})

test('a late worker cancels the sleep that had not ended by then', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const queue = app.queue('q')
  queue.work(async (job) => {
    await job.sleep('over', 100)
    return job.sleep('open', 5_000).then(() => 'slept', codeOf)
  })
  const result = queue.run(1, { id: 'x' })
  await group.advance(1_000)
  await queue.pause()
  await queue.cancel('x')
  await group.advance(10_000)
  await queue.resume()
  expect(await result).toBe('CANCELLED')
})

test('a step that fails for good after the cancellation still gets its compensation', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const queue = app.queue('q')
  queue.work((job) =>
    job
      .step('ship', () => group.clock.sleep(1_000).then(() => job.fatal('no')))
      .catch((error: unknown) => job.step('refund', () => codeOf(error))),
  )
  const result = queue.run(1, { id: 'x' })
  await group.advance(100)
  await queue.cancel('x')
  expect(await result).toBe('CANCELLED')
})

test('a compensation that is cancelled is reported, and a retry continues it', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app, errors } = await memberOf(group)
  const [queue, seen] = [app.queue('q'), [] as string[]]
  queue.work((job) =>
    job
      .step('ship', () => (seen.push('ship'), job.fatal('no')))
      .catch(() => job.step('refund', () => seen.push('refund') < 3 && fail('down'))),
  )
  await queue.add(1, { id: 'x' })
  await group.advance(100)
  await queue.cancel('x')
  await group.advance(5_000)
  expect(String(errors.at(-1))).toContain('cancelled at step "refund"')
  expect(await queue.retry('x')).toBe(true)
  await group.advance(100)
  expect([seen, await queue.counts()]).toMatchObject([['ship', 'refund', 'refund'], none])
})

test('a parent waits for its children, and learns which of them have succeeded', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const [queue, parts, seen] = [app.queue('q'), app.queue<string>('parts'), [] as string[]]
  parts.work(async (job) => {
    await job.step('book', () => group.clock.sleep(3_000).then(() => seen.push(`book ${job.data}`)))
    if (job.data === 'hotel') return 'booked'
    await job.sleep('wait', dayMs).catch(async (error: unknown) => {
      await job.step('undo', () =>
        group.clock.sleep(1_000).then(() => seen.push(`undo ${job.data}`)),
      )
      throw error
    })
    return undefined
  })
  const jobs = [{ data: 'hotel' }, { data: 'car' }, { data: 'boat', delayMs: dayMs }]
  queue.work((job) =>
    job.runAll('trip', parts, jobs).catch((error: unknown) =>
      job.step('undo', () => {
        seen.push('undo trip')
        return (error as { outcomes: { value?: unknown; reason?: unknown }[] }).outcomes.map(
          ({ value, reason }) => value ?? codeOf(reason),
        )
      }),
    ),
  )
  const result = queue.run(1, { id: 'x' })
  await group.advance(1_000)
  await queue.cancel('x')
  expect(await result).toEqual(['booked', 'CANCELLED', 'CANCELLED'])
  expect(seen).toEqual(['book hotel', 'book car', 'undo car', 'undo trip'])
  await group.advance(1_000)
  expect(await familiesOf(app)).toEqual([])
})

test('the loser of a race does not swallow it while the function awaits update()', async () => {
  await using group = await ensemble({ peers: 1 })
  const [queue, seen] = [(await memberOf(group)).app.queue('q'), [] as string[]]
  queue.work(async (job) => {
    await Promise.race([job.waitFor('approved', { timeoutMs: dayMs }), job.sleep('nap', 100)])
    await job.step('pack', () => group.clock.sleep(10_000))
    await job.update('packed')
    await job.step('ship', () => seen.push('ship'))
  })
  await queue.add(1, { id: 'x' })
  await group.advance(5_000)
  await queue.cancel('x')
  await group.advance(10_000)
  expect([seen, (await queue.get('x'))?.error?.code]).toEqual([[], 'CANCELLED'])
})

test('a job that only restarts ends too', async () => {
  await using group = await ensemble({ peers: 1 })
  const queue = (await memberOf(group)).app.queue('q')
  queue.work(async (job) => {
    await group.clock.sleep(1_000)
    throw job.restart(0)
  })
  await queue.add(1, { id: 'x' })
  await group.advance(2_500)
  await queue.cancel('x')
  await group.advance(3_000)
  expect((await queue.get('x'))?.error?.code).toBe('CANCELLED')
})

test('a sleep that a cancellation has ended gives a retry nothing to do', async () => {
  await using group = await ensemble({ peers: 1 })
  const queue = (await memberOf(group)).app.queue('q')
  queue.work(async (job) => {
    await job.sleep('nap', 9e6).catch(() => job.sleep('short', 1_000))
    await job.waitFor('returned', { timeoutMs: 9e6 })
  })
  await queue.add(0, { id: 'x' })
  await group.advance(1_000)
  await queue.cancel('x')
  await group.advance(5_000)
  expect(await queue.retry('x')).toBe(false)
})
