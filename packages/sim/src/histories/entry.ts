/**
 * The format of a history: one entry for each call of a client with its answer, and for each watch
 * event. Entries are plain JSON, so that every kind of client can write them, one per line: the
 * simulator's sessions, processes, or the test of an application.
 *
 * All times of a history must come from one clock that never goes back.
 */

/** How fresh a read was asked to be, as in the option `read` of a session's calls. */
export type ReadKind = 'local' | 'linearizable'

/**
 * The data of a znode as text; `null` if it has none. Data over 64 bytes, or with other bytes than
 * printable ASCII, is shown in a short form, which is the same for equal data.
 */
export type Value = string | null

/** The creation of a znode. */
export interface CreateStep {
  /** Marks a creation. */
  readonly type: 'create'
  /** The path, without the digits that `sequential` appends. */
  readonly path: string
  /** The data. */
  readonly value: Value
  /** True for an ephemeral znode. */
  readonly ephemeral?: boolean | undefined
  /** True for a container or a TTL znode: it may disappear while it has no children. */
  readonly reapable?: boolean | undefined
  /** True if ten digits are appended to the path. */
  readonly sequential?: boolean | undefined
}

/** A new value for the data of a znode. */
export interface SetStep {
  /** Marks a `set`. */
  readonly type: 'set'
  /** The path of the znode. */
  readonly path: string
  /** The new data. */
  readonly value: Value
  /** The version that the znode must have. Default: any. */
  readonly version?: number | undefined
}

/** The deletion of a znode, or in a transaction the check of its version. */
export interface VersionStep<Type extends 'delete' | 'check'> {
  /** Marks a deletion or a check. */
  readonly type: Type
  /** The path of the znode. */
  readonly path: string
  /** The version that the znode must have. Default: any. */
  readonly version?: number | undefined
}

/** One change that a call asks for. A `check` occurs in transactions only. */
export type WriteStep = CreateStep | SetStep | VersionStep<'delete'> | VersionStep<'check'>

/** What a call asks for: one change, several in a transaction, a read, `sync`, or the session's end. */
export type HistoryOperation =
  | (CreateStep & {
      /** True if missing ancestors are created too. */
      readonly parents?: boolean | undefined
    })
  | SetStep
  | (VersionStep<'delete'> & {
      /** True if everything below the znode is deleted too. */
      readonly recursive?: boolean | undefined
    })
  | {
      /** Apply several changes together, or none. */
      readonly type: 'transaction'
      /** The changes, in order. */
      readonly operations: readonly WriteStep[]
    }
  | {
      /** Read a znode, its metadata, or the names of its children. */
      readonly type: 'get' | 'exists' | 'children'
      /** The path of the znode. */
      readonly path: string
      /** How fresh the result must be. */
      readonly read: ReadKind
    }
  | {
      /** Wait until the peer has applied all acknowledged writes. */
      readonly type: 'sync'
    }
  | {
      /** End the session. */
      readonly type: 'close-session'
    }

/** The fields of a znode's stat that the client received. */
export interface EntryStat {
  /** The zxid that created the znode. */
  readonly czxid?: number | undefined
  /** The zxid that last set the data. */
  readonly mzxid?: number | undefined
  /** The zxid that last created or deleted a direct child. */
  readonly pzxid?: number | undefined
  /** Number of times the data was set. */
  readonly version?: number | undefined
  /** Number of times that direct children were created or deleted. */
  readonly cversion?: number | undefined
  /** Number of direct children. */
  readonly numChildren?: number | undefined
}

/** The result of a successful call. Which fields it has depends on the operation. */
export interface CallResult {
  /** For `create`: the path, with the digits that `sequential` appended. */
  readonly path?: string | undefined
  /** For `get`: the data. */
  readonly value?: Value | undefined
  /** For `children`: the names. */
  readonly names?: readonly string[] | undefined
  /** The metadata of the znode. */
  readonly stat?: EntryStat | undefined
  /** For a transaction: one result for each change. */
  readonly results?: readonly CallResult[] | undefined
}

/** A call of a session, and its result. */
export interface CallEntry {
  /** Marks a call. */
  readonly type: 'call'
  /** The id of the session: 16 hexadecimal digits if the history has a log. */
  readonly session: string
  /** The number of the call. It grows within a session. */
  readonly id: number
  /** What the call asked for. */
  readonly operation: HistoryOperation
  /** When the call was made, in µs. */
  readonly calledAt: number
  /** When the call ended, in µs; `null` if it never did. */
  readonly returnedAt: number | null
  /**
   * `ok`: the call succeeded. `not-applied`: it had no effect, and never will. `unknown`: it may have had
   * an effect, or may still have one.
   */
  readonly outcome: 'ok' | 'not-applied' | 'unknown'
  /** The error code, if the call failed. */
  readonly error?: string | undefined
  /** The result of a successful call; `null` if a read found no znode, or if there is nothing to return. */
  readonly result?: CallResult | null | undefined
  /**
   * For a write: its own zxid. For a read: the last zxid that it saw. For `sync`: the zxid that it reached.
   * `undefined` if the client did not receive it.
   */
  readonly zxid?: number | undefined
}

/** An event of a watch. */
export interface EventEntry {
  /** Marks an event. */
  readonly type: 'event'
  /** The id of the session. */
  readonly session: string
  /** The number of the watch. It is unique within a session. */
  readonly watch: number
  /** The path that is watched. */
  readonly watched: string
  /** How much the watch covers. */
  readonly depth: 'node' | 'children' | 'subtree'
  /** When the session received the event, in µs. */
  readonly at: number
  /** What happened. `gap`: changes may be missing before the next event. */
  readonly change: 'created' | 'changed' | 'deleted' | 'gap'
  /** The path of the changed znode; `undefined` for a `gap`. */
  readonly path?: string | undefined
  /** The zxid of the change; `undefined` for a `gap`. */
  readonly zxid?: number | undefined
}

/** One line of a history. */
export type HistoryEntry = CallEntry | EventEntry

/** Returns true if the call changes the tree. */
export function isWrite({ operation }: CallEntry): boolean {
  switch (operation.type) {
    case 'create':
    case 'set':
    case 'delete':
    case 'transaction':
    case 'close-session':
      return true
    default:
      return false
  }
}

/** Returns the operations of a write, in order. */
export function stepsOf({ operation }: CallEntry): readonly WriteStep[] {
  switch (operation.type) {
    case 'create':
    case 'set':
    case 'delete':
      return [operation]
    case 'transaction':
      return operation.operations
    default:
      return []
  }
}

const refusals: ReadonlySet<string | undefined> = new Set([
  'NODE_EXISTS',
  'NO_NODE',
  'BAD_VERSION',
  'NOT_EMPTY',
  'NO_CHILDREN_FOR_EPHEMERALS',
])

/**
 * Returns true if the answer reveals the tree's state: a success, or a refusal such as `NO_NODE`.
 */
export function tellsOfTree({ outcome, error }: CallEntry): boolean {
  return outcome === 'ok' || (outcome === 'not-applied' && refusals.has(error))
}

/** Returns the time of the answer, or `Infinity` if the call may have its effect later. */
export function returnOf({ outcome, returnedAt }: CallEntry): number {
  return outcome === 'unknown' || returnedAt === null ? Infinity : returnedAt
}

/** Longer data is represented by its first `beginningBytes` bytes, its length and a hash. */
const maxShownBytes = 64
const beginningBytes = 16

/**
 * Converts bytes to a value: printable ASCII as text, other bytes as hexadecimal digits. Long data
 * is shortened, with its length and hash. Equal bytes give equal values. Converting the bytes of a result again gives
 * the same result.
 */
export function textOfData(data: Uint8Array | null): Value {
  if (data === null) return null
  const isText = data.every((byte) => byte >= 0x20 && byte < 0x7f)
  const shown = data.length > maxShownBytes ? data.subarray(0, beginningBytes) : data
  const text = isText
    ? String.fromCharCode(...shown)
    : `0x${Array.from(shown, (byte) => byte.toString(16).padStart(2, '0')).join('')}`
  if (shown.length === data.length) return text
  let hash = 0x811c9dc5
  for (const byte of data) hash = Math.imul(hash ^ byte, 0x01000193) >>> 0
  return `${text}...${data.length} bytes, ${hash.toString(16)}`
}

/**
 * Parses a history with one entry per line. Throws with the number of the line if one is invalid.
 */
export function parseHistory(text: string): HistoryEntry[] {
  const entries: HistoryEntry[] = []
  for (const [index, line] of text.split('\n').entries()) {
    if (line.trim() === '') continue
    const entry = JSON.parse(line) as HistoryEntry
    const isEntry =
      typeof entry.session === 'string' &&
      (entry.type === 'event'
        ? Number.isFinite(entry.at)
        : Number.isFinite(entry.calledAt) && typeof entry.operation.type === 'string')
    if (!isEntry)
      throw new Error(`line ${index + 1} is not an entry of a history: ${line.slice(0, 80)}`)
    entries.push(entry)
  }
  return entries
}
