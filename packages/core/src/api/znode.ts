/**
 * Znodes as applications read and write them: data, stat, access, and the options of the calls. Types
 * only. Peers have forms of their own, with numeric ids: see ids.ts and tree/znode.ts.
 */
import type { Zxid } from '../zxid.ts'

declare global {
  // The core is compiled without DOM or Node types. Where those are present, this declaration merges with theirs.
  interface AbortSignal {
    readonly aborted: boolean
  }
}

declare const sessionIdTextBrand: unique symbol
/**
 * A session's id: 16 hexadecimal digits, never used again by the same ensemble. Compare it or print it;
 * the digits have no other meaning.
 */
export type SessionIdText = string & {
  /** Keeps other strings out. It has no value at runtime. */
  readonly [sessionIdTextBrand]: true
}

/** The options that every call takes. */
export interface Call {
  /**
   * Ends the call with `ABORTED` when the signal aborts. The signal's reason becomes the `cause`. Default:
   * none.
   */
  readonly signal?: AbortSignal | undefined
  /** Time until the call ends with `TIMEOUT`, in ms; above 0. Default: no limit. */
  readonly timeoutMs?: number | undefined
}

/** Data to write. A string is written as UTF-8. Reads always return `Uint8Array`. */
export type Bytes = Uint8Array | string

/**
 * How fresh a read is. `linearizable`: it sees every write that was acknowledged to any session before the call.
 * `local`: it may miss some, so that it needs no quorum.
 */
export type Consistency = 'local' | 'linearizable'

/**
 * How long a znode lives.
 *
 * - `persistent`: until it is deleted.
 * - `ephemeral`: until its session ends, or it is deleted. It cannot have children.
 * - `container`: until its last child is deleted. A container that never had a child stays.
 * - `{ ttlMs }`: until it has no children and was not set for `ttlMs`, from 1 to 2^40 - 1 ms. With `Infinity` it is
 *   persistent.
 *
 * The leader deletes a znode when its TTL ends, and looks for containers every 6 s (`limits.reapMs`). After an
 * election, an older znode stays until the new leader has led for its TTL or for those 6 s, whichever is shorter.
 */
export type Mode =
  | 'persistent'
  | 'ephemeral'
  | 'container'
  | {
      /** Time without children and without a `set` until the znode is deleted, in ms. */
      readonly ttlMs: number
    }

/** The metadata of a znode, as in ZooKeeper. */
export interface SessionStat {
  /** The zxid that created the znode. It grows with every creation, so it can be a fencing token. */
  readonly czxid: Zxid
  /** The zxid that last set the data. */
  readonly mzxid: Zxid
  /** The zxid that last created or deleted a direct child. Equals `czxid` before the first one. */
  readonly pzxid: Zxid
  /** When the znode was created, by the leader's clock, in ms since 1970. */
  readonly ctime: number
  /** When the data was last set, by the leader's clock, in ms since 1970. */
  readonly mtime: number
  /** Number of times the data was set; 0 for a new znode. */
  readonly version: number
  /** Number of times that direct children were created or deleted. */
  readonly cversion: number
  /** Number of times the ACL was set. */
  readonly aversion: number
  /** The session that an ephemeral znode belongs to; `undefined` for other znodes. */
  readonly ephemeralOwner: SessionIdText | undefined
  /** Size of the data in bytes. */
  readonly dataLength: number
  /** Number of direct children. */
  readonly numChildren: number
}

/** A znode that was read. */
export interface ReadResult {
  /** The data. Empty if the znode has none. */
  readonly data: Uint8Array
  /** The metadata, from the same moment as the data. */
  readonly stat: SessionStat
}

/**
 * One line of an access control list (ACL). It allows the sessions with this identity what
 * `permissions` says. An ACL protects its own znode, not the znodes below it.
 */
export interface AclLine {
  /**
   * `all`, or some of these letters: `c` create children, `d` delete children, `r` read, `w` write, `a`
   * change the ACL.
   */
  readonly permissions: string
  /** `world`, `auth`, `digest`, `ip`, `sasl` or `x509`, as in ZooKeeper. */
  readonly scheme: string
  /**
   * Depends on the scheme. `world`: `anyone`. `auth`: ignored; the line stands for all identities that
   * the writing session has proved. `digest`: `user:hash`. `ip`: an address, or a range such as
   * `10.0.0.0/8`. `sasl`: the name of a user. `x509`: the subject of a client certificate.
   */
  readonly id: string
}

/** Options of `create`. */
export interface CreateOptions extends Call {
  /** The ACL. Default: every session may do everything. A child does not inherit it. */
  readonly acl?: readonly AclLine[] | undefined
  /**
   * How long the znode lives. `persistent`: until it is deleted. `ephemeral`: until the session ends.
   * `container`: until its last child is deleted. `{ ttlMs }`: until it has no children and was not set for
   * this long. Default: `persistent`.
   */
  readonly mode?: Mode | undefined
  /**
   * Appends a ten-digit number to the path. It grows with each creation below the same parent.
   * Default: false.
   */
  readonly sequential?: boolean | undefined
  /**
   * Creates missing ancestors too, as persistent znodes without data and with the same ACL. Default:
   * false.
   */
  readonly parents?: boolean | undefined
}

/** Options of reads. */
export interface ReadOptions extends Call {
  /**
   * How fresh the result must be. `local`: as this peer has applied it. `linearizable`: with every write that
   * was acknowledged before the call. Default: `linearizable` for recipes, but `local` for a session, a `Group` and `overview`.
   */
  readonly read?: Consistency | undefined
}

/** Options of `set`. */
export interface SetOptions extends Call {
  /** Rejects with `BAD_VERSION` unless the stat's `version` has this value. Default: any version. */
  readonly version?: number | undefined
}

/** Options of `setAcl`. */
export interface SetAclOptions extends Call {
  /** Rejects with `BAD_VERSION` unless the stat's `aversion` has this value. Default: any version. */
  readonly version?: number | undefined
}

/** Options of `delete`. */
export interface DeleteOptions extends Call {
  /** Rejects with `BAD_VERSION` unless the stat's `version` has this value. Default: any version. */
  readonly version?: number | undefined
  /**
   * Deletes the znode and everything below it, in one step. Otherwise a znode with children rejects with
   * `NOT_EMPTY`. Default: false.
   */
  readonly recursive?: boolean | undefined
}
