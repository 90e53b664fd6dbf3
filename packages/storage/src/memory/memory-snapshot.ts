/**
 * An in-memory snapshot with the same contract and transfer format as the snapshot on disk. `MemorySnapshot` is the
 * storage medium, which survives restarts, and `OpenMemorySnapshot` is one open handle. Tests can delay writes, inject
 * failures, and drop unsynced writes.
 *
 * It stores the same encoded bytes as LevelDB would. So it shares no memory with the writer, and can exchange transfers
 * with a snapshot on disk.
 */
import {
  assert,
  samePageEnd,
  type Checkpoint,
  type Configuration,
  type PageEnd,
  type SnapshotRecord,
  type SnapshotSummary,
} from '@conclave/core/internal'
import { readEntry, recordChange, summaryChange } from '../snapshot/keyspace.ts'
import {
  CorruptionError,
  type Snapshot,
  type SnapshotInstaller,
  type SnapshotReader,
  type SnapshotSink,
} from '../snapshot/snapshot.ts'
import { ChunkPacker, ChunkUnpacker, TransferError } from '../snapshot/snapshot-transfer.ts'

/** Keys as text with one character per byte, so that they sort like the bytes. */
type Entries = ReadonlyMap<string, Uint8Array>

/** The simulated disk, which holds the snapshots across opens. */
export class MemorySnapshot<T> {
  readonly #createSink: () => SnapshotSink<T>
  readonly #databases = new Map<string, Entries>([['1', new Map()]])
  /** Incremented by each crash. The writes of a handle from an earlier generation never complete. */
  #generation = 0
  #areWritesHeld = false
  #failure: Error | null = null

  constructor(createSink: () => SnapshotSink<T>) {
    this.#createSink = createSink
  }

  /** Opens the snapshot with this name and deletes all others. Detaches any open handle, as a crash would. */
  open(name = '1'): OpenMemorySnapshot<T> {
    this.crash()
    for (const other of this.#databases.keys()) if (other !== name) this.#databases.delete(other)
    const generation = this.#generation
    return new OpenMemorySnapshot(name, this.#createSink, {
      find: (wanted) => this.#databases.get(wanted),
      keep: async (wanted, entries) => {
        if (this.#areWritesHeld || generation !== this.#generation)
          await new Promise(() => undefined)
        if (this.#failure !== null) throw this.#failure
        this.#databases.set(wanted, entries)
      },
      drop: (wanted) => this.#databases.delete(wanted),
    })
  }

  /** Simulates a crash: drops unsynced writes, and detaches the open snapshot. */
  crash(): void {
    this.#generation += 1
    this.#areWritesHeld = false
    this.#failure = null
  }

  /** Leaves every write pending, until the next crash. */
  holdWrites(): void {
    this.#areWritesHeld = true
  }

  /** Makes every write fail from now on. */
  fail(error: Error): void {
    this.#failure = error
  }
}

/** The medium, as an open snapshot uses it. */
interface Medium {
  find(name: string): Entries | undefined
  /** Resolves when the entries are durable. */
  keep(name: string, entries: Entries): Promise<void>
  drop(name: string): void
}

interface Received {
  readonly name: string
  readonly summary: SnapshotSummary
  isSealed: boolean
}

export class OpenMemorySnapshot<T> implements Snapshot<T> {
  readonly #createSink: () => SnapshotSink<T>
  readonly #medium: Medium
  #name: string
  #isWriting = false
  #failure: unknown = null
  #isReceiving = false
  #received: Received | null = null

  /** Internal: use `MemorySnapshot.open`. */
  constructor(name: string, createSink: () => SnapshotSink<T>, medium: Medium) {
    this.#name = name
    this.#createSink = createSink
    this.#medium = medium
  }

  async load(): Promise<T | null> {
    const entries = this.#entries()
    return entries.size === 0 ? null : loadFrom(entries, this.#createSink())
  }

  #entries(): Entries {
    const entries = this.#medium.find(this.#name)
    if (entries === undefined) throw new CorruptionError(`there is no snapshot ${this.#name}`)
    return entries
  }

  async write(checkpoint: Checkpoint): Promise<void> {
    assert(!this.#isWriting, 'one checkpoint is written at a time')
    if (this.#failure !== null) {
      throw new Error('the snapshot accepts no more writes: an earlier one failed', {
        cause: this.#failure,
      })
    }
    this.#isWriting = true
    try {
      await this.#write(checkpoint)
    } catch (error) {
      this.#failure = error
      throw error
    } finally {
      this.#isWriting = false
    }
  }

  async #write(checkpoint: Checkpoint): Promise<void> {
    const name = this.#name
    const entries = new Map(this.#entries())
    const changes = [summaryChange(checkpoint.summary)]
    for (;;) {
      const records = checkpoint.take(500)
      if (records.length === 0) break
      changes.push(...records.map(recordChange))
    }
    for (const { key, value } of changes) {
      if (value === null) entries.delete(textOf(key))
      else entries.set(textOf(key), value)
    }
    await this.#medium.keep(name, entries)
  }

  async openReader(): Promise<SnapshotReader> {
    return new MemoryReader(this.#entries())
  }

  async beginInstall(): Promise<SnapshotInstaller<T>> {
    assert(!this.#isReceiving && this.#received === null, 'one snapshot is received at a time')
    this.#isReceiving = true
    const name = String(Number(this.#name) + 1)
    return new MemoryInstaller(this.#createSink(), {
      keep: (entries) => this.#medium.keep(name, entries),
      finish: (summary) => {
        this.#received = { name, summary, isSealed: false }
      },
      discard: () => {
        // The peer also calls `discard` after a successful transfer. Keep a snapshot that the log already refers to.
        if (this.#received?.isSealed === true || this.#name === name) return
        this.#isReceiving = false
        this.#received = null
        this.#medium.drop(name)
      },
    })
  }

  /** See `LevelSnapshot.sealInstalled`. */
  sealInstalled(at: PageEnd): {
    readonly directory: string
    readonly configuration: Configuration | null
  } {
    const received = this.#received
    assert(received !== null, 'only a finished snapshot is installed')
    const { name, summary } = received
    assert(samePageEnd(summary.end, at), 'a snapshot is installed at its own page end')
    received.isSealed = true
    return { directory: name, configuration: summary.configuration }
  }

  /** See `LevelSnapshot.switchToInstalled`. */
  switchToInstalled(): void {
    assert(this.#received?.isSealed === true, 'a snapshot is used only after the log names it')
    this.#medium.drop(this.#name)
    this.#name = this.#received.name
    this.#received = null
    this.#isReceiving = false
  }

  async close(): Promise<void> {
    if (this.#received !== null && !this.#received.isSealed) this.#medium.drop(this.#received.name)
  }
}

function loadFrom<T>(entries: Entries, sink: SnapshotSink<T>): T {
  let summary: SnapshotSummary | null = null
  const records: SnapshotRecord[] = []
  try {
    for (const [key, value] of entries) {
      const entry = readEntry(bytesOf(key), value)
      if (entry.type === 'summary') summary = entry.summary
      else if (entry.type === 'record') records.push(entry.record)
    }
    sink.add(records)
    if (summary === null) throw new Error('there is no summary')
    return sink.finish(summary)
  } catch (error) {
    throw new CorruptionError(`the snapshot in memory: ${String(error)}`, { cause: error })
  }
}

class MemoryReader implements SnapshotReader {
  readonly summary: SnapshotSummary
  readonly #rest: [string, Uint8Array][]
  readonly #packer = new ChunkPacker()

  constructor(entries: Entries) {
    this.#rest = [...entries].sort(([a], [b]) => (a < b ? -1 : 1))
    const [first] = this.#rest
    assert(first !== undefined, 'a snapshot is sent only after its first checkpoint')
    const entry = readEntry(bytesOf(first[0]), first[1])
    assert(entry.type === 'summary', 'the summary is sent first')
    this.summary = entry.summary
  }

  async read(): Promise<{ readonly bytes: Uint8Array; readonly last: boolean }> {
    while (!this.#packer.isFull) {
      const next = this.#rest.shift()
      if (next === undefined) break
      this.#packer.add([bytesOf(next[0]), next[1]])
    }
    return this.#packer.take(this.#rest.length === 0)
  }

  async close(): Promise<void> {
    this.#rest.length = 0
  }
}

/** The snapshot, as its installer uses it. */
interface InstallerMedium {
  keep(entries: Entries): Promise<void>
  finish(summary: SnapshotSummary): void
  discard(): void
}

class MemoryInstaller<T> implements SnapshotInstaller<T> {
  readonly #sink: SnapshotSink<T>
  readonly #medium: InstallerMedium
  readonly #unpacker = new ChunkUnpacker()
  readonly #entries = new Map<string, Uint8Array>()

  constructor(sink: SnapshotSink<T>, medium: InstallerMedium) {
    this.#sink = sink
    this.#medium = medium
  }

  async write(bytes: Uint8Array): Promise<void> {
    for (const [key, value] of this.#unpacker.take(bytes)) {
      this.#entries.set(textOf(key), new Uint8Array(value))
    }
  }

  async finish(): Promise<T> {
    if (!this.#unpacker.isComplete) throw new TransferError('the last chunk is missing')
    let loaded: T
    try {
      loaded = loadFrom(this.#entries, this.#sink)
    } catch (error) {
      throw new TransferError(`the received snapshot is invalid: ${String(error)}`, {
        cause: error,
      })
    }
    await this.#medium.keep(this.#entries)
    this.#medium.finish(new MemoryReader(this.#entries).summary)
    return loaded
  }

  async discard(): Promise<void> {
    this.#medium.discard()
  }
}

function textOf(key: Uint8Array): string {
  return Buffer.from(key.buffer, key.byteOffset, key.length).toString('latin1')
}

function bytesOf(text: string): Uint8Array {
  return new Uint8Array(Buffer.from(text, 'latin1'))
}
