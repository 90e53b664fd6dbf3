/**
 * Simulates one peer's disk: the log and the snapshot, each with its durable and its unsynced state.
 *
 * An append is durable once its fsync completes, which can take very long. A crash keeps a random prefix of the pending
 * appends, and sometimes the first records of the next append (a torn write). The snapshot changes only by atomic
 * checkpoints. A snapshot from the leader replaces the local one once its `snapshot-installed` record is durable.
 *
 * I/O can fail (disk-failures.ts), and stored data can be silently corrupted (bit rot: log-rot.ts, stored-snapshot.ts).
 * Corruption is detected on read, and the store is then quarantined (`damage`).
 */
import {
  formatZxid,
  type Checkpoint,
  type Effect,
  type EnsembleId,
  type Event,
  type LogRecord,
  type PeerId,
  type RecoveredState,
  type SnapshotRecord,
  type Zxid,
} from '@conclave/core/internal'
import { Random, type Microseconds, type Scheduler } from '@conclave/sim'
import type { Mark } from '../kernel/marks.ts'
import type { DiskEffect } from './disk-effects.ts'
import { DiskFailures } from './disk-failures.ts'
import { LogImage } from './log-image.ts'
import { LogRotKeeper, type LogRot } from './log-rot.ts'
import type { Machine } from '../kernel/machine.ts'
import { corruptionOf, recover } from './recovery.ts'
import { SnapshotTransfers } from './snapshot-transfers.ts'
import { StoredSnapshot, type ChunkRegistry, type SnapshotRot } from './stored-snapshot.ts'
import { SyncDevice } from './sync-device.ts'
import { demand, Violation } from '../kernel/violation.ts'

/** The speed and sizes of a disk, drawn for each run. */
export interface DiskProfile {
  /** Mean time of a sync. */
  readonly syncUs: Microseconds
  /** Probability that a sync takes longer, by `slowSyncUs` on average. */
  readonly slowSyncChance: number
  readonly slowSyncUs: Microseconds
  /** Mean time to read pages, one chunk, or one slice of a checkpoint. */
  readonly readUs: Microseconds
  /** Number of records in a chunk of a transfer, and in a slice of a checkpoint. */
  readonly chunkRecords: number
  /** Number of pages in a segment. Only whole segments are purged. */
  readonly segmentPages: number
}

/** The parts of the simulation that a disk uses. */
export interface DiskDependencies {
  readonly seed: number
  readonly peer: PeerId
  readonly scheduler: Scheduler
  readonly machine: Machine
  readonly chunks: ChunkRegistry
  readonly profile: DiskProfile
  /** Called when records have become durable, in order. */
  onDurable(records: readonly LogRecord[]): void
  /** Called on an I/O error. Returns true if the peer stops, as a correct peer must. */
  onFailed(reason: string): boolean
  /** Records that the run has covered a rare situation, such as a torn append. */
  reached(mark: Mark): void
}

interface Append {
  readonly seq: number
  /** The end of the durable log at the time of the write. */
  readonly syncedTo: Zxid
  readonly records: readonly LogRecord[]
  /** The received snapshot that a `snapshot-installed` record in this append makes current. */
  readonly snapshot: StoredSnapshot | null
}

export class Disk {
  readonly #dependencies: DiskDependencies
  readonly device: SyncDevice
  readonly #syncRandom: Random
  readonly #readRandom: Random
  readonly #crashRandom: Random
  readonly failures = new DiskFailures()
  readonly #rot = new LogRotKeeper()
  #durable = new LogImage()
  #appended = new LogImage()
  #pending: Append[] = []
  #durableSnapshot: StoredSnapshot | null = null
  #appendedSnapshot: StoredSnapshot | null = null
  #checkpoint: CheckpointWriter | null = null
  #transfers: SnapshotTransfers
  /** The id of the ensemble. The directory keeps it when the store is quarantined. */
  #ensembleId: EnsembleId = 0
  #emit: (event: Event) => void = () => undefined
  /**
   * Increases when the peer stops or opens the store. Older reads and writes then never complete.
   */
  #generation = 0
  #readBusyUntil: Microseconds = 0

  constructor(dependencies: DiskDependencies) {
    this.#dependencies = dependencies
    const { seed, peer } = dependencies
    this.#syncRandom = new Random(seed, 'disk-group', peer)
    const { scheduler, profile } = dependencies
    this.device = new SyncDevice(scheduler, profile, new Random(seed, 'disk-sync', peer))
    this.#readRandom = new Random(seed, 'disk-read', peer)
    this.#crashRandom = new Random(seed, 'disk-crash', peer)
    this.#transfers = this.#newTransfers()
  }

  /** The log that a restart would find if all pending appends were lost. */
  get durable(): LogImage {
    return this.#durable
  }

  /** The log with all appends so far. */
  get appended(): LogImage {
    return this.#appended
  }

  /** The snapshot that a restart would find, or `null` if it is corrupt. */
  get snapshot(): StoredSnapshot | null {
    return this.#durableSnapshot?.isRotten === true ? null : this.#durableSnapshot
  }

  get isRotten(): boolean {
    return this.#rot.damage !== null || this.#durableSnapshot?.isRotten === true
  }

  /** Returns why the next start would quarantine the store, or `null`. */
  findCorruption(): string | null {
    return this.#rot.damage ?? corruptionOf(this.#durableSnapshot, this.#dependencies.machine)
  }

  /**
   * Corrupts a record of the log. Returns a description, or `null` if there was no suitable record.
   */
  rotLog(kind: LogRot, choice: number): string | null {
    this.#noteIdle()
    const last = this.#rot.rot(kind, this.#durable, choice)
    return last === null ? null : `${kind} ${formatZxid(last)}`
  }

  /** Corrupts a record of the snapshot. Returns a description, or `null`. */
  rotSnapshot(kind: SnapshotRot, choice: number): string | null {
    const key = this.#durableSnapshot?.rot(kind, choice) ?? null
    return key === null ? null : `${kind} ${key}`
  }

  /** Reads the durable state, as a restart does. Later answers go to `emit`. */
  open(emit: (event: Event) => void): RecoveredState {
    this.#beginGeneration()
    this.failures.reopen()
    this.#emit = emit
    this.#pending = []
    this.#checkpoint = null
    this.#readBusyUntil = this.#dependencies.scheduler.now
    this.#appended = this.#durable.clone()
    this.#appendedSnapshot = this.#durableSnapshot
    this.#transfers = this.#newTransfers()
    const { machine } = this.#dependencies
    return recover(this.#durable, this.#durableSnapshot, machine, this.#ensembleId)
  }

  perform(effect: DiskEffect): void {
    switch (effect.type) {
      case 'append-log':
        this.#append(effect.seq, effect.records)
        break
      case 'purge-log':
        this.#purge(effect.upTo)
        break
      case 'read-log':
        this.#read(effect.reader, effect.after, effect.maxBytes)
        break
      case 'write-checkpoint':
        this.#writeCheckpoint(effect.checkpoint)
        break
      case 'open-snapshot':
        this.#transfers.openReader(effect.transfer, this.#appendedSnapshot)
        break
      case 'read-snapshot':
        this.#transfers.read(effect.transfer)
        break
      case 'write-snapshot':
        this.#transfers.write(effect)
        break
      case 'close-snapshot':
        this.#transfers.close(effect.transfer)
        break
    }
  }

  /**
   * Stops the peer without a sync. Keeps a random prefix of the pending appends, or none if the disk lies about its
   * syncs.
   */
  crash(): void {
    this.#noteIdle()
    this.#beginGeneration()
    const kept = this.failures.isLying ? 0 : this.#drawKept()
    for (const append of this.#pending.splice(0, kept)) this.#makeDurable(append)
    if (kept > 0 && this.failures.hasFailed) this.#dependencies.reached('ghost-write')
    const [torn] = this.#pending.splice(0)
    if (torn !== undefined && !this.failures.isLying) this.#keepBeginning(torn)
    if (this.#checkpoint?.isSyncing === true && this.#crashRandom.chance(0.5)) {
      this.#checkpoint.complete()
    }
    this.#checkpoint = null
  }

  /** Draws how many pending appends survive a crash. Favours a cut at a multi-record append, which can be torn. */
  #drawKept(): number {
    const tearable = this.#pending.findIndex((append) => append.records.length > 1)
    const drawn = this.#crashRandom.integer(0, this.#pending.length)
    return tearable >= 0 && this.#crashRandom.chance(0.5) ? tearable : drawn
  }

  /** Keeps the first records of a torn append, as recovery does. */
  #keepBeginning(torn: Append): void {
    const count = this.#crashRandom.integer(0, torn.records.length - 1)
    if (count === 0) return
    this.#dependencies.reached('append-torn')
    this.#makeDurable({ ...torn, records: torn.records.slice(0, count) })
  }

  /** Closes the store. Pending appends become durable, as `close` of a log promises. */
  close(): void {
    this.#beginGeneration()
    for (const append of this.#pending.splice(0)) this.#makeDurable(append)
    this.#checkpoint = null
    this.#rot.mark(this.#durable.end.last, this.#dependencies.scheduler.now, true)
  }

  /** Deletes everything. The new log begins with these records. */
  wipe(records: readonly LogRecord[] = []): void {
    this.#durable = new LogImage()
    for (const record of records) this.#durable.apply(record)
    this.#durableSnapshot = null
    this.#ensembleId = 0
    this.#rot.clear()
  }

  /** Quarantines the store. The new one contains only the reason and the id of the ensemble. */
  damage(reason: string): void {
    const ensembleId = this.#durable.configuration?.ensembleId ?? this.#ensembleId
    this.wipe([{ type: 'damage-found', reason }])
    this.#ensembleId = ensembleId
  }

  /** Ends all faults. Pending syncs complete at once, and later ones are never slow. */
  heal(): void {
    this.failures.heal()
    this.device.heal()
  }

  /** Drops everything that is in progress. */
  #beginGeneration(): void {
    this.#generation += 1
    this.device.drop()
  }

  #newTransfers(): SnapshotTransfers {
    const { machine, chunks, profile } = this.#dependencies
    return new SnapshotTransfers({
      machine,
      chunks,
      chunkRecords: profile.chunkRecords,
      answer: (event) => this.#answerLater(event),
      readingFails: () => this.failures.takeReadFailure('read-snapshot'),
      onFailed: (reason) => void this.#dependencies.onFailed(reason),
    })
  }

  #append(seq: number, records: readonly LogRecord[]): void {
    let snapshot: StoredSnapshot | null = null
    for (const record of records) {
      this.#appended.apply(record)
      if (record.type === 'snapshot-installed') {
        snapshot = this.#transfers.takeReceived(record.at)
        this.#appendedSnapshot = snapshot
      }
    }
    this.#pending.push({ seq, syncedTo: this.#durable.end.last, records, snapshot })
    this.device.whenSynced(() => this.#synced(seq))
  }

  /**
   * Completes the fsync of append `seq`. An I/O error normally stops the peer. A peer with a planted bug continues, and
   * is told that the append is synced although nothing became durable.
   */
  #synced(seq: number): void {
    const failure = this.#takeFailure('append')
    // The append stays pending: after the crash, the next start may find it.
    if (failure !== null && this.#dependencies.onFailed(failure)) return
    if (failure !== null || this.failures.isLying) {
      this.#emit({ type: 'log-synced', seq })
      return
    }
    // One sync may also cover later appends.
    const upTo = this.#syncRandom.chance(0.5) ? (this.#pending.at(-1)?.seq ?? seq) : seq
    let newest = 0
    while (this.#pending[0] !== undefined && this.#pending[0].seq <= upTo) {
      const append = this.#pending.shift() as Append
      this.#makeDurable(append)
      newest = append.seq
    }
    if (newest > 0) this.#emit({ type: 'log-synced', seq: newest })
  }

  #makeDurable(append: Append): void {
    for (const record of append.records) this.#durable.apply(record)
    const installs = append.records.some((record) => record.type === 'snapshot-installed')
    if (append.snapshot !== null && installs) this.#durableSnapshot = append.snapshot
    this.#rot.confirm(append.syncedTo, this.#dependencies.scheduler.now)
    this.#dependencies.onDurable(append.records)
  }

  /** Returns the reason if this write fails now, or `null`. */
  #takeFailure(use: 'append' | 'checkpoint'): string | null {
    return this.failures.takeWriteFailure(use, this.#dependencies.scheduler.now)
  }

  /** Simulates the end mark that an idle log writes. Pages before the mark become eligible for bit rot. */
  #noteIdle(): void {
    const { now } = this.#dependencies.scheduler
    if (this.#pending.length === 0) this.#rot.mark(this.#durable.end.last, now, false)
  }

  #purge(upTo: Zxid): void {
    const snapshotEnd = this.#durableSnapshot?.end.last ?? (0 as Zxid)
    demand(
      upTo <= snapshotEnd,
      'D2',
      () => `purge up to ${formatZxid(upTo)}, but the snapshot ends at ${formatZxid(snapshotEnd)}`,
    )
    const purgeable = this.#durable.between(this.#durable.start.last, upTo)
    const whole = purgeable.length - (purgeable.length % this.#dependencies.profile.segmentPages)
    const newest = purgeable[whole - 1]
    if (newest === undefined) return
    this.#durable.purge(newest.last)
    this.#appended.purge(newest.last)
    this.#rot.purge(newest.last)
  }

  #read(reader: number, after: Zxid, maxBytes: number): void {
    this.#later(() => {
      const pages = this.#appended.readAfter(after, maxBytes)
      const failure = this.failures.takeReadFailure('read-log')
      const isBad = pages.some((page) => this.#rot.isBad(page.last))
      if (isBad && this.#dependencies.onFailed('read-log: a record has a wrong CRC')) return
      if (failure !== null) {
        this.#emit({ type: 'log-read-failed', reader, reason: failure })
        return
      }
      this.#emit({ type: 'log-read', reader, pages })
    })
  }

  #writeCheckpoint(checkpoint: Extract<Effect, { type: 'write-checkpoint' }>['checkpoint']): void {
    if (this.#checkpoint !== null) throw new Violation('D2', 'two checkpoints at once')
    const { end } = checkpoint.summary
    demand(
      this.#durable.holds(end) && end.last <= this.#durable.end.last,
      'D2',
      () => `a checkpoint at ${formatZxid(end.last)} has pages that are not durable in the log`,
    )
    if (this.#appendedSnapshot === null) {
      this.#appendedSnapshot = new StoredSnapshot()
      this.#durableSnapshot = this.#appendedSnapshot
    }
    const writer = new CheckpointWriter(checkpoint, this.#appendedSnapshot)
    this.#checkpoint = writer
    this.#takeSlice(writer)
  }

  /** Collects a checkpoint's records a few at a time, so that the peer runs in between, then syncs them. */
  #takeSlice(writer: CheckpointWriter): void {
    this.#later(() => {
      if (writer.takeSlice(this.#dependencies.profile.chunkRecords)) this.#takeSlice(writer)
      else {
        this.device.whenSynced(() => {
          const failure = this.#takeFailure('checkpoint')
          if (failure !== null && this.#dependencies.onFailed(failure)) return
          if (failure === null) writer.complete()
          this.#checkpoint = null
          this.#emit({ type: 'checkpoint-written' })
        })
      }
    })
  }

  #answerLater(event: () => Event | null): void {
    this.#later(() => {
      const answer = event()
      if (answer !== null) this.#emit(answer)
    })
  }

  #later(action: () => void): void {
    const { scheduler, profile } = this.#dependencies
    const generation = this.#generation
    // Reads run one at a time, in the order of their requests.
    const begins = Math.max(scheduler.now, this.#readBusyUntil)
    this.#readBusyUntil = begins + this.#readRandom.exponential(profile.readUs)
    scheduler.at(this.#readBusyUntil, () => {
      if (generation === this.#generation) action()
    })
  }
}

/**
 * Writes one checkpoint into a snapshot. It takes the records slice by slice, while the peer
 * continues to change its tree, and then writes all of them at once.
 */
class CheckpointWriter {
  readonly #checkpoint: Checkpoint
  readonly #target: StoredSnapshot
  readonly #records: SnapshotRecord[] = []
  #taken = false

  constructor(checkpoint: Checkpoint, target: StoredSnapshot) {
    this.#checkpoint = checkpoint
    this.#target = target
  }

  /**
   * True once all records are taken. From then on, a crash may find the checkpoint written or not.
   */
  get isSyncing(): boolean {
    return this.#taken
  }

  /** Takes up to `max` records. Returns false if there are no more. */
  takeSlice(max: number): boolean {
    const records = this.#checkpoint.take(max)
    this.#records.push(...records)
    this.#taken = records.length === 0
    return !this.#taken
  }

  /** Writes the records into the snapshot, because their sync has completed. */
  complete(): void {
    this.#target.write(this.#records, this.#checkpoint.summary)
  }
}
