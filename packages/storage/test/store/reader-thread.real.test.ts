/** A large snapshot is read by another thread, when a store opens. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Worker } from 'node:worker_threads'
import { expect, test } from 'vitest'
import { testedThreads } from '../snapshot/reader-threads.ts'
import { liveABit, openTestStore } from '../open-store.ts'
import { temporaryDirectory } from '../temporary-directory.ts'

/** Opens and closes the store. Returns what it had, and the threads that have read it. */
async function reopened(dir: string) {
  const workers: Worker[] = []
  const readerThreads = testedThreads((worker) => workers.push(worker))
  const { store } = await openTestStore(dir, { readerThreads })
  await store.close()
  return { recovered: store.recovered, workers }
}

test('the snapshot is read once, by one thread, which ends', async () => {
  const dir = temporaryDirectory()
  const { replica } = await liveABit(dir)

  const { recovered, workers } = await reopened(dir)

  expect(recovered.replica.summary).toStrictEqual(replica.summary)
  expect(recovered.history).toHaveLength(4)
  expect(workers.map(({ threadId }) => threadId)).toEqual([-1])
})

test('if there are several snapshots, the log says which one is read', async () => {
  const dir = temporaryDirectory()
  const { replica } = await liveABit(dir)
  mkdirSync(join(dir, 'snapshot', '2'))

  const { recovered, workers } = await reopened(dir)

  expect(recovered.replica.summary).toStrictEqual(replica.summary)
  expect(workers).toHaveLength(1)
})

test('Z19: corruption in the log quarantines the store, and leaves no thread', async () => {
  const dir = temporaryDirectory()
  await liveABit(dir)
  const log = join(dir, 'log', '0000000001.log')
  const bytes = readFileSync(log)
  bytes[100] = (bytes[100] as number) ^ 0x04
  writeFileSync(log, bytes)

  const { recovered, workers } = await reopened(dir)

  expect(recovered.damaged).toMatch(/segment 1, offset/)
  expect(workers.filter(({ threadId }) => threadId !== -1)).toEqual([])
})
