/**
 * Wraps the write-ahead log, to keep the rest of the store consistent with it. Before an append is reported as durable,
 * this wrapper performs its side effects.
 *
 * A `snapshot-installed` record switches the snapshot to the database that was received from the leader. A
 * `configuration` or `damage-healed` record updates the directory's `conclave.json` (see `DirectoryNote`).
 */
import type {
  Configuration,
  EnsembleId,
  LogRecord,
  Page,
  PageEnd,
  Zxid,
} from '@conclave/core/internal'
import type { Log, LogListener } from '../wal/log.ts'
import type { AppendedRecord } from '../wal/log-state.ts'
import type { RecoveredWriteAheadLog } from '../wal/recovered-log.ts'

/** A log whose records can name the snapshot's database. */
export interface NamingLog extends Log {
  readonly recovered: RecoveredWriteAheadLog
  append(seq: number, records: readonly AppendedRecord[]): void
}

/** The snapshot, as the log uses it. */
export interface SwitchedSnapshot {
  /** Prepares the received snapshot for the switch. Returns the fields to add to its `snapshot-installed` record. */
  sealInstalled(at: PageEnd): {
    readonly directory: string
    readonly configuration: Configuration | null
  }
  /** Makes the received snapshot the current one. Called once that record is durable. */
  switchToInstalled(): void
}

/** An update of `conclave.json`: the ensemble id, or that a leader has refilled the store after corruption. */
export interface DirectoryNote {
  readonly ensembleId?: EnsembleId
  readonly unhealed?: false
}

export class StoreLog implements Log {
  readonly #listener: LogListener
  readonly #writeNote: (note: DirectoryNote) => Promise<void>
  #log!: NamingLog
  #snapshot: SwitchedSnapshot | null = null
  /** The sequence number of the pending append that installs a received snapshot. */
  #switchSeq: number | null = null
  /** The pending update of `conclave.json`, written once the append `at` is durable. */
  #pendingNote: { readonly at: number; readonly note: DirectoryNote } | null = null
  /** The last durable append, if its report is waiting for an update of `conclave.json`. */
  #unreported: number | null = null
  #isWritingNote = false
  #failed = false

  /** Internal: use `open`. */
  constructor(listener: LogListener, note: (note: DirectoryNote) => Promise<void>) {
    this.#listener = listener
    this.#writeNote = note
  }

  /**
   * Wraps the log that `openLog` opens. Calls `note` to update `conclave.json` once the corresponding records are
   * durable. If `note` rejects, the log fails.
   */
  static async open(
    listener: LogListener,
    note: (note: DirectoryNote) => Promise<void>,
    openLog: (listener: LogListener) => Promise<NamingLog>,
  ): Promise<StoreLog> {
    const log = new StoreLog(listener, note)
    log.#log = await openLog({
      onSynced: (seq) => log.#onSynced(seq),
      onFailed: (error) => log.#onFailed(error),
      onPurged: (failure) => listener.onPurged(failure),
      onThreadMissing: (reason) => listener.onThreadMissing?.(reason),
    })
    return log
  }

  get recovered(): RecoveredWriteAheadLog {
    return this.#log.recovered
  }

  /** Sets the snapshot that `snapshot-installed` records switch. */
  follow(snapshot: SwitchedSnapshot): void {
    this.#snapshot = snapshot
  }

  append(seq: number, records: readonly LogRecord[]): void {
    this.#log.append(
      seq,
      records.map((record) => this.#prepareRecord(seq, record)),
    )
  }

  #prepareRecord(seq: number, record: LogRecord): AppendedRecord {
    const note = noteOf(record)
    if (note !== null)
      this.#pendingNote = { at: seq, note: { ...this.#pendingNote?.note, ...note } }
    if (record.type !== 'snapshot-installed' || this.#snapshot === null) return record
    const installed = this.#snapshot.sealInstalled(record.at)
    this.#switchSeq = seq
    return { ...record, ...installed }
  }

  #onSynced(seq: number): void {
    if (this.#switchSeq !== null && this.#switchSeq <= seq) {
      this.#switchSeq = null
      this.#snapshot?.switchToInstalled()
    }
    this.#unreported = seq
    this.#report()
  }

  /** Reports the last durable append to the listener, after writing any update of `conclave.json` that it requires. */
  #report(): void {
    const seq = this.#unreported
    if (seq === null || this.#isWritingNote || this.#failed) return
    if (this.#pendingNote === null || this.#pendingNote.at > seq) {
      this.#unreported = null
      this.#listener.onSynced(seq)
      return
    }
    const { note } = this.#pendingNote
    this.#pendingNote = null
    this.#isWritingNote = true
    this.#writeNote(note).then(
      () => {
        this.#isWritingNote = false
        this.#report()
      },
      (error: unknown) => this.#onFailed(error),
    )
  }

  #onFailed(error: unknown): void {
    if (this.#failed) return
    this.#failed = true
    this.#listener.onFailed(error)
  }

  read(after: Zxid, maxBytes: number): Promise<readonly Page[]> {
    return this.#log.read(after, maxBytes)
  }

  purge(upTo: Zxid): void {
    this.#log.purge(upTo)
  }

  close(): Promise<void> {
    return this.#log.close()
  }
}

function noteOf(record: LogRecord): DirectoryNote | null {
  if (record.type === 'configuration') return { ensembleId: record.configuration.ensembleId }
  return record.type === 'damage-healed' ? { unhealed: false } : null
}
