/**
 * The errors of the public API: one class, one closed table of codes. docs/errors.md has a heading for
 * each code, and a test compares the two.
 */
import { onOneLine } from './quoting.ts'

/**
 * Says whether a failed write took effect. `not-applied`: it did not, and never will. `unknown`: it may
 * have been applied, or may still be; read before you write again. Ignore it for a failed read.
 */
export type Outcome = 'not-applied' | 'unknown'

/** Describes an error code. */
export interface ErrorKind<Retryable extends boolean = boolean> {
  /** The outcomes that an error with this code can have. */
  readonly outcomes: readonly Outcome[]
  /** True if the same call can succeed later although nothing else changes. */
  readonly retryable: Retryable
}

/** Describes an error code that ZooKeeper has too. */
export interface ZooKeeperErrorKind<
  Retryable extends boolean = boolean,
  Code extends number = number,
> extends ErrorKind<Retryable> {
  /** ZooKeeper's number for this error. */
  readonly wire: Code
}

const notApplied: readonly Outcome[] = ['not-applied']
const unknown: readonly Outcome[] = ['unknown']
const either: readonly Outcome[] = ['not-applied', 'unknown']

function kind<Retryable extends boolean>(
  outcomes: readonly Outcome[],
  retryable: Retryable,
): ErrorKind<Retryable> {
  return { outcomes, retryable }
}

function wireKind<Retryable extends boolean, Code extends number>(
  outcomes: readonly Outcome[],
  retryable: Retryable,
  wire: Code,
): ZooKeeperErrorKind<Retryable, Code> {
  return { outcomes, retryable, wire }
}

/** All error codes. `docs/errors.md` says for each of them when it occurs and what to do. */
export const errorCodes = {
  /** The znode, or the parent of a new znode, does not exist. */
  NO_NODE: wireKind(notApplied, false, -101),
  /** The ACL does not permit this session to do that. */
  NO_AUTH: wireKind(notApplied, false, -102),
  /** The znode has another version than the call expects. */
  BAD_VERSION: wireKind(notApplied, false, -103),
  /** The parent is ephemeral, so it cannot have children. */
  NO_CHILDREN_FOR_EPHEMERALS: wireKind(notApplied, false, -108),
  /** A znode with this path exists already. */
  NODE_EXISTS: wireKind(notApplied, false, -110),
  /** The znode has children. Delete them first, or use `recursive`. */
  NOT_EMPTY: wireKind(notApplied, false, -111),
  /** The ensemble ended the session, because it got no session heartbeat within the session timeout. */
  SESSION_EXPIRED: wireKind(either, false, -112),
  /** The ACL is empty, or has an unknown scheme or an invalid id. */
  INVALID_ACL: wireKind(notApplied, false, -114),
  /** The scheme is not supported here, or the server rejected the credentials. */
  AUTH_FAILED: wireKind(notApplied, false, -115),
  /** The session may have expired. Occurs only as the abort reason of `session.certain()`. */
  SESSION_SUSPENDED: kind(unknown, true),
  /** Too few of the new voters are synced with the leader. */
  NEW_CONFIG_NO_QUORUM: wireKind(notApplied, true, -13),
  /** Another reconfiguration is not committed yet. */
  RECONFIG_IN_PROGRESS: wireKind(notApplied, true, -14),
  /** A read-only session cannot write. */
  NOT_READ_ONLY: wireKind(notApplied, false, -119),
  /** The session has moved to another peer. */
  SESSION_MOVED: wireKind(notApplied, false, -118),
  /** The write would exceed a hard quota. */
  QUOTA_EXCEEDED: wireKind(notApplied, false, -125),
  /** The application has closed the session. */
  SESSION_CLOSED: kind(either, false),
  /** The server, or the ZooKeeper protocol, cannot do that. */
  UNIMPLEMENTED: wireKind(notApplied, false, -6),
  /** An argument of the call is invalid. */
  BAD_ARGUMENT: wireKind(notApplied, false, -8),
  /** An option is invalid, or conflicts with another one. */
  BAD_OPTION: kind(notApplied, false),
  /** The call would exceed a limit, which the message names. */
  LIMIT_EXCEEDED: kind(notApplied, false),
  /** Too many calls are waiting, or others changed the same znodes too often. */
  BUSY: kind(notApplied, true),
  /** The call took longer than its `timeoutMs`. */
  TIMEOUT: kind(either, true),
  /** The `signal` of the call aborted. */
  ABORTED: kind(either, true),
  /** The write was sent, but its result is lost. The session is still there. */
  RESULT_LOST: kind(unknown, false),
  /** The function of a lock or of `once` has returned, but another owner may have run beside it. */
  LOCK_LOST: kind(unknown, false),
  /** A job of a queue has failed, and has no attempt left. */
  JOB_FAILED: kind(unknown, false),
  /** A job of a queue was cancelled. */
  CANCELLED: kind(unknown, false),
  /** The application has closed the peer. */
  PEER_CLOSED: kind(either, false),
  /** The peer stopped itself. `cause` says why. */
  PEER_FAILED: kind(either, false),
  /** The option `ensemble` differs from the members that the ensemble was founded with. */
  CONFIG_MISMATCH: kind(notApplied, false),
  /** Another peer has the data directory open. */
  DIR_LOCKED: kind(notApplied, true),
  /** The data directory belongs to another peer, or holds other files. */
  DIR_FOREIGN: kind(notApplied, false),
  /** A version of Conclave with an unknown format wrote the data directory. */
  DIR_FORMAT: kind(notApplied, false),
  /** The file is corrupt, truncated, or not a backup. */
  BAD_BACKUP: kind(notApplied, false),
  /** The disk failed or is full, or the data directory was moved while it was open. */
  STORAGE_FAILED: kind(either, false),
  /** The peer's data differs from the leader's. */
  DIVERGED: kind(either, false),
  /** The peer cannot listen on its address. */
  LISTEN_FAILED: kind(notApplied, true),
  /** A link to another peer was refused. It is the `cause` of another error. */
  PEER_REFUSED: kind(notApplied, true),
} as const satisfies Record<string, ErrorKind>

/** The code of an error, for programs. */
export type ErrorCode = keyof typeof errorCodes

/** Optional details of a `CoordinationError`. */
export interface CoordinationErrorDetails {
  /** Default: `not-applied`. */
  readonly outcome?: Outcome
  /** The znode or the directory that the error is about. */
  readonly path?: string
  /** The error that led to this one. */
  readonly cause?: unknown
  /** `memory` for a write that the leader has refused for lack of memory. */
  readonly limit?: 'memory'
  /** What the function has returned, for `LOCK_LOST`. */
  readonly result?: unknown
  /** @internal */
  readonly reason?: string
}

/**
 * The error of every failed call. Programs look at `code` and `outcome`; the message is for people and
 * says what to do.
 */
export class CoordinationError extends Error {
  /** Always `CoordinationError`. */
  override readonly name = 'CoordinationError'
  /** The kind of error. `docs/errors.md` describes each code. */
  readonly code: ErrorCode
  /** Whether a failed write took effect. */
  readonly outcome: Outcome
  /**
   * True if the same call can succeed later although nothing else changes. Look at `outcome` too: after
   * `unknown`, a repeated write could be applied twice.
   */
  readonly retryable: boolean
  /** The znode or the directory that the error is about, if there is one. */
  readonly path: string | undefined
  /** `memory` if the code is `LIMIT_EXCEEDED` because the replicas' memory is full. Deleting data makes room. */
  declare readonly limit?: 'memory'
  /** What the function has returned, if the code is `LOCK_LOST`. It is not enumerable, so logs omit it. */
  declare readonly result?: unknown
  /** @internal Why a write was refused: the message without the operation that it names. It is not enumerable. */
  declare readonly reason?: string

  /** Creates an error, for tests of code that handles errors. */
  constructor(code: ErrorCode, message: string, details: CoordinationErrorDetails = {}) {
    super(onOneLine(message), details.cause === undefined ? undefined : { cause: details.cause })
    this.code = code
    this.outcome = details.outcome ?? 'not-applied'
    this.retryable = errorCodes[code].retryable
    this.path = details.path
    if (details.limit !== undefined) this.limit = details.limit
    if ('result' in details) Object.defineProperty(this, 'result', { value: details.result })
    if ('reason' in details) Object.defineProperty(this, 'reason', { value: details.reason })
  }

  /** Returns the fields for a log line: everything but `stack` and `cause`. */
  toJSON(): object {
    const { name, code, outcome, retryable, path, message } = this
    return { name, code, outcome, retryable, path, message }
  }
}

// `instanceof` accepts the errors of every copy of this class. An inline peer's engine loads on demand, so it has its
// own copy if a test has called `jest.resetModules()` since the import.
const brand = Symbol.for('conclave.CoordinationError')
Object.defineProperty(CoordinationError.prototype, brand, { value: true })
Object.defineProperty(CoordinationError, Symbol.hasInstance, {
  value(this: unknown, value: unknown): boolean {
    if (this === CoordinationError) return brand in Object(value)
    return Function.prototype[Symbol.hasInstance].call(this, value)
  },
})
