/** Every recipe continues in another ensemble, after a dump and a load, and after a backup and a restore. */
import { join as joinPaths } from 'node:path'
import type { Peer } from 'conclave'
import { dump, load, restore } from 'conclave/backup'
import { join, type App, type PlanRun } from 'conclave/recipes'
import { expect, onTestFinished, test, vi } from 'vitest'
import { openPeer, temporaryFolder } from '../workspace.ts'
import { backupOf, streamOf } from './trees.ts'

const alone = { id: 1, ensemble: 'standalone', thread: 'inline' } as const
const patience = { timeout: 60_000, interval: 10 }
const large = { initial: '', large: true, chunkBytes: 1_024 }
const largeText = Array.from({ length: 2_000 }, (_, at) => String(at ** 3)).join()
const yearly = '0 0 1 1 *'
const retry = { attempts: 2, backoffMs: 3_600_000 }
const limit = { limit: 2, perMs: 3_600_000 }
/** Seals a segment after eight batches. */
const retention = { maxBytes: 1_048_576 }
const order = (number: number): [number, string] => [number, 'x'.repeat(20_000)]

type Move = (from: Peer, dir: string) => Promise<Peer>

const byDump: Move = async (from, dir) => {
  const peer = await openPeer({ ...alone, dir })
  await load(await peer.session(), dump(await from.session(), '/shop'))
  return peer
}

const byBackup: Move = async (from, dir) => {
  await restore(streamOf(await backupOf(from)), { id: 1, ensemble: 'standalone', dir })
  return openPeer({ ...alone, dir })
}

/** Uses each recipe, and leaves its locks, its leadership and its partition owned. Returns the offset of the first message. */
async function useAll(app: App): Promise<string> {
  await app.acquire('a')
  await app.semaphore('a', 2, () => undefined)
  await app.once('a', () => 'first')
  await app.barrier('a', 1)
  await app.counter('a').add(5)
  await (await app.value('a', { initial: 0 })).update(() => 5)
  await (await app.value('large', large)).update(() => largeText)
  await app.map('a').set('kept', 1)
  await app.map('a').set('expiring', 2, { ttlMs: 3_600_000 })
  await app.limiter('a', limit).take('ip')
  const offsets: string[] = []
  for (let at = 0; at < 20; at += 1)
    offsets.push(await app.topic('a', retention).publish(order(at)))
  const owned: string[] = []
  const keep = (name: string, signal: AbortSignal): Promise<void> =>
    new Promise((resolve) => owned.push(name) && signal.addEventListener('abort', () => resolve()))
  app.lead('a', ({ signal }) => keep('leadership', signal))
  app.partitions('a', { count: 1 }, ({ commit, signal }) =>
    commit(7).then(() => keep('partition', signal)),
  )
  const job = app.schedule('a', yearly, () => undefined)
  await job.runNow()
  const plans = app.schedules('a', () => Promise.reject(new Error('declined')), { retry })
  await plans.set('due', new Date(), { data: 'x' })
  await vi.waitFor(async () => {
    const states = [(await job.lastRun())?.state, (await plans.get('due'))?.lastRun?.state]
    expect([owned.length, states]).toEqual([2, ['done', 'failed']])
  }, patience)
  await job.pause()
  return offsets[0] ?? ''
}

async function expectStores(app: App, since: string): Promise<void> {
  expect(await app.counter('a').add()).toBe(6)
  expect(await (await app.value('a', { initial: 0 })).update((old) => old + 1)).toBe(6)
  const text = await app.value('large', large)
  expect(text.current).toBe(largeText)
  expect(await text.update((old) => `${old}!`)).toBe(`${largeText}!`)
  const map = app.map('a', { maxKeys: 3 })
  expect([await map.get('kept'), await map.get('expiring'), await map.add('new', 3)]).toEqual([
    1,
    2,
    true,
  ])
  await expect(map.set('too many', 4)).rejects.toMatchObject({ code: 'LIMIT_EXCEEDED' })
  const limiter = app.limiter('a', limit)
  expect([await limiter.take('ip'), await limiter.take('ip')]).toMatchObject([
    { isAllowed: true },
    { isAllowed: false },
  ])
  const topic = app.topic<[number, string]>('a', retention)
  const events = await topic.subscribe({ since })
  await topic.publish(order(20))
  const numbers: unknown[] = []
  for await (const event of events) {
    if (numbers.push(event.type === 'message' ? event.message[0] : event.reason) === 20) break
  }
  expect(numbers).toEqual(Array.from({ length: 20 }, (_, at) => at + 1))
}

async function expectOwners(app: App): Promise<void> {
  expect(await app.tryLock('a', () => 1)).toEqual({ result: 1 })
  expect(await app.semaphore('a', 2, () => 1)).toBe(1)
  expect(await app.once('a', () => 'second')).toBe('first')
  await Promise.all([app.barrier('a', 2), app.barrier('a', 2)])
  expect(await app.members()).toHaveLength(1)
  const seen: Record<string, unknown> = {}
  app.lead('a', () => (seen['leads'] = true))
  app.partitions(
    'a',
    { count: 1 },
    async ({ checkpoint }) => void (seen['checkpoint'] = checkpoint),
  )
  const job = app.schedule('a', yearly, () => (seen['job'] = true))
  expect([await job.nextRun(), await job.history()]).toMatchObject([undefined, [{ state: 'done' }]])
  await job.runNow()
  const plans = app.schedules(
    'a',
    ({ attempt, data }: PlanRun) => (seen['plan'] = [attempt, data]),
    { retry },
  )
  expect(await plans.get('due')).toMatchObject({ isRetrying: true })
  await plans.runNow('due')
  await vi.waitFor(
    () => expect(seen).toEqual({ leads: true, checkpoint: 7, job: true, plan: [2, 'x'] }),
    patience,
  )
}

test.each([
  ['a dump', byDump],
  ['a backup', byBackup],
])('every recipe continues after %s', async (_, move) => {
  const folder = await temporaryFolder()
  const appOn = async (peer: Peer): Promise<App> => {
    const app = await join(peer, '/shop', { onError: () => undefined })
    onTestFinished(() => app.close({ timeoutMs: 100 }).catch(() => undefined))
    return app
  }
  const old = await openPeer({ ...alone, dir: joinPaths(folder, 'old') })
  const since = await useAll(await appOn(old))
  const app = await appOn(await move(old, joinPaths(folder, 'new')))

  await expectStores(app, since)
  await expectOwners(app)
})
