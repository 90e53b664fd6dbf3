/** The table "How a job ends" of docs/recipes/queues.md, row by row, and the limits that hold across processes. */
import { once } from 'node:events'
import {
  join,
  type App,
  type QueueJob,
  type QueueLimits,
  type WorkerOptions,
} from 'conclave/recipes'
import { ensemble, type TestEnsemble } from 'conclave/testing'
import { describe, expect, onTestFinished, test, vi } from 'vitest'

type Perform = (job: QueueJob<string>) => unknown

interface Start {
  readonly job: QueueJob<string>
  readonly peer: number
  readonly atMs: number
}

/** Replicas with the queue `mails`, and what their workers have done. */
class Shop {
  readonly group: TestEnsemble
  readonly starts: Start[] = []
  readonly reports: unknown[] = []

  constructor(group: TestEnsemble) {
    this.group = group
    onTestFinished(() => group.close())
  }

  join(peer: number): Promise<App> {
    const onError = (error: unknown): void => void this.reports.push(error)
    return join(this.group.peer(peer), '/shop', { clock: this.group.clock, onError })
  }

  async queue(peer: number) {
    return (await this.join(peer)).queue<string>('mails')
  }

  /** Joins on this peer, and starts a worker. */
  async work(peer: number, perform: Perform, options?: WorkerOptions, limits?: QueueLimits) {
    const app = await this.join(peer)
    const mails = app.queue<string>('mails', limits)
    const worker = mails.work((job) => {
      this.starts.push({ job, peer, atMs: this.group.nowMs })
      return perform(job)
    }, options)
    return { app, mails, worker }
  }

  /** Waits for the start with this number, counted from 1. */
  async started(count: number): Promise<Start> {
    await this.group.until(() => this.starts.length >= count, { withinMs: 4 * 3_600_000 })
    return this.starts[count - 1]!
  }

  get attempts(): number[] {
    return this.starts.map(({ job }) => job.attempt)
  }

  /** The seconds from each start to the next. */
  get gaps(): number[] {
    return this.starts.slice(1).map(({ atMs }, at) => (atMs - this.starts[at]!.atMs) / 1_000)
  }
}

async function newShop(options?: Parameters<typeof ensemble>[0]): Promise<Shop> {
  return new Shop(await ensemble(options))
}

const fail: Perform = () => Promise.reject(new Error('no such mailbox'))
const succeed: Perform = () => undefined
const hang: Perform = () => new Promise(() => undefined)
const untilAborted: Perform = async ({ signal }) => {
  await once(signal, 'abort')
  signal.throwIfAborted()
}

function expectBetween(value: number | undefined, from: number, upTo: number): void {
  expect(value).toBeGreaterThanOrEqual(from)
  expect(value).toBeLessThanOrEqual(upTo)
}

describe('a job that returns', () => {
  test('is deleted, unless it has keepMs', async () => {
    const shop = await newShop({ peers: 1 })
    const { mails } = await shop.work(1, ({ data }) => `sent to ${data}`)
    const plain = await mails.add('ada')
    const kept = await mails.add('bob', { keepMs: 60_000 })
    await shop.group.advance(50_000)

    expect(await mails.get(plain.id)).toBeUndefined()
    expect(await mails.get(kept.id)).toMatchObject({ state: 'done', result: 'sent to bob' })
    await shop.group.advance(120_000)
    expect(await mails.get(kept.id)).toBeUndefined()
  })
})

describe('a job that throws', () => {
  test('gets 15 attempts over about 3 hours, and is then kept for a person', async () => {
    const shop = await newShop({ peers: 1 })
    const { mails } = await shop.work(1, fail)
    const { id } = await mails.add('ada')
    const last = await shop.started(15)
    await shop.group.advance(2 * 3_600_000)

    expect(shop.attempts).toEqual(Array.from({ length: 15 }, (_, at) => at + 1))
    expectBetween(shop.gaps[0], 0.5, 1.5)
    expectBetween((last.atMs - shop.starts[0]!.atMs) / 3_600_000, 2, 4)
    expect(await mails.get(id)).toMatchObject({
      state: 'failed',
      data: 'ada',
      error: { message: 'no such mailbox' },
    })
    expect(String(shop.reports[0])).toContain('no such mailbox')

    expect(await mails.retry(id)).toBe(true)
    expect((await shop.started(16)).job.attempt).toBe(1)
  })

  test('fails at once with `fatal`', async () => {
    const shop = await newShop({ peers: 1 })
    const { mails } = await shop.work(1, (job) => Promise.reject(job.fatal(new Error('no @'))))
    const { id } = await mails.add('ada')
    await shop.group.advance(10_000)

    expect(shop.attempts).toEqual([1])
    expect(await mails.get(id)).toMatchObject({ state: 'failed', error: { message: 'no @' } })
  })

  test('runs again after `later`, which costs no attempt and is not reported', async () => {
    const shop = await newShop({ peers: 1 })
    const { mails } = await shop.work(1, (job) => Promise.reject(job.later(5_000)))
    await mails.add('ada', { retry: { attempts: 1 } })
    await shop.started(3)

    expect(shop.attempts).toEqual([1, 1, 1])
    for (const gap of shop.gaps) expectBetween(gap, 4.9, 5.5)
    expect(shop.reports).toEqual([])
  })
})

type Worker = Awaited<ReturnType<Shop['work']>>

describe.each<[string, (worker: Worker) => Promise<void>]>([
  ['a deploy', ({ app }) => app.close({ graceMs: 20_000 })],
  ['stop()', ({ worker }) => worker.stop()],
])('at %s, a job', (_, end) => {
  test('that needs less than 20 s finishes, and no other starts there', async () => {
    const shop = await newShop()
    const first = await shop.work(1, ({ signal }) => shop.group.clock.sleep(19_000, signal))
    const mails = await shop.queue(2)
    await mails.add('ada')
    await shop.started(1)
    const ending = end(first)
    await mails.add('bob')
    await shop.group.advance(21_000)
    await ending

    expect(shop.starts.map(({ job }) => job.data)).toEqual(['ada'])
    expect(await mails.counts()).toMatchObject({ waiting: 1, running: 0, delayed: 0, failed: 0 })
  })

  test('that needs longer is aborted after 20 s, and moves at once with the same attempt', async () => {
    const shop = await newShop()
    const first = await shop.work(1, untilAborted)
    await first.mails.add('ada')
    await shop.started(1)
    await shop.work(2, succeed)
    const ending = end(first)

    expect(await shop.started(2)).toMatchObject({ peer: 2 })
    expectBetween(shop.gaps[0], 20, 21.5)
    expect(shop.attempts).toEqual([1, 1])
    await ending
  })

  test('with one attempt fails if it is aborted', async () => {
    const shop = await newShop()
    const first = await shop.work(1, untilAborted)
    const { id } = await first.mails.add('ada', { retry: { attempts: 1 } })
    await shop.started(1)
    const { mails } = await shop.work(2, succeed)
    const ending = end(first)
    await shop.group.advance(60_000)
    await ending

    expect(shop.attempts).toEqual([1])
    expect(await mails.get(id)).toMatchObject({ state: 'failed' })
  })
})

describe('a job whose process dies', () => {
  /** Kills the replica of the latest start, and starts it again with a worker. */
  async function kill(shop: Shop): Promise<void> {
    const { peer } = shop.starts.at(-1)!
    shop.group.crash(peer)
    await shop.group.advance(11_000)
    await shop.group.restart(peer)
    await shop.work(peer, hang)
  }

  async function hangingShop(): Promise<Shop> {
    const shop = await newShop()
    for (const peer of [1, 2, 3]) await shop.work(peer, hang)
    return shop
  }

  test('repeats after 30 s, then after 5 minutes, and fails at the third death', async () => {
    const shop = await hangingShop()
    const { id } = await (await shop.queue(1)).add('ada')
    for (const count of [1, 2, 3]) {
      await shop.started(count)
      await kill(shop)
    }
    await shop.group.advance(600_000)

    expect(shop.attempts).toEqual([1, 1, 1])
    expectBetween(shop.gaps[0], 25, 35)
    expectBetween(shop.gaps[1], 300, 335)
    expect(await (await shop.queue(1)).get(id)).toMatchObject({ state: 'failed' })
  })

  test('runs beside no other such job after its second death', async () => {
    const shop = await newShop()
    const { mails } = await shop.work(1, hang)
    await mails.addAll([{ data: 'ada' }, { data: 'bob' }])
    for (const count of [2, 4]) {
      await shop.started(count)
      await kill(shop)
    }
    await shop.group.advance(600_000)

    expect(shop.starts).toHaveLength(5)
  })

  test('fails if it has one attempt', async () => {
    const shop = await hangingShop()
    const { id } = await (await shop.queue(1)).add('ada', { retry: { attempts: 1 } })
    await shop.started(1)
    await kill(shop)
    await shop.group.advance(60_000)

    expect(shop.attempts).toEqual([1])
    expect(await (await shop.queue(1)).get(id)).toMatchObject({ state: 'failed' })
  })
})

describe('a job that blocks its process', () => {
  async function blockFor(ms: number): Promise<Shop> {
    const shop = await newShop()
    const { mails } = await shop.work(1, () => shop.group.clock.sleep(ms + 1))
    await mails.add('ada')
    await shop.started(1)
    await shop.work(2, succeed)
    shop.group.pause(1)
    await shop.group.advance(ms)
    shop.group.resume(1)
    await shop.group.advance(60_000)
    expect(await mails.counts()).toMatchObject({ waiting: 0, delayed: 0, running: 0, failed: 0 })
    return shop
  }

  test('for 25 s runs once, although its session has ended', async () => {
    expect((await blockFor(25_000)).attempts).toEqual([1])
  })

  test('for 40 s repeats elsewhere', async () => {
    const { starts, attempts } = await blockFor(40_000)

    expect(attempts).toEqual([1, 1])
    expect(starts[1]).toMatchObject({ peer: 2 })
  })
})

describe('while the shared storage is down', () => {
  /** Returns the function that ends the outage. */
  function breakStorage({ bucket }: TestEnsemble): () => void {
    const spies = (['get', 'put', 'getVersioned', 'swap', 'list'] as const).map((method) =>
      vi.spyOn(bucket, method).mockRejectedValue(new Error('connection refused')),
    )
    return () => spies.forEach((spy) => spy.mockRestore())
  }

  test('a running job finishes, and its end is stored afterwards', async () => {
    const shop = await newShop({ peers: 2, bucket: true })
    const { mails } = await shop.work(1, ({ signal }) => shop.group.clock.sleep(20_000, signal))
    const { id } = await mails.add('ada')
    const { job } = await shop.started(1)
    const repair = breakStorage(shop.group)
    await shop.group.advance(19_000)
    expect(job.signal.aborted).toBe(false)
    await shop.group.advance(21_000)
    repair()
    await shop.group.advance(60_000)

    expect(shop.attempts).toEqual([1])
    expect(await mails.get(id)).toBeUndefined()
  })

  test('add rejects after 10 s, and repeating it with its id adds one job', async () => {
    const shop = await newShop({ peers: 2, bucket: true })
    const mails = await shop.queue(1)
    await mails.add('ada')
    const repair = breakStorage(shop.group)
    const beganMs = shop.group.nowMs

    await expect(mails.add('bob', { id: 'bob' })).rejects.toMatchObject({ code: 'TIMEOUT' })
    expect(shop.group.nowMs - beganMs).toBeLessThan(11_000)
    repair()
    await shop.group.advance(15_000)
    await mails.add('bob', { id: 'bob' })
    expect(await mails.counts()).toMatchObject({ waiting: 2 })
  })
})

test('after the loss of all replicas, each job is kept, and a running one counts a death', async () => {
  const shop = await newShop({ peers: 2, bucket: true })
  const { mails } = await shop.work(1, hang, { concurrency: 1 })
  await mails.add('ada')
  await shop.started(1)
  await mails.add('bob')
  for (const { id } of shop.group.peers) shop.group.crash(id)
  const [peer] = await shop.group.replaceAll()
  await shop.work(peer!.id, succeed)
  await shop.started(3)

  const runs = shop.starts.slice(1).map(({ job }) => `${job.data} ${job.attempt}`)
  expect(runs.toSorted()).toEqual(['ada 1', 'bob 1'])
})

test('a removed job is deleted, and its signal aborts', async () => {
  const shop = await newShop()
  await shop.work(1, untilAborted)
  const mails = await shop.queue(2)
  const { id } = await mails.add('ada')
  const { job } = await shop.started(1)

  expect(await mails.remove(id)).toBe(true)
  await shop.group.advance(1_000)
  expect(job.signal.aborted).toBe(true)
  await shop.group.advance(60_000)
  expect(shop.attempts).toEqual([1])
  expect(await mails.get(id)).toBeUndefined()
})

describe('three workers together', () => {
  const backlog = Array.from({ length: 60 }, (_, at) => ({ data: String(at) }))

  test('use all of a rate, and never exceed it in any window', async () => {
    const shop = await newShop()
    const limits = { rate: { limit: 5, windowMs: 1_000 } }
    for (const peer of [1, 2, 3]) await shop.work(peer, succeed, {}, limits)
    await (await shop.queue(1)).addAll(backlog)
    const last = await shop.started(60)

    // A start follows its claim by a few ms.
    const spans = shop.starts.slice(5).map(({ atMs }, at) => atMs - shop.starts[at]!.atMs)
    expect(Math.min(...spans)).toBeGreaterThan(980)
    expect(last.atMs - shop.starts[0]!.atMs).toBeLessThan(14_000)
  })

  test('use all of maxRunning, and never exceed it', async () => {
    const shop = await newShop()
    const counts: number[] = []
    let runningCount = 0
    const perform = async (): Promise<void> => {
      counts.push((runningCount += 1))
      await shop.group.clock.sleep(100)
      runningCount -= 1
    }
    for (const peer of [1, 2, 3]) await shop.work(peer, perform, {}, { maxRunning: 4 })
    await (await shop.queue(1)).addAll(backlog)
    await shop.started(60)

    expect(Math.max(...counts)).toBe(4)
  })
})
