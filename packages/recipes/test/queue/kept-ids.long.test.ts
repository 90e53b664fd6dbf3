/** An id that a caller has given stays for the time that was asked, even when its job has to give way. */
import type { App, Queue } from 'conclave/recipes'
import { ensemble } from '@conclave/testing'
import { expect, test } from 'vitest'
import { memberOf } from '../members-of.ts'
import { layout, none, range } from './helpers.ts'

const dayMs = 86_400_000

function events(count: number, bytes: number, prefix = 'event') {
  return range(count).map((at) => ({
    data: 'x'.repeat(bytes),
    id: `${prefix} ${at}`,
    keepMs: dayMs,
  }))
}

async function newCount(queue: Queue<string>, jobs: ReturnType<typeof events>): Promise<number> {
  return (await queue.addAll(jobs)).filter(({ isNew }) => isNew).length
}

/** Returns the number of znodes with the data or the results of jobs. */
async function dataCount(app: App): Promise<number> {
  const scan = (await app.session()).scan(`${layout.root}/data`, { depth: 'subtree' })
  return (await Array.fromAsync(scan)).filter(({ path }) => /data\/\d+\/./.test(path)).length
}

test.each([
  ['data', 20_000, 0],
  ['data that shares a znode', 2_000, 0],
  ['results', 1, 20_000],
])('ids outlast their %s, and expire in time', async (_, dataBytes, resultBytes) => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const queue = app.queue<string>('q', { maxBytes: 200_000 })
  queue.work(() => 'r'.repeat(resultBytes))
  const jobs = events(60, dataBytes).map((job) => ({ ...job, keepMs: 60_000 }))
  for (let at = 0; at < jobs.length; at += 3) {
    await queue.addAll(jobs.slice(at, at + 3))
    await group.advance(100)
  }

  expect(await newCount(queue, jobs)).toBe(0)
  expect(await queue.counts()).toMatchObject({ ...none, done: 60 })
  expect((await queue.counts()).bytes).toBeLessThan(125_000)
  expect(await queue.get('event 0')).toBeUndefined()
  expect(await queue.get('event 59')).toMatchObject({ data: jobs[59]!.data })
  await group.advance(62_000)
  expect([await queue.counts(), await dataCount(app)]).toMatchObject([{ ...none, bytes: 0 }, 0])
})

test('an add takes the room of their data, and is refused once the ids fill the queue', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const queue = app.queue<string>('q', { maxBytes: 100_000 })
  const work = async (): Promise<void> => {
    const worker = queue.work(({ update }) => update('y'.repeat(100)))
    await group.advance(1_000)
    await worker.stop()
  }
  const first = events(10, 4_000)
  await queue.addAll(first)
  await work()
  await queue.add('x'.repeat(93_000), { id: 'large' })
  expect([await newCount(queue, first), await dataCount(app)]).toEqual([0, 1])
  await queue.remove('large')

  await expect(queue.addAll(events(200, 1, 'later'))).rejects.toThrow('the id of each done job')
  await work()
  await group.advance(2_000)
  await expect(queue.add('x'.repeat(1_000))).rejects.toMatchObject({ code: 'LIMIT_EXCEEDED' })
  expect(await newCount(queue, first)).toBe(0)
  await queue.clear({ state: 'done' })
  expect([await newCount(queue, first), (await queue.counts()).waiting]).toEqual([10, 10])
})

test('keep.count, remove and replace free such an id, and run says that its result is lost', async () => {
  await using group = await ensemble({ peers: 1 })
  const keep = { ms: dayMs, count: 10 }
  const queue = (await memberOf(group)).app.queue<string>('q', { maxBytes: 100_000, keep })
  queue.work(({ id }) => (id === 'event 2' ? 'small' : 'r'.repeat(1_000)))
  for (const { data, id } of events(11, 20_000)) {
    await queue.add(data, { id })
    await group.advance(100)
  }

  await expect(queue.run('', { id: 'event 1' })).rejects.toMatchObject({ code: 'RESULT_LOST' })
  expect(await queue.run('', { id: 'event 2' })).toBe('small')
  expect(await queue.remove('event 3')).toBe(true)
  for (const id of ['event 0', 'event 3']) expect((await queue.add('', { id })).isNew).toBe(true)
  await queue.add('new', { id: 'event 5', replace: true })
  expect(await queue.get('event 5')).toMatchObject({ data: 'new' })
})

test('a generated id leaves nothing behind, even after a retry', async () => {
  await using group = await ensemble({ peers: 1 })
  const queue = (await memberOf(group)).app.queue<string>('q', { maxBytes: 100_000 })
  let isBroken = true
  queue.work(({ fatal }) => (isBroken ? fatal(new Error('no')) : 'r'.repeat(60_000)))
  const added = await queue.addAll([{ data: '', keepMs: dayMs }, ...events(1, 0)])
  await group.advance(100)
  isBroken = false
  for (const { id } of added) await queue.retry(id)
  await group.advance(100)

  expect((await queue.list()).jobs).toMatchObject([{ id: 'event 0', state: 'done' }])
})

test('a failed job keeps its data beside tombstones, and the rest of their batch is freed', async () => {
  await using group = await ensemble({ peers: 1 })
  const queue = (await memberOf(group)).app.queue<string>('q', { maxBytes: 100_000 })
  queue.work(({ id, fatal }) => (id === 'event 1' ? fatal(new Error('no')) : 'r'.repeat(60_000)))
  await queue.addAll(events(4, 2_000))
  await group.advance(1_000)

  expect(await queue.get('event 1')).toMatchObject({ state: 'failed', data: 'x'.repeat(2_000) })
  const { done, bytes } = await queue.counts()
  expect([done, bytes < 6_000]).toEqual([3, true])
})
