/**
 * The interface of the log: an append-only sequence of records that become durable in order. Most records are pages
 * (batches of txns). `write-ahead-log.ts` stores it on disk, `memory-log.ts` in memory; `test/suite.ts` tests both.
 *
 * A "page end" identifies a page by its last zxid and its CRC.
 */
import type { Configuration, LogRecord, Page, PageEnd, PeerId, Zxid } from '@conclave/core/internal'

/** Receives the events of a log. */
export interface LogListener {
  /**
   * Every append up to and including `seq` is durable. Called in order, never before `append` returns.
   */
  onSynced(seq: number): void
  /**
   * An append failed. It may or may not be durable. The log accepts no more appends and must be opened
   * again.
   */
  onFailed(error: unknown): void
  /**
   * A purge has ended. `failure` says why some segments could not be deleted, or is `null`. The next
   * purge tries again; until one succeeds, the log grows.
   */
  onPurged(failure: unknown): void
  /**
   * The log could not start a thread of its own. It works, but its writes wait for other work of the
   * process in libuv's pool.
   */
  onThreadMissing?(reason: string): void
}

/** The content of a log when it was opened. All of it is durable. */
export interface RecoveredLog {
  readonly acceptedEpoch: number
  /** The leader to which acceptedEpoch was promised, or 0. */
  readonly acceptedLeader: PeerId
  readonly currentEpoch: number
  /**
   * The last configuration that the log records as committed, or the founding one. Later ones are in
   * pages.
   */
  readonly configuration: Configuration | null
  /** The page end at which the current snapshot was received from a leader; `null` if none was received. */
  readonly installed: PageEnd | null
  /** The page end after which the log's pages begin; `noPage` if the log has all pages. */
  readonly start: PageEnd
  /** The end of every page in the log, in order, beginning with the first page after `start`. */
  readonly pageEnds: readonly PageEnd[]
  /** The size of all these pages together. */
  readonly pageBytes: number
  /** Why the store may have lost data, if a `damage-found` record has no `damage-healed` after it; otherwise `null`. */
  readonly damaged: string | null
}

/** An open log. Failed writes never throw here: `onFailed` reports them. */
export interface Log {
  readonly recovered: RecoveredLog
  /** Appends the records. They become durable in order; `onSynced(seq)` reports it. */
  append(seq: number, records: readonly LogRecord[]): void
  /**
   * Reads consecutive pages after the page that ends at `after`: at least one, then as many as fit into
   * `maxBytes`. Empty if no page follows, or if the log no longer goes back to `after`.
   */
  read(after: Zxid, maxBytes: number): Promise<readonly Page[]>
  /** Deletes pages up to and including `upTo`, in whole segments only. */
  purge(upTo: Zxid): void
  /** Makes all appends durable, marks the end, closes. Idempotent. */
  close(): Promise<void>
}
