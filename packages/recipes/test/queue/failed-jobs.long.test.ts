import type { AddedJob, App, Queue } from 'conclave/recipes'
import { ensemble } from '@conclave/testing'
import { expect, test, vi } from 'vitest'
import { QueueLink } from '../../src/queue/calls/queue-link.ts'
import { read } from '../../src/queue/writing/readings.ts'
import { memberOf } from '../members-of.ts'
import { createInFormat1, layout } from './helpers.ts'

/** Encodes to 200 bytes. */
const dataOf = (serial: number): string => String(serial).padEnd(198)
const batchOfJobs = Array.from({ length: 32 }, (_, serial) => ({ data: dataOf(serial) }))
/** A stack trace would count against the sizes. */
const noStack = 'no'

async function dataZnodesOf(app: App): Promise<string[]> {
  const session = await app.session()
  const folder = `${layout.root}/data`
  const buckets = (await session.children(folder)).map((name) => `${folder}/${name}`)
  return (await Promise.all(buckets.map((bucket) => session.children(bucket)))).flat()
}

test('a queue that is full of failed jobs refuses new ones, and drops none', async () => {
  await using group = await ensemble({ peers: 1 })
  const queue = (await memberOf(group)).app.queue('q', { maxBytes: 6 * 850 })
  queue.work(({ fatal }) => Promise.reject(fatal(noStack)))
  for (const id of 'abcdef') {
    await queue.add(dataOf(0), { id })
    await group.advance(100)
  }
  await expect(queue.add(dataOf(0))).rejects.toThrow(/no room .* Failed jobs count .* clear/)
  await group.advance(60_000)
  expect((await queue.list({ state: 'failed' })).jobs.map(({ id }) => id).join('')).toBe('abcdef')
  await queue.remove('a')
  expect(await queue.add(dataOf(0))).toMatchObject({ isNew: true })
})

test('failed jobs keep their own data, and not that of the jobs that were added with them', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const queue = app.queue<string>('q')
  const added = await queue.addAll(batchOfJobs)
  const [first, updated, last] = [added[3]!.id, added[7]!.id, added[31]!.id]
  const retried: string[] = []
  let isMended = false
  queue.work(async ({ id, data, update, fatal }) => {
    if (isMended) return void retried.push(data)
    if (id === updated) await update('updated')
    if ([first, updated, last].includes(id)) throw fatal(noStack)
  })
  await group.advance(1_000)
  expect((await queue.counts()).bytes).toBeLessThan(3 * 850)
  expect(await dataZnodesOf(app)).toHaveLength(3)
  expect(await queue.get(last)).toMatchObject({ state: 'failed', data: dataOf(31) })

  isMended = true
  for (const id of [first, updated]) expect(await queue.retry(id)).toBe(true)
  await queue.remove(last)
  await group.advance(1_000)
  expect(retried).toEqual([dataOf(3), 'updated'])
  expect(await queue.counts()).toMatchObject({ bytes: 0 })
  expect(await dataZnodesOf(app)).toEqual([])
})

test.each([
  ['have expired', { keepMs: 5_000 }, () => undefined],
  ['are removed', { delayMs: 60_000 }, (queue: Queue) => queue.clear({ state: 'delayed' })],
])('the data of the other jobs is also freed when they %s', async (_, options, act) => {
  await using group = await ensemble({ peers: 1 })
  const queue = (await memberOf(group)).app.queue('q')
  const [{ id }] = (await queue.addAll(
    batchOfJobs.map((job, at) => (at === 0 ? job : { ...job, ...options })),
  )) as [AddedJob]
  queue.work((job) => (job.id === id ? job.fatal(noStack) : undefined))
  await group.advance(1_000)
  expect((await queue.counts()).bytes).toBeGreaterThan(32 * 200)
  await act(queue)
  await group.advance(10_000)
  expect((await queue.counts()).bytes).toBeLessThan(850)
  expect(await queue.get(id)).toMatchObject({ data: dataOf(0) })
})

test('a compaction that is refused holds up no job, and is repeated', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app, errors } = await memberOf(group)
  const [queue, session] = [app.queue<string>('q'), await app.session()]
  for (let count = 0; count < 3; count += 1) await queue.addAll(batchOfJobs)
  await queue.pause()
  queue.work(async ({ data, fatal }) => {
    await group.clock.sleep(10)
    if (Number(data) < 4) throw fatal(noStack)
  })
  await group.advance(1_000)
  await session.setQuota(layout.root, { hard: { count: 1_000_000 } })
  const { count } = (await session.getQuota(layout.root))!.used
  await session.setQuota(layout.root, { hard: { count } })
  await queue.resume()
  await group.advance(1_000)
  expect(await queue.counts()).toMatchObject({ waiting: 0, running: 0, failed: 12 })
  expect(await dataZnodesOf(app)).toHaveLength(3)
  expect(errors).toHaveLength(12)

  await session.setQuota(layout.root, { hard: { count: 1_000_000 } })
  await group.advance(11_000)
  expect(await dataZnodesOf(app)).toHaveLength(12)
})

test('a compaction that is refused fails no call of its transaction', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  // With all its buckets, an add needs exactly two znodes.
  await createInFormat1(app)
  const [queue, session] = [app.queue<string>('q'), await app.session()]
  await queue.pause()
  await queue.addAll(batchOfJobs)
  queue.work(({ data, fatal }) => (Number(data) < 6 ? fatal(noStack) : undefined))
  await group.advance(1_000)
  await session.setQuota(layout.root, { hard: { count: 1_000_000 } })
  const { count } = (await session.getQuota(layout.root))!.used
  await session.setQuota(layout.root, { hard: { count: count + 2 } })
  await queue.resume()
  await group.advance(1_000)

  // The next round submits its compaction together with an add.
  let added: Promise<unknown> | undefined
  const submit = vi.spyOn(QueueLink.prototype, 'submit')
  submit.mockImplementation(function (this: QueueLink, ...given) {
    submit.mockRestore()
    added = queue.add('99', { delayMs: 60_000 })
    return this.submit(...given)
  })
  await group.advance(11_000)
  expect(await added).toMatchObject({ isNew: true })
})

test('a retry finds data that has moved since it read the batch', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const [queue, session] = [app.queue<string>('q'), await app.session()]
  const { id } = (await queue.addAll(batchOfJobs))[0]!
  queue.work((job) => (job.id === id ? job.fatal(noStack) : group.clock.sleep(1_000)))
  await group.advance(500)
  const find = session.find.bind(session)
  let wasDelayed = false
  vi.spyOn(session, 'find').mockImplementation(async (path, options) => {
    if (path.includes('/data/') && !wasDelayed) {
      wasDelayed = true
      await group.clock.sleep(10_000)
      expect(await find(path)).toBeUndefined()
    }
    return find(path, options)
  })
  const reading = read(session, layout, { ids: [id], batches: [], retriedIds: [id], records: [] })
  await group.advance(11_000)
  expect(wasDelayed).toBe(true)
  expect((await reading).data.get(id)).toHaveLength(200)
})
