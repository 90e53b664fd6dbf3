/**
 * The interface between an `ApplicationSession` and the class that carries out its calls: `LocalSession` on a peer in
 * this process, `RemoteSession` over the wire. In `conclave/testing`, a `RecordedSession` wraps the `LocalSession`.
 */
import type {
  Limits,
  LockLine,
  TreeRequest,
  UnorderedReads,
  Zxid,
  StorageTrouble,
} from '@conclave/core/internal'
import type {
  AclLine,
  Bytes,
  Depth,
  QuotaLimits,
  QuotaReading,
  ReadOptions,
  ReadResult,
  SavedOptions,
  Scan,
  SessionId,
  Stat,
  Transaction,
  Watch,
} from '@conclave/core'
import type { CheckedWatch } from '../options/watch-options.ts'
import type { SessionLife } from './session-life.ts'

/** The reads, named after the methods of `Session`, with their answers. */
export interface ReadAnswers {
  readonly get: ReadResult
  readonly find: ReadResult | undefined
  readonly findAll: (ReadResult | undefined)[]
  readonly exists: Stat | undefined
  readonly children: string[]
  readonly getAcl: { readonly acl: readonly AclLine[]; readonly stat: Stat }
  readonly getQuota: QuotaReading | undefined
  readonly ephemerals: string[]
}

export type ReadType = keyof ReadAnswers

export interface SessionRead<Type extends ReadType = ReadType> {
  readonly type: Type
  readonly path: string
  /** All paths of `findAll`; `path` is the first one. */
  readonly paths?: readonly string[]
}

/** All calls, with their answers. */
export interface CallAnswers extends ReadAnswers {
  readonly create: { readonly path: string; readonly stat: Stat }
  readonly set: Stat
  readonly 'set-acl': Stat
  readonly delete: undefined
  readonly transaction: Awaited<ReturnType<Transaction['commit']>>
  readonly batch: ReadResult
  readonly 'close-session': undefined
  readonly countDescendants: number
  readonly setQuota: undefined
  readonly authenticate: undefined
  readonly sync: Zxid
  readonly reached: undefined
  readonly saved: undefined
}

export type SessionCall =
  | SessionRead
  | TreeRequest
  | { readonly type: 'countDescendants'; readonly path: string }
  | { readonly type: 'setQuota'; readonly path: string; readonly limits: QuotaLimits }
  | { readonly type: 'authenticate'; readonly scheme: string; readonly proof: Bytes }
  | { readonly type: 'sync' }
  | ({ readonly type: 'saved' } & Pick<SavedOptions, 'upTo' | 'onWait'>)
  | { readonly type: 'reached'; readonly zxid: Zxid }

export interface SessionBackend {
  readonly id: SessionId
  readonly timeoutMs: number
  readonly readOnly: boolean
  readonly limits: Limits
  readonly life: SessionLife
  readonly storageTrouble?: StorageTrouble | undefined
  readonly commonVersion?: number | undefined
  learnCommonVersion?(): Promise<void>
  readonly unordered: UnorderedReads
  readonly runsBatches: boolean
  readonly locks: LockLine
  /**
   * The fast path for reads: returns a copy of a znode if it is available synchronously. Unlike with
   * `peek`, `undefined` does not mean that the znode is missing.
   */
  known(path: string): ReadResult | undefined
  /**
   * The same as `Session.peek`. The caller has not validated the path, since that is unnecessary if the znode is found.
   */
  peek(path: string): ReadResult | undefined
  /**
   * Executes a call. Its arguments are already validated, except for credentials and quotas. Rejects or throws as
   * documented at `Session`, including when the session has ended or the signal is already aborted.
   */
  perform<C extends SessionCall>(
    call: C,
    options: ReadOptions | undefined,
  ): Promise<CallAnswers[C['type']]>
  scan(path: string, depth: Depth, options: ReadOptions): Scan
  /** Starts a watch. The session must not have ended. */
  watch(path: string, options: CheckedWatch): Watch
}
