/** Scans as applications see them: options, results, the iterator. Types only. */
import type { Zxid } from '../zxid.ts'
import type { Depth } from './watch.ts'
import type { AclReading } from './session.ts'
import type { ReadOptions, ReadResult, SessionStat } from './znode.ts'

/** Options of `scan`. */
export interface ScanOptions extends ReadOptions {
  /** How much the scan covers: the znode alone, also its children, or its whole subtree. Default: `children`. */
  readonly depth?: Depth | undefined
}

/** A znode that a scan found. */
export interface ScannedZnode extends ReadResult {
  /** The path of the znode. */
  readonly path: string
  /** The zxid that the whole scan shows: the same for each of its znodes. */
  readonly zxid: Zxid
}

/**
 * The znodes of a scan: parents before their children, siblings in no fixed order. Loop over it:
 * leaving the loop ends the scan.
 */
export interface Scan extends AsyncIterableIterator<ScannedZnode>, AsyncDisposable {
  /** Reads the next znode. */
  next(): Promise<IteratorResult<ScannedZnode, undefined>>
  /** Ends the scan. */
  return(): Promise<IteratorResult<ScannedZnode, undefined>>
  /** Ends the scan when the block that holds it ends. */
  [Symbol.asyncDispose](): PromiseLike<void>
  /** Returns the scan itself. */
  [Symbol.asyncIterator](): Scan
}

/** A read-only source of znodes: a `Session`, or the data of a stopped peer. */
export interface ZnodeSource {
  /** Reads the metadata of a znode. Returns `undefined` if the znode does not exist. */
  exists(path: string, options?: ReadOptions): Promise<SessionStat | undefined>
  /** Reads the ACL of a znode. */
  getAcl(path: string, options?: ReadOptions): Promise<Pick<AclReading, 'acl'>>
  /** Reads a znode and the znodes below it, all at one zxid, parents before their children. */
  scan(path: string, options?: ScanOptions): AsyncIterable<ScannedZnode>
}
