/** The option `backup` with real peers and a folder, and the functions that manage it. */
import { cp, readdir, readFile, rm, truncate, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { Worker } from 'node:worker_threads'
import type { Peer, Session } from 'conclave'
import {
  checkBackup,
  exportBackup,
  inspectBackup,
  listBackups,
  recover,
  resetBackup,
  restore,
  rewindBackup,
} from 'conclave/backup'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { openPeer, temporaryFolder } from '../workspace.ts'

class Shop {
  readonly folder: string
  readonly backup: string
  /** A thread takes long to start from the sources. */
  thread: 'inline' | 'worker' = 'inline'

  constructor(folder: string) {
    this.folder = folder
    this.backup = pathToFileURL(folder).href
  }

  async open(dir?: string): Promise<Peer> {
    return openPeer({
      dir: dir ?? (await temporaryFolder()),
      id: 1,
      ensemble: 'standalone',
      backup: this.backup,
      thread: this.thread,
      onWait: () => undefined,
    })
  }

  /** Runs a peer, by default on an empty directory, and closes it. */
  async run<T>(work: (session: Session, peer: Peer) => Promise<T>, dir?: string): Promise<T> {
    await using peer = await this.open(dir)
    return await work(await peer.session(), peer)
  }

  create(path: string, dir?: string): Promise<number> {
    return this.run(async (session) => (await session.create(path)).stat.czxid, dir)
  }

  /** Returns the names in the root of a new peer, and what it says of its restore. */
  restored(dir?: string): Promise<[string[], string | undefined]> {
    return this.run(
      async (session, peer) => [
        (await session.children('/')).filter((one) => one !== 'zookeeper').sort(),
        peer.status().lastRestart?.message,
      ],
      dir,
    )
  }

  async files(part: string): Promise<string[]> {
    const all = await readdir(this.folder, { recursive: true })
    return all
      .filter((one) => one.includes(part))
      .sort()
      .map((one) => join(this.folder, one))
  }
}

const newShop = async (): Promise<Shop> => new Shop(await temporaryFolder())
const cutShort = async (file: string): Promise<void> =>
  truncate(file, (await readFile(file)).length - 9)

/** Returns the messages of the warnings with this code, from now until the test ends. */
function warningsWith(code: string): string[] {
  const messages: string[] = []
  const listener = (warning: Error & { code?: string }): void => {
    if (warning.code === code) messages.push(warning.message)
  }
  process.on('warning', listener)
  onTestFinished(() => void process.off('warning', listener))
  return messages
}

test('a start on an unused prefix says once that it begins empty', async () => {
  const [shop, dir] = [await newShop(), await temporaryFolder()]
  const warnings = warningsWith('CONCLAVE_BOOTSTRAP')
  await shop.create('/a', dir)
  await shop.create('/b', dir)
  await shop.create('/c')

  expect(warnings).toEqual([expect.stringContaining(`begins empty, because ${shop.backup}`)])
})

test('a restore needs no second thread, and leaves none behind', async () => {
  const shop = await newShop()
  await shop.create('/a')
  const threads: Worker[] = []
  const onThread = (thread: Worker): void => void threads.push(thread)
  process.on('worker', onThread)
  onTestFinished(() => void process.off('worker', onThread))
  shop.thread = 'worker'

  expect(await shop.restored()).toEqual([['a'], undefined])
  expect(threads.map(({ threadId }) => threadId)).toEqual([-1])
})

test('a standalone peer keeps its data without its directory, and its tokens rise', async () => {
  const shop = await newShop()
  shop.thread = 'worker'
  const tokens = [await shop.create('/a'), await shop.create('/b'), await shop.create('/c')]

  expect(await shop.restored()).toEqual([['a', 'b', 'c'], undefined])
  expect(tokens).toEqual(tokens.toSorted((a, b) => a - b))
  expect(await listBackups(shop.backup)).toMatchObject({
    state: 'closed',
    spans: [{ isCurrent: true }],
  })
})

test('values that need several parts of a snapshot come back whole', async () => {
  const [shop, dir] = [await newShop(), await temporaryFolder()]
  const valueOf = (index: number): Buffer => Buffer.alloc(900_000, index)
  const indexes = [1, 2, 3, 4, 5, 6]
  const without = await openPeer({ dir, id: 1, ensemble: 'standalone' })
  for (const index of indexes) await (await without.session()).create(`/${index}`, valueOf(index))
  await without.close()
  await shop.create('/last', dir)
  const isWhole = await shop.run((session) =>
    Promise.all(
      indexes.map(async (one) => valueOf(one).equals((await session.get(`/${one}`)).data)),
    ),
  )

  expect(isWhole).toEqual(indexes.map(() => true))
  expect((await shop.files('snapshot-')).length).toBeGreaterThan(1)
})

test('an older directory gives way to the backup, and recover refuses it without force', async () => {
  const [shop, dir] = [await newShop(), await temporaryFolder()]
  await shop.create('/a', dir)
  await shop.create('/b')

  await expect(recover({ dir, backup: shop.backup })).rejects.toThrow('is newer')
  expect(await shop.restored(dir)).toEqual([['a', 'b'], expect.stringContaining('newer data')])
})

test('an older copy of a directory gives way to the backup', async () => {
  const [shop, dir, copy] = [await newShop(), await temporaryFolder(), await temporaryFolder()]
  await shop.create('/a', dir)
  await cp(dir, copy, { recursive: true })
  const before = await shop.create('/b', dir)

  expect(await shop.create('/c', copy)).toBeGreaterThan(before)
  expect((await shop.restored())[0]).toEqual(['a', 'b', 'c'])
})

describe('a standalone peer with a corrupt log', () => {
  async function corrupted(shop: Shop): Promise<string> {
    const dir = await temporaryFolder()
    await shop.create('/a', dir)
    for (const name of await readdir(join(dir, 'log')))
      await writeFile(join(dir, 'log', name), Buffer.alloc(4_096, 0xff))
    return dir
  }

  test('restores its backup, says so, and keeps the files', async () => {
    const shop = await newShop()
    const dir = await corrupted(shop)

    expect(await shop.restored(dir)).toEqual([
      ['a'],
      expect.stringMatching(/corrupt store.* last write that it has is from 2/),
    ])
    const kept = (await readdir(dir)).find((name) => name.startsWith('damaged-'))!
    expect(await readdir(join(dir, kept))).toEqual(['log', 'reason.txt', 'snapshot'])
  })

  test.each(['nothing', 'another service'])('waits if its prefix has %s', async (content) => {
    const other = await newShop()
    if (content !== 'nothing') await other.create('/other')
    const peer = await other.open(await corrupted(await newShop()))

    await vi.waitFor(
      () => expect(peer.status().waitsFor).toContain('cannot replace the corrupt store'),
      60_000,
    )
  })
})

describe('damage', () => {
  test.each(['the same ensemble', 'a successor'])(
    'a chain of %s does not replace a directory that has more, which continues with another prefix',
    async (writer) => {
      const [shop, dir, copy] = [await newShop(), await temporaryFolder(), await temporaryFolder()]
      await shop.create('/a', dir)
      const count = (await shop.files('log-')).length
      await shop.create('/b', dir)
      await cp(dir, copy, { recursive: true })
      await shop.create('/c', writer === 'a successor' ? undefined : dir)
      await cutShort((await shop.files('log-'))[count]!)

      const peer = await shop.open(copy)
      await vi.waitFor(() => expect(peer.status().reason).toContain('another prefix'), 60_000)
      await peer.close()

      expect((await (await newShop()).restored(copy))[0]).toEqual(['a', 'b'])
    },
  )

  test('a rewind refuses a time beyond a gap, and names one that works', async () => {
    const shop = await newShop()
    await shop.create('/a')
    const count = (await shop.files('log-')).length
    await shop.create('/b')
    await shop.create('/c')
    await rm((await shop.files('log-'))[count]!)
    const refusal = await rewindBackup(shop.backup, new Date()).then(() => '', String)
    await rewindBackup(shop.backup, new Date(refusal.split('choose a time up to ')[1]!))

    expect((await shop.restored())[0]).toEqual(['a'])
  })

  test.each([
    ['cut short', cutShort],
    ['empty', (file: string) => truncate(file)],
    ['missing', rm],
  ])('a run that is %s costs only the writes from there on', async (_, damage) => {
    const shop = await newShop()
    await shop.create('/a')
    const count = (await shop.files('log-')).length
    await shop.create('/b')
    await damage((await shop.files('log-'))[count]!)

    expect(await shop.restored()).toEqual([
      ['a'],
      expect.stringMatching(/Writes after .* are lost, because/),
    ])
    await shop.create('/c')
    expect(await shop.restored()).toEqual([['a', 'c'], undefined])
  })

  test.each([
    ['snapshot-', 'no earlier chain can replace it'],
    ['head/', 'its head is corrupt'],
  ])('a peer waits, and says why, if a file %s is cut short', async (part, reason) => {
    const shop = await newShop()
    await shop.create('/a')
    for (const file of await shop.files(part)) await cutShort(file)
    const peer = await shop.open()

    await expect.poll(() => peer.status().waitsFor).toContain(reason)
  })

  test('a rewind replaces a head that is corrupt', async () => {
    const shop = await newShop()
    await shop.create('/a')
    for (const file of await shop.files('head/')) await writeFile(file, '')
    expect((await listBackups(shop.backup)).state).toBe('broken')
    await rewindBackup(shop.backup, new Date())

    expect((await listBackups(shop.backup)).state).toBe('open')
    expect((await inspectBackup(exportBackup(shop.backup))).znodeCount).toBe(6)
  })
})

describe('an operator', () => {
  async function nowApart(): Promise<Date> {
    const between = Date.now() + 2
    await expect.poll(() => Date.now()).toBeGreaterThan(between + 2)
    return new Date(between)
  }

  test('goes back to a time, and undoes that', async () => {
    const shop = await newShop()
    await shop.create('/a')
    const beforeMistake = await nowApart()
    await shop.create('/b')
    const beforeRewind = await nowApart()
    await rewindBackup(shop.backup, beforeMistake.toTemporalInstant())
    expect(await shop.restored()).toEqual([
      ['a'],
      expect.stringContaining('An operator has discarded'),
    ])
    await rewindBackup(shop.backup, beforeRewind)

    expect((await shop.restored())[0]).toEqual(['a', 'b'])
    await expect(rewindBackup(shop.backup, new Date(0))).rejects.toThrow('its oldest data is from')
  })

  async function exported(shop: Shop): Promise<string> {
    const dir = await temporaryFolder()
    await restore(exportBackup(shop.backup), { dir, id: 1, ensemble: 'standalone' })
    return dir
  }

  test('is warned only of a file that lacks writes, and undoes that as the warning says', async () => {
    const shop = await newShop()
    const warnings = warningsWith('CONCLAVE_RESTARTED')
    await shop.create('/a')
    await shop.restored(await exported(shop))
    expect(warnings).toEqual([])
    const dir = await exported(shop)
    await shop.create('/b')
    expect((await shop.restored(dir))[0]).toEqual(['a'])
    const [, url, time] = /`conclave backups rewind (\S+) (\S+)`/.exec(warnings[0]!)!
    await rewindBackup(url!, new Date(time!))

    expect((await shop.restored())[0]).toEqual(['a', 'b'])
  })

  test('starts afresh, also on the old directory, with higher tokens', async () => {
    const [shop, dir] = [await newShop(), await temporaryFolder()]
    const before = await shop.create('/a', dir)
    await resetBackup(shop.backup)

    expect(await shop.restored(dir)).toEqual([[], expect.stringContaining('reset')])
    expect(await shop.create('/b')).toBeGreaterThan(before)
    expect((await shop.restored())[0]).toEqual(['b'])
  })

  test('learns what is wrong with a folder', async () => {
    const { backup } = await newShop()
    const failuresOf = async (url: string): Promise<unknown[]> => [
      ...new Set((await checkBackup(url)).map(({ failure }) => failure)),
    ]

    expect(await failuresOf(backup)).toEqual([undefined])
    expect(await failuresOf(`${backup}/unmounted`)).toEqual([
      expect.stringContaining('does not exist'),
    ])
  })
})
