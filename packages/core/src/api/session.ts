/**
 * The `Session` of applications: the same for a session on a peer in this process and for one of
 * `connect`. Types only; each implementation documents its own state.
 */
import type { Zxid } from '../zxid.ts'
import type { LockLine } from './lock-line.ts'
import type { Scan, ScanOptions } from './scan.ts'
import type { StorageTrouble } from './storage-trouble.ts'
import type { UnorderedReads } from './unordered-reads.ts'
import type { Watch, WatchOptions } from './watch.ts'
import type {
  AclLine,
  Bytes,
  Call,
  CreateOptions,
  DeleteOptions,
  ReadOptions,
  ReadResult,
  SessionIdText,
  SessionStat,
  SetAclOptions,
  SetOptions,
} from './znode.ts'

/** The result of one operation in a committed transaction. */
export type TransactionResult =
  | {
      /** A znode was created. */
      readonly type: 'create'
      /** The path of the new znode, with the digits that `sequential` appended. */
      readonly path: string
      /** The metadata of the new znode. */
      readonly stat: SessionStat
    }
  | {
      /** The data was set. */
      readonly type: 'set'
      /** The metadata after this operation. */
      readonly stat: SessionStat
    }
  | {
      /** A znode was deleted. */
      readonly type: 'delete'
    }
  | {
      /** The version was as expected. */
      readonly type: 'check'
    }

/** The version that a znode must have: a number, or options as `Session.set` takes them. */
export type ExpectedVersion =
  | number
  | {
      /** Default: any version. */
      readonly version?: number | undefined
    }

/** The result of a committed transaction. */
export interface CommittedTransaction {
  /** The zxid of the transaction. */
  readonly zxid: Zxid
  /** One result for each operation, in the same order. */
  readonly results: readonly TransactionResult[]
}

/** An ownership that `Transaction.guard` can check, such as an `Owner` of `conclave/recipes`. */
export interface Guard {
  /** The znode that proves the ownership. */
  readonly proof: {
    /** Its path. */
    readonly path: string
    /** Its version while the ownership lasts. */
    readonly version: number
  }
}

/**
 * Several writes that are applied together, or not at all. Later operations see the effects of earlier
 * ones. Nothing is sent before `commit`. The other methods throw for an invalid argument.
 */
export interface Transaction {
  /** Rejects the whole transaction unless the znode exists and has this version. */
  check(path: string, version: number): this
  /**
   * Rejects the whole transaction, with `NO_NODE` or `BAD_VERSION`, if the ownership has been lost. `owner` is the
   * object that a recipe passes to its callback. Its `proof` names a znode and a version that match only while the
   * ownership lasts.
   */
  guard(owner: Guard): this
  /** Creates a znode, as `Session.create` does. */
  create(
    path: string,
    data?: Bytes,
    options?: Pick<CreateOptions, 'mode' | 'sequential' | 'acl'>,
  ): this
  /** Replaces the data of a znode, as `Session.set` does. */
  set(path: string, data: Bytes, expected?: ExpectedVersion): this
  /** Deletes a znode without children, as `Session.delete` does. */
  delete(path: string, expected?: ExpectedVersion): this
  /**
   * Applies all operations at one zxid. If one of them is refused, rejects with its error, and none is
   * applied. A transaction can be committed once.
   */
  commit(call?: Call): Promise<CommittedTransaction>
}

/**
 * The state of a session.
 *
 * - `connected`: the ensemble keeps the session.
 * - `suspended`: the ensemble has not confirmed the session for most of its timeout. The session may have
 *   expired, or it may become `connected` again.
 * - `expired`: the ensemble ended the session because of its timeout.
 * - `closed`: the application closed the session or its peer, or the peer stopped.
 */
export type SessionState = 'connected' | 'suspended' | 'expired' | 'closed'

/** A number of znodes, a number of bytes, or both. Each is an integer from 0. */
export interface QuotaAmount {
  /** Number of znodes, including the root of the subtree. Default: no limit. */
  readonly count?: number | undefined
  /** Total size of their data, in bytes. Default: no limit. */
  readonly bytes?: number | undefined
}

/** The limits of a subtree. */
export interface QuotaLimits {
  /**
   * Going over this is reported: in `peer.status()` and on the diagnostics channel `conclave:quota`.
   * Default: no limit.
   */
  readonly soft?: QuotaAmount | undefined
  /**
   * Going over this is refused: `create` and `set` reject with `QUOTA_EXCEEDED`. Default: no limit.
   */
  readonly hard?: QuotaAmount | undefined
}

/** The quota of a subtree, and how much of it is used. */
export interface QuotaReading extends QuotaLimits {
  /** The limits that are reported. */
  readonly soft: QuotaAmount
  /** The limits that are enforced. */
  readonly hard: QuotaAmount
  /** What the subtree has now. */
  readonly used: {
    /** Number of znodes, including the root of the subtree. */
    readonly count: number
    /** Total size of their data, in bytes. */
    readonly bytes: number
  }
}

/** A znode that was created. */
export interface CreatedZnode {
  /** The path of the new znode, with the digits that `sequential` appended. */
  readonly path: string
  /** The metadata of the new znode. */
  readonly stat: SessionStat
}

/** An ACL that was read. */
export interface AclReading {
  /** The lines of the ACL. */
  readonly acl: readonly AclLine[]
  /** The metadata of the znode. */
  readonly stat: SessionStat
}

/**
 * A client's session with the ensemble. All reads and writes go through one.
 *
 * Each call returns a promise, which rejects with a `CoordinationError`. Calls of one session take effect
 * in the order in which they are made: a read sees the session's earlier writes.
 */
export interface Session extends AsyncDisposable {
  /** The id of the session. */
  readonly id: SessionIdText
  /** The state at this moment. */
  readonly state: SessionState
  /** The session timeout that the ensemble granted, in ms. `Infinity` for a read-only session. */
  readonly timeoutMs: number
  /** True if the session was opened with `readOnly`. Its writes reject with `NOT_READ_ONLY`. */
  readonly readOnly: boolean
  /** Aborts when the session is `expired` or `closed`. The reason is a `CoordinationError`. */
  readonly alive: AbortSignal
  /**
   * Returns a signal that aborts when the session is no longer certain to live: when it is `suspended`,
   * `expired` or `closed`. Use it to stop work that only one owner may do. The signal stays aborted; call
   * `certain()` again after the session is `connected` again.
   */
  certain(): AbortSignal

  /**
   * Creates a znode. Without `data`, it has no bytes.
   *
   * Rejects with `NODE_EXISTS`, with `NO_NODE` if the parent is missing, or with
   * `NO_CHILDREN_FOR_EPHEMERALS`.
   */
  create(path: string, data?: Bytes, options?: CreateOptions): Promise<CreatedZnode>
  /** Reads a znode. Rejects with `NO_NODE` if it does not exist. */
  get(path: string, options?: ReadOptions): Promise<ReadResult>
  /** Reads a znode. Returns `undefined` if it does not exist. */
  find(path: string, options?: ReadOptions): Promise<ReadResult | undefined>
  /**
   * Reads several znodes at one zxid: no write happens between them. Returns one result for each path,
   * `undefined` for a znode that does not exist. At most 10,000 paths (`limits.maxOperations`). Rejects
   * with `NO_AUTH` if the session may not read one of them.
   */
  findAll(
    paths: readonly string[],
    options?: ReadOptions,
  ): Promise<readonly (ReadResult | undefined)[]>
  /** Replaces the data of a znode. Rejects with `NO_NODE` or `BAD_VERSION`. */
  set(path: string, data: Bytes, options?: SetOptions): Promise<SessionStat>
  /** Deletes a znode. Rejects with `NO_NODE`, `BAD_VERSION` or `NOT_EMPTY`. */
  delete(path: string, options?: DeleteOptions): Promise<void>
  /** Reads the metadata of a znode. Returns `undefined` if the znode does not exist. */
  exists(path: string, options?: ReadOptions): Promise<SessionStat | undefined>
  /**
   * Adds an identity to this session, for ACLs that name it. With the scheme `digest`, the proof is
   * `user:password`. The session keeps its identities until it ends.
   *
   * Rejects with `AUTH_FAILED` if the scheme or the proof is not accepted. A peer accepts `digest` only.
   */
  authenticate(scheme: string, proof: Bytes, call?: Call): Promise<void>
  /**
   * Reads the ACL of a znode. Rejects with `NO_NODE` or `NO_AUTH`. If the session may read the znode but
   * not change its ACL, password hashes are shown as `x`.
   */
  getAcl(path: string, options?: ReadOptions): Promise<AclReading>
  /** Replaces the ACL of a znode. Rejects with `INVALID_ACL`, `NO_NODE`, `NO_AUTH` or `BAD_VERSION`. */
  setAcl(path: string, acl: readonly AclLine[], options?: SetAclOptions): Promise<SessionStat>
  /** Reads the names of a znode's children, sorted. Rejects with `NO_NODE`. */
  children(path: string, options?: ReadOptions): Promise<string[]>
  /**
   * Reads a znode and the znodes below it, all at one zxid, however long the loop takes. Use it for more
   * children than `children` can return. Znodes that the session may not read are left out.
   *
   * The scan starts with the first `next()`. The loop rejects with `NO_NODE` if the znode does not exist,
   * and with `LIMIT_EXCEEDED` if too much changes during the scan (`limits.maxScanBytes`).
   */
  scan(path: string, options?: ScanOptions): Scan
  /** Counts the znodes below a znode, at one zxid. Rejects with `NO_NODE`. */
  countDescendants(path: string, options?: ReadOptions): Promise<number>
  /** Reads the paths of this session's ephemeral znodes at or below `path`, sorted. Default: `/`. */
  ephemerals(path?: string, options?: ReadOptions): Promise<string[]>
  /**
   * Sets the quota of a subtree, which need not exist yet. Replaces the earlier quota; without any limit,
   * removes it. Makes several writes: if the call fails, repeat it.
   *
   * Rejects with `BAD_ARGUMENT` for `/`, for paths below `/zookeeper`, and if a znode above or below has a
   * quota. Rejects with `NO_AUTH` if the session may not write to `/zookeeper/quota`.
   */
  setQuota(path: string, limits: QuotaLimits, call?: Call): Promise<void>
  /** Reads the quota of exactly this path. Returns `undefined` if it has none. Rejects with `NO_AUTH`. */
  getQuota(path: string, options?: ReadOptions): Promise<QuotaReading | undefined>
  /**
   * Watches a znode, which need not exist yet. Call it before you read: then the watch reports every
   * change that the reads do not show. A session of `connect` first asks its server for the watch, which
   * can then start with a `gap`. To wait until it has started, await `sync()`.
   *
   * If changes come faster than they are taken, some become one `gap`. When the session ends, the loop
   * rejects, unless the application closed the session. It rejects with `LIMIT_EXCEEDED` if there are too
   * many watches (`limits.maxSessionWatches`, `limits.maxHostedWatches`).
   */
  watch(path: string, options?: WatchOptions): Watch
  /** Starts a transaction: several writes that are applied together, or not at all. */
  txn(): Transaction
  /**
   * Waits until this peer has applied every write that was acknowledged before the call, to any session.
   * Returns the zxid that the peer has reached.
   */
  sync(call?: Call): Promise<Zxid>
  /**
   * Waits until reads of this session see everything up to `zxid`. Use it to read another process's write, once that
   * process has sent you the write's zxid.
   */
  reached(zxid: Zxid, call?: Call): Promise<void>
  /**
   * Waits until the shared storage has everything that this session has written or seen. Without shared storage, it waits for no
   * upload. Rejects with the outcome `unknown` if the call is cancelled, or the session ends first.
   */
  saved(options?: SavedOptions): Promise<void>
  /**
   * Reads a znode synchronously, as this peer has applied it. Returns `undefined` if it does not exist.
   *
   * It does not wait for the session's own writes, and may show a change before a watch reports it. Do not
   * write to the returned bytes: they are shared. Throws `UNIMPLEMENTED` in a session of `connect`.
   */
  peek(path: string): ReadResult | undefined
  /** @internal */
  readonly unordered?: UnorderedReads | undefined
  /** @internal False if the server is not known to be a peer, so that `batch` would be refused. */
  readonly runsBatches?: boolean
  /** @internal Sends a batch for the leader to run. Resolves with the znode that has its results. */
  batch?(
    path: string,
    data: Uint8Array,
    options?: Call & Pick<CreateOptions, 'acl'>,
  ): Promise<ReadResult>
  /** @internal */
  readonly locks?: LockLine | undefined
  /** @internal Set while commits wait for the shared storage. It stays available after the session has ended. */
  readonly storageTrouble?: StorageTrouble | undefined
  /** @internal The lowest version of the protocol among the ensemble's members; `undefined` if the server has not told it. */
  readonly commonVersion?: number | undefined
  /** @internal Asks a remote server for `commonVersion` now, and not at the next heartbeat. Returns `undefined` for a local session. */
  learnCommonVersion?(): Promise<void> | undefined
  /** @internal Set for a client of a service. Throws `CONFIG_MISMATCH` if it may not take work on its route. */
  claimWork?(what: string): void
  /**
   * @internal Marks the session as used by a running callback, until the returned function is called. Meanwhile the
   * peer's `close()` aborts `certain()`, but does not end the session.
   */
  keepOpen?(): () => void
  /**
   * Ends the session, which deletes its ephemeral znodes. Earlier writes are still carried out; later calls
   * reject with `SESSION_CLOSED`. Calling it again has no effect.
   *
   * Rejects with `TIMEOUT` if the ensemble does not answer within `timeoutMs`, which defaults to the session timeout.
   * The ensemble ends the session in that case too, after the session timeout. `signal` only ends the wait: the session
   * is closed in any case, even if the signal is already aborted.
   */
  close(call?: Call): Promise<void>
  /** Calls `close()` when the block that holds the session ends. */
  [Symbol.asyncDispose](): PromiseLike<void>

  /** Calls `listener` after each change of `state`. */
  on(event: 'state', listener: (state: SessionState, previous: SessionState) => void): this
  /** Calls `listener` after the next change of `state` only. */
  once(event: 'state', listener: (state: SessionState, previous: SessionState) => void): this
  /** Removes a listener. */
  off(event: 'state', listener: (state: SessionState, previous: SessionState) => void): this
}

/** Options of `saved`. */
export interface SavedOptions extends Call {
  /** Waits only for the writes up to this zxid, which this session has read, such as an `mzxid`. Default: all writes. */
  readonly upTo?: Zxid | undefined
  /** Called about once a second with the reason of the wait. If it throws, the call rejects. Default: none. */
  readonly onWait?: ((reason: string) => void) | undefined
}
