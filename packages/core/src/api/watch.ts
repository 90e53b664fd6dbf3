/** Watches as applications see them: options, changes, the iterator. Types only. */
import type { Zxid } from '../zxid.ts'
import type { SessionStat } from './znode.ts'

/**
 * How much a watch or a scan covers. `node`: the znode itself. `children`: the znode and its direct
 * children. `subtree`: the znode and everything below it.
 */
export type Depth = 'node' | 'children' | 'subtree'

/** Options of `watch`. */
export interface WatchOptions {
  /** Ends the watch when the signal aborts. A loop over the watch then ends without an error. Default: none. */
  readonly signal?: AbortSignal | undefined
  /** How much the watch covers: the znode alone, also its children, or its whole subtree. Default: `node`. */
  readonly depth?: Depth | undefined
  /**
   * Starts with a `snapshot` of each znode that exists now, parents first. Changes follow. Default:
   * false.
   */
  readonly initial?: boolean | undefined
  /**
   * Starts with the changes after this zxid, so that a new watch continues where another one ended. The zxid
   * can come from a change, a scan or `sync`, of any session on any peer of the ensemble. If the peer no
   * longer has all of these changes, the watch starts with a `gap`. Cannot be used together with `initial`.
   * Default: none.
   */
  readonly since?: Zxid | undefined
  /**
   * Maximum number of changes that wait to be taken; the rest become one `gap`. From 1 to 16,777,216.
   * Default: 1,024.
   */
  readonly highWaterMark?: number | undefined
}

/**
 * One item of a watch.
 *
 * - `snapshot`: a znode that existed when the watch started.
 * - `created`, `changed`, `deleted`: a change of a znode.
 * - `gap`: changes are missing here. Read again what you need; later changes follow.
 */
export type Change =
  | {
      /** `changed` means that the data was set. */
      readonly type: 'snapshot' | 'created' | 'changed'
      /** The path of the znode. */
      readonly path: string
      /** The zxid of the change; of a `snapshot`, the zxid at which the znode was read. */
      readonly zxid: Zxid
      /** The data of the znode at that zxid. */
      readonly data: Uint8Array
      /** The metadata of the znode at that zxid. */
      readonly stat: SessionStat
    }
  | {
      /** The znode was deleted. */
      readonly type: 'deleted'
      /** The path of the znode. */
      readonly path: string
      /** The zxid of the deletion. */
      readonly zxid: Zxid
      /** Never set: a deleted znode has no data. */
      readonly data?: undefined
      /** Never set: a deleted znode has no metadata. */
      readonly stat?: undefined
    }
  | {
      /** Changes are missing here. */
      readonly type: 'gap'
      /**
       * Why changes are missing. `overflow`: they came faster than they were taken. `snapshot`: the peer
       * was far behind, and got a snapshot instead of the changes. `forgotten`: the peer no longer has
       * all changes after `since`. `reconnected`: a session of `connect` lost its connection, or a write happened
       * between the session's last reply and the start of the watch.
       */
      readonly reason: 'reconnected' | 'overflow' | 'snapshot' | 'forgotten'
    }

/**
 * The changes of a watch, in the order in which they were applied. Loop over it: leaving the loop
 * ends the watch.
 */
export interface Watch extends AsyncIterableIterator<Change>, AsyncDisposable {
  /** @internal True while a `next()` waits: every change that the session has received was taken. */
  readonly isAwaited?: boolean | undefined
  /** Waits for the next change. */
  next(): Promise<IteratorResult<Change, undefined>>
  /** Ends the watch and drops the changes that were not taken. */
  return(): Promise<IteratorResult<Change, undefined>>
  /** Ends the watch when the block that holds it ends. */
  [Symbol.asyncDispose](): PromiseLike<void>
  /** Returns the watch itself. */
  [Symbol.asyncIterator](): Watch
}
