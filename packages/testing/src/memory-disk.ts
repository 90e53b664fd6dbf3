/**
 * The directory of a peer, in memory. It replaces its store as store-replacement.ts does on disk. Only the simulation of
 * formation uses corrupt stores and manual recoveries.
 */
import {
  recoveryCause,
  Replica,
  ReplicaBuilder,
  type Configuration,
  type DirectoryId,
  type RecoveredState,
  type Reopening,
} from '@conclave/core/internal'
import {
  endSessions,
  fillStore,
  MemoryStore,
  pageCodec,
  type LogListener,
  type Store,
} from '@conclave/storage'
import type { PreparedRestore, ReplicaFactory } from 'conclave/internal-engine'

const noObserver = { onApplying: () => false, onChanged() {}, onApplied() {} }
const deaf: LogListener = { onSynced() {}, onFailed() {}, onPurged() {} }

/** A decision of the core, or an operator's `recover`. */
type Order = Reopening & {
  readonly isManual?: boolean
  /** The data has gone through a backup file, and this ensemble was restored from that. */
  readonly fileEnsembleId?: number
}

export class MemoryDisk {
  /** What the next start does first. To drop it is a crash before the switch of the stores. */
  order: Order | null = null
  /** Makes the next start find a corrupt store, which it quarantines. */
  isCorrupt = false
  readonly #scheduleSync: (sync: () => void) => void
  readonly #sinkFactory: ReplicaFactory['sinkFactory']
  #store: MemoryStore<Replica>
  #kept: MemoryStore<Replica> | null = null
  #prepared: MemoryStore<Replica> | null = null
  /** For the stores that replace a corrupt one: what `conclave.json` keeps. The configuration is lost with the log. */
  readonly #remains = new WeakMap<object, Pick<RecoveredState, 'ensembleId'>>()

  constructor(
    scheduleSync: (sync: () => void) => void,
    sinkFactory: ReplicaFactory['sinkFactory'] = () => new ReplicaBuilder(),
  ) {
    this.#sinkFactory = sinkFactory
    this.#scheduleSync = scheduleSync
    this.#store = this.#newStore()
  }

  get hasSetAside(): boolean {
    return this.#kept !== null
  }

  get hasSetCorruptAside(): boolean {
    return this.#kept !== null && this.#remains.has(this.#kept)
  }

  crash(): void {
    this.#store.crash()
  }

  /** Builds the store for the order `restore`. */
  async prepare({ backup, seed }: PreparedRestore): Promise<void> {
    const store = this.#newStore()
    await fillStore(backup, seed, (listener, newId) => store.open(listener, newId))
    this.#prepared = store
  }

  /** Performs the `order`, and opens the store. */
  async open(listener: LogListener, newId: DirectoryId | undefined): Promise<Store<Replica>> {
    // Only a peer with discovery has a directory id, and replaces its store.
    if (newId === undefined) return this.#store.open(listener)
    if (this.isCorrupt) await this.#quarantine()
    const { order } = this
    this.order = null
    if (order?.type === 'recover') {
      this.#store = await this.#seed(order, newId)
      this.#kept = null
    } else if (order?.type === 'set-aside') {
      this.#kept = this.#store
      this.#store = this.#newStore()
      await (await this.#store.open(deaf, newId)).mark('hasSeenData')
    } else if (order?.type === 'restore') {
      this.#store = required(this.#prepared, 'a prepared store')
      this.#kept = null
    } else if (order?.type === 'take-back') {
      this.#store = required(this.#kept, 'a store that was set aside')
      this.#kept = null
    }
    const store = await this.#store.open(listener, newId)
    const remains = store.recovered.configuration === null && this.#remains.get(this.#store)
    return {
      ...store,
      identity: store.identity && { ...store.identity, hasSetAside: this.hasSetAside },
      recovered: { ...store.recovered, ...remains },
    }
  }

  async #quarantine(): Promise<void> {
    const { identity, recovered } = await this.#store.open(deaf)
    const { ensembleId } =
      recovered.configuration === null ? (this.#remains.get(this.#store) ?? recovered) : recovered
    this.isCorrupt = false
    this.order = null
    this.#store = this.#newStore('a bad checksum')
    this.#remains.set(this.#store, { ensembleId })
    await this.#store.open(deaf, identity?.directoryId)
  }

  async #seed(
    {
      ensembleId,
      epoch,
      marker,
      isManual = false,
      fileEnsembleId,
    }: Order & { readonly type: 'recover' },
    directoryId: DirectoryId,
  ): Promise<MemoryStore<Replica>> {
    const former = await this.#store.open(deaf)
    const { replica, history } = former.recovered
    const last = required(former.recovered.configuration, 'a configuration')
    for (const page of history) replica.apply(page, pageCodec.decode(page), noObserver)
    const frozen = replica.freeze()
    const summary = { ...frozen.summary, configuration: null }
    await former.snapshot.write({ summary, take: (count) => frozen.take(count) })
    const configuration: Configuration = {
      ensembleId,
      version: 1,
      members: [{ id: 1, role: 'voter', directoryId }],
      cause: recoveryCause(last.ensembleId, replica.end.last, isManual),
      supersedes:
        fileEnsembleId !== undefined
          ? [fileEnsembleId]
          : [...(last.supersedes ?? []), last.ensembleId],
    }
    const seed = this.#newStore()
    let onSynced = (): void => undefined
    const { log, snapshot } = await seed.open({ ...deaf, onSynced: () => onSynced() }, directoryId)
    const [reader, installer] = [await former.snapshot.openReader(), await snapshot.beginInstall()]
    for (let isLast = false; !isLast;) {
      const chunk = await reader.read()
      await installer.write(chunk.bytes)
      isLast = chunk.last
    }
    await installer.finish()
    await new Promise<void>((resolve) => {
      onSynced = resolve
      log.append(1, [
        { type: 'accepted-epoch', epoch, leader: 0 },
        { type: 'snapshot-installed', at: replica.end },
        { type: 'configuration', configuration },
        ...endSessions(replica, epoch, 0, marker).map((page) => ({ type: 'page' as const, page })),
        { type: 'current-epoch', epoch },
      ])
    })
    return seed
  }

  #newStore(damaged?: string): MemoryStore<Replica> {
    return new MemoryStore({
      ...(damaged !== undefined && { damaged }),
      sinkFactory: this.#sinkFactory,
      emptyReplica: () => Replica.empty(),
      endOf: (replica) => replica.end,
      scheduleSync: this.#scheduleSync,
    })
  }
}

function required<T>(value: T | null, what: string): T {
  if (value === null) throw new Error(`the order needs ${what}, but the disk has none`)
  return value
}
