/**
 * Checks the size limits for a change of the tree: first the limits of the whole tree, then the hard quota
 * of the znode's subtree. Outstanding changes count. A change that frees capacity is never refused.
 *
 * The memory of the leader is such a limit too. Only the leader looks at it, before the txn exists: all peers
 * apply the same txns, however much memory each of them has.
 */
import type { ErrorCode } from '../errors.ts'
import type { Limits } from '../limits.ts'
import { isBeyondHard } from '../tree/quotas.ts'
import type { OutstandingChanges } from './outstanding-changes.ts'

/** The growth by a new znode below this parent, or by new data of an existing znode. */
export interface Growth {
  /** Number of children that the parent of a new znode has; `null` for an existing znode. */
  readonly siblings: number | null
  /** Added bytes of data; negative if the data gets shorter. */
  readonly bytes: number
}

/** The limit that a change exceeds. `limit` is `null` for a quota, and for the leader's memory. */
export interface Lack {
  readonly code: ErrorCode
  readonly limit: keyof Limits | null
}

/**
 * Returns the limit that the change would exceed, or `null`. The leader has memory for `memoryZnodes`
 * znodes.
 */
export function exceededLimit(
  changes: OutstandingChanges,
  limits: Limits,
  path: string,
  { siblings, bytes }: Growth,
  memoryZnodes: number,
): Lack | null {
  if (siblings !== null) {
    if (siblings >= limits.maxChildren) return beyond('maxChildren')
    if (changes.znodeCount >= limits.maxZnodes) return beyond('maxZnodes')
    if (changes.znodeCount >= memoryZnodes) return beyond(null)
  }
  const added = siblings === null ? bytes : bytes + path.length
  if (added > 0 && changes.treeBytes + added > limits.maxTreeBytes) return beyond('maxTreeBytes')
  const quota = changes.quotas.over(path)
  if (quota === undefined || !isBeyondHard(quota, siblings === null ? 0 : 1, bytes)) return null
  return { code: 'QUOTA_EXCEEDED', limit: null }
}

function beyond(limit: keyof Limits | null): Lack {
  return { code: 'LIMIT_EXCEEDED', limit }
}
