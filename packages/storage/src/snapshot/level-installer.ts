/**
 * Implements `SnapshotInstaller`: writes a snapshot received from the leader into a new LevelDB database.
 *
 * The switch to that database is committed by a `snapshot-installed` record in the log. Once the record is appended,
 * the snapshot is "sealed": the record may become durable, so only a later start of the peer may delete the database.
 */
import { join } from 'node:path'
import {
  assert,
  samePageEnd,
  type Configuration,
  type PageEnd,
  type SnapshotSummary,
} from '@conclave/core/internal'
import { Database } from './database.ts'
import { makeDirectory, removeDirectory, syncFiles } from '../files/files.ts'
import { formatChange, isRecordKey, readEntry, summaryChange } from './keyspace.ts'
import { putChange } from './level-changes.ts'
import { loadSnapshot } from './level-loading.ts'
import type { StoreDirectory } from '../files/place.ts'
import type { SnapshotInstaller, SnapshotSink } from './snapshot.ts'
import { ChunkUnpacker, TransferError } from './snapshot-transfer.ts'
import type { ReaderThreads } from './thread-reader.ts'

export interface LevelInstallerOptions<T> {
  readonly directory: string
  readonly name: string
  readonly createSink: () => SnapshotSink<T>
  readonly place?: StoreDirectory
  readonly readerThreads?: ReaderThreads
}

type Phase = 'receiving' | 'finished' | 'sealed' | 'released' | 'discarded'

export class LevelInstaller<T> implements SnapshotInstaller<T> {
  readonly name: string
  readonly #options: LevelInstallerOptions<T>
  readonly #path: string
  readonly #unpacker = new ChunkUnpacker()
  #database: Database
  #summary: SnapshotSummary | null = null
  #phase: Phase = 'receiving'
  #busy: Promise<unknown> = Promise.resolve()

  /** Internal: use `begin`. */
  constructor(options: LevelInstallerOptions<T>, database: Database) {
    this.name = options.name
    this.#options = options
    this.#path = database.directory
    this.#database = database
  }

  /** Begins in a new directory. */
  static async begin<T>(options: LevelInstallerOptions<T>): Promise<LevelInstaller<T>> {
    const path = join(options.directory, options.name)
    options.place?.assertInPlace()
    await removeDirectory(path)
    await makeDirectory(options.directory)
    const database = await Database.open(path, true)
    return new LevelInstaller(options, database)
  }

  /** Rejects with a `TransferError` if a chunk is corrupt or out of order. */
  write(bytes: Uint8Array): Promise<void> {
    return this.#oneAtATime(() => this.#write(bytes))
  }

  async #write(bytes: Uint8Array): Promise<void> {
    assert(this.#phase === 'receiving', 'chunks come before the end of a transfer')
    const batch = this.#database.batch()
    try {
      for (const [key, value] of this.#unpacker.take(bytes)) {
        // Records are checked in `finish`, when all of them are read back.
        if (isRecordKey(key)) batch.put(key, value)
        else this.#summary = orTransferError(() => readSummary(key, value))
      }
      this.#options.place?.assertInPlace()
      await batch.write(false)
    } catch (error) {
      await batch.discard()
      throw error
    }
  }

  finish(): Promise<T> {
    return this.#oneAtATime(() => this.#finish())
  }

  async #finish(): Promise<T> {
    assert(this.#phase === 'receiving', 'a transfer is finished once')
    const summary = this.#summary
    if (!this.#unpacker.isComplete) throw new TransferError('the last chunk is missing')
    if (summary === null) throw new TransferError('the snapshot has no summary')
    const batch = this.#database.batch()
    putChange(batch, formatChange())
    putChange(batch, summaryChange(summary))
    this.#options.place?.assertInPlace()
    await batch.write(true)

    // Close, sync and reopen, so that the check below reads what the next start will find. The synced write above does
    // not make earlier files durable.
    await this.#database.close()
    await syncFiles(this.#path)
    this.#options.place?.assertInPlace()
    this.#database = await Database.open(this.#path, false)
    const { createSink, readerThreads } = this.#options
    const loaded = await loadSnapshot(this.#database, createSink(), readerThreads).catch(
      (error: unknown) => {
        throw new TransferError(`the received snapshot is invalid: ${String(error)}`, {
          cause: error,
        })
      },
    )
    if (loaded === null) throw new TransferError('the received snapshot is empty')
    this.#phase = 'finished'
    return loaded
  }

  /** Deletes the received data, unless the snapshot is sealed. */
  async discard(): Promise<void> {
    await this.#busy.catch(() => undefined)
    if (this.#phase !== 'receiving' && this.#phase !== 'finished') return
    this.#phase = 'discarded'
    await this.#database.close()
    if (this.#options.place?.isInPlace() ?? true) await removeDirectory(this.#path)
  }

  get isDiscarded(): boolean {
    return this.#phase === 'discarded'
  }

  /** Seals the snapshot, and returns the fields for its `snapshot-installed` record. */
  seal(at: PageEnd): { readonly directory: string; readonly configuration: Configuration | null } {
    const summary = this.#summary
    assert(this.#phase === 'finished' && summary !== null, 'only a finished snapshot is installed')
    assert(samePageEnd(summary.end, at), 'a snapshot is installed at its own page end')
    this.#phase = 'sealed'
    return { directory: this.name, configuration: summary.configuration }
  }

  /** Hands over the database for use, once the `snapshot-installed` record is durable. */
  release(): Database {
    assert(this.#phase === 'sealed', 'a snapshot is used only after the log names it')
    this.#phase = 'released'
    return this.#database
  }

  /** Closes the database. Deletes it too, unless it is sealed. */
  async close(): Promise<void> {
    await this.discard()
    if (this.#phase === 'sealed') await this.#database.close()
  }

  async #oneAtATime<R>(work: () => Promise<R>): Promise<R> {
    const result = this.#busy.then(work)
    this.#busy = result
    return result
  }
}

/** Reads the summary. It arrives first but is written last, so a database that has it is complete. */
function readSummary(key: Uint8Array, value: Uint8Array): SnapshotSummary {
  const entry = readEntry(key, value)
  if (entry.type !== 'summary') throw new Error(`a transfer contains an unexpected ${entry.type}`)
  return entry.summary
}

function orTransferError<R>(read: () => R): R {
  try {
    return read()
  } catch (error) {
    throw new TransferError(`an invalid record in the snapshot: ${String(error)}`, { cause: error })
  }
}
