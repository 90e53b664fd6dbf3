/**
 * The log of a store: a write-ahead log that also switches the snapshot. The record `snapshot-installed`
 * names the database of a received snapshot. When it is durable, the snapshot switches to that database,
 * and only then the listener is notified.
 *
 * It also passes two facts on to the directory: the ensemble that the log belongs to, and that its
 * corruption is healed.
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
  sealInstalled(at: PageEnd): {
    readonly directory: string
    readonly configuration: Configuration | null
  }
  switchToInstalled(): void
}

/** Facts from log records that `conclave.json` holds too. */
export interface DirectoryNote {
  readonly ensembleId?: EnsembleId
  readonly unhealed?: false
}

export class StoreLog implements Log {
  readonly #listener: LogListener
  readonly #note: (note: DirectoryNote) => Promise<void>
  #log!: NamingLog
  #snapshot: SwitchedSnapshot | null = null
  /** The append that installs the received snapshot. */
  #switchAt: number | null = null
  /** The note for the directory, written once append `at` is durable. */
  #noted: { readonly at: number; readonly note: DirectoryNote } | null = null
  /** The last durable append that is not reported yet, while a note is written. */
  #unreported: number | null = null
  #isNoting = false
  #failed = false

  /** For `open`. */
  constructor(listener: LogListener, note: (note: DirectoryNote) => Promise<void>) {
    this.#listener = listener
    this.#note = note
  }

  /**
   * Wraps the log that `openLog` opens. Calls `note` with facts for the directory once they are durable.
   * If `note` rejects, the log fails.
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

  /** Sets the snapshot that later records switch. */
  follow(snapshot: SwitchedSnapshot): void {
    this.#snapshot = snapshot
  }

  append(seq: number, records: readonly LogRecord[]): void {
    this.#log.append(
      seq,
      records.map((record) => this.#completed(seq, record)),
    )
  }

  #completed(seq: number, record: LogRecord): AppendedRecord {
    const note = noteOf(record)
    if (note !== null) this.#noted = { at: seq, note: { ...this.#noted?.note, ...note } }
    if (record.type !== 'snapshot-installed' || this.#snapshot === null) return record
    const installed = this.#snapshot.sealInstalled(record.at)
    this.#switchAt = seq
    return { ...record, ...installed }
  }

  #onSynced(seq: number): void {
    if (this.#switchAt !== null && this.#switchAt <= seq) {
      this.#switchAt = null
      this.#snapshot?.switchToInstalled()
    }
    this.#unreported = seq
    this.#report()
  }

  /** Reports the last durable append. Before that, the directory notes the facts that belong to it. */
  #report(): void {
    const seq = this.#unreported
    if (seq === null || this.#isNoting || this.#failed) return
    if (this.#noted === null || this.#noted.at > seq) {
      this.#unreported = null
      this.#listener.onSynced(seq)
      return
    }
    const { note } = this.#noted
    this.#noted = null
    this.#isNoting = true
    this.#note(note).then(
      () => {
        this.#isNoting = false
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
