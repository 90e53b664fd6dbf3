/** A backlog beyond the memory, on a table in memory. spilling.long.test.ts compares all calls with those of a queue that never spills. */
import { ensemble } from '@conclave/testing'
import { describe, expect, onTestFinished, test } from 'vitest'
import { MemoryTail } from '../../../../test/support/postgres/memory-tail.ts'
import { openQueue } from '../../src/queue/calls/open-queue.ts'
import { attachTailTable } from '../../src/queue/tail/attached-tables.ts'
import { tailLimits } from '../../src/queue/tail/tail-record.ts'
import type { NewJob } from '../../src/queue/types.ts'
import { readLedger } from '../../src/table/size.ts'
import { fail, layout, none, numbered, range, warningsOf } from './helpers.ts'
import { collect, refuse } from './outbox-helpers.ts'
import { processWith, spillFrom } from './tail-helpers.ts'

const maxBytes = 60_000
const full = { code: 'LIMIT_EXCEEDED' }

/** Returns a process whose queue has these jobs, of which about a hundred fit into memory. */
async function backlogOf(jobs: readonly NewJob[]) {
  spillFrom(maxBytes)
  const group = await ensemble({ peers: 1 })
  onTestFinished(() => group.close())
  const table = new MemoryTail()
  const process = await processWith(group, table)
  await process.queue.addAll(jobs)
  const session = await process.app.session()
  const bytesInMemory = async () => (await readLedger(session, layout)).size.bytes
  return { group, table, session, bytesInMemory, ...process }
}

function jobsOf(count: number, options: object): { data: number }[] {
  return numbered(count).map((job) => ({ ...job, ...options }))
}

describe('a long backlog', () => {
  test('waits sealed in the table, runs in its order, and leaves nothing there', async () => {
    const jobs = range(500).map((at) => ({ data: `secret ${at}`, id: `secret ${at}` }))
    const { group, table, queue, requests, errors, bytesInMemory } = await backlogOf(jobs)
    expect(await queue.counts()).toMatchObject({ waiting: 500, maxBytes: maxBytes + 4 * 1024 ** 3 })
    expect(await bytesInMemory()).toBeLessThanOrEqual(maxBytes)
    const stored = Buffer.concat(table.rows.flatMap(({ jobs, data }) => [jobs, data]))
    expect([stored.length > 10_000, stored.includes('secret')]).toEqual([true, false])

    const seen = collect(queue)
    await group.advance(10_000)
    expect(seen).toEqual(jobs.map(({ data }) => data))
    expect([table.tails.size, await bytesInMemory(), errors]).toEqual([0, 0, []])
    requests.length = 0
    await queue.run('short', { id: 'a' })
    await group.advance(60_000)
    expect([requests, await queue.counts()]).toMatchObject([[], { ...none, maxBytes }])
  })

  test('closes its tail although adds never pause, and keeps the order of their key', async () => {
    const { group, table, queue } = await backlogOf(jobsOf(300, { key: 'k' }))
    const other = await processWith(group, table)
    const seen = collect(queue)
    let count = 300
    for (; table.tails.size > 0 && count < 3_000; count += 1) {
      await other.queue.add(count, { key: 'k' })
      await group.advance(15)
    }
    await group.advance(5_000)
    expect([count < 3_000, seen]).toEqual([true, range(count)])
  })

  test('lets another group, an urgent job and a due one start at once', async () => {
    const { group, queue } = await backlogOf(jobsOf(2_000, { group: 'big' }))
    const seen: unknown[] = []
    queue.work(({ data }) => (seen.push(data), group.clock.sleep(200)))
    await queue.add('other', { group: 'small' })
    await queue.add('urgent', { group: 'big', priority: -1 })
    await queue.add('later', { group: 'small', delayMs: 3_000 })
    await group.advance(700)
    expect(seen).toEqual(expect.arrayContaining(['other', 'urgent']))
    await group.advance(2_200)
    expect(seen).not.toContain('later')
    await group.advance(600)
    expect([seen.includes('later'), seen.length < 200]).toEqual([true, true])
  })

  test('of more lines than one read returns is served to its end', async () => {
    const jobs = range(1_300).map((at) => ({ data: at, group: `g${at % 1_150}` }))
    const { group, queue } = await backlogOf(jobs)
    const seen = collect(queue)
    await group.until(() => seen.length >= 1_300)
    expect(new Set(seen)).toEqual(new Set(range(1_300)))
  })

  test('of a tenant whose jobs all fail holds up no other tenant, is reported, and drains afterwards', async () => {
    const jobs = range(300).map((at) => ({ data: at, group: 'down', key: `k${at}` }))
    const { group, queue, problems } = await backlogOf(jobs)
    const done: unknown[] = []
    let isDown = true
    const retry = { attempts: 1_000, backoffMs: 20_000, maxBackoffMs: 20_000 }
    queue.work(
      (job) => (isDown && job.group === 'down' ? fail('no'.repeat(500)) : done.push(job.data)),
      { retry },
    )
    await group.advance(15_000)
    await queue.addAll(jobsOf(20, { group: 'up', key: 'own' }))
    await group.advance(1_000)
    expect(done).toEqual(range(20))
    expect(problems()).toEqual([expect.stringContaining('wait in the database, because')])
    expect((await queue.counts()).retrying).toBeLessThan(140)
    isDown = false
    await group.advance(30_000)
    expect([done.length, problems()]).toEqual([320, []])
  })

  test('flows past a memory that is full of delayed jobs, which never overtake their keys', async () => {
    const { group, queue } = await backlogOf(jobsOf(200, { delayMs: 86_400_000 }))
    const seen = collect(queue)
    await queue.add('first', { key: 'k', group: 'a', delayMs: 5_000 })
    await queue.add('second', { key: 'k', group: 'b', priority: -1 })
    await queue.addAll(numbered(300))
    await group.advance(4_000)
    expect(seen).toEqual(range(300))
    await group.advance(2_000)
    expect(seen.slice(300)).toEqual(['first', 'second'])
  })

  test('of many groups behind slow workers gives each its turn, without a report', async () => {
    const jobs = range(600).map((at) => ({ data: at % 150, group: `g${at % 150}` }))
    const { group, queue, errors } = await backlogOf(jobs)
    const seen: unknown[] = []
    queue.work(({ data }) => (seen.push(data), group.clock.sleep(100)), { concurrency: 1 })
    await group.advance(33_000)
    expect([new Set(seen).size, errors]).toEqual([150, []])
  })

  test('closes its tail although a delayed job and a paused group are left', async () => {
    const { group, table, queue } = await backlogOf(numbered(200))
    await queue.pause({ group: 'paused' })
    await queue.addAll([
      { data: 1, delayMs: 86_400_000 },
      { data: 2, group: 'paused' },
    ])
    collect(queue)
    await group.advance(3_000)
    expect([table.tails.size, await queue.counts()]).toMatchObject([0, { waiting: 1, delayed: 1 }])
  })

  test('takes further jobs after maxBytes was raised, and none after it was lowered', async () => {
    const { queue } = await backlogOf(numbered(400))
    await queue.setLimits({ maxBytes: 2 * maxBytes })
    expect(await queue.add(1)).toMatchObject({ isNew: true })
    await queue.setLimits({ maxBytes: maxBytes / 2 })
    await expect(queue.add(2)).rejects.toMatchObject(full)
  })

  test('makes jobs give way that have failed over 14 days ago', async () => {
    const { group, queue } = await backlogOf(numbered(150))
    const failing = queue.work((job) => Promise.reject(job.fatal('no')))
    await group.advance(2_000)
    await failing.stop()
    await group.advance(15 * 86_400_000)
    await queue.add('new')
    const seen = collect(queue)
    await group.advance(20_000)
    expect(seen.at(-1)).toBe('new')
  })

  test('is counted by a tool without the database, and listed by one with it', async () => {
    const { group, session, tailTable } = await backlogOf(numbered(1_000))
    const blind = await openQueue(session, layout.root)
    expect(await blind.counts()).toMatchObject({ waiting: 1_000 })
    await expect(blind.list()).rejects.toThrow('connect with that postgres:// URL')
    attachTailTable(session, tailTable)
    const listing = (await openQueue(session, layout.root)).list({ limit: 1_000 })
    await group.advance(100)
    expect((await listing).jobs).toHaveLength(1_000)
  })
})

describe('an add is refused', () => {
  test('at the limit of the tail, long after a warning, unless its id is there', async () => {
    const usual = { ...tailLimits }
    onTestFinished(() => void Object.assign(tailLimits, usual))
    tailLimits.maxBytes = 1_000_000
    const warnings = warningsOf('CONCLAVE_QUEUE_BACKLOG')
    const { queue } = await backlogOf(numbered(600))
    await queue.add('kept', { id: 'a' })
    expect(await warnings()).toEqual([expect.stringContaining('rejects from 1000000 on')])
    await expect(queue.addAll(numbered(2_000))).rejects.toThrow('its backlog in the database holds')
    await expect(queue.add('x'.repeat(1_000))).rejects.toMatchObject(full)
    expect(await queue.add('kept', { id: 'a' })).toEqual({ id: 'a', isNew: false })
  })

  test('at a maxBytes that was given', async () => {
    const { app, requests } = await backlogOf([])
    await expect(app.queue('r', { maxBytes: 50_000 }).addAll(numbered(200))).rejects.toMatchObject(
      full,
    )
    expect(requests).toEqual([])
  })

  test('if kept ids fill the queue', async () => {
    const { group, queue, requests } = await backlogOf([])
    collect(queue)
    const addEach = async () => {
      for (const at of range(200)) {
        await queue.add(at, { id: `id ${at}`, keepMs: 86_400_000 })
        await group.advance(100)
      }
    }
    await expect(addEach()).rejects.toMatchObject(full)
    expect(requests).toEqual([])
  })

  test('with the reason while the table cannot be created, and taken once it can', async () => {
    const { group, queue, before } = await backlogOf(numbered(99))
    before.create = () => Promise.reject(new Error('run GRANT'))
    await expect(queue.addAll(numbered(10))).rejects.toThrow(/has no room.*instead: .*run GRANT/)
    delete before.create
    await group.advance(5_000)
    expect(await queue.addAll(numbered(10))).toHaveLength(10)
  })

  test('until an hour after the last process of 0.13.0', async () => {
    const { group, queue, session, requests } = await backlogOf([])
    await session.create('/shop/queues', 'current')
    const old = await session.create('/shop/members/old', '{"protocol":12}', { mode: 'ephemeral' })
    await expect(queue.addAll(numbered(200))).rejects.toThrow('would lock out 0.13.0')
    await session.delete(old.path)
    for (const waitMs of [10_000, 3_000_000]) {
      await group.advance(waitMs)
      await expect(queue.add(1)).rejects.toMatchObject(full)
    }
    expect(requests).toEqual([])
    await group.advance(700_000)
    expect(await queue.addAll(numbered(200))).toHaveLength(200)
  })
})

describe('while the table fails', () => {
  test('only the calls that need it are refused, the worker reports it, and all goes on afterwards', async () => {
    const { group, queue, before, problems } = await backlogOf(numbered(500))
    const result = queue.run('awaited')
    await group.advance(100)
    before.any = refuse
    const seen = collect(queue)
    await queue.add(500)
    await expect(queue.add(501, { id: 'a' })).rejects.toMatchObject({
      code: 'STORAGE_FAILED',
      outcome: 'not-applied',
    })
    await group.advance(30_000)
    expect([seen, problems()]).toEqual([
      range(99),
      [expect.stringContaining('the database is down')],
    ])
    delete before.any
    await group.advance(10_000)
    expect([seen.length, await result, problems()]).toEqual([502, undefined, []])
  })

  test('by hanging, refused adds hold up neither the worker nor a call for a job in memory', async () => {
    const { group, queue, before } = await backlogOf([{ data: 0, id: 'a' }, ...numbered(300)])
    before.any = () => new Promise(() => undefined)
    for (const at of range(70)) await queue.add(at).catch(() => undefined)
    expect(await queue.signal('a', 'go')).toBe(true)
    const seen = collect(queue)
    const fromMs = group.nowMs
    for (const at of range(5)) {
      await expect(queue.add(at, { id: 'b' })).rejects.toMatchObject({ code: 'STORAGE_FAILED' })
      await group.advance(200)
    }
    expect([seen.length, group.nowMs - fromMs < 2_000]).toEqual([99, true])
    delete before.any
    await group.advance(6_000)
    expect(await queue.add(1, { id: 'b' })).toMatchObject({ isNew: true })
  })

  test('a workflow waits for it without losing an attempt, and an overview has the totals', async () => {
    const { group, app, queue, before } = await backlogOf(numbered(300))
    before.any = refuse
    const parents = app.queue('parents')
    parents.work((job) => job.run('child', queue, 'child', { id: 'c' }), { retry: { attempts: 1 } })
    const result = parents.run(1)
    await group.advance(20_000)
    const counting = app.queues()
    await group.advance(20_000)
    expect((await counting).find(({ name }) => name === 'q')).toMatchObject({ waiting: 300 })
    delete before.any
    queue.work(({ data }) => data)
    await group.advance(10_000)
    expect(await result).toBe('child')
  })

  test('for the first worker, another one refills the queue', async () => {
    const { group, table, queue, before } = await backlogOf(numbered(300))
    const other = await processWith(group, table)
    for (const failing of [before, other.before]) {
      await queue.addAll(numbered(300))
      failing.any = refuse
      const workers = [queue, other.queue].map((one) => one.work(() => undefined))
      await group.advance(120_000)
      delete failing.any
      expect(await queue.counts()).toMatchObject(none)
      await Promise.all(workers.map((worker) => worker.stop()))
    }
  })

  test('an app still closes at once', async () => {
    const { group, app, queue, before } = await backlogOf(numbered(500))
    before.any = () => new Promise(() => undefined)
    collect(queue)
    await group.advance(1_000)
    const fromMs = group.nowMs
    await app.close()
    expect(group.nowMs - fromMs).toBeLessThan(500)
  })
})

describe('a database that has lost', () => {
  test('commits is reported, and the rows that come back run at most once more', async () => {
    const jobs = range(600).map((at) => ({
      data: at,
      id: `id ${at}`,
      keepMs: at % 50 === 0 ? 600_000 : 0,
    }))
    const { group, table, queue, errors, bytesInMemory } = await backlogOf(jobs)
    await queue.counts()
    const backup = new Map(table.tails)
    const seen: unknown[] = []
    queue.work(({ data }) => (seen.push(data), group.clock.sleep(100)))
    await group.until(() => seen.length > 300)
    await queue.add('again', { id: 'id 120', delayMs: 60_000 })
    await queue.cancel('none')
    table.tails = backup
    await group.advance(700_000)
    expect(errors[0]).toContain('the table has lost')
    expect(new Set(seen).isSupersetOf(new Set(range(600)))).toBe(true)
    expect(
      Math.max(
        ...Map.groupBy(seen, (one) => one)
          .values()
          .map(({ length }) => length),
      ),
    ).toBe(2)
    expect([await queue.counts(), table.tails.size, await bytesInMemory()]).toMatchObject([
      none,
      0,
      0,
    ])
  })

  test('a signal lets its job save steps all the same', async () => {
    const { group, table, queue } = await backlogOf([...numbered(400), { data: 'steps', id: 'a' }])
    await queue.counts()
    const backup = new Map(table.tails)
    await queue.signal('a', 'go')
    await queue.addAll(numbered(256))
    table.tails = backup
    const saved: unknown[] = []
    queue.work(async (job) => job.data === 'steps' && saved.push(await job.step('one', () => 1)))
    await group.advance(10_000)
    expect([saved, await queue.counts()]).toMatchObject([[1], none])
  })

  test.each(['its table', 'some rows'])('%s is reported, and the queue goes on', async (what) => {
    const { group, table, queue, errors } = await backlogOf(numbered(600))
    await queue.addAll(numbered(300))
    await queue.counts()
    const [[id, tail]] = [...table.tails] as [
      [string, NonNullable<ReturnType<typeof table.tails.get>>],
    ]
    table.tails = new Map(what === 'its table' ? [] : [[id, { ...tail, rows: tail.rows.slice(1) }]])
    await queue.add('next')
    const seen = collect(queue)
    await group.advance(30_000)
    expect(errors.at(-1)).toContain(
      `${901 - seen.length} jobs of /shop/queues/q were waiting in the database, and are gone`,
    )
    expect([seen.at(-1), table.tails.size]).toEqual(['next', 0])
  })
})
