/** Groups take turns, and their limits hold in all processes together. */
import { CoordinationError } from 'conclave'
import type { Queue, QueueJob, QueueLimits } from 'conclave/recipes'
import { ensemble, type TestEnsemble } from '@conclave/testing'
import { describe, expect, test, vi } from 'vitest'
import { laneOf, windowName } from '../../src/queue/format/lanes.ts'
import { hang, memberOf } from '../members-of.ts'
import { layout, memberOn, none, range } from './helpers.ts'

const rate = { limit: 2, windowMs: 1_000 }

/** Jobs whose data are their groups. `-` stands for none. */
function jobsOf(groups: Iterable<string>): { data: string; group: string | undefined }[] {
  return Array.from(groups, (data) => ({ data, group: data === '-' ? undefined : data }))
}

async function queueOf(kit: TestEnsemble, limits?: QueueLimits): Promise<Queue<string>> {
  return (await memberOf(kit)).app.queue<string>('q', limits)
}

async function windowsOf(kit: TestEnsemble): Promise<string[]> {
  await using session = await kit.peer(1).session()
  const znodes = await Array.fromAsync(session.scan(layout.jobs, { depth: 'subtree' }))
  return znodes.map(({ path }) => path).filter((path) => path.includes('/starts-'))
}

describe('groups take turns', () => {
  test('with each other and with the jobs that have none, after the priorities', async () => {
    await using kit = await ensemble({ peers: 1 })
    const queue = await queueOf(kit)
    for (const groups of ['aaaa', 'bb', '---']) await queue.addAll(jobsOf(groups))
    await queue.addAll(jobsOf('cc').map((job) => ({ ...job, priority: -1 })))
    await queue.add('d', { group: 'd', priority: 1 })
    let order = ''
    queue.work(({ data }) => ((order += data), kit.clock.sleep(100)), { concurrency: 1 })
    await kit.advance(2_000)
    expect(order).toBe('cc-ab-ab-aad')
  })

  test.each(['slow', '-'])('so the endless jobs of %s do not take every slot', async (slow) => {
    await using kit = await ensemble({ peers: 1 })
    const queue = await queueOf(kit)
    await queue.addAll(jobsOf(range(120).map((at) => (at < 20 ? slow : 'quick'))))
    let count = 0
    queue.work(({ data }) => (data === slow ? hang() : (count += 1)), { concurrency: 4 })
    await kit.advance(1_000)
    expect(count).toBe(100)
  })

  test('even if the worker of their lane has no free slot', async () => {
    await using kit = await ensemble({ peers: 1 })
    const [busy, free] = [await queueOf(kit), await queueOf(kit)]
    await busy.add('-')
    busy.work(hang, { concurrency: 1 })
    await kit.advance(100)
    const groups = ['a', 'b', 'c', 'd', 'e', 'f']
    expect(new Set(groups.map((group) => laneOf(group) % 2)).size).toBe(2)
    await free.addAll(jobsOf(groups.join('').repeat(20)))
    const started = new Set<string>()
    free.work(({ data }) => (started.add(data), kit.clock.sleep(100)), { concurrency: 1 })
    await kit.advance(2_000)
    expect([...started].sort()).toEqual(groups)
  })

  test('and a key keeps its order across groups', async () => {
    await using kit = await ensemble({ peers: 1 })
    const queue = await queueOf(kit, { perGroup: { maxRunning: 1 } })
    await queue.addAll(jobsOf('aabcab-a').map((job) => ({ ...job, key: 'k' })))
    let order = ''
    queue.work(({ data }) => (order += data))
    await kit.advance(1_000)
    expect(order).toBe('aabcab-a')
  })
})

describe('perGroup', () => {
  test('holds for workers that race in one lane, and does not limit jobs without a group', async () => {
    await using kit = await ensemble({ peers: 3, seed: 3 })
    const members = await Promise.all([1, 2, 3].map((peer) => memberOn(kit, peer)))
    const perGroup = { maxRunning: 2, rate: { limit: 6, windowMs: 500 } }
    const queues = members.map(({ app }) => app.queue<string>('q', { perGroup }))
    for (const job of jobsOf('aab'.repeat(12))) await queues[0]!.addAll([job])
    const [running, starts] = [new Map<string, number>(), new Map<string, number[]>()]
    const most = new Map<string, number>()
    const work = async ({ data }: QueueJob<string>): Promise<void> => {
      running.set(data, (running.get(data) ?? 0) + 1)
      most.set(data, Math.max(most.get(data) ?? 0, running.get(data)!))
      starts.set(data, [...(starts.get(data) ?? []), kit.clock.now()])
      await kit.clock.sleep(data === '-' ? 1_000 : 60)
      running.set(data, running.get(data)! - 1)
    }
    for (const queue of queues) queue.work(work, { concurrency: 1 })
    await kit.advance(3_000)
    await queues[0]!.addAll(jobsOf('---'))
    await kit.advance(2_000)
    expect(Object.fromEntries(most)).toEqual({ a: 2, b: 2, '-': 3 })
    const times = starts.get('a')!
    expect(times).toHaveLength(24)
    expect(Math.min(...times.slice(6).map((ms, at) => ms - times[at]!))).toBeGreaterThanOrEqual(500)
    expect(members.flatMap(({ errors }) => errors)).toEqual([])
  })

  test('holds for a worker whose watch has not reported the claim of another', async () => {
    await using kit = await ensemble({ peers: 1 })
    const [late, perGroup] = [await memberOf(kit), { maxRunning: 1 }]
    const session = await late.app.session()
    const [watch, held] = [session.watch.bind(session), Promise.withResolvers<void>()]
    vi.spyOn(session, 'watch').mockImplementation((path, options) => {
      const changes = watch(path, options)
      const next = changes.next.bind(changes)
      if (path === layout.jobs) changes.next = () => held.promise.then(next)
      return changes
    })
    const queue = await queueOf(kit, { perGroup })
    await queue.add('second', { group: 'a', delayMs: 500 })
    const started: string[] = []
    const work = ({ data }: QueueJob<string>) => (started.push(data), kit.clock.sleep(1_000))
    for (const one of [queue, late.app.queue<string>('q')]) one.work(work)
    await kit.advance(100)
    await queue.add('first', { group: 'a' })
    await kit.advance(600)
    expect(started).toEqual(['first'])
    held.resolve()
    await kit.advance(1_000)
    expect([started, late.errors]).toEqual([['first', 'second'], []])
  })

  test('is refused on a ZooKeeper before 3.6', async () => {
    await using kit = await ensemble({ peers: 1 })
    const { app } = await memberOf(kit)
    const refusal = new CoordinationError('UNIMPLEMENTED', 'no multiRead')
    vi.spyOn(await app.session(), 'findAll').mockRejectedValue(refusal)
    await app.queue('plain').add(1, { group: 'a' })
    await expect(app.queue('q', { perGroup: { rate } }).add(1)).rejects.toThrow(/perGroup.* 3\.6/)
  })

  test('counts retries and hooks, and a job keeps its group through retry()', async () => {
    await using kit = await ensemble({ peers: 1 })
    const queue = await queueOf(kit, { perGroup: { rate: { limit: 1, windowMs: 1_000 } } })
    await queue.add('a', { id: 'x', group: 'a', retry: { attempts: 2, backoffMs: 1 } })
    const beganMs = kit.clock.now()
    const seen: unknown[] = []
    const note = (what: string, { group }: QueueJob): unknown =>
      seen.push([what, group, Math.floor((kit.clock.now() - beganMs) / 1_000)])
    queue.work((job) => (note('job', job), Promise.reject(new Error('no'))), {
      onFailed: (job) => note('hook', job),
    })
    await kit.advance(2_500)
    await queue.retry('x')
    expect(await queue.get('x')).toMatchObject({ state: 'waiting', group: 'a' })
    await kit.advance(1_000)
    expect(seen).toEqual([
      ['job', 'a', 0],
      ['job', 'a', 1],
      ['hook', 'a', 2],
      ['job', 'a', 3],
    ])
  })

  test('counts a replaced job until it has ended, and the new one in its own group', async () => {
    await using kit = await ensemble({ peers: 1 })
    const queue = await queueOf(kit, { perGroup: { maxRunning: 1 } })
    await queue.addAll([{ data: 'old', group: 'a', id: 'x' }, ...jobsOf('a')])
    const started: unknown[] = []
    queue.work(({ data, group }) => (started.push([data, group]), kit.clock.sleep(1_000)))
    await kit.advance(100)
    await queue.add('new', { id: 'x', group: 'b', replace: true })
    await kit.advance(800)
    expect(started).toEqual([['old', 'a']])
    await kit.advance(200)
    expect(started.slice(1).sort()).toEqual([
      ['a', 'a'],
      ['new', 'b'],
    ])
  })

  test('holds back a quarantined job, and a worker runs one such job at a time', async () => {
    await using kit = await ensemble({ peers: 1 })
    const { app } = await memberOf(kit)
    const queue = app.queue<string>('q', { perGroup: { maxRunning: 1 } })
    await queue.add('first', { group: 'a' })
    const started: string[] = []
    queue.work(({ data }) => (started.push(data), kit.clock.sleep(1_000)))
    await kit.advance(100)
    await queue.pause()
    const session = await app.session()
    for (const group of ['a', 'b', 'c']) {
      const path = layout.batch((await queue.add(group, { group })).id.slice(0, -2))
      const text = new TextDecoder().decode((await session.get(path)).data)
      await session.set(path, text.replace('"at":0', '"at":0,"deaths":2'))
    }
    await queue.resume()
    await kit.advance(500)
    expect(started).toEqual(['first', 'b'])
    await kit.advance(1_000)
    expect(started).toHaveLength(3)
    await kit.advance(1_000)
    expect(started.toSorted()).toEqual(['a', 'b', 'c', 'first'])
  })

  test('follows a deploy that raises and then lifts it', async () => {
    await using kit = await ensemble({ peers: 1 })
    const old = await memberOf(kit)
    const queue = old.app.queue<string>('q', { perGroup: { maxRunning: 1 } })
    await queue.addAll(jobsOf('aaaaaa'))
    const deploys = [
      undefined,
      { maxRunning: 3, rate: { limit: 9, windowMs: 60_000 } },
      false,
    ] as const
    const seen: unknown[] = []
    for (const perGroup of deploys) {
      ;(perGroup === undefined ? queue : await queueOf(kit, { perGroup })).work(hang)
      await kit.advance(100)
      seen.push([(await queue.counts()).running, (await windowsOf(kit)).length])
    }
    expect(seen).toEqual([
      [1, 0],
      [3, 1],
      [6, 0],
    ])
    expect(String(old.errors[0])).toMatch(/perGroup .* is { maxRunning: 1, rate: false } in this/)
  })

  test('reports a job that awaits another of its full group', async () => {
    await using kit = await ensemble({ peers: 1 })
    const { app, errors } = await memberOf(kit)
    const queue = app.queue<string>('q', { perGroup: { maxRunning: 1 } })
    await queue.add('order', { id: 'order-1', group: 'a' })
    queue.work(({ data, group, signal }) => data === 'order' && queue.run('', { group, signal }))
    await kit.advance(71_000)
    expect(errors.map(String)).toEqual([expect.stringMatching(/queue q is stuck.* job order-1/)])
  })
})

describe('the window of a group', () => {
  test('outlasts its jobs and its worker, counts against maxBytes, and then goes', async () => {
    await using kit = await ensemble({ peers: 1 })
    const queue = await queueOf(kit, { perGroup: { rate: { limit: 2, windowMs: 10_000 } } })
    const group = 'a/b \ud800'
    await queue.addAll(jobsOf([group, group]))
    const worker = queue.work(String)
    await kit.advance(1_000)
    await worker.stop()
    expect(await queue.counts()).toMatchObject({ ...none, bytes: 600 })
    await queue.add('third', { group })
    expect((await queue.list()).jobs).toMatchObject([{ group }])
    ;(await queueOf(kit)).work(String)
    await kit.advance(8_500)
    expect(await queue.counts()).toMatchObject({ waiting: 1 })
    await kit.advance(13_000)
    expect(await queue.counts()).toMatchObject({ ...none, bytes: 0 })
    expect(await windowsOf(kit)).toEqual([])
  })

  test('can fill the queue, whose refusal names it', async () => {
    await using kit = await ensemble({ peers: 1 })
    const queue = await queueOf(kit, { maxBytes: 2_000, perGroup: { rate } })
    queue.work(String)
    for (const group of 'abc') await queue.add('', { group }).then(() => kit.advance(50))
    await expect(queue.add('', { group: 'd' })).rejects.toThrow(/1800 bytes.*perGroup\.rate/)
    await kit.advance(3_000)
    await queue.add('', { group: 'd' })
  })

  test('that a quota refuses holds up no end beside it', async () => {
    await using kit = await ensemble({ peers: 1 })
    const { app, errors } = await memberOf(kit)
    const [queue, session] = [app.queue<string>('q', { perGroup: { rate } }), await app.session()]
    await queue.addAll(jobsOf('ab'))
    let order = ''
    queue.work(({ data }) => ((order += data), kit.clock.sleep(100)), { concurrency: 1 })
    await kit.advance(50)
    await session.setQuota(layout.root, { hard: { count: 1_000_000 } })
    const { count } = (await session.getQuota(layout.root))!.used
    await session.setQuota(layout.root, { hard: { count } })
    await kit.advance(200)
    expect(await queue.counts()).toMatchObject({ running: 0, waiting: 1 })
    expect(errors).toMatchObject([{ code: 'QUOTA_EXCEEDED' }])
    await kit.advance(4_000)
    expect(order).toBe('ab')
  })

  test('takes back the starts of claims that a stalled commit has made late', async () => {
    await using kit = await ensemble({ peers: 3, seed: 12 })
    const followers = kit.peers.filter(({ id }) => id !== kit.leader!.id)
    const queue = (await memberOn(kit, kit.leader!.id)).app.queue('q', { perGroup: { rate } })
    await queue.addAll(jobsOf('aaaaaa'))
    const starts: number[] = []
    queue.work(() => void starts.push(kit.clock.now()))
    await kit.until(() => starts.length > 0)
    await kit.advance(950)
    for (const { id } of followers) kit.pause(id)
    await kit.advance(900)
    for (const { id } of followers) kit.resume(id)
    await kit.advance(100)
    expect(starts).toHaveLength(4)
    await kit.advance(1_100)
    expect(starts[4]! - starts[3]!).toBeGreaterThanOrEqual(1_000)
  })

  test('counts the starts from now that a clock has left in the future', async () => {
    await using kit = await ensemble({ peers: 1 })
    const { app } = await memberOf(kit)
    const queue = app.queue<string>('q', { perGroup: { rate } })
    await queue.addAll(jobsOf('a'))
    let count = 0
    queue.work(() => void (count += 1))
    await kit.advance(100)
    const starts = [[kit.clock.now() + 3_600_000, 2]]
    const text = JSON.stringify({ format: 1, group: 'a', starts, claimed: 0 })
    await (await app.session()).set(layout.ofGroups(windowName('a')), text)
    await queue.addAll(jobsOf('a'))
    await kit.advance(900)
    expect(count).toBe(1)
    await kit.advance(200)
    expect(count).toBe(2)
  })

  test('goes with its queue', async () => {
    await using kit = await ensemble({ peers: 1 })
    const queue = await queueOf(kit, { perGroup: { rate } })
    await queue.addAll(jobsOf(range(200).map(String)))
    const worker = queue.work(String, { concurrency: 100 })
    await kit.advance(100)
    await worker.stop()
    expect(await windowsOf(kit)).toHaveLength(200)
    expect(await queue.delete()).toBe(true)
    expect(await (await kit.peer(1).session()).children('/shop/queues')).toEqual([])
  })
})

test('a job that stands for the options of add() does not pass on its group', async () => {
  await using kit = await ensemble({ peers: 1 })
  const queue = await queueOf(kit)
  const groups: unknown[] = []
  queue.work((job) => (groups.push(job.group), job.data === 'a' && queue.add('next', job)))
  await queue.addAll(jobsOf('a'))
  await kit.advance(100)
  expect(groups).toEqual(['a', undefined])
})
