import { join } from 'node:path'
import { afterAll, describe, expect, onTestFinished, test } from 'vitest'
import { blockingFiles, pooledFiles, type Files } from '../src/files/files.ts'
import { createLevelSnapshot, LevelSnapshot } from '../src/snapshot/level-snapshot.ts'
import { MemoryLog } from '../src/memory/memory-log.ts'
import { MemorySnapshot } from '../src/memory/memory-snapshot.ts'
import { pageCodec } from '../src/codec/page-codec.ts'
import type { Snapshot } from '../src/snapshot/snapshot.ts'
import { logSuite, snapshotSuite, type MapReplica } from './suite.ts'
import { startLogThread } from '../src/wal/log-thread.ts'
import { openWriteAheadLog } from '../src/wal/write-ahead-log.ts'
import { ManualClock } from './manual-clock.ts'
import { testedThreads } from './snapshot/reader-threads.ts'
import { temporaryDirectory } from './temporary-directory.ts'

const tools = { describe, test, expect }

/** Returns files that never answer again after `die`, as if their process were killed. */
function mortal(files: Files): { files: Files; die: () => void } {
  let isDead = false
  const orNever = async <R>(work: () => Promise<R>): Promise<R> => {
    const result = isDead ? await new Promise<R>(() => undefined) : await work()
    return isDead ? await new Promise<R>(() => undefined) : result
  }
  const open = async (opening: ReturnType<Files['openLogFile']>) => {
    const file = await opening
    onTestFinished(() => file.close().catch(() => undefined))
    return {
      ...file,
      write: (buffers: readonly Uint8Array[], position: number) =>
        orNever(() => file.write(buffers, position)),
      close: () => orNever(() => file.close()),
    }
  }
  return {
    files: {
      ...files,
      createLogFile: (path) => orNever(() => open(files.createLogFile(path))),
      openLogFile: (path) => orNever(() => open(files.openLogFile(path))),
      remove: (path) => orNever(() => files.remove(path)),
    },
    die: () => {
      isDead = true
    },
  }
}

const thread = startLogThread((reason) => {
  throw new Error(reason)
})
afterAll(() => thread.close())

for (const [name, kind] of [
  ['pooled', pooledFiles],
  ['blocking', blockingFiles],
  ["a thread's", thread],
] as const) {
  logSuite(
    `write-ahead log, ${name} files`,
    async () => {
      const directory = join(temporaryDirectory(), 'log')
      let process = mortal(kind)
      return {
        open: (listener) => {
          process = mortal(kind)
          return openWriteAheadLog({
            directory,
            peerId: 1,
            codec: pageCodec,
            listener,
            clock: new ManualClock(),
            files: process.files,
            limits: { segmentBytes: 1_000 },
          })
        },
        crash: async () => process.die(),
      }
    },
    tools,
  )
}

logSuite(
  'memory log',
  async () => {
    const medium = new MemoryLog()
    return { open: async (listener) => medium.open(listener), crash: async () => medium.crash() }
  },
  tools,
)

for (const [name, options] of [
  ['level snapshot', {}],
  ['level snapshot, read by another thread', { readerThreads: testedThreads() }],
] as const) {
  snapshotSuite(
    name,
    async (createSink) => {
      const directory = join(temporaryDirectory(), 'snapshot')
      await createLevelSnapshot(directory)
      let opened: Snapshot<MapReplica> | undefined
      return {
        open: async () => {
          opened = await LevelSnapshot.open({ directory, name: '1', createSink, ...options })
          return opened
        },
        // Only the lock belongs to this process, so closing has the same effect as being killed.
        crash: async () => opened?.close(),
      }
    },
    tools,
  )
}

snapshotSuite(
  'memory snapshot',
  async (createSink) => {
    const medium = new MemorySnapshot(createSink)
    return { open: async () => medium.open(), crash: async () => medium.crash() }
  },
  tools,
)
