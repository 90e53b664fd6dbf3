/** Jobs that wait for other jobs. cancel.long.test.ts has their cancellation. */
import { ensemble } from '@conclave/testing'
import { expect, test } from 'vitest'
import { memberOf } from '../members-of.ts'
import { codeOf, familiesOf, memberOn, numbered, range } from './helpers.ts'

const dayMs = 86_400_000

test('children of any depth share one slot with their parents, inherit the group, and leave nothing', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app, errors } = await memberOf(group)
  const [queue, groups] = [app.queue<number, number>('q'), new Set<unknown>()]
  queue.work(
    async (job) => {
      groups.add(job.group)
      if (job.data < 2) return job.data
      const all = await job.runAll('parts', queue, [{ data: job.data - 1 }, { data: job.data - 2 }])
      return all.reduce((sum, one) => sum + (one.status === 'fulfilled' ? one.value : NaN), 0)
    },
    { concurrency: 1 },
  )
  expect([await queue.run(7, { group: 'acme' }), [...groups]]).toEqual([13, ['acme']])
  await group.advance(70_000)
  expect([await familiesOf(app), (await queue.counts()).bytes, errors]).toEqual([[], 0, []])
})

test('the data of a child is taken at the call, and an empty list has no outcomes', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const [queue, parts] = [app.queue('q'), app.queue<{ at: number }, number>('parts')]
  parts.work(({ data }) => data.at)
  queue.work(async (job) => {
    await job.sleep('replay', 1)
    const data = { at: 0 }
    const calls = range(3).map((at) => job.run(`part ${at}`, parts, Object.assign(data, { at })))
    return [await Promise.all(calls), await job.runAll('none', parts, [])]
  })
  expect(await queue.run(1)).toEqual([[0, 1, 2], []])
})

test('a parent learns how each child has ended', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const [queue, parts] = [app.queue('q'), app.queue<string>('parts')]
  parts.work(async (job) => {
    if (job.data === 'fails') throw job.fatal(Object.assign(new Error('no'), { code: 'NO' }))
    return job.data === 'large' ? 'x'.repeat(600_000) : job.sleep('rest', dayMs)
  })
  const ids = ['fails', 'large', 'taken', 'removed', 'replaced', 'cancelled']
  queue.work(async (job) => {
    const all = await job.runAll(
      'a',
      parts,
      ids.map((id) => ({ id, data: id })),
    )
    return all.map((one) => one.status === 'rejected' && codeOf(one.reason))
  })
  await parts.add('other', { id: 'taken' })
  const result = queue.run(1)
  await group.advance(1_000)
  await parts.remove('removed')
  await parts.add('other', { id: 'replaced', replace: true })
  await parts.cancel('cancelled')
  expect(await result).toEqual([
    'NO',
    'RESULT_LOST',
    'NODE_EXISTS',
    'NO_NODE',
    'NO_NODE',
    'CANCELLED',
  ])
  expect(await parts.retry('fails')).toBe(false)
})

test.each(['remove', 'replace', 'delete', 'return'])(
  'the descendants are cancelled by a %s of their parent',
  async (how) => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    const [queue, parts, seen] = [
      app.queue<number>('q'),
      app.queue<number>('parts'),
      [] as unknown[],
    ]
    parts.work((job) =>
      (job.data === 1 ? job.run('a', parts, 2) : job.sleep('a', dayMs)).catch(
        async (error: unknown) => {
          await job.step('undo', () => seen.push([job.data, codeOf(error)]))
          throw error
        },
      ),
    )
    const worker = queue.work((job) =>
      job.data === 0
        ? Promise.race([job.run('a', parts, 1), job.waitFor('b', { timeoutMs: dayMs })])
        : 0,
    )
    await queue.add(0, { id: 'x' })
    await group.advance(1_000)
    // A process without a worker has no courier.
    const other = (await memberOf(group)).app.queue('q')
    if (how === 'remove') await other.remove('x')
    if (how === 'replace') await other.add(9, { id: 'x', replace: true })
    if (how === 'return') await other.signal('x', 'b')
    if (how === 'delete') await worker.stop().then(() => other.delete({ dropJobs: true }))
    await group.advance(2_000)
    expect(seen).toEqual([
      [2, 'CANCELLED'],
      [1, 'CANCELLED'],
    ])
    await parts.clear({ state: 'failed' })
    await group.advance(1_000)
    expect(await familiesOf(app)).toEqual([])
  },
)

test.each([
  { hasHook: false, effects: ['charge', 'ship', 'thank'] },
  { hasHook: true, effects: ['charge', 'refund'] },
])(
  'a retry of the parent continues its failed child, unless that was undone: %o',
  async ({ hasHook, effects }) => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    const [queue, parts, seen] = [app.queue('q'), app.queue('parts'), [] as string[]]
    let isDown = true
    parts.work(
      async (job) => {
        await job.step('charge', () => seen.push('charge'))
        await job.step('ship', () => (isDown ? job.fatal('down') : seen.push('ship')))
      },
      { onFailed: hasHook ? () => seen.push('refund') : undefined },
    )
    queue.work((job) =>
      job.run('order', parts, 1).then(() => job.step('thank', () => seen.push('thank'))),
    )
    await queue.add(1)
    await group.advance(1_000)
    isDown = false
    expect([await parts.retryAll(), await queue.retryAll()]).toEqual([0, 1])
    await group.advance(1_000)
    expect([seen, (await queue.counts()).failed]).toEqual([effects, Number(hasHook)])
  },
)

test('a queue that is full takes children in parts, each once', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const [queue, parts, seen] = [
    app.queue('q'),
    app.queue<number>('parts', { maxBytes: 5_000 }),
    [] as number[],
  ]
  let mostBytes = 0
  parts.work(async ({ data }) => {
    seen.push(data)
    mostBytes = Math.max(mostBytes, (await parts.counts()).bytes)
  })
  queue.work(async (job) => (await job.runAll('a', parts, numbered(100))).length)
  expect([await queue.run(1), seen]).toEqual([100, range(100)])
  expect(mostBytes).toBeLessThanOrEqual(10_000)
})

test('a parent is woken although the process that ended its child has crashed at once', async () => {
  await using group = await ensemble({ peers: 3 })
  const [near, far] = [(await memberOn(group, 1)).app, (await memberOn(group, 3)).app]
  near.queue('q').work((job) => job.run('a', near.queue('parts'), 1))
  far.queue('parts').work(() => 7)
  const result = near.queue('q').run(1)
  while ((await familiesOf(near)).length < 3) await group.advance(0.25)
  group.crash(3)
  expect(await result).toBe(7)
})

test('a parent that runs again for each part encodes its children once', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const [queue, parts] = [app.queue('q'), app.queue('parts', { maxBytes: 2_000 })]
  const counts = { runs: 0, reads: [] as number[] }
  const data = {
    get text() {
      return counts.reads.push(counts.runs) && 'x'
    },
  }
  parts.work(() => group.clock.sleep(50))
  queue.work(async (job) => {
    counts.runs += 1
    await job.runAll(
      'a',
      parts,
      range(30).map(() => ({ data })),
    )
  })
  await queue.run(1)
  expect(counts.runs).toBeGreaterThan(4)
  // The last run finds all added.
  expect(new Set(counts.reads)).toEqual(new Set([1, counts.runs]))
})

test.each(['replace', 'remove', 'restart'])(
  'a child waits for the one with its id that a %s of the parent has cancelled',
  async (how) => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    const [queue, parts, seen] = [
      app.queue<number>('q'),
      app.queue<number>('parts'),
      [] as string[],
    ]
    parts.work(async (job) => {
      await job.sleep('pack', 60_000).catch(async (error: unknown) => {
        await job.sleep('unpack', 10_000)
        seen.push(`undone ${job.data}`)
        throw error
      })
      seen.push(`shipped ${job.data}`)
    })
    queue.work(async (job) => {
      const child = job.run('ship', parts, job.data, { id: 'ship' })
      if (await Promise.race([child, job.waitFor('again', { timeoutMs: dayMs })]))
        throw job.restart(2)
    })
    await queue.add(1, { id: 'x' })
    await group.advance(1_000)
    if (how === 'remove') await queue.remove('x')
    if (how === 'restart') await queue.signal('x', 'again')
    else await queue.add(2, { id: 'x', replace: true })
    await group.advance(100_000)
    expect([seen, await queue.get('x')]).toEqual([['undone 1', 'shipped 2'], undefined])
  },
)

test('the id of a child that another parent waits for is taken', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const queue = app.queue('q')
  queue.work((job) => job.run('ship', app.queue('parts'), 1, { id: 'ship' }).catch(codeOf))
  await queue.add(1)
  await group.advance(1_000)
  expect(await queue.run(2)).toBe('NODE_EXISTS')
})
