/** An empty queue costs almost nothing, a deleted one nothing, and paging is linear. */
import { ensemble } from '@conclave/testing'
import { describe, expect, test, vi } from 'vitest'
import { hang, memberOf } from '../members-of.ts'
import { createInFormat1, layout, none, numbered, range } from './helpers.ts'

describe('an empty queue', () => {
  test.each([1, 100])(
    'has few znodes after %i jobs, and takes new ones from a stale producer',
    async (count) => {
      await using group = await ensemble({ peers: 1 })
      const { app } = await memberOf(group)
      const [queue, session] = [app.queue('q'), await app.session()]
      const worker = (await memberOf(group)).app.queue('q').work(() => undefined)
      for (const data of range(count)) await queue.add(data, { id: `${data}` })
      await group.advance(100)
      await worker.stop()
      expect(await session.countDescendants(layout.root)).toBeLessThanOrEqual(12)
      await queue.add(0, { id: 'a' })
      expect(await queue.counts()).toMatchObject({ waiting: 1 })
    },
  )

  test('gets no znode from a worker that had nothing to do', async () => {
    await using group = await ensemble({ peers: 1 })
    for (let deploy = 0; deploy < 3; deploy += 1) {
      const { app } = await memberOf(group)
      app.queue('q').work(String)
      await group.advance(1_000)
      await app.close()
    }
    expect(await (await group.peer(1).session()).children(layout.writers)).toEqual([])
  })
})

describe('delete()', () => {
  test.each([1, 2])(
    'refuses workers and jobs, and leaves nothing of a queue of format %i',
    async (format) => {
      await using group = await ensemble({ peers: 1 })
      const { app } = await memberOf(group)
      if (format === 1) await createInFormat1(app)
      const [queue, session] = [app.queue<number>('q'), await app.session()]
      const worker = queue.work(({ data, fatal }) => (data === 0 ? fatal('no') : data))
      await queue.addAll(range(3).map((data) => ({ data, id: `${data}`, keepMs: 60_000 })))
      await queue.add(9, { delayMs: 60_000 })
      await group.advance(100)
      await expect(queue.delete({ dropJobs: true })).rejects.toThrow(/has a worker.*stop\(\)/)
      await worker.stop()
      await expect(queue.delete()).rejects.toMatchObject({
        code: 'NOT_EMPTY',
        message: expect.stringMatching(/4 jobs.*dropJobs/) as unknown,
      })
      expect(await queue.counts()).toMatchObject({ done: 2, failed: 1, delayed: 1 })

      expect(await queue.delete({ dropJobs: true })).toBe(true)
      expect([
        await queue.delete(),
        await queue.remove('0'),
        await queue.clear({ state: 'done' }),
      ]).toEqual([false, false, 0])
      await group.advance(120_000)
      expect(await session.children('/shop/queues')).toEqual([])
    },
  )

  test('needs no dropJobs for results that run() has returned, and the next add restores the options', async () => {
    await using group = await ensemble({ peers: 1 })
    const queue = (await memberOf(group)).app.queue('q', { maxRunning: 1, maxBytes: 5_000 })
    const worker = queue.work(() => 1)
    await queue.run(1)
    await worker.stop()
    expect(await (await memberOf(group)).app.queue('q').delete()).toBe(true)

    await queue.addAll(numbered(2))
    ;(await memberOf(group)).app.queue('q').work(hang)
    await group.advance(100)
    expect(await queue.counts()).toMatchObject({ ...none, running: 1, waiting: 1, maxBytes: 5_000 })
  })

  test('makes a worker store its options again in a queue that another process has created anew', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app, errors } = await memberOf(group)
    const [queue, other] = [
      app.queue('q', { maxRunning: 1 }),
      (await memberOf(group)).app.queue('q'),
    ]
    const worker = queue.work(String)
    await group.advance(100)
    await worker.stop()
    await other.delete()
    await other.addAll(numbered(4))
    queue.work(hang)
    await group.advance(100)
    expect(await queue.counts()).toMatchObject({ running: 1 })
    expect(errors).toEqual([])
  })

  test('loses no job that is added meanwhile', async () => {
    await using group = await ensemble({ peers: 1 })
    const producer = (await memberOf(group)).app.queue('q')
    const { app } = await memberOf(group)
    const session = await app.session()
    await producer.pause()
    const txn = session.txn()
    const commit = txn.commit.bind(txn)
    vi.spyOn(txn, 'commit').mockImplementation((call) => producer.add(1).then(() => commit(call)))
    vi.spyOn(session, 'txn').mockReturnValueOnce(txn)
    await expect(app.queue('q').delete()).rejects.toThrow(/has 1 job/)
    expect(await producer.counts()).toMatchObject({ waiting: 1, isPaused: true })
  })
})

test('a listing reads the names of the batches only at its start and its end, and has the jobs that were added meanwhile', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)
  const queue = app.queue('q')
  const ids: string[] = []
  for (const data of range(50)) ids.push((await queue.add(data)).id)
  const children = vi.spyOn(await app.session(), 'children')
  const listed: string[] = []
  let after: string | undefined
  do {
    const page = await queue.list({ limit: 4, after })
    if (listed.push(...page.jobs.map(({ id }) => id)) === 8) ids.push((await queue.add(50)).id)
    after = page.next
  } while (after !== undefined)
  expect(listed).toEqual(ids)
  const listings = children.mock.calls.filter(
    ([path, options]) => path === layout.jobs && options !== undefined,
  )
  expect(listings).toHaveLength(2)
})
