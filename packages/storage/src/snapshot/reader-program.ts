/**
 * The program of a thread that reads one snapshot for another thread (thread-reader.ts): finds the records, checks
 * them and packs them into chunks. It reads a few chunks ahead.
 */
import { constants, setPriority } from 'node:os'
import { messageOf, type SnapshotSummary } from '@conclave/core/internal'
import { Database } from './database.ts'
import type { LentFolder } from './level-folder.ts'
import { LevelReader } from './level-reader.ts'
import { CorruptionError } from './snapshot.ts'

/** What to read. */
export interface ReadingTask {
  /** A database that the peer has opened. */
  readonly folder: LentFolder
  /** True if the peer works meanwhile, and should be faster than the reader. */
  readonly isInBackground: boolean
}

/** The first message to this program is the task. Each later one asks for one more answer, or for the end. */
export type ToReader = ReadingTask | 'more' | 'close'

/** A part of the snapshot as learners get it. */
export interface Chunk {
  readonly bytes: Uint8Array
  readonly last: boolean
}

/** An error, which loses its class on the way to another thread. */
export interface ReadingFailure {
  readonly message: string
  readonly isCorruption: boolean
}

/** The answers of this program: the summary first, then chunks; or the reason why it ends. */
export type FromReader =
  | { readonly type: 'opened'; readonly summary: SnapshotSummary }
  | ({ readonly type: 'chunk' } & Chunk)
  | ({ readonly type: 'failed' } & ReadingFailure)

/** The owner's end of a thread, or the thread's. */
export interface MessageEnd {
  postMessage(message: FromReader, transferred?: readonly ArrayBuffer[]): void
  on(event: 'message', listener: (message: ToReader) => void): void
  close(): void
}

/** Number of chunks that are read before the first one is asked for. */
const chunksAhead = 4

/** Reads the snapshot that the first message names. Lets the thread end after `close`. */
export function serveReader(port: MessageEnd): void {
  let wanted = chunksAhead
  let isClosing = false
  let onMessage = (): void => undefined
  port.on('message', (message) => {
    if (message === 'more') wanted += 1
    else if (message === 'close') isClosing = true
    else void read(message)
    onMessage()
  })

  const isWanted = async (): Promise<boolean> => {
    while (wanted === 0 && !isClosing) await new Promise<void>((resolve) => (onMessage = resolve))
    wanted -= 1
    return !isClosing
  }

  const sendChunks = async (reader: LevelReader): Promise<void> => {
    port.postMessage({ type: 'opened', summary: reader.summary })
    for (let isLast = false; !isLast && (await isWanted());) {
      const { bytes, last } = await reader.read()
      port.postMessage({ type: 'chunk', bytes, last }, [bytes.buffer as ArrayBuffer])
      isLast = last
    }
  }

  const read = async (task: ReadingTask): Promise<void> => {
    try {
      if (task.isInBackground) yieldToPeer()
      const database = await Database.openLent(task.folder)
      await LevelReader.open(database)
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
function yieldToPeer(): void {
  // Elsewhere, this would be the priority of the whole process.
  if (process.platform === 'linux') setPriority(constants.priority.PRIORITY_LOW)
}
