/**
 * The store in memory, for peers without a disk: log and snapshot survive a restart of the peer inside
 * this object. Switches to a received snapshot as the store on disk does.
 */
import type { DirectoryId, DirectoryMark, PageEnd, WatchRecord } from '@conclave/core/internal'
import type { LogListener } from '../wal/log.ts'
import { MemoryLog } from './memory-log.ts'
import { MemorySnapshot } from './memory-snapshot.ts'
import { recoverStore, type ReplicaKind } from '../store/recovered-store.ts'
import type { SnapshotSink } from '../snapshot/snapshot.ts'
import type { Store, StoredIdentity } from '../store/store.ts'
import { StoreLog } from '../store/store-log.ts'

export interface MemoryStoreOptions<T> extends ReplicaKind<T> {
  readonly sinkFactory: () => SnapshotSink<T>
  readonly endOf: (replica: T) => PageEnd
  /** The reason, if the new store replaces a corrupt one. */
  readonly damaged?: string
  /** Schedules when appends become durable. Default: in the next microtask. See `MemoryLog`. */
  readonly scheduleSync?: (sync: () => void) => void
}

export class MemoryStore<T> {
  /** Can delay, fail and lose the appends of the open store. */
  readonly log: MemoryLog
  readonly snapshot: MemorySnapshot<T>
  readonly #options: MemoryStoreOptions<T>
  #hasCrashed = false
  #watched: WatchRecord | undefined
  #identity: StoredIdentity | null = null

  constructor(options: MemoryStoreOptions<T>) {
    this.#options = options
    const state = { snapshotDirectory: '1', damaged: options.damaged ?? null }
    this.log = new MemoryLog(state, options.scheduleSync)
    this.snapshot = new MemorySnapshot(options.sinkFactory)
  }

  /** Opens the store. Detaches any open handle, as a crash would. `newDirectoryId` is for discovery. */
  async open(listener: LogListener, newDirectoryId?: DirectoryId): Promise<Store<T>> {
    if (newDirectoryId !== undefined) {
      const marks = { hasSeenData: false, mayBind: true, isSuperseded: false }
      this.#identity ??= { directoryId: newDirectoryId, listedId: 0, ...marks }
    }
    const mark = async (one: DirectoryMark): Promise<void> => {
      this.#identity &&= { ...this.#identity, [one]: true }
    }
    const log = await StoreLog.open(
      listener,
      async () => undefined,
      async (inner) => this.log.open(inner),
    )
    const snapshot = this.snapshot.open(log.recovered.snapshotDirectory ?? '1')
    const ensembleId = log.recovered.configuration?.ensembleId ?? 0
    const recovered = await recoverStore(log, await snapshot.load(), this.#options, ensembleId)
    log.follow(snapshot)
    const close = async (): Promise<void> => {
      await log.close()
      await snapshot.close()
    }
    const followsCrash = this.#hasCrashed
    this.#hasCrashed = false
    return {
      identity: this.#identity,
      mark,
      noteWatch: (record) => {
        this.#watched = record
      },
      deleteWatch: async () => {
        this.#watched = undefined
      },
      readWatch: async () => this.#watched,
      log,
      snapshot,
      recovered,
      followsCrash,
      crashedOwners: [],
      close,
    }
  }

  /** Simulates a crash: drops unsynced data, and detaches the open store. */
  crash(): void {
    this.#hasCrashed = true
    this.log.crash()
    this.snapshot.crash()
  }
}
