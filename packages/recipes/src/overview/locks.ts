/** Builds the overview's entries for locks, read/write locks, semaphores and leaderships: their holders and waiters. */
import { lockFlags, type LockRow } from '@conclave/core/internal'
import type { Layout } from '../lock/layout.ts'
import type { RecognizedName } from './contenders.ts'
import { placeOf, type Place } from './places.ts'

/** A process that has a lock, or waits for it. */
export interface LockUser {
  /**
   * The name of the process: the `id` that it gave to `join`. For a process that did not use `join`, this is the data
   * of its znode, or its session id if that data is empty.
   */
  readonly name: string
  /** What its znode holds: for a leader, what it has published. Cut after 1,000 characters. */
  readonly data: string
  /** The session that the lock ends with. */
  readonly session: string
  /** The fencing token that it has as an owner, in decimal digits. */
  readonly token: string
  /**
   * When it asked for the lock, by the leader's clock, in ms since 1970. If it had to wait, it got the lock later: the
   * tree does not say when.
   */
  readonly sinceMs: number
  /** True if it only reads, and shares the lock with other readers. */
  readonly isReader: boolean
}

/** A lock, a semaphore or a leadership that somebody has. */
export interface LockState extends Place {
  /** What it is. A lock with readers is a `read-write-lock`. kazoo's elections are locks. */
  readonly kind: 'lock' | 'read-write-lock' | 'semaphore' | 'leadership'
  /** The naming scheme of its znodes. */
  readonly layout: Layout
  /** The size of a semaphore; otherwise `undefined`. */
  readonly size: number | undefined
  /** The holders, in queue order. */
  readonly owners: readonly LockUser[]
  /** The waiters, in queue order. */
  readonly waiters: readonly LockUser[]
}

/** A contender's znode, or an entry of the lock table. */
export interface FoundContender extends RecognizedName {
  readonly data: string
  readonly session: string
  readonly token: number
  readonly sinceMs: number
}

/**
 * Returns the lock at `path`. `nameOf` maps a session to the name of its process. `size` is the number of permits of a
 * semaphore, which is stored in the znode at `path`.
 */
export function lockAt(
  path: string,
  found: FoundContender[],
  size: number | undefined,
  nameOf: (session: string) => string | undefined,
): LockState {
  const queue = found.sort((a, b) => a.token - b.token)
  const users = queue.map(({ data, session, token, sinceMs, side }) => ({
    name: nameOf(session) ?? (data === '' ? session : data),
    data,
    session,
    token: String(token),
    sinceMs,
    isReader: side === 'read',
  }))
  const kind = kindOf(queue)
  const ownerCount = kind === 'semaphore' ? (size ?? 1) : users[0]?.isReader ? readers(users) : 1
  return {
    ...placeOf(path),
    kind,
    layout: queue[0]?.layout ?? 'native',
    size: kind === 'semaphore' ? size : undefined,
    owners: users.slice(0, ownerCount),
    waiters: users.slice(ownerCount),
  }
}

/** Returns the contenders in the rows of a survey, by the path of their lock. */
export function contendersIn(rows: readonly LockRow[]): Map<string, FoundContender[]> {
  const byPath = new Map<string, FoundContender[]>()
  for (const [data, session, token, sinceMs, flags, path = ''] of rows) {
    const side = flags & lockFlags.shared ? 'read' : 'write'
    const found = byPath.get(path) ?? []
    byPath.set(path, found)
    found.push({ layout: 'native', side, data, session, token, sinceMs })
  }
  return byPath
}

function kindOf(queue: readonly RecognizedName[]): LockState['kind'] {
  const has = (side: RecognizedName['side']): boolean => queue.some((one) => one.side === side)
  if (has('leader')) return 'leadership'
  if (has('permit')) return 'semaphore'
  return has('read') ? 'read-write-lock' : 'lock'
}

/** Returns how many readers come before the first writer. */
function readers(users: readonly LockUser[]): number {
  const writer = users.findIndex((one) => !one.isReader)
  return writer < 0 ? users.length : writer
}
