/** Jobs that are added with `tx`, on a table in memory. The package `conclave` tests the SQL. */
import { overview } from 'conclave/recipes'
import { ensemble, type TestEnsemble } from '@conclave/testing'
import { describe, expect, test } from 'vitest'
import { MemoryOutbox } from '../../../../test/support/postgres/memory-outbox.ts'
import type { AddOptions } from '../../src/queue/types.ts'
import { memberOf } from '../members-of.ts'
import { none, numbered, range } from './helpers.ts'
import { collect, commit, never, processOn, refuse } from './outbox-helpers.ts'

describe('a job in a transaction', () => {
  test('starts soon after its commit, and never without it', async () => {
    await using group = await ensemble({ peers: 1 })
    const table = new MemoryOutbox()
    const { queue } = await processOn(group, table)
    const seen = collect(queue)
    const [first, second] = [table.begin(), table.begin()]
    await queue.add('rolled back', { tx: first.tx })
    await queue.add('committed', { tx: second.tx })
    await group.advance(20)
    expect(seen).toEqual([])

    second.commit()
    await group.advance(40)
    expect(seen).toEqual(['committed'])
    await group.advance(60_000)
    expect([seen, table.rows]).toEqual([['committed'], []])
  })

  test('has its options, with the id and the delay applied at the move', async () => {
    await using group = await ensemble({ peers: 1 })
    const table = new MemoryOutbox()
    const { queue } = await processOn(group, table)
    await commit(table, queue, 'first', { id: 'x' })
    await commit(table, queue, 'ignored', { id: 'x' })
    await group.advance(100)
    expect(await queue.get('x')).toMatchObject({ data: 'first' })

    const options = { id: 'x', replace: true, key: 'k', group: 'g', priority: -3, delayMs: 5_000 }
    await commit(table, queue, new Date(7), { ...options, keepMs: 60_000, retry: { attempts: 1 } })
    await group.advance(100)
    const job = { data: new Date(7), key: 'k', group: 'g', priority: -3, state: 'delayed' }
    expect(await queue.get('x')).toMatchObject(job)
    queue.work(() => Promise.reject(new Error('no')))
    await group.advance(10_000)
    expect(await queue.get('x')).toMatchObject({ state: 'failed', attempts: 1 })
  })

  test('keeps its id in a history without room only if the caller has given it', async () => {
    await using group = await ensemble({ peers: 1 })
    const table = new MemoryOutbox()
    const queue = (await processOn(group, table)).app.queue('q', { maxBytes: 100_000 })
    queue.work(() => 'r'.repeat(60_000))
    await commit(table, queue, 1, { keepMs: 60_000 })
    await commit(table, queue, 2, { keepMs: 60_000, id: 'given' })
    await group.advance(5_000)

    expect((await queue.list()).jobs).toMatchObject([{ id: 'given', state: 'done' }])
  })

  test('keeps the order of its key through many moves', async () => {
    await using group = await ensemble({ peers: 1 })
    const table = new MemoryOutbox(7)
    const [{ queue }] = [await processOn(group, table), await processOn(group, table)]
    const seen = collect(queue)
    const transaction = table.begin()
    const jobs = numbered(50).map((job) => ({ ...job, key: 'k' }))
    const added = await queue.addAll(jobs, { tx: transaction.tx })
    transaction.commit()
    await group.advance(5_000)
    expect(seen).toEqual(range(50))
    expect(new Set(added.map(({ id }) => id)).size).toBe(50)
  })

  test('marks the transaction before the call returns, and says nothing of its id', async () => {
    await using group = await ensemble({ peers: 1 })
    const table = new MemoryOutbox()
    const { queue, requests } = await processOn(group, table)
    const { tx } = table.begin()
    const adding = [queue.add(1, { tx, id: 'a' }), queue.addAll([{ data: 2, id: 'a' }], { tx })]
    expect(requests).toEqual(['mark', 'mark'])
    expect(await Promise.all(adding)).toStrictEqual([{ id: 'a' }, [{ id: 'a' }]])
  })

  test('is inserted after a restart of the database, and never into another one', async () => {
    await using group = await ensemble({ peers: 1 })
    const table = new MemoryOutbox()
    const { queue, after, before } = await processOn(group, table)
    const seen = collect(queue)
    await commit(table, queue, 1)
    table.origin = 'second run'
    await commit(table, queue, 2)
    await group.advance(40_000)
    before.mark = async () => (table.origin = 'a copy')
    after.mark = async () => (table.origin = 'second run')
    await expect(commit(table, queue, 3)).rejects.toThrow('on another database than ENSEMBLE')
    expect(seen).toEqual([1, 2])
  })

  test('is refused by run(), without a database, and after close()', async () => {
    await using group = await ensemble({ peers: 1 })
    const table = new MemoryOutbox()
    const { tx } = table.begin()
    const { app, queue } = await processOn(group, table)
    const plain = (await memberOf(group)).app.queue('q')
    await expect(queue.run(1, { tx } as AddOptions)).rejects.toThrow('call add()')
    await expect(plain.add(1, { tx })).rejects.toThrow('Set ENSEMBLE')
    await expect(plain.addAll([], { tx })).rejects.toMatchObject({ code: 'BAD_OPTION', added: [] })
    expect(await plain.add(1, { tx: undefined })).toMatchObject({ isNew: true })
    await app.close()
    await expect(queue.add(1, { tx })).rejects.toMatchObject({ code: 'SESSION_CLOSED' })
  })

  test("rejects with the driver's own error, or says to roll back if its statement hangs", async () => {
    await using group = await ensemble({ peers: 1 })
    const table = new MemoryOutbox()
    const { queue, before } = await processOn(group, table)
    const conflict = Object.assign(new Error('could not serialize access'), { code: '40001' })
    before.insert = () => Promise.reject(conflict)
    await expect(queue.add(1, { tx: table.begin().tx })).rejects.toBe(conflict)
    await expect(queue.addAll(numbered(2), { tx: table.begin().tx })).rejects.toBe(conflict)

    before.insert = never
    const adding = queue.add(1, { tx: table.begin().tx }).catch((error: unknown) => error)
    await group.advance(10_001)
    expect(await adding).toMatchObject({ code: 'TIMEOUT', outcome: 'unknown' })
    expect(String(await adding)).toContain('roll that back')
  })
})

describe('a row', () => {
  test('becomes one job, although a stalled mover has read it too', async () => {
    await using group = await ensemble({ peers: 1 })
    const table = new MemoryOutbox()
    const sweeper = await processOn(group, table)
    const seen = collect(sweeper.queue)
    await commit(table, sweeper.queue, 0)
    await group.advance(100)
    const producer = await processOn(group, table)
    producer.after.take = () => group.clock.sleep(5_000)
    await commit(table, producer.queue, 1)
    await group.advance(2_000)
    await commit(table, sweeper.queue, 2)
    await group.advance(20_000)
    expect(seen).toEqual([0, 1, 2])
  })

  test('becomes one job, although its mover cannot delete it and the queue is deleted', async () => {
    await using group = await ensemble({ peers: 1 })
    const table = new MemoryOutbox()
    const { queue, before, after } = await processOn(group, table)
    after.take = async () => (before.take = refuse)
    await commit(table, queue, 1)
    await group.advance(100)
    expect(table.rows).toHaveLength(1)
    expect(await (await memberOf(group)).app.queue('q').delete({ dropJobs: true })).toBe(true)

    delete before.take
    delete after.take
    await group.advance(2_000)
    expect([await queue.counts(), table.rows]).toMatchObject([none, []])
  })

  test('is a new job, although an add with its id and data has timed out before', async () => {
    await using group = await ensemble({ peers: 3 })
    const table = new MemoryOutbox()
    const { queue } = await processOn(group, table)
    const seen = collect(queue)
    await queue.run(0)
    await expect(queue.add(1, { id: 'x', timeoutMs: 1 })).rejects.toThrow('add()')
    await group.advance(100)
    expect(seen).toEqual([0, 1])
    await commit(table, queue, 1, { id: 'x' })
    await group.advance(100)
    expect(seen).toEqual([0, 1, 1])
  })

  test('is moved by the sweeper if its producer never looks again, and else by close()', async () => {
    await using group = await ensemble({ peers: 1 })
    const table = new MemoryOutbox()
    const leaving = await processOn(group, table)
    await commit(table, leaving.queue, 1)
    await leaving.app.close()
    expect(table.rows).toEqual([])

    const [worker, producer] = [await processOn(group, table), await processOn(group, table)]
    const seen = collect(worker.queue)
    producer.before.survey = never
    await commit(table, producer.app.queue('other'), 'other')
    await commit(table, producer.queue, 2)
    await group.advance(1_100)
    expect(seen).toEqual([1, 2])
    expect(await worker.app.queue('other').counts()).toMatchObject({ waiting: 1 })
  })

  test('waits while its queue is full, and that is reported once', async () => {
    await using group = await ensemble({ peers: 1 })
    const table = new MemoryOutbox()
    const { app, errors, problems } = await processOn(group, table)
    const queue = app.queue('small', { maxBytes: 2_000 })
    for (const data of range(6)) await commit(table, queue, data, { id: `${data}`, key: 'k' })
    await group.advance(10_000)
    expect(table.rows).toHaveLength(3)
    expect(problems()).toEqual(['outbox of queue small'])
    expect(errors).toEqual([expect.stringMatching(/wait in the outbox table.*maxBytes is 2000/)])
    await expect(queue.get('5')).rejects.toMatchObject({ code: 'LIMIT_EXCEEDED' })
    expect(await queue.get('unknown')).toBeUndefined()

    const seen = collect(queue)
    await group.advance(5_000)
    expect([seen, problems()]).toEqual([range(6), []])
  })

  test.each(['{"format":2,"priority":0,"terms":{}}', '{"format":1}', 'null', '{'])(
    'with the options %s stays, is reported, and holds up no other',
    async (text) => {
      await using group = await ensemble({ peers: 1 })
      const table = new MemoryOutbox()
      const { queue, errors, problems } = await processOn(group, table)
      const seen = collect(queue)
      const [options, data] = [Buffer.from(text), new Uint8Array()]
      table.rows = [{ queue: 'q', token: 'abc', id: 'x', options, data }]
      await commit(table, queue, 1)
      await group.advance(5_000)
      expect([seen, problems()]).toEqual([[1], ['outbox of queue q']])
      expect(errors).toEqual([expect.stringContaining('the row with the token abc')])

      table.rows = []
      await group.advance(1_100)
      expect(problems()).toEqual([])
    },
  )
})

describe('a job that is still in the table', () => {
  /** Only calls can move its rows. */
  async function withoutPolls(group: TestEnsemble, table: MemoryOutbox) {
    const process = await processOn(group, table)
    await process.queue.add(0, { tx: table.begin().tx })
    process.before.survey = never
    await group.advance(100)
    return process
  }

  test('is found by its id, behind any number of others', async () => {
    await using group = await ensemble({ peers: 1 })
    const table = new MemoryOutbox(2)
    const { queue } = await withoutPolls(group, table)
    for (const data of range(5)) await commit(table, queue, data)
    expect(await queue.get((await commit(table, queue, 'a')).id)).toMatchObject({ data: 'a' })
    expect(await queue.retry((await commit(table, queue, 'b', { delayMs: 9e6 })).id)).toBe(true)
    expect(await queue.remove((await commit(table, queue, 'c')).id)).toBe(true)
    expect(await queue.retry((await commit(table, queue, 'd')).id)).toBe(false)
    expect(await queue.signal((await commit(table, queue, 'e')).id, 'paid')).toBe(true)
    expect(await queue.counts()).toMatchObject({ ...none, waiting: 9 })
  })

  test('gets the signal for its id, which a failed job had, even from a process that has just started', async () => {
    await using group = await ensemble({ peers: 1 })
    const table = new MemoryOutbox()
    const { queue } = await withoutPolls(group, table)
    queue.work(async (job) => {
      if (job.data === 'old') throw job.fatal('no')
      return job.waitFor('paid', { timeoutMs: 9e6 })
    })
    await queue.add('old', { id: 'x' })
    await group.advance(100)
    await commit(table, queue, 'new', { id: 'x', keepMs: 60_000 })
    const script = await processOn(group, table)
    script.before.survey = never
    expect(await script.queue.signal('x', 'paid', 7)).toBe(true)
    await group.advance(100)
    expect(await queue.get('x')).toMatchObject({ data: 'new', result: { value: 7 } })
  })

  test('is retried or removed instead of the job that it replaces', async () => {
    await using group = await ensemble({ peers: 1 })
    const table = new MemoryOutbox(2)
    const { queue } = await withoutPolls(group, table)
    const options = { id: 'x', replace: true, delayMs: 9e6 }
    await queue.add(0, options)
    for (const data of range(5)) await commit(table, queue, data, options)
    expect(await queue.retry('x')).toBe(true)
    expect(await queue.get('x')).toMatchObject({ data: 4, state: 'waiting' })
    await commit(table, queue, 5, options)
    expect(await queue.remove('x')).toBe(true)
    expect([await queue.get('x'), table.rows]).toEqual([undefined, []])
  })

  test('takes one statement for a burst of calls by id', async () => {
    await using group = await ensemble({ peers: 1 })
    const { queue, requests } = await withoutPolls(group, new MemoryOutbox())
    const ids = range(300).map(String)
    await queue.addAll(ids.map((id) => ({ id, data: id })))
    requests.length = 0
    const answers = await Promise.all(ids.map((id) => queue.signal(id, 'paid')))
    expect([new Set(answers), requests]).toEqual([new Set([true]), ['find']])
  })

  test.each(['none', 'stored', 'committed'])(
    'does not let an add overtake a remove, if the old job is %s',
    async (old) => {
      await using group = await ensemble({ peers: 1 })
      const table = new MemoryOutbox()
      const { queue } = await withoutPolls(group, table)
      if (old === 'stored') await queue.add('old', { id: 'x' })
      if (old === 'committed') await commit(table, queue, 'old', { id: 'x' })
      const answers = await Promise.all([queue.remove('x'), queue.add('new', { id: 'x' })])
      expect(answers).toEqual([old !== 'none', { id: 'x', isNew: true }])
      expect(await queue.get('x')).toMatchObject({ data: 'new' })
    },
  )

  test('holds up neither the worker nor other adds while the table hangs, and is named as the cause', async () => {
    await using group = await ensemble({ peers: 1 })
    const { queue, before } = await withoutPolls(group, new MemoryOutbox())
    before.find = never
    const removing = queue.remove('x').catch(String)
    await queue.add(1)
    const hurried = queue.add(2, { id: 'x', timeoutMs: 500 }).catch(String)
    const adding = Promise.all([queue.add(3, { id: 'x' }), queue.add(4)])
    const seen: unknown[] = []
    queue.work(async (job) => void seen.push(await job.step('read', () => job.data)))
    await group.advance(1_000)
    expect([seen, await hurried]).toEqual([[1], expect.stringContaining('the outbox table')])

    await group.advance(8_000)
    expect(await removing).toContain('a request for the outbox was cancelled')
    await adding
    expect(seen).toEqual([1, 3, 4])
  })

  test('is removed by a call that close() finds unfinished, and by none with a bad option', async () => {
    await using group = await ensemble({ peers: 1 })
    const table = new MemoryOutbox()
    const { app, queue, before } = await withoutPolls(group, table)
    before.find = () => group.clock.sleep(600)
    const { id } = await commit(table, queue, 1)
    await expect(queue.remove(id, { tx: 1 } as never)).rejects.toMatchObject({ code: 'BAD_OPTION' })
    const removing = queue.remove(id)
    await app.close()
    expect(await removing).toBe(true)
  })

  test('is not waited for beyond the flush deadline of close()', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app, queue, before, errors } = await withoutPolls(group, new MemoryOutbox())
    before.find = never
    const removing = queue.remove('x').catch((error: unknown) => error)
    await Promise.all([app.close(), group.advance(20_000)])
    expect([await removing, errors]).toMatchObject([{ code: 'SESSION_CLOSED' }, []])
  })

  test('makes delete() refuse, or is dropped with the queue', async () => {
    await using group = await ensemble({ peers: 1 })
    const table = new MemoryOutbox()
    const { queue } = await withoutPolls(group, table)
    await commit(table, queue, 1)
    await expect(queue.delete()).rejects.toMatchObject({ code: 'NOT_EMPTY' })
    await commit(table, queue, 2)
    expect(await queue.delete({ dropJobs: true })).toBe(true)
    expect([await queue.counts(), table.rows]).toMatchObject([none, []])
  })
})

describe('the outbox', () => {
  test('makes no request and no znode until tx is used, and then one request a second', async () => {
    await using group = await ensemble({ peers: 1 })
    const table = new MemoryOutbox()
    const processes = [await processOn(group, table), await processOn(group, table)] as const
    const [{ app, queue }] = processes
    const takeRequests = () => processes.flatMap(({ requests }) => requests.splice(0))
    expect(await queue.get('unknown')).toBeUndefined()
    await group.advance(10_000)
    expect(takeRequests()).toEqual([])
    expect(await (await app.session()).exists('/shop/outbox')).toBeUndefined()

    await commit(table, queue, 1)
    await group.advance(40_000)
    takeRequests()
    await group.advance(10_000)
    expect(takeRequests()).toEqual(Array(10).fill('survey'))
  })

  test('gets another sweeper if its own cannot reach the database', async () => {
    await using group = await ensemble({ peers: 1 })
    const table = new MemoryOutbox()
    const first = await processOn(group, table)
    await commit(table, first.queue, 1)
    await group.advance(40_000)
    const seen = collect((await processOn(group, table)).queue)
    first.before.survey = refuse
    await commit(table, first.queue, 2)
    await group.advance(5_000)
    expect(seen).toEqual([1, 2])
    expect(first.errors).toEqual(['outbox: Error: the database is down'])
    expect(first.problems()).toEqual(['outbox'])
  })

  test('reports a lasting failure once, and recovers, if no other process can sweep', async () => {
    await using group = await ensemble({ peers: 1 })
    const table = new MemoryOutbox()
    const { app, queue, before, errors, problems } = await processOn(group, table)
    const seen = collect(queue)
    await queue.add(0, { tx: table.begin().tx })
    before.take = refuse
    await commit(table, queue, 1)
    await group.advance(90_000)
    expect([errors.length, problems(), app.health().ok]).toEqual([1, ['outbox of queue q'], true])

    delete before.take
    await group.advance(2_000)
    expect([seen, problems()]).toEqual([[1], []])
    const { groups, locks } = await overview(await app.session())
    expect([groups.map(({ path }) => path), locks]).toEqual([['/shop'], []])
  })

  test('lets adds give up early while its setup waits for a connection, and finishes that later', async () => {
    await using group = await ensemble({ peers: 1 })
    const table = new MemoryOutbox()
    const { queue, before } = await processOn(group, table)
    const connection = Promise.withResolvers<undefined>()
    before.survey = () => connection.promise
    for (const waitMs of [5_010, 260]) {
      const adding = commit(table, queue, 1).catch(String)
      await group.advance(waitMs)
      expect(await adding).toContain('give Conclave a pool of its own')
    }
    connection.resolve(undefined)
    await group.advance(100)
    const other = await processOn(group, table)
    other.before.survey = never
    expect(await commit(table, other.queue, 1, { id: 'x' })).toStrictEqual({ id: 'x' })
  })
})
