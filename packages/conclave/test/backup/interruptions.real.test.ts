/** The commands that change the shared storage, ended after each of their requests. */
import { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { Archive, BackupReader, replicaOfBackup } from '@conclave/storage'
import type { Call } from 'conclave'
import {
  exportBackup,
  listBackups,
  moveBackup,
  resetBackup,
  restoreMap,
  restoreService,
  rewindBackup,
} from 'conclave/backup'
import { join } from 'conclave/recipes'
import { expect, onTestFinished, test, vi } from 'vitest'
import { openPeer, temporaryFolder } from '../workspace.ts'
import { MemoryFolders } from './memory-folders.ts'

const optionsFor = async (backup: string) =>
  ({
    dir: await temporaryFolder(),
    id: 1,
    ensemble: 'standalone',
    backup,
    thread: 'inline',
  }) as const

/** Starts the service on an empty directory, creates a znode, and stops it. */
async function visit(url: string, name: string): Promise<void> {
  await using peer = await openPeer(await optionsFor(url))
  await (await peer.session()).create(`/${name}`)
}

/** Returns the znodes that the storage has for a time, or else those that a replica would restore. */
async function dataOf(url: string, at?: Date): Promise<string> {
  const { tree } = await replicaOfBackup(await BackupReader.open(exportBackup(url, { at })))
  const names = tree.childrenOf('/').filter((name) => name !== 'zookeeper')
  return names.toSorted().join(' ')
}

/** Returns a time after all that has happened, and before all that follows. */
async function nowApart(): Promise<Date> {
  const between = Date.now() + 1
  await vi.waitUntil(() => Date.now() > between, { interval: 1, timeout: 60_000 })
  return new Date(between)
}

async function stateOf(url: string) {
  const { spans } = await listBackups(url)
  const [current, latest] = [await dataOf(url), await dataOf(url, await nowApart())]
  return { current, latest, spanCount: spans.length }
}

async function firstService(folders: MemoryFolders) {
  const url = await folders.add()
  await visit(url, 'a')
  const [file, early] = [await buffer(exportBackup(url)), await nowApart()]
  await visit(url, 'b')
  return { file, early, objects: folders.at(url).objects }
}

/** All tests copy it, because each visit takes about a second. */
let original: Awaited<ReturnType<typeof firstService>> | undefined

/** Returns a stopped service that has /a and /b, and a file and a time that have only /a. */
async function service() {
  const folders = new MemoryFolders()
  const url = await folders.add()
  const { file, early, objects } = (original ??= await firstService(folders))
  for (const [key, { bytes }] of objects) await folders.at(url).put(key, bytes)
  const commands = {
    restore: (call?: Call) => restoreService(url, Readable.from([file]), call),
    rewind: (call?: Call) => rewindBackup(url, early, call),
    reset: (call?: Call) => resetBackup(url, call),
  }
  const abandon = async (command = commands.restore): Promise<void> => {
    expect(await folders.interrupt(command, (_, key) => key.endsWith('-last.gz'))).toBe(true)
  }
  return { folders, url, file, early, abandon, ...commands }
}

test.each([
  ['restore', 'a'],
  ['rewind', 'a'],
  ['reset', ''],
] as const)('an interrupted %s is done or not, and a second run finishes', async (name, data) => {
  const { folders, url, early, [name]: command } = await service()
  const [before, reset] = [await stateOf(url), folders.save()]
  await command()
  const after = await stateOf(url)
  const seen = new Set<string>()
  reset()

  await folders.interruptEverywhere(command, async () => {
    const [state, between] = [await stateOf(url), await nowApart()]
    expect([before, after]).toContainEqual(state)
    seen.add(state.current)
    await command()
    const history = [await dataOf(url, early), await dataOf(url, between)]
    expect([await dataOf(url), ...history]).toEqual([data, 'a', state.latest])
  })
  expect([...seen]).toEqual(['a b', data])
})

test('an interrupted restore into an empty prefix is finished by a second run', async () => {
  const { folders, url } = await service()
  const [file, empty] = [await buffer(exportBackup(url)), await folders.add()]
  const restore = (call?: Call) => restoreService(empty, Readable.from([file]), call)

  await folders.interruptEverywhere(restore, async () => {
    await restore()
    expect(await stateOf(empty)).toMatchObject({ current: 'a b', latest: 'a b' })
  })
})

test('the undo of a restore skips the upload of an interrupted one', async () => {
  const { url, abandon, restore } = await service()
  await abandon()
  await nowApart()
  await rewindBackup(url, (await restore()).undoAt!)

  expect(await dataOf(url)).toBe('a b')
})

test('the undo of a second run also undoes a first one that has taken effect', async () => {
  const { folders, url, restore } = await service()

  await folders.interruptEverywhere(restore, async () => {
    expect(await dataOf(url, (await restore()).undoAt)).toBe('a b')
  })
})

test('the undo of a restore keeps the writes that were saved during its upload', async () => {
  const { folders, url, restore } = await service()
  await using peer = await openPeer(await optionsFor(url))
  const session = await peer.session()
  folders.afterRequest = async (_, key) => {
    if (!key.endsWith('-last.gz')) return
    folders.afterRequest = undefined
    await nowApart()
    await session.create('/c')
    await session.saved()
  }
  const { undoAt } = await restore()

  expect([await dataOf(url, undoAt), await dataOf(url, await nowApart())]).toEqual(['a b c', 'a'])
  expect((await listBackups(url)).spans.at(-1)?.from.getTime()).toBe(undoAt!.getTime() + 1)
})

test('the undo of a restore brings back the result of a rewind that no replica has seen', async () => {
  const { url, rewind } = await service()
  const file = await buffer(exportBackup(url))
  await rewind()
  // A later time still undoes the rewind.
  expect(await dataOf(url, await nowApart())).toBe('a b')
  const { undoAt } = await restoreService(url, Readable.from([file]))

  expect([await dataOf(url), await dataOf(url, undoAt)]).toEqual(['a b', 'a'])
})

test('the restore of an idle service can be undone without the head, because the name of its chain has its start', async () => {
  const { folders, url, restore } = await service()
  const { undoAt } = await restore()
  folders.at(url).objects.delete('head')

  expect(await dataOf(url, undoAt)).toBe('a b')
})

test('a snapshot that has never caught up with the log does not hide the later writes', async () => {
  const { folders, url, file, early } = await service()
  const archive = new Archive(folders.at(url), () => 1)
  const { end } = await replicaOfBackup(await BackupReader.open(Readable.from([file])))
  const start = { end, generation: 1, upToMs: early.getTime() }
  await archive.uploadSnapshot(Readable.from([file]), start)

  expect(await dataOf(url, await nowApart())).toBe('a b')
})

test('an abandoned upload neither enters the history later, nor replaces a damaged chain', async () => {
  const { folders, url, abandon, rewind } = await service()
  await abandon()
  const between = await nowApart()
  await rewind()
  await visit(url, 'c')
  expect([await dataOf(url, between), await dataOf(url)]).toEqual(['a b', 'a c'])

  const { objects } = folders.at(url)
  objects.delete([...objects.keys()].findLast((key) => key.includes('snapshot'))!)
  await expect(dataOf(url)).rejects.toThrow('no earlier chain can replace it')
})

test('retention does not keep an abandoned upload in place of the history', async () => {
  const { folders, url, abandon, reset } = await service()
  await abandon()
  const between = await nowApart()
  await reset()
  await new Archive(folders.at(url), () => 1).prune(between.getTime())

  expect(await dataOf(url, between)).toBe('a b')
})

test('the history stays whole under a head that is outdated or lost', async () => {
  const { folders, url, restore } = await service()
  const { objects } = folders.at(url)
  const outdated = objects.get('head')!
  await restore()
  const restored = await nowApart()
  await visit(url, 'c')

  objects.set('head', outdated)
  expect(await dataOf(url, await nowApart())).toBe('a c')
  objects.delete('head')
  expect(await dataOf(url, restored)).toBe('a')
})

test('an interrupted move leaves the data alone, and a second run finishes', async () => {
  const { folders, url } = await service()
  const [before, to] = [await stateOf(url), await folders.add()]
  const move = (call: Call) => moveBackup(url, to, call)

  await folders.interruptEverywhere(move, async () => {
    expect(await stateOf(url)).toEqual(before)
    const copied = await dataOf(to).catch(String)
    expect(copied).toMatch(/^a b$|it has no data/)
    await moveBackup(url, to)
    expect(await stateOf(to)).toEqual(before)
    expect(await marksAt(folders, url, to)).toEqual(['sealed', 'complete'])
  })
})

function marksAt(folders: MemoryFolders, ...urls: string[]): Promise<string[]> {
  return Promise.all(
    urls.map(async (url) => {
      const { head } = await new Archive(folders.at(url), () => 1).readHead()
      if (head?.movedTo) return head.movedTo.isSealed ? 'sealed' : 'moving'
      return head?.copiedFrom === undefined ? 'complete' : 'incomplete'
    }),
  )
}

test('a move whose upload fails leaves the service where it is', async () => {
  const { folders, url } = await service()
  const to = await folders.add()
  folders.at(to).put = () => Promise.reject(new Error('it is full'))

  await expect(moveBackup(url, to)).rejects.toThrow('it is full')
  await visit(url, 'c')
  expect(await dataOf(url)).toBe('a b c')
})

test('a move from storage that it may only read fails, and makes no second service', async () => {
  const { folders, url } = await service()
  const to = await folders.add()
  const refuse = () => Promise.reject(new Error('access denied'))
  Object.assign(folders.at(url), { put: refuse, swap: refuse, delete: refuse })

  await expect(moveBackup(url, to)).rejects.toThrow(`cannot use ${url}: access denied`)
  expect(folders.at(to).objects.has('head')).toBe(false)
})

test('a move refuses its own storage, a second target, and a target that has continued', async () => {
  const { folders, url } = await service()
  const [to, other] = [await folders.add(), await folders.add()]

  await expect(moveBackup(url, url)).rejects.toMatchObject({ code: 'BAD_OPTION' })
  await expect(moveBackup(url, `${url}/`)).rejects.toThrow('it is the same storage')
  expect(await marksAt(folders, url)).toEqual(['complete'])
  await moveBackup(url, to)
  await expect(moveBackup(url, other)).rejects.toThrow(`has been moved to ${to}`)
  await visit(to, 'c')
  await expect(moveBackup(url, to)).rejects.toThrow('has already continued there')
  expect(await dataOf(to)).toBe('a b c')
})

test('a move back does not revive an upload that was abandoned there', async () => {
  const { folders, url, abandon } = await service()
  const other = await folders.add()
  await abandon()
  const between = await nowApart()
  await moveBackup(url, other)
  await resetBackup(other)
  await visit(other, 'c')
  const move = (call: Call) => moveBackup(other, url, call)

  await folders.interruptEverywhere(move, async () => {
    expect(['a b', 'c']).toContain(await dataOf(url))
    await moveBackup(other, url)
    expect([await dataOf(url, between), await dataOf(url)]).toEqual(['a b', 'c'])
    expect(await marksAt(folders, url, other)).toEqual(['complete', 'sealed'])
  })
})

test('an interrupted restore-map leaves whole keys, and a second run adds the rest', async () => {
  const folders = new MemoryFolders()
  const [url, keys] = [await folders.add(), ['coffee', 'milk', 'tea']]
  const entries = keys.map((key) => [key, key] as const)
  {
    await using old = await join(await optionsFor(url), '/shop')
    await Promise.all(keys.map((key) => old.map('prices').set(key, key)))
  }
  await using peer = await openPeer({ ...(await optionsFor(url)), backup: undefined })
  await using app = await join(peer, '/shop')
  const [session, prices] = [await peer.session(), app.map<string>('prices')]
  const options = { path: '/shop/maps/prices', at: await nowApart() }
  const copy = (call?: Call) => restoreMap(url, session, { ...options, ...call })
  const stored = [...folders.at(url).objects]
  // Its writes go to the service, and count as requests too.
  const txn = session.txn.bind(session)
  const spy = vi.spyOn(session, 'txn').mockImplementation(() => {
    const one = txn()
    const commit = one.commit.bind(one)
    one.commit = (call) => commit(call).finally(() => folders.afterRequest?.('commit', ''))
    return one
  })
  onTestFinished(() => spy.mockRestore())
  const unchangedCounts = new Set<number>()

  await folders.interruptEverywhere(copy, async () => {
    const { added, unchanged } = await copy()
    unchangedCounts.add(unchanged)
    expect(added + unchanged).toBe(keys.length)
    for (const [key, value] of entries)
      expect(await prices.get(key, { read: 'linearizable' })).toBe(value)
    expect([...folders.at(url).objects]).toEqual(stored)
    await prices.clear()
  })
  expect(unchangedCounts.size).toBeGreaterThan(1)
})
