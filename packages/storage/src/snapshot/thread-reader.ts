/**
 * Implements `SnapshotReader` for large snapshots. A worker thread (reader-program.ts) reads, verifies and packs the
 * records, and the calling thread only receives chunks. LevelDB's JavaScript binding allocates two objects per record,
 * which takes seconds for a million records.
 */
import type { Worker } from 'node:worker_threads'
import { assert, messageOf, type SnapshotSummary } from '@conclave/core/internal'
import type { Borrower, Database } from './database.ts'
import { LevelReader, type ReadingPurpose } from './level-reader.ts'
import type { Chunk, FromReader, ReadingFailure, ReadingTask, ToReader } from './reader-program.ts'
import { CorruptionError, type SnapshotReader } from './snapshot.ts'

/** How large snapshots are read. */
export interface ReaderThreads {
  /** Starts a thread that runs `serveReader`. */
  readonly start: () => Promise<Worker>
  /** The minimum database size for using a worker. Smaller databases are read on the calling thread. */
  readonly fromBytes: number
  /** The same for the number of znodes. */
  readonly fromZnodes?: number | undefined
  /** Called with the reason if the worker cannot be started, and the calling thread reads instead. */
  readonly onMissing?: (reason: string) => void
}

/**
 * Opens a reader: in a worker if the snapshot is large, otherwise on this thread. For an export, the worker
 * runs at low priority.
 */
export async function openReaderOf(
  database: Database,
  threads: ReaderThreads | undefined,
  purpose: ReadingPurpose,
): Promise<SnapshotReader> {
  if (threads === undefined || database.tableBytes < threads.fromBytes) {
    return LevelReader.open(database, purpose)
  }
  if (threads.fromZnodes !== undefined) {
    const here = await LevelReader.open(database, purpose)
    if (here.summary.znodeCount < threads.fromZnodes) return here
    await here.close()
  }
  const reader = new ThreadReader(() => database.removeBorrower(reader))
  try {
    const worker = await threads.start()
    await reader.begin(worker, { folder: database.lendTo(reader), purpose })
    return reader
  } catch (error) {
    await reader.close()
    if (error instanceof CorruptionError) throw error
    // The system may have no memory for another thread.
    threads.onMissing?.(messageOf(error))
    return LevelReader.open(database, purpose)
  }
}

interface Call {
  readonly resolve: (answer: Exclude<FromReader, { readonly type: 'failed' }>) => void
  readonly reject: (error: Error) => void
}

class ThreadReader implements SnapshotReader, Borrower {
  readonly #onExit: () => void
  #worker: Worker | undefined
  #summary: SnapshotSummary | undefined
  /** Messages from the worker that are not consumed yet, oldest first. */
  readonly #buffered: FromReader[] = []
  #call: Call | undefined
  /** Resolves when the thread has ended, and with it its use of the database. */
  #ended: Promise<void> = Promise.resolve()
  #exitError: Error | undefined

  /** `onExit` is called when the thread has ended. */
  constructor(onExit: () => void) {
    this.#onExit = onExit
  }

  get summary(): SnapshotSummary {
    assert(this.#summary !== undefined, 'a reader is used after it was opened')
    return this.#summary
  }

  /** Lets the thread open the snapshot. */
  async begin(worker: Worker, task: ReadingTask): Promise<void> {
    this.#worker = worker
    this.#ended = new Promise((resolve) => {
      worker.on('exit', () => {
        this.#fail(new Error('the thread that reads the snapshot has ended'))
        this.#onExit()
        resolve()
      })
    })
    worker.on('error', (error: Error) => this.#fail(error))
    worker.on('message', (answer: FromReader) => this.#onAnswer(answer))
    this.#post(task)
    const answer = await this.#next()
    assert(answer.type === 'opened', 'the summary comes first')
    this.#summary = answer.summary
  }

  async read(): Promise<Chunk> {
    const answer = await this.#next()
    assert(answer.type === 'chunk', 'chunks follow the summary')
    this.#post('more')
    return answer
  }

  async close(): Promise<void> {
    this.#post('close')
    await this.#ended
  }

  #post(message: ToReader): void {
    this.#worker?.postMessage(message)
  }

  #next(): Promise<Exclude<FromReader, { readonly type: 'failed' }>> {
    assert(this.#call === undefined, 'one chunk is read at a time')
    return new Promise((resolve, reject) => {
      this.#call = { resolve, reject }
      this.#settle()
    })
  }

  #onAnswer(answer: FromReader): void {
    this.#buffered.push(answer)
    this.#settle()
  }

  #fail(error: Error): void {
    this.#exitError ??= error
    this.#settle()
  }

  /** Settles the pending call with the oldest message, or with the exit error once no message is left. */
  #settle(): void {
    const call = this.#call
    if (call === undefined) return
    const answer = this.#buffered.shift()
    if (answer === undefined && this.#exitError === undefined) return
    this.#call = undefined
    if (answer === undefined) call.reject(this.#exitError as Error)
    else if (answer.type === 'failed') call.reject(errorOf(answer))
    else call.resolve(answer)
  }
}

function errorOf({ message, isCorruption }: ReadingFailure): Error {
  return isCorruption ? new CorruptionError(message) : new Error(message)
}
