/** A real peer whose measurements say that its container or its disk is nearly full. */
import { mkdtemp, readdir, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join as joinPath } from 'node:path'
import { footprintOf } from '@conclave/core/internal'
import { processMemory } from '@conclave/runtime'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { adminHandler } from '../../src/http/routing.ts'
import { connect, open, share, type OpenOptions } from '../../src/index.ts'
import { resolveOptions } from '../../src/options/options.ts'
import { DiskWatch, retentionFor, segmentBytesFor } from '../../src/peer/resources/disk-watch.ts'
import { MemoryWatch } from '../../src/peer/resources/memory-watch.ts'
import { openHere } from '../../src/peer/opening/open-here.ts'
import { OtherPeers } from '../../src/peer/monitoring/other-peers.ts'
import { join, type SharedMap } from '../../src/recipes.ts'
import { ManualClock } from '../manual-clock.ts'
import { temporaryFolder } from '../workspace.ts'

const mib = 2 ** 20
const value = 'x'.repeat(50_000)
const refusal = { code: 'LIMIT_EXCEEDED', limit: 'memory', outcome: 'not-applied' }

/** Opens a peer in a container of 64 MiB that is always full, so that its tree may have the guaranteed 4 MiB. */
async function openFull(more: Partial<OpenOptions> = {}) {
  const dir = await mkdtemp(joinPath(tmpdir(), 'conclave-full-'))
  const zookeeper = { host: '127.0.0.1', port: 0 }
  const options = resolveOptions({
    dir,
    ensemble: 'standalone',
    thread: 'inline',
    zookeeper,
    ...more,
  })
  const started = await openHere(options, adminHandler)
  onTestFinished(async () => {
    await started.peer.close()
    await rm(dir, { recursive: true, force: true })
  })
  const warnings: string[] = []
  const warn = (code: string): void => void warnings.push(code)
  const memory = { limitBytes: 64 * mib, usedBytes: 60 * mib }
  const watch = new MemoryWatch({
    container: () => memory,
    shared: () => [],
    limitsTree: more.limits === undefined,
    warn,
  })
  // A second passes for the watch with each step, so that it always measures.
  let nowMs = 0
  started.driver.afterStep = () => watch.poll(started, (nowMs += 1_000))
  await started.peer.ready()
  const address = `zk://127.0.0.1:${started.peer.status().zookeeper?.port}`
  const treeMib = (): number =>
    footprintOf(started.core.replica.tree.size, started.core.replica.tree.bytes) / mib
  return { ...started, options, address, warnings, warn, treeMib, memory }
}

async function fill(map: SharedMap): Promise<{ count: number; error: unknown }> {
  for (let count = 0; count < 200; count += 1) {
    const error = await map.set(`k${count}`, value).catch((cause: unknown) => cause)
    if (error !== undefined) return { count, error }
  }
  return { count: 200, error: undefined }
}

describe.each(['a local session', 'the wire'])('with full memory, over %s', (way) => {
  async function openApp() {
    const full = await openFull()
    const app = await (way === 'the wire' ? join(full.address, '/shop') : join(full.peer, '/shop'))
    onTestFinished(() => app.close())
    return { ...full, app }
  }

  test('a map is refused, locks and jobs continue, and deletes make room', async () => {
    const { app, warnings, treeMib } = await openApp()
    const map = app.map('orders')

    const { count, error } = await fill(map)

    expect(error).toMatchObject(refusal)
    expect(treeMib()).toBeCloseTo(4, 0)
    expect([...new Set(warnings)]).toEqual(['CONCLAVE_MEMORY_LOW', 'CONCLAVE_MEMORY_FULL'])
    expect(await app.lock('a/b', () => 1)).toBe(1)
    expect(await app.once('job', () => value.slice(0, 5_000))).toHaveLength(5_000)
    expect(await app.counter('n').add()).toBe(1)
    // These share a batch, which is refused as a whole.
    const calls = [
      map.set('new', value + value),
      map.delete('k0'),
      map.set('k1', value.toUpperCase()),
    ]
    const outcomes = await Promise.allSettled(calls)
    expect(outcomes.map(({ status }) => status)).toEqual(['rejected', 'fulfilled', 'fulfilled'])
    for (let key = 1; key < count / 2; key += 1) await map.delete(`k${key}`)
    await map.set('new', value)
  })

  test('a new process can delete from a map after small znodes have used up the reserve', async () => {
    const { app, peer } = await openApp()
    await using earlier = await join(peer, '/shop')
    await fill(earlier.map('orders'))
    await using session = await peer.session()
    const creates = Array.from({ length: 1_500 }, (_, at) =>
      session.create(`/${at}`, new Uint8Array(3_500)),
    )
    expect((await Promise.allSettled(creates)).at(-1)).toMatchObject({ reason: refusal })

    await expect(app.map('other').set('k0', 1)).rejects.toMatchObject(refusal)
    expect(await app.map('orders').delete('k0')).toBe(true)
  })

  /** Fills the tree, and then leaves 1/3 MiB for small values. */
  async function openWithReserve() {
    const full = await openApp()
    full.memory.usedBytes = 58 * mib
    expect((await fill(full.app.map('orders'))).error).toMatchObject(refusal)
    return full
  }

  test('small values use the reserve, even in bursts and beside a large one, until a flood has used it up', async () => {
    const { app, treeMib } = await openWithReserve()
    const [map, text] = [app.map('sessions'), value.slice(0, 1_000)]
    const visit = (_: unknown, at: number): Promise<unknown>[] => [
      map.set(`user-${at}`, text),
      app.topic('chat').publish(text),
      app.limiter('requests', { limit: 1, perMs: 60_000 }).take(`user-${at}`),
    ]

    await Promise.all([
      expect(map.set('large', value)).rejects.toMatchObject(refusal),
      ...Array.from({ length: 40 }, visit).flat(),
    ])
    const flood = await Promise.allSettled(
      Array.from({ length: 3_000 }, (_, at) => map.set(`${at}`, text)),
    )

    expect(flood.at(-1)).toMatchObject({ reason: refusal })
    expect(treeMib()).toBeLessThan(5)
    await expect(app.topic('chat').publish(text)).rejects.toMatchObject(refusal)
    expect(await app.once('job', () => 1)).toBe(1)
  })

  test('a signal passes, even if it shares its transaction with an add that is refused', async () => {
    const { app, memory } = await openApp()
    const queue = app.queue('q')
    memory.usedBytes = 58 * mib
    await queue.add(0, { id: 'waiting' })
    await fill(app.map('orders'))
    await queue.add(value.repeat(3)).catch(() => undefined)

    const outcomes = await Promise.allSettled([
      queue.signal('waiting', 'first', 1),
      queue.add(value),
      queue.signal('waiting', 'second', 2),
    ])

    expect(outcomes).toMatchObject([{ value: true }, { reason: refusal }, { value: true }])
  })

  test('a small map with evict loses no key for other data, even when the reserve is gone', async () => {
    const { app, memory } = await openWithReserve()
    const map = app.map('sessions', { evict: true })
    const keys = Array.from({ length: 30 }, (_, at) => `user-${at}`)

    for (const key of keys) await map.set(key, key)
    memory.usedBytes = 63 * mib
    await app.counter('steps').add()

    await expect(map.set('late', 1)).rejects.toMatchObject(refusal)
    expect(await Promise.all(keys.map((key) => map.get(key)))).toEqual(keys)
  })

  test('many small maps with evict count together, and take every write', async () => {
    const { app, treeMib } = await openApp()

    for (let at = 0; at < 260; at += 1)
      await app.map(`tenant-${at % 20}`, { evict: true }).set(`k${at}`, value.slice(0, 20_000))

    expect(treeMib()).toBeCloseTo(4, 0)
  })

  test('a map with evict takes every write, and shrinks for data that cannot be evicted', async () => {
    const { app, treeMib } = await openApp()
    const cache = app.map('cache', { evict: true })

    expect(await fill(cache)).toEqual({ count: 200, error: undefined })
    await Promise.all(Array.from({ length: 2_000 }, (_, at) => cache.set(`small-${at}`, at)))

    expect(treeMib()).toBeCloseTo(4, 0)
    expect([await cache.has('k0'), await cache.has('small-1999')]).toEqual([false, true])
  })
})

test('jobs outlast small values, even if the followers report far less capacity than the tree needs', async () => {
  const { peer, backend, memory, treeMib } = await openFull()
  memory.usedBytes = 20 * mib
  await using app = await join(peer, '/shop')
  await using session = await peer.session()
  for (let at = 0; at < 16; at += 1) await session.create(`/${at}`, new Uint8Array(1e6))
  await app.once('earlier', () => 1)
  vi.spyOn(backend, 'treeCapacity').mockReturnValue(4 * mib)
  const use = async (usedMib: number): Promise<void> => {
    memory.usedBytes = usedMib * mib
    await session.set('/0', new Uint8Array(1e6))
  }
  const flood = async (write: (key: string) => Promise<unknown>): Promise<number> => {
    const beforeMib = treeMib()
    await expect(async () => {
      for (let at = 0; at < 200; at += 1) await write(`k${at}`)
    }).rejects.toMatchObject(refusal)
    return treeMib() - beforeMib
  }
  const text = value.slice(0, 15_000)

  await use(56)
  expect(await flood((key) => app.map('sessions').set(key, text))).toBeCloseTo(1, 1)
  await use(61)
  await expect(app.once('too tight', () => 1)).rejects.toMatchObject(refusal)
  await use(59)
  expect(await flood((key) => app.once(key, () => text))).toBeCloseTo(0.56, 1)
})

test('single writes over the wire are refused with the same error', async () => {
  const { address } = await openFull()
  await using session = await connect(address)
  const creates = Array.from({ length: 8 }, (_, at) => `/${at}`)

  let error: unknown
  for (const path of creates)
    await session.create(path, new Uint8Array(1e6)).catch((cause: unknown) => (error = cause))

  expect(error).toMatchObject(refusal)
  expect(String(error)).toContain('delete some, or start every peer')
})

test('an explicit maxTreeBytes wins, and the warning stays', async () => {
  const { peer, warnings } = await openFull({ limits: { maxTreeBytes: 2 ** 32 } })
  await using app = await join(peer, '/shop')

  expect(await fill(app.map('orders'))).toEqual({ count: 200, error: undefined })
  expect([...new Set(warnings)]).toEqual(['CONCLAVE_MEMORY_LOW'])
})

test('a shared limit causes a warning that names the option, and no refusal', async () => {
  const full = await openFull()
  const messages: string[] = []
  const watch = new MemoryWatch({
    container: undefined,
    shared: () => [{ scope: 'machine', ...full.memory }],
    limitsTree: true,
    warn: (code, text) => messages.push(`${code} ${text}`),
  })
  let nowMs = 0
  full.driver.afterStep = () => watch.poll(full, (nowMs += 100))
  await using app = await join(full.peer, '/shop')

  expect(await fill(app.map('orders'))).toEqual({ count: 200, error: undefined })
  expect(messages).toEqual([
    expect.stringMatching(
      /^CONCLAVE_MEMORY_LOW .* the machine uses 60 MiB of its 64 MiB.* maxMemoryBytes/,
    ),
  ])
})

test.each([
  ['open', open, 'worker'],
  ['open', open, 'inline'],
  ['share', share, 'worker'],
] as const)('maxMemoryBytes of %s turns the refusals on (%#)', async (_, start, thread) => {
  const options = { dir: await temporaryFolder(), ensemble: 'standalone', thread }
  await expect(start({ ...options, maxMemoryBytes: 256 })).rejects.toMatchObject({
    code: 'BAD_OPTION',
  })
  await using peer = await start({ ...options, maxMemoryBytes: 64 * mib })
  await using session = await peer.session()
  const grow = async (): Promise<void> => {
    for (let at = 0; at < 64; at += 1) await session.create(`/${at}`, new Uint8Array(1e6))
  }

  await expect(grow()).rejects.toMatchObject(refusal)
  expect(processMemory()?.().limitBytes).toBe(64 * mib)
})

test('a peer that loads more data than fits says so before it is done', () => {
  const messages: string[] = []
  const container = () => ({ limitBytes: 256 * mib, usedBytes: 200 * mib })
  const watch = new MemoryWatch({
    container,
    shared: () => [],
    limitsTree: true,
    warn: (_, text) => messages.push(text),
  })

  for (const nowMs of [0, 100]) watch.onLoading(140 * mib, nowMs)

  expect(messages).toEqual([
    expect.stringContaining(
      'still loading its data, and the container uses 200 MiB of its 256 MiB',
    ),
  ])
})

test('the capacity is that of a majority of the voters', () => {
  const others = new OtherPeers(new ManualClock())
  const report = (
    peer: number,
    capacityBytes: number,
    role: 'follower' | 'looking' = 'follower',
  ): number => {
    others.onLink(peer, 'direct')
    others.onReport(peer, { type: 'report', role, behind: 0, loopDelayMs: 0, capacityBytes })
    return others.capacityOfMajority([1, 2, 3], 1, 900)
  }

  expect([report(2, 100), report(3, 200), report(3, 5, 'looking')]).toEqual([900, 200, 900])
})

test('an undersized voter does not limit the data, but the leader does', () => {
  const others = new OtherPeers(new ManualClock())
  const report = { type: 'report', role: 'follower', behind: 0, loopDelayMs: 0 } as const
  others.onLink(2, 'direct')
  others.onReport(2, { ...report, capacityBytes: 500 })
  const capacityOf = (ownBytes: number, undersized?: number): number =>
    others.treeCapacity([1, 2], 1, ownBytes, undersized)

  expect([capacityOf(900), capacityOf(900, 2)]).toEqual([500, 900])
  expect([capacityOf(100), capacityOf(100, 2)]).toEqual([100, 100])
})

describe('on a small disk', () => {
  test('the default retention and segments follow the free space, and given limits win', () => {
    const given = resolveOptions({
      dir: 'a',
      ensemble: 'standalone',
      limits: { maxRetainedBytes: 64 * mib },
    })

    expect(retentionFor(40 * mib, given)).toEqual({
      maxRetainedBytes: 64 * mib,
      checkpointLogBytes: 10 * mib,
      maxPinnedBytes: 40 * mib,
    })
    expect(given.limits).toMatchObject(retentionFor(512 * mib, given))
    expect([5, 64, 256, Infinity].map((free) => segmentBytesFor(free * mib) / mib)).toEqual([
      1, 4, 16, 16,
    ])
  })

  test('the peer warns, and purges its log early', async () => {
    const full = await openFull()
    new DiskWatch(full.options, full.warn).onMeasured(full, 8 * mib, 0)
    await using session = await full.peer.session()
    await session.create('/a')

    for (let count = 0; count < 80; count += 1) await session.set('/a', new Uint8Array(500_000))

    expect(full.warnings).toEqual(['CONCLAVE_DISK_LOW'])
    // Of the 38 MiB, at most the newest two segments are left.
    await expect
      .poll(async () => (await readdir(joinPath(full.options.dir, 'log'))).length)
      .toBeLessThan(3)
  })
})

describe('a checkpoint of 6 MiB', () => {
  const withFree = (freeMib: number) => ({
    limitBytes: 4_096 * mib,
    usedBytes: (4_096 - freeMib) * mib,
  })

  test.each([
    ['is deferred while as much is deleted', { container: 600, machine: 600, deletes: true }, true],
    ['is not without a known limit', { container: undefined, machine: 600, deletes: true }, false],
    ['is not without deletes', { container: 600, machine: 600, deletes: false }, false],
    ['is not in a tight container', { container: 400, machine: 600, deletes: true }, false],
    ['is not on a tight machine', { container: 600, machine: 400, deletes: true }, false],
  ])('%s', async (_, { container, machine, deletes }, isDeferred) => {
    const started = await openFull({ limits: { checkpointMs: 600_000 } })
    const { core, driver, peer, warn } = started
    const shared = () => [{ scope: 'machine' as const, ...withFree(machine) }]
    const watch = new MemoryWatch({
      container: container === undefined ? undefined : () => withFree(container),
      shared,
      limitsTree: false,
      warn,
    })
    let nowMs = 0
    driver.afterStep = () => watch.poll(started, (nowMs += 1_000))
    const [session, data] = [await peer.session(), new Uint8Array(mib / 2)]
    for (let index = 0; index < 12; index += 1) await session.create(`/old-${index}`, data)
    driver.request({ type: 'checkpoint-requested' })
    await expect.poll(() => core.snapshotUpTo).toBe(core.replica.lastApplied)

    for (let index = 0; index < 12; index += 1) {
      if (deletes) await session.delete(`/old-${index}`)
      await session.create(`/new-${index}`, data)
    }

    expect(core.replica.dirtyBytes >= 6 * mib).toBe(isDeferred)
  })
})
