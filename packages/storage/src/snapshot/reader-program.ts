/**
 * The worker thread that reads a large snapshot for a peer (see thread-reader.ts). It iterates over the LevelDB
 * records, verifies them, and posts them in chunks. For backpressure, it stays at most a few chunks ahead of the peer.
 */
import { constants, setPriority } from 'node:os'
import { messageOf, type SnapshotSummary } from '@conclave/core/internal'
import { Database } from './database.ts'
import type { LentFolder } from './level-folder.ts'
import { LevelReader, type ReadingPurpose } from './level-reader.ts'
import { CorruptionError } from './snapshot.ts'

/** What to read. */
export interface ReadingTask {
  /** A database that the peer has opened. */
  readonly folder: LentFolder
  /** During an export the peer serves requests, so the worker runs at low priority. */
  readonly purpose: ReadingPurpose
}

/** Messages to the worker: first the task, then `more` to allow another chunk, or `close` to stop. */
export type ToReader = ReadingTask | 'more' | 'close'

/** A part of the snapshot, in the format of snapshot-transfer.ts. */
export interface Chunk {
  readonly bytes: Uint8Array
  readonly last: boolean
}

/** An error as plain data, since `postMessage` does not preserve error classes. */
export interface ReadingFailure {
  readonly message: string
  readonly isCorruption: boolean
}

/** Messages from the worker: first the summary, then chunks, or a failure at any point. */
export type FromReader =
  | { readonly type: 'opened'; readonly summary: SnapshotSummary }
  | ({ readonly type: 'chunk' } & Chunk)
  | ({ readonly type: 'failed' } & ReadingFailure)

/** The part of a `MessagePort` that the worker uses. */
export interface MessageEnd {
  postMessage(message: FromReader, options?: { transfer: ArrayBuffer[] }): void
  on(event: 'message', listener: (message: ToReader) => void): void
  close(): void
}

/** Number of chunks that are read before the first one is asked for. */
const chunksAhead = 4

/** Reads the snapshot that the first message names. Lets the thread end after `close`. */
export function serveReader(port: MessageEnd): void {
  let credits = chunksAhead
  let isClosing = false
  let onMessage = (): void => undefined
  port.on('message', (message) => {
    if (message === 'more') credits += 1
    else if (message === 'close') isClosing = true
    else void read(message)
    onMessage()
  })

  const takeCredit = async (): Promise<boolean> => {
    while (credits === 0 && !isClosing) await new Promise<void>((resolve) => (onMessage = resolve))
    credits -= 1
    return !isClosing
  }

  const sendChunks = async (reader: LevelReader): Promise<void> => {
    port.postMessage({ type: 'opened', summary: reader.summary })
    for (let isLast = false; !isLast && (await takeCredit());) {
      const { bytes, last } = await reader.read()
      port.postMessage({ type: 'chunk', bytes, last }, { transfer: [bytes.buffer as ArrayBuffer] })
      isLast = last
    }
  }

  const read = async (task: ReadingTask): Promise<void> => {
    try {
      if (task.purpose === 'export') lowerPriority()
      const database = await Database.openLent(task.folder)
      await LevelReader.open(database, task.purpose)
        .then(sendChunks)
        .finally(() => database.close())
    } catch (error) {
      const isCorruption = error instanceof CorruptionError
      port.postMessage({ type: 'failed', message: messageOf(error), isCorruption })
    }
    port.close()
  }
}

/** Gives this thread the lowest priority, so that reading does not delay the peer's writes on a busy machine. */
function lowerPriority(): void {
  // Only Linux has per-thread priorities. Elsewhere this would affect the whole process.
  if (process.platform === 'linux') setPriority(constants.priority.PRIORITY_LOW)
}
