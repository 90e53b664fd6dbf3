/**
 * The interfaces of snapshot storage. A snapshot is the replicated state at one position in the log, updated
 * incrementally by checkpoints. `level-snapshot.ts` stores it in LevelDB, `memory-snapshot.ts` in memory;
 * `test/suite.ts` tests both.
 */
import type { Checkpoint, SnapshotRecord, SnapshotSummary } from '@conclave/core/internal'

/** Receives the records of a snapshot, then checks the whole. The core's `ReplicaBuilder` is one. */
export interface SnapshotSink<T> {
  /** A record, and its data, may be overwritten as soon as the next one is taken. */
  add(records: Iterable<SnapshotRecord>): void
  /** Throws if the digest or the counts of the added records differ from `summary`: corruption. */
  finish(summary: SnapshotSummary): T
}

/** A snapshot at one moment, read in chunks while writes continue. */
export interface SnapshotReader {
  readonly summary: SnapshotSummary
  /**
   * Returns the next chunk, of at most about 256 KiB. `last` is true for the final one, which is returned only if
   * all records match the summary. The caller owns the chunk's whole buffer. Throws `CorruptionError`.
   */
  read(): Promise<{ readonly bytes: Uint8Array; readonly last: boolean }>
  close(): Promise<void>
}

/** Reads single values of the snapshot that was in use when this reader was opened, as of its last checkpoint. */
export interface DataReader {
  /** Returns a copy of a znode's data. Throws `CorruptionError`. */
  readonly read: (path: string) => Uint8Array | null
  /** Allows a replaced snapshot to be deleted. */
  close(): void
}

/** Receives a snapshot, beside the one in use. */
export interface SnapshotInstaller<T> {
  /** Writes the next chunk. Resolves when it is written, but not yet durable. */
  write(bytes: Uint8Array): Promise<void>
  /** Makes everything durable, reads it back and checks it. Does not switch to it. */
  finish(): Promise<T>
  /** Deletes what was received. Idempotent. */
  discard(): Promise<void>
}

/** An open snapshot store. After a rejected write, it accepts only a full checkpoint. */
export interface Snapshot<T> {
  /** Loads everything into a sink. Returns `null` if there is no snapshot yet. Throws `CorruptionError`. */
  load(): Promise<T | null>
  /** Writes one checkpoint atomically and durably. Only one at a time. */
  write(checkpoint: Checkpoint): Promise<void>
  openReader(): Promise<SnapshotReader>
  /** Only one at a time. A snapshot in memory has none, because reading from it saves no memory. */
  openDataReader?(): DataReader | undefined
  /** Begins to receive a snapshot. Only one at a time. */
  beginInstall(): Promise<SnapshotInstaller<T>>
  close(): Promise<void>
}

/** The data that was read is not the data that was written. It is replaced from a good copy, never repaired. */
export class CorruptionError extends Error {
  override readonly name = 'CorruptionError'
}
