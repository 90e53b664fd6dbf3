/** Limits that change at run time, and the calls that concern one group. */
import type { Queue, QueueLimits } from 'conclave/recipes'
import { ensemble, type TestEnsemble } from '@conclave/testing'
import { describe, expect, test, vi } from 'vitest'
import { hang, memberOf } from '../members-of.ts'
import { fail, layout, memberOn, none, range } from './helpers.ts'

const [a, b] = [{ group: 'a' }, { group: 'b' }]
const full = { code: 'LIMIT_EXCEEDED' }

/** Jobs whose data are their groups. */
function jobsOf(groups: string): { data: string; group: string }[] {
  return Array.from(groups, (group) => ({ data: group, group }))
}

async function queueOf(kit: TestEnsemble, limits?: QueueLimits): Promise<Queue<string>> {
  return (await memberOf(kit)).app.queue<string>('q', limits)
}

/** Starts a worker whose jobs never end. The result returns the data of those that have started. */
function occupy(queue: Queue<string>, concurrency = 10): () => string {
  const started: string[] = []
  queue.work(({ data }) => (started.push(data), hang()), { concurrency })
  return () => started.toSorted().join('')
}

/** Adds jobs to a group until one is refused. */
async function flood(
  queue: Queue<string>,
  group: string,
): Promise<{ count: number; error: unknown }> {
  for (let count = 0; ; count += 1) {
    const error = await queue.add('x', { group }).then(
      () => undefined,
      (reason: unknown) => reason,
    )
    if (error !== undefined) return { count, error }
  }
}

describe("a group's own limits", () => {
  test('replace perGroup, outlast a deploy, and go with false', async () => {
    await using kit = await ensemble({ peers: 1 })
    const operator = await queueOf(kit)
    await operator.setLimits({ maxRunning: 1 }, a)
    await operator.setLimits({ maxRunning: Infinity }, b)
    await operator.addAll(jobsOf('aaabbbccc'))
    const started = occupy(await queueOf(kit, { perGroup: { maxRunning: 2 } }))
    await kit.advance(1_000)
    expect(started()).toBe('abbbcc')
    expect(await operator.counts(a)).toMatchObject({
      limits: { maxRunning: 1 },
      hasOwnLimits: true,
    })
    await operator.setLimits(false, a)
    await kit.advance(1_000)
    expect(started()).toBe('aabbbcc')
    expect(await operator.counts(a)).toMatchObject({
      limits: { maxRunning: 2 },
      hasOwnLimits: false,
    })
  })

  test('count against maxBytes, are stored in a full queue, and go with the queue', async () => {
    await using kit = await ensemble({ peers: 1 })
    const queue = await queueOf(kit, { maxBytes: 1_024 })
    await queue.add('x')
    const { bytes } = await queue.counts()
    await Promise.all([queue.setLimits({ maxRunning: 1 }, a), queue.pause(a), queue.pause(b)])
    expect((await queue.counts()).bytes).toBe(bytes + 1_200)
    await queue.resume(b)
    expect((await queue.counts()).bytes).toBe(bytes + 600)
    expect(await (await queueOf(kit)).delete({ dropJobs: true })).toBe(true)
    await queue.pause(b)
    expect([await queue.counts(a), await queue.counts(b)]).toMatchObject([
      { hasOwnLimits: false, isPaused: false },
      { isPaused: true },
    ])
  })

  test('let a job that waits for a low rate start once that is raised', async () => {
    await using kit = await ensemble({ peers: 1 })
    const queue = await queueOf(kit)
    await queue.setLimits({ rate: { limit: 1, windowMs: 3_600_000 } }, a)
    await queue.addAll(jobsOf('aaaabb'))
    const started = occupy(queue)
    await kit.advance(5_000)
    expect(started()).toBe('abb')
    await queue.setLimits({ rate: { limit: 3, windowMs: 3_600_000 } }, a)
    await kit.advance(5_000)
    expect(started()).toBe('aaabb')
    await queue.setLimits({ rate: { limit: 1, windowMs: 1_000 } }, a)
    await kit.advance(5_000)
    expect(started()).toBe('aaaabb')
  })

  test('wait for the last process of 0.13.0, which would ignore them', async () => {
    await using kit = await ensemble({ peers: 1 })
    const { app } = await memberOf(kit)
    const [queue, session] = [app.queue<string>('q'), await app.session()]
    await session.create('/shop/queues', 'current')
    const old = await session.create('/shop/members/old', '{"protocol":12}', { mode: 'ephemeral' })
    const root = async (): Promise<unknown> =>
      JSON.parse(Buffer.from((await session.get(layout.root)).data).toString())
    await queue.addAll(jobsOf('ab'))
    for (const call of [() => queue.pause(a), () => queue.setLimits({ maxRunning: 1 }, a)])
      await expect(call()).rejects.toMatchObject({ code: 'UNIMPLEMENTED' })
    await queue.resume(a)
    await queue.setLimits(false, a)
    await queue.setLimits({ maxRunning: 3 })
    expect(await queue.clear({ state: 'waiting', ...b })).toBe(1)
    expect(await root()).toMatchObject({ format: 2, maxRunning: 3 })
    await session.delete(old.path)
    await queue.pause(a)
    expect(await root()).toMatchObject({ format: 3 })
  })
})

describe("the queue's limits at run time", () => {
  test('outlast a lost session and a new producer, but not a new worker with other values', async () => {
    await using kit = await ensemble({ peers: 1 })
    const { app, errors } = await memberOf(kit)
    const queue = app.queue<string>('q', { maxBytes: 100_000 })
    queue.work(String)
    await kit.advance(100)
    await (await queueOf(kit)).setLimits({ maxBytes: 200_000 })
    await kit.expireSession(await app.session())
    await kit.advance(5_000)
    const later = await queueOf(kit, { maxBytes: 100_000 })
    await later.add('x')
    expect((await queue.counts()).maxBytes).toBe(200_000)
    expect(errors).not.toContainEqual(expect.objectContaining({ code: 'BAD_OPTION' }))
    later.work(String)
    await kit.advance(100)
    expect((await queue.counts()).maxBytes).toBe(100_000)
  })

  test('count the jobs of a worker that has not learnt of them', async () => {
    await using kit = await ensemble()
    const [leader] = kit.peers.filter((peer) => peer.status().role === 'leader')
    const blockedId = (leader!.id % 3) + 1
    const queue = (await memberOn(kit, leader!.id)).app.queue<string>('q')
    await queue.addAll(jobsOf('aa'))
    occupy((await memberOn(kit, blockedId)).app.queue('q'), 2)
    await kit.advance(100)
    kit.pause(blockedId)
    await queue.setLimits({ maxRunning: 3 })
    await queue.addAll(jobsOf('bbb'))
    const started = occupy(queue)
    await kit.advance(500)
    kit.resume(blockedId)
    expect(started()).toBe('b')
  })

  test.each<[QueueLimits, QueueLimits]>([
    [{ maxBytes: 5_000 }, { maxBytes: 50_000 }],
    [{ perGroup: { maxBytes: 5_000 } }, { perGroup: false }],
  ])('reach a producer that %o has refused', async (low, high) => {
    await using kit = await ensemble({ peers: 1 })
    const producer = await queueOf(kit, low)
    expect((await flood(producer, 'a')).error).toMatchObject(full)
    await (await queueOf(kit)).setLimits(high)
    expect(await producer.add('x', a)).toMatchObject({ isNew: true })
  })
})

test("a group's pause holds up no other, and is separate from the queue's", async () => {
  await using kit = await ensemble({ peers: 1 })
  const queue = await queueOf(kit)
  const started = occupy(await queueOf(kit))
  await queue.pause(a)
  await queue.pause()
  await queue.addAll(jobsOf('aab'))
  await queue.resume()
  await kit.advance(120_000)
  expect(started()).toBe('b')
  expect(await queue.counts(a)).toMatchObject({ waiting: 2, isPaused: true })
  await queue.resume(a)
  await kit.advance(100)
  expect(started()).toBe('aab')
})

describe('the option group', () => {
  test('confines counts, list, errors, retryAll and clear to its jobs', async () => {
    await using kit = await ensemble({ peers: 1 })
    const queue = await queueOf(kit)
    await queue.addAll(jobsOf('abab'))
    const worker = queue.work((job) => fail(`no ${job.data}`), { retry: { attempts: 1 } })
    await kit.advance(1_000)
    await worker.stop()
    await queue.addAll([...jobsOf('aab'), { data: '-' }])
    expect(await queue.counts(a)).toMatchObject({ ...none, waiting: 2, failed: 2 })
    expect(await queue.counts({ group: 'nobody' })).toMatchObject({ ...none, bytes: 0 })
    expect(await queue.errors(b)).toMatchObject([{ failed: 2, error: { message: 'no b' } }])
    const first = await queue.list({ ...a, limit: 3 })
    const second = await queue.list({ ...a, after: first.next })
    expect([...first.jobs, ...second.jobs].map(({ group }) => group).join('')).toBe('aaaa')
    expect(await queue.retryAll(b)).toBe(2)
    expect(await queue.clear({ state: 'waiting', ...a })).toBe(2)
    expect([await queue.counts(a), await queue.counts()]).toMatchObject([
      { ...none, failed: 2 },
      { ...none, waiting: 4, failed: 2 },
    ])
  })

  test('reads no more if the other groups have ten times the jobs', async () => {
    await using kit = await ensemble({ peers: 1 })
    const { app } = await memberOf(kit)
    const [queue, session] = [app.queue<string>('q'), await app.session()]
    const addOthers = async (count: number): Promise<void> => {
      for (const at of range(count)) await queue.add('x', { group: `other ${at % 7}` })
    }
    const countReads = async (): Promise<number> => {
      const spies = (['find', 'get', 'exists', 'children', 'scan', 'batch'] as const).map((name) =>
        vi.spyOn(session, name),
      )
      await queue.counts(a)
      await queue.list(a)
      const count = spies.flatMap(({ mock }) => mock.calls.flat(2)).length
      vi.restoreAllMocks()
      return count
    }
    await queue.addAll(jobsOf('aaa'))
    await addOthers(20)
    await queue.counts(a)
    const count = await countReads()
    await addOthers(180)
    expect(count).toBeGreaterThan(0)
    expect(await countReads()).toBe(count)
  })

  test('refuses bad input, and above all a name that has gone missing', async () => {
    await using kit = await ensemble({ peers: 1 })
    const queue = await queueOf(kit)
    await queue.addAll(jobsOf('a'))
    for (const group of [undefined, null, '', 7] as never[])
      for (const call of [
        () => queue.pause({ group }),
        () => queue.resume({ group }),
        () => queue.counts({ group }),
        () => queue.list({ group }),
        () => queue.errors({ group }),
        () => queue.retryAll({ group }),
        () => queue.clear({ state: 'waiting', group }),
        () => queue.setLimits({ maxRunning: 1 }, { group }),
      ])
        await expect(call(), String(call)).rejects.toThrow(/option group/)
    for (const limits of [
      undefined,
      null,
      {},
      { maxRunning: 0 },
      { rate: 5 },
      { keep: false },
      { maxBytes: 1 },
    ])
      await expect(queue.setLimits(limits as never, a)).rejects.toMatchObject({
        code: 'BAD_OPTION',
      })
    for (const limits of [
      false,
      undefined,
      {},
      { maxRunning: undefined },
      { maxRunning: 0 },
      { maxRunning: 1, ...a },
    ])
      await expect(queue.setLimits(limits as never), JSON.stringify(limits)).rejects.toThrow(
        /setLimits|option/,
      )
    expect(await queue.counts(a)).toMatchObject({
      waiting: 1,
      isPaused: false,
      hasOwnLimits: false,
    })
  })
})

describe("one group's flood", () => {
  test('leaves a reserve of an eighth for small groups', async () => {
    await using kit = await ensemble({ peers: 1 })
    const queue = await queueOf(kit, { maxBytes: 64_000 })
    const { error } = await flood(queue, 'a')
    expect(String(error)).toMatch(/no room .* group a has/)
    await expect(queue.add('x'.repeat(1_000))).rejects.toThrow('no room')
    const other = await queueOf(kit)
    const counts: number[] = []
    for (const at of range(10)) counts.push((await flood(other, `small ${at}`)).count)
    expect([counts[0], counts.at(-1)]).toEqual([2, 0])
    expect((await queue.counts()).bytes).toBeLessThanOrEqual(72_000)
  })

  test('ends at its cap, which a known id, a clear and its own limits lift', async () => {
    await using kit = await ensemble({ peers: 1 })
    const queue = await queueOf(kit, { perGroup: { maxBytes: 2_000 } })
    await queue.add('x', { id: 'first', ...a })
    const { count, error } = await flood(queue, 'a')
    expect([count, String(error)]).toEqual([
      2,
      expect.stringMatching(/group a .* maxBytes is 2000/),
    ])
    expect(await queue.add('x', { id: 'first', ...a })).toMatchObject({ isNew: false })
    await (await queueOf(kit)).setLimits({ maxBytes: 4_000 }, a)
    expect([(await flood(queue, 'a')).count, (await flood(queue, 'b')).count]).toEqual([3, 3])
    await queue.clear({ state: 'waiting', ...b })
    expect((await flood(queue, 'b')).count).toBe(3)
  })
})

describe('a stall is reported although others work', () => {
  test.each([
    ['the limit of group a', a],
    ['a key', { key: 'k' }],
  ])('if jobs wait for %s', async (subject, options) => {
    await using kit = await ensemble({ peers: 1 })
    const { app, errors } = await memberOf(kit)
    const queue = app.queue<string>('q', { perGroup: { maxRunning: 1 } })
    await queue.addAll(['first', 'second'].map((id) => ({ id, data: 'hang', ...options })))
    await queue.addAll(jobsOf('b'.repeat(20)))
    queue.work(({ data }) => (data === 'hang' ? hang() : kit.clock.sleep(5_000)), {
      concurrency: 4,
    })
    await kit.advance(55_000)
    expect(errors).toEqual([])
    await kit.advance(20_000)
    expect(errors.map(String)).toEqual([expect.stringMatching(`wait for ${subject}, .* job first`)])
  })

  test('but not while the job reports progress', async () => {
    await using kit = await ensemble({ peers: 1 })
    const { app, errors } = await memberOf(kit)
    const queue = app.queue<string>('q', { perGroup: { maxRunning: 1 } })
    await queue.addAll(jobsOf('aa'))
    queue.work(async (job) => {
      for (const at of range(5)) await kit.clock.sleep(40_000).then(() => job.progress(at))
    })
    await kit.advance(190_000)
    expect(errors).toEqual([])
  })
})
