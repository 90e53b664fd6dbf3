/** A store is set aside and taken back while its directory stays locked, and even if that stops at any step. */
import fs from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { pruneKeptStores, setStoreAside, takeStoreBack } from '../../src/backup/replaced-store.ts'
import type { LockedDirectory } from '../../src/store/store.ts'
import { ManualClock } from '../manual-clock.ts'
import { liveABit, openTestStore } from '../open-store.ts'
import { temporaryDirectory } from '../temporary-directory.ts'

const [formerId, nextId] = ['a'.repeat(32), 'b'.repeat(32)]
const discovery = { peerId: 0, newDirectoryId: formerId }
const clock = new ManualClock()
const restart = { atMs: 5, message: 'why' }
const former = { directoryId: formerId, hasSeenData: false, epoch: 1, restart: null }
const empty = { directoryId: nextId, hasSeenData: true, hasSetAside: true, epoch: 0, restart }

type Change = (directory: LockedDirectory) => Promise<unknown>
const setAside: Change = (one) => setStoreAside(one, { directoryId: nextId, restart }, clock)
const takeBack: Change = (one) => takeStoreBack(one, clock)

async function change(dir: string, work: Change): Promise<void> {
  await (await openTestStore(dir, discovery)).store.closeAfter(work)
}

async function contentOf(dir: string): Promise<object> {
  const { store } = await openTestStore(dir, discovery)
  await store.close()
  expect(store.recovered.damaged).toBeNull()
  const { directoryId, hasSeenData, hasSetAside } = store.identity ?? {}
  const { currentEpoch: epoch } = store.recovered
  return { directoryId, hasSeenData, hasSetAside, epoch, restart: store.restart }
}

const keptIn = (dir: string): string[] =>
  fs.readdirSync(dir).filter((name) => name.startsWith('recovered-'))

/** Runs the change, and lets every rename fail after the first `count`. Returns true if it has completed. */
async function stoppedAfter(count: number, dir: string, work: Change): Promise<boolean> {
  const { store } = await openTestStore(dir, discovery)
  const { rename } = fs.promises
  const restore = (): void => void (fs.promises.rename = rename)
  onTestFinished(restore)
  let left = count
  const [result] = await Promise.allSettled([
    store.closeAfter((directory) => {
      fs.promises.rename = (from, to) =>
        (left -= 1) < 0 ? Promise.reject(new Error('stopped')) : rename(from, to)
      return work(directory).finally(restore)
    }),
  ])
  return result.status === 'fulfilled'
}

test.each([
  ['setting a store aside', [], setAside, former, empty],
  ['taking it back', [setAside], takeBack, empty, former],
])('%s leaves one of the two stores, wherever it stops', async (_, earlier, work, from, to) => {
  const template = temporaryDirectory()
  await liveABit(template, discovery)
  for (const one of earlier) await change(template, one)
  const seen: object[] = []

  for (let isDone = false; !isDone;) {
    const dir = join(temporaryDirectory(), 'copy')
    fs.cpSync(template, dir, { recursive: true })
    isDone = await stoppedAfter(seen.length, dir, work)
    seen.push(await contentOf(dir))
  }

  // The start completes a switch that has stopped at one of its five moves.
  const unchanged = Array<object>(seen.length - 6).fill(from)
  expect(seen).toEqual([...unchanged, ...Array<object>(6).fill(to)])
})

test('nobody opens the directory while its store is replaced', async () => {
  const dir = temporaryDirectory()

  await change(dir, () =>
    expect(openTestStore(dir, discovery)).rejects.toMatchObject({ code: 'DIR_LOCKED' }),
  )
})

test('only the latest stores are kept, and one that is gone is not taken back', async () => {
  const dir = temporaryDirectory()
  await liveABit(dir, discovery)
  for (const work of [setAside, setAside]) await change(dir, work)
  const [, latest] = keptIn(dir).sort()

  await change(dir, (directory) => pruneKeptStores(directory, 1))
  expect(keptIn(dir)).toEqual([latest])
  await change(dir, (directory) => pruneKeptStores(directory, 0))
  await change(dir, takeBack)

  expect(await contentOf(dir)).toEqual({ ...empty, hasSetAside: undefined })
})
