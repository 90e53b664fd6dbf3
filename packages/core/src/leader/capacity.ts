/**
 * Checks a change of the tree against the size limits: first those of the whole tree, then the hard quota of the
 * znode's subtree. Changes that are proposed but not yet applied count too. A change that frees capacity is never
 * refused.
 *
 * The leader's heap is another limit. growth-limit.ts checks the memory of its container.
 */
import type { ErrorCode } from '../errors.ts'
import type { Limits } from '../limits.ts'
import { isBeyondHard } from '../tree/quotas.ts'
import type { OutstandingChanges } from './outstanding-changes.ts'

/** How much a create or a set grows the tree. */
export interface Growth {
  /** Number of children that the parent of a new znode has; `null` for an existing znode. */
  readonly siblings: number | null
  /** Added bytes of data; negative if the data gets shorter. */
  readonly bytes: number
}

/** The limit that a change exceeds. `limit` is `null` for a quota, and for the leader's memory. */
export interface ExceededLimit {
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
): ExceededLimit | null {
  if (siblings !== null) {
    if (siblings >= limits.maxChildren) return limitExceeded('maxChildren')
    if (changes.znodeCount >= limits.maxZnodes) return limitExceeded('maxZnodes')
    if (changes.znodeCount >= memoryZnodes) return limitExceeded(null)
  }
  const added = siblings === null ? bytes : bytes + path.length
  if (added > 0 && changes.treeBytes + added > limits.maxTreeBytes)
    return limitExceeded('maxTreeBytes')
  const quota = changes.quotas.over(path)
  if (quota === undefined || !isBeyondHard(quota, siblings === null ? 0 : 1, bytes)) return null
  return { code: 'QUOTA_EXCEEDED', limit: null }
}

function limitExceeded(limit: keyof Limits | null): ExceededLimit {
  return { code: 'LIMIT_EXCEEDED', limit }
}
