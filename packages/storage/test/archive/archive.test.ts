/** B12: appends to a chain, and the tail that a claimant finds. */
import { randomBytes } from 'node:crypto'
import { Readable } from 'node:stream'
import {
  advanceZxid,
  makeZxid,
  noSession,
  type Chain,
  type Head,
  type Page,
  type PageEnd,
} from '@conclave/core/internal'
import { describe, expect, test } from 'vitest'
import { headKey } from '../../src/archive/head-file.ts'
import {
  Archive,
  MemoryObjectStore,
  pageCodec,
  requestKinds,
  type ObjectStore,
} from '../../src/index.ts'

const start = { last: makeZxid(1, 1), crc: 1 }

function pagesAfter(end: PageEnd, count: number, bytes = 10): Page[] {
  const pages: Page[] = []
  const header = { timeMs: 1, session: noSession, requestId: 0 }
  const txns = [
    { type: 'set', ...header, path: '/a', data: new Uint8Array(bytes), version: 1 },
  ] as const
  while (pages.length < count) {
    const { last, crc } = pages.at(-1) ?? end
    const draft = { first: advanceZxid(last), previous: { last, crc }, reconfigures: false, txns }
    pages.push(pageCodec.encode(draft))
  }
  return pages
}

/** Like a database, it checks the head's version in the request that stores the run. */
class FencedStore extends MemoryObjectStore implements ObjectStore {
  async putFenced(key: string, bytes: Uint8Array, version: string): Promise<boolean> {
    if (this.objects.get(headKey)?.version !== version) return false
    await this.put(key, bytes)
    return true
  }
}

async function owned(place = new MemoryObjectStore()) {
  const archive = new Archive(place, () => 1)
  const snapshot = Readable.from([Buffer.from('snapshot')])
  const chain = await archive.uploadSnapshot(snapshot, { end: start, generation: 1, upToMs: 1_000 })
  const head: Head = {
    ...{ service: 1, name: null, generation: 1, counter: 1, lineage: [6, 7], epoch: 1 },
    ...{ claimant: 0, sessionMs: 0, isClosed: false, chain, uploader: 6 },
  }
  const version = (await archive.writeHead(head, null))!
  const append = (to: Chain, count = 1, bytes?: number) =>
    archive.append(to, pagesAfter(to.end, count, bytes), to.upToMs + 1_000, version)
  const found = async () => (await archive.withTail(await archive.readHead())).head!
  const runKeys = () => [...place.objects.keys()].filter((key) => key.includes('/log-'))
  return { archive, place, chain, head, version, append, found, runKeys }
}

describe.each([
  ['a bucket', MemoryObjectStore],
  ['a database', FencedStore],
])('in %s', (_, Store) => {
  test('an append is one run, leaves the head alone, and is found in the tail', async () => {
    const { archive, chain, head, version, append, found, runKeys } = await owned(new Store())
    const { end, upToMs, runCount } = (await append((await append(chain, 3))!, 2))!

    expect([end.last, upToMs, runCount]).toEqual([makeZxid(1, 6), 3_000, 2])
    expect(runKeys()).toHaveLength(2)
    expect(await archive.readHead()).toEqual({ head, version })
    expect(await found()).toMatchObject({ chain: { end, upToMs, runCount }, uploader: 7 })
  })

  test('an append divides large pages into several runs', async () => {
    const { archive, chain, append, runKeys } = await owned(new Store())
    const extended = (await append(chain, 4, 1024 * 1024))!

    expect([extended.runCount, runKeys().length]).toEqual([4, 4])
    expect(await archive.isComplete(extended)).toBe(true)
  })

  test('an append is not confirmed after a claim, or without a head', async () => {
    const { archive, place, chain, head, version, append } = await owned(new Store())
    await archive.writeHead({ ...head, claimant: 8 }, version)
    expect(await append(chain)).toBeNull()

    await place.delete(headKey)
    expect(await append(chain)).toBeNull()
  })
})

test('a large append needs neither the thread pool nor a bulk request', async () => {
  const { place, chain, version } = await owned()
  const hang = () => new Promise<Uint8Array>(() => undefined)
  const archive = new Archive(place, () => 1, { pack: hang, unpack: hang })
  await archive.append(chain, pagesAfter(start, 6, 600_000), 2_000, version)
  const runs = await place
    .list(`chains/${chain.id}/`)
    .then((all) => all.filter(({ key }) => key.includes('/log-')))

  expect(runs.map(({ key }) => requestKinds.put(key, new Uint8Array(1e6)))).toEqual([
    'run',
    'run',
    'run',
  ])
})

test('a bucket does not confirm an append that a claim has overtaken', async () => {
  const { archive, place, chain, head, version, append } = await owned()
  const put = place.put.bind(place)
  place.put = async (key, bytes) => {
    await archive.writeHead({ ...head, claimant: 8 }, version)
    return put(key, bytes)
  }

  expect(await append(chain)).toBeNull()
})

test('the tail begins at the end that the head names', async () => {
  const { archive, chain, head, version, append, found } = await owned()
  const named = (await append(chain))!
  const { end } = (await append(named))!
  await archive.writeHead({ ...head, chain: named }, version)

  expect((await found()).chain).toMatchObject({ end, runCount: 2 })
})

test.each([
  ['closed', { isClosed: true }],
  ['rewound', { generation: 2 }],
])('a %s head has no tail', async (_, change) => {
  const { archive, chain, head, version, append, found } = await owned()
  await append(chain)
  await archive.writeHead({ ...head, ...change }, version)

  expect(await found()).toEqual({ ...head, ...change })
})

test('a lost or corrupt run does not shorten the tail, so that a restore reports it', async () => {
  const { archive, place, chain, append, found, runKeys } = await owned()
  const { end } = (await append((await append(chain))!))!
  const [first = '', last = ''] = runKeys()

  await place.delete(first)
  expect((await found()).chain?.end).toEqual(end)
  expect(await archive.isComplete((await found()).chain!)).toBe(false)
  await place.put(last, Buffer.from('garbage'))
  expect((await found()).chain?.end).toEqual({ last: end.last, crc: 0 })
})

test('a listing that lacks a finished write is refused', async () => {
  const { archive, place } = await owned()
  await archive.probe()
  await archive.checkProbeIsListed()
  place.list = () => Promise.resolve([])

  await expect(archive.checkProbeIsListed()).rejects.toThrow('strongly consistent listings')
})

describe('the buffer of a large object', () => {
  /** Records what it is given, as a request in flight would hold it. */
  class WatchedStore extends FencedStore {
    copiesBytes = true
    isDown = false
    readonly given: Uint8Array[] = []

    override async put(key: string, bytes: Uint8Array): Promise<void> {
      if (bytes.length > 100_000) this.given.push(bytes)
      if (this.isDown) throw new Error('no answer')
      await super.put(key, new Uint8Array(bytes))
    }
  }

  /** Uploads a snapshot and appends a run. Returns whether each was freed. */
  async function freedWith(settings: Partial<WatchedStore>): Promise<boolean[]> {
    const place = new WatchedStore()
    const { archive, chain, version } = await owned(place)
    Object.assign(place, settings)
    const page = { ...pagesAfter(start, 1)[0]!, bytes: randomBytes(200_000) }
    await Promise.allSettled([
      archive.uploadSnapshot(Readable.from([page.bytes]), chain),
      archive.append(chain, [page], 2_000, version),
    ])
    expect(page.bytes).toHaveLength(200_000)
    return place.given.map(({ length }) => length === 0)
  }

  test('is freed once the place has copied it', async () => {
    expect(await freedWith({})).toEqual([true, true])
  })

  test('stays if the place may keep it', async () => {
    expect(await freedWith({ copiesBytes: false })).toEqual([false, false])
  })

  test('stays after a failure, because the request may still be sent', async () => {
    expect(await freedWith({ isDown: true })).toEqual([false, false])
  })
})
