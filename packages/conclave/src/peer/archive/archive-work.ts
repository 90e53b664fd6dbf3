/** Performs the transfers that the core requests for the option `backup`. A failure is an event, and never stops the peer. */
import {
  epochsSkippedAfterCrash,
  formatZxid,
  IdentityCheck,
  judgeMembers,
  markerPath,
  messageOf,
  restoreCause,
  type Announcement,
  type ArchiveEffect,
  type ArchiveEvent,
  type ArchiveOptions,
  type Chain,
  type Head,
  type HeadReading,
  type Member,
  type PeerCore,
  type Registration,
} from '@conclave/core/internal'
import type { Clock } from '@conclave/runtime'
import {
  backupOfReplica,
  BackupReader,
  CorruptionError,
  loadCurrent,
  packBackup,
  StorageFullError,
  type Archive,
  type LoadedChain,
  type Log,
  type SeedOfStore,
  type SnapshotReader,
} from '@conclave/storage'
import type { ArchiveLocation } from '../../archive/url/archive-options.ts'
import type { Registrar } from './registrar.ts'

type Effect<Type> = Extract<ArchiveEffect, { readonly type: Type }>

/** A store to build from the archive. */
export interface PreparedRestore {
  readonly backup: BackupReader
  readonly seed: SeedOfStore
  /** The time of the last write in the backup. */
  readonly lastWriteMs: number
  /** Says which writes may be lost; `null` if none is. */
  readonly loss: string | null
}

/** What the host of a peer provides for the option `backup`. */
export interface ArchiveHost {
  readonly archive: Archive
  /** For simulations, whose buckets share one URL. Default: those of the option. */
  readonly origin?: string
  readonly route?: string
  /** With a network: returns what the members that this head has named announce, if they have the peer's secret. Never rejects. */
  readonly greet?:
    | ((head: Head, members: readonly Registration[]) => Promise<readonly Announcement[]>)
    | undefined
  /** Builds the store beside the one in use. The reopening `restore` switches to it. */
  readonly prepareStore: (restore: PreparedRestore) => Promise<void>
}

export interface ArchiveParts extends ArchiveHost {
  readonly location: ArchiveLocation
  readonly options: ArchiveOptions
  /** Only if the archive is the registry. */
  readonly registrar: Registrar | undefined
  readonly core: PeerCore
  readonly log: Log
  readonly openReader: () => Promise<SnapshotReader>
  readonly clock: Clock
  /** Returns the only member of a restored ensemble, which is this peer. */
  readonly newMember: () => Member
  readonly warn: (code: string, message: string) => void
}

/** The time limit for finding the tail, until that has taken longer. */
const minTailMs = 5_000
/** Retention runs after a new snapshot, but not more often than this. */
const pruneMs = { bucket: 3_600_000, database: 60_000 }
/** A peer that waits for the head reads it more often than this. */
const recentReadMs = 10_000

export class ArchiveWork {
  readonly #parts: ArchiveParts
  readonly #running = new Set<Promise<unknown>>()
  #nextPruneMs = -Infinity
  #rewindSeenMs = -Infinity
  #isClosed = false
  #tailMs = minTailMs

  constructor(parts: ArchiveParts) {
    const { archive, options, core, clock } = (this.#parts = parts)
    if (!options.isRegistry) return
    const check = new IdentityCheck(options, options.isDatabase)
    archive.screen = (reading) =>
      core.announce(clock.nowMs()).hasData ? reading : check.screen(reading)
  }

  /** True if a recent read has shown that an operator has rewound or reset the archive. */
  get isRewound(): boolean {
    return this.#parts.clock.nowMs() - this.#rewindSeenMs < recentReadMs
  }

  /** Returns the event that answers the effect. Never rejects. */
  perform(effect: ArchiveEffect): Promise<ArchiveEvent> {
    switch (effect.type) {
      case 'read-head':
      case 'write-head':
        return this.#answer(
          'head-accessed',
          this.#within(effect.withinMs, this.#accessHead(effect)),
        )
      case 'upload-snapshot':
      case 'upload-log':
        return this.#answer(
          effect.type === 'upload-log' ? 'log-uploaded' : 'snapshot-uploaded',
          this.#upload(effect).then((chain) => ({ chain })),
        )
      case 'append-pages':
        return this.#answer('log-uploaded', this.#append(effect))
      case 'check-chain':
        return this.#answer('chain-checked', this.#check(effect.chain))
      case 'prepare-restore':
        return this.#answer('restore-prepared', this.#prepareRestore(effect))
    }
  }

  /** Cancels all transfers. Resolves when they no longer use the data directory. */
  async close(): Promise<void> {
    this.#isClosed = true
    if (this.#parts.registrar) await this.#parts.registrar.close()
    this.#parts.archive.place.close()
    await Promise.all(this.#running)
  }

  #answer(type: ArchiveEvent['type'], work: Promise<object>): Promise<ArchiveEvent> {
    const answered = work.then(
      (result): ArchiveEvent => ({ type, ...result }),
      (error: unknown): ArchiveEvent => ({
        type,
        failure: messageOf(error),
        ...(error instanceof StorageFullError && { isFull: true }),
      }),
    )
    this.#running.add(answered)
    return answered.finally(() => this.#running.delete(answered))
  }

  /** Stops waiting after `ms`. The request continues until its own time limit, so a write may still take effect. */
  #within<T>(ms: number | undefined, request: Promise<T>): Promise<T> {
    if (ms === undefined) return request
    return new Promise((resolve, reject) => {
      const giveUp = (): void => reject(new Error(`it has not answered within ${String(ms)} ms`))
      void request.then(resolve, reject).finally(this.#parts.clock.after(ms, giveUp))
    })
  }

  /** A long listing may take a minute, but one that hangs must not keep a leader from its head. So the limit begins short. */
  #withTail(reading: HeadReading): Promise<HeadReading> {
    const { archive, clock } = this.#parts
    const sinceMs = clock.nowMs()
    // The next one gets twice the time that this one has taken.
    return this.#within(this.#tailMs, archive.withTail(reading)).finally(() => {
      this.#tailMs = Math.max(minTailMs, 2 * Math.ceil(clock.nowMs() - sinceMs))
    })
  }

  async #accessHead(
    effect: Effect<'read-head' | 'write-head'>,
  ): Promise<Omit<Extract<ArchiveEvent, { type: 'head-accessed' }>, 'type'>> {
    const { archive, clock, options, greet } = this.#parts
    if (effect.type === 'read-head') {
      if (effect.probes) await (effect.isRoutine ? archive.checkRights() : archive.probe())
      const stored = await archive.readHead()
      const listsTail = effect.listsTail || stored.head?.claimant !== 0
      const reading = listsTail ? await this.#withTail(stored) : stored
      if (reading.head !== null && hasRewoundChain(reading.head)) this.#rewindSeenMs = clock.nowMs()
      if (reading.head === null || !reading.withheld || !effect.greets || !greet) return { reading }
      const { head, withheld } = reading
      const verdict = judgeMembers(head, options, await greet(head, withheld.members))
      return { reading: { ...reading, withheld: { ...withheld, ...verdict } } }
    }
    const { head } = effect
    const version = await archive.writeHead(head, effect.version, effect.keptAs)
    if (version === null) return {}
    const reading = { head, version }
    return { reading: head.claimant === 0 ? reading : await this.#withTail(reading) }
  }

  async #append({
    chain,
    pages,
    upToMs,
    version,
  }: Effect<'append-pages'>): Promise<{ chain?: Chain }> {
    const extended = await this.#parts.archive.append(chain, pages, Math.floor(upToMs), version)
    return extended === null ? {} : { chain: extended }
  }

  async #upload(effect: Effect<'upload-snapshot' | 'upload-log'>): Promise<Chain> {
    const { archive, log, openReader, core } = this.#parts
    const upToMs = Math.floor(effect.upToMs)
    if (effect.type === 'upload-log')
      return archive.uploadLog(log, effect.chain, effect.upTo, upToMs)
    const reader = await openReader()
    try {
      const origin = { ensembleId: core.inspect().ensembleId, peerId: core.id, takenMs: upToMs }
      const chain = await archive.uploadSnapshot(packBackup(reader, origin, 'lent'), {
        end: reader.summary.end,
        generation: effect.generation,
        upToMs,
      })
      this.#maybePrune()
      return chain
    } catch (error) {
      // The bucket may be full. But after corruption, an old chain may be the last good one: 0.6.0 did not verify its uploads.
      if (!(error instanceof CorruptionError)) this.#maybePrune()
      throw error
    } finally {
      await reader.close()
    }
  }

  async #check(chain: Chain): Promise<{ readonly incompleteId?: string }> {
    // Nobody else lists the entries while the ensemble is settled.
    void this.#parts.registrar?.sweep()
    return (await this.#parts.archive.seemsComplete(chain)) ? {} : { incompleteId: chain.id }
  }

  #maybePrune(): void {
    const { archive, clock, location, warn } = this.#parts
    if (clock.nowMs() < this.#nextPruneMs) return
    this.#nextPruneMs = clock.nowMs() + pruneMs[archive.place.database ? 'database' : 'bucket']
    archive.prune(clock.wallMs() - location.keepMs).catch((error: unknown) => {
      if (this.#isClosed) return
      warn(
        'CONCLAVE_BACKUP_FAILED',
        `old data cannot be deleted from ${location.label}, so it grows: ${messageOf(error)}`,
      )
    })
  }

  async #prepareRestore({
    head,
    seed,
    supersedes,
    ownLast,
  }: Effect<'prepare-restore'>): Promise<{ readonly isDamaged: boolean }> {
    const { archive, location, core, newMember, prepareStore } = this.#parts
    const loaded = await loadCurrent(archive, head)
    const { replica, damage } = loaded
    if (damage !== null && replica.end.last < ownLast) {
      replica.tree.discard()
      throw new Error(
        `${damage}, and what is left is older than this replica's data. To keep that, give the replicas another prefix. To take what is left, start this one on an empty directory`,
      )
    }
    const isWhole = head.isClosed || seed.marker.graceMs !== undefined
    const loss = lossOf({ ...head, isWhole }, loaded, location.label, core.inspect().status.damaged)
    const bytes = backupOfReplica(replica, loaded.upToMs)
    // A restore that has lost writes skips epochs, so that topics notice.
    const epoch = seed.epoch + (damage === null ? 0 : epochsSkippedAfterCrash)
    const lineage = {
      cause: restoreCause(new Date(loaded.upToMs).toISOString(), head.isClosed),
      supersedes,
    }
    const backup = await BackupReader.open(this.#untilClosed(bytes))
    try {
      await prepareStore({
        backup,
        lastWriteMs: loaded.upToMs,
        loss,
        seed: { members: [newMember()], attempt: 1, chosen: { ...seed, epoch }, lineage },
      })
      return { isDamaged: damage !== null }
    } finally {
      await backup.close()
    }
  }

  async *#untilClosed(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    for await (const chunk of chunks) {
      if (this.#isClosed) throw new Error('the peer has closed')
      yield chunk
    }
  }
}

function hasRewoundChain({ chain, generation }: Head): boolean {
  return chain !== null && chain.generation !== generation
}

/** `isWhole` is true if the owner has saved every acknowledged write. `corruption` says why the own store was quarantined, if it was. */
function lossOf(
  { chain, isWhole, generation }: Head & { readonly isWhole: boolean },
  { replica, upToMs, damage }: LoadedChain,
  label: string,
  corruption: string | null,
): string | null {
  const quarantined =
    corruption === null
      ? ''
      : `has quarantined its corrupt store (${corruption}), keeps those files in damaged-<time> in its directory, and `
  const restored = `this replica ${quarantined}has restored the data from ${label}`
  if (replica.tree.get(markerPath) === undefined)
    return `${restored}, which an operator has reset. No earlier write was kept`
  const isRewound = chain?.generation !== generation
  if (isWhole && damage === null && !isRewound && corruption === null) return null
  const time = new Date(damage === null ? (chain?.upToMs ?? upToMs) : upToMs).toISOString()
  const since = `after ${time} (zxid ${formatZxid(replica.end.last)})`
  const what =
    damage !== null
      ? `Writes ${since} are lost, because ${damage}`
      : isRewound
        ? `An operator has discarded the writes ${since}`
        : isWhole
          ? `The previous ensemble has saved all its writes, so only writes that were made without the option backup ${since} are lost`
          : `The previous ensemble did not close, so its writes ${since} may be lost, even acknowledged ones`
  return `${restored}. ${what}. The last write that it has is from ${new Date(upToMs).toISOString()}`
}
