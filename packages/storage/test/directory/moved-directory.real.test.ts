/**
 * A running store notices that its directory is no longer at its path, and does not touch the files that
 * are there now.
 */
import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { zeroZxid, type Page } from '@conclave/core/internal'
import { describe, expect, test } from 'vitest'
import { Database } from '../../src/snapshot/database.ts'
import { History } from '../suite/history.ts'
import { MapReplica, znode } from '../suite/replica.ts'
import { segmentName } from '../../src/wal/segment.ts'
import { founding, openTestStore, type OpenedStore } from '../open-store.ts'
import { temporaryDirectory } from '../temporary-directory.ts'

/** Opens a founded store with small segments and some pages. Returns its history too. */
async function begin(dir: string) {
  const opened = await openTestStore(dir, { limits: { segmentBytes: 4_096 } })
  const history = new History()
  await opened.add({ type: 'accepted-epoch', epoch: 1, leader: 1 })
  await opened.add({ type: 'current-epoch', epoch: 1 })
  await opened.add({ type: 'configuration', configuration: founding })
  const pages = history.pages(5, 1_000)
  for (const page of pages) await opened.addPages(page)
  return { ...opened, history, pages }
}

/** Replaces the directory with that of another store. */
async function replace(dir: string): Promise<void> {
  const { store } = await begin(`${dir}.new`)
  await store.close()
  renameSync(dir, `${dir}.old`)
  renameSync(`${dir}.new`, dir)
}

function replicaAt({ last, crc }: Page): MapReplica {
  const replica = new MapReplica()
  replica.put(znode('/a'))
  replica.end = { last, crc }
  replica.configuration = founding
  return replica
}

/** Returns the content of all files below the directory. */
function contentOf(dir: string): Map<string, string> {
  const names = readdirSync(dir, { recursive: true, withFileTypes: true })
  const files = names
    .filter((name) => name.isFile())
    .map((name) => join(name.parentPath, name.name))
  return new Map(files.map((file) => [file, readFileSync(file).toString('base64')]))
}

async function expectToFail(opened: OpenedStore, page: Page, path: string): Promise<void> {
  const before = opened.told.lastSynced
  await expect(opened.addPages(page)).rejects.toMatchObject({ code: 'STORAGE_FAILED', path })
  expect(opened.told.lastSynced).toBe(before)
  expect(opened.told.failures).toHaveLength(1)
}

// On Windows, open files keep a directory from being moved or deleted.
describe.skipIf(process.platform === 'win32')('a store with a moved directory', () => {
  test('Z12: acknowledges nothing more, and creates nothing at the old path', async () => {
    const dir = join(temporaryDirectory(), 'peer')
    const first = await begin(dir)

    renameSync(dir, `${dir}.old`)
    await expectToFail(first, first.history.page(), dir)
    await first.store.close()

    expect(existsSync(dir)).toBe(false)
    const again = await openTestStore(`${dir}.old`)
    expect(again.store.recovered.damaged).toBeNull()
    expect(again.store.recovered.pageEnds).toHaveLength(5)
    await again.store.close()
  })

  test('does not touch the files of another store that took its path', async () => {
    const dir = join(temporaryDirectory(), 'peer')
    const first = await begin(dir)
    const installer = await first.store.snapshot.beginInstall()
    await replace(dir)
    const before = contentOf(dir)

    const last = first.pages.at(-1) as Page
    const moved = { code: 'STORAGE_FAILED', path: dir }
    await expect(first.store.snapshot.write(replicaAt(last).freeze())).rejects.toMatchObject(moved)
    await expect(first.store.snapshot.openReader()).rejects.toMatchObject(moved)
    await expect(first.store.log.read(zeroZxid, 1)).rejects.toMatchObject(moved)
    await installer.discard()
    first.store.log.purge(last.last)
    await first.store.close()

    expect(first.told.failures).toMatchObject([moved])
    expect(contentOf(dir)).toEqual(before)
    const again = await openTestStore(dir)
    expect(again.store.recovered.damaged).toBeNull()
    expect(again.store.recovered.pageEnds).toHaveLength(5)
    await again.store.close()
  })

  test('can be closed before it notices', async () => {
    const dir = join(temporaryDirectory(), 'peer')
    const first = await begin(dir)
    await replace(dir)
    const before = contentOf(dir)

    await first.store.close()

    expect(contentOf(dir)).toEqual(before)
  })

  test('acknowledges nothing more after lock/ was deleted', async () => {
    const dir = temporaryDirectory()
    const first = await begin(dir)
    rmSync(join(dir, 'lock'), { recursive: true })
    const before = contentOf(join(dir, 'log'))

    await expectToFail(first, first.history.page(), dir)
    await first.store.close()

    expect(contentOf(join(dir, 'log'))).toEqual(before)
  })

  test('Z12: acknowledges nothing more after log/ was replaced', async () => {
    const dir = temporaryDirectory()
    const first = await begin(dir)
    const log = join(dir, 'log')
    const segment = readdirSync(log).sort().at(-1) as string
    renameSync(log, `${log}.old`)
    mkdirSync(log)

    await expectToFail(first, first.history.page(), join(log, segment))
    await first.store.close()

    expect(readdirSync(log)).toEqual([])
    expect(segment).not.toBe(segmentName(1))
  })
})

test.runIf(process.platform === 'linux')(
  'LevelDB writes and compacts in the folder that it opened, not in another one at its path',
  async () => {
    const folder = join(temporaryDirectory(), 'snapshot')
    const other = await Database.open(`${folder}.new`, true)
    const first = other.batch()
    first.put(Buffer.of(1), Buffer.of(1))
    await first.write(true)
    await other.close()
    const database = await Database.open(folder, true)
    renameSync(folder, `${folder}.old`)
    renameSync(`${folder}.new`, folder)
    const before = contentOf(folder)

    // More than LevelDB keeps in memory, so that it writes tables and deletes logs.
    for (const key of [1, 2, 3, 4]) {
      const batch = database.batch()
      batch.put(Buffer.of(key), Buffer.alloc(5_000_000, key))
      await batch.write(true)
    }
    await database.close()

    expect(contentOf(folder)).toEqual(before)
    const again = await Database.open(`${folder}.old`, false)
    expect(again.getSync(Buffer.of(4))).toHaveLength(5_000_000)
    await again.close()
  },
)
