/**
 * Quotas limit the number of znodes and the bytes of data in a subtree. Going over a soft limit is
 * reported; going over a hard limit is refused. As in ZooKeeper, quotas are znodes that any session
 * can write: below `/zookeeper/quota<path>`, `zookeeper_limits` has the limits and
 * `zookeeper_stats` the usage. This file knows the quotas and counts usage. leader/capacity.ts refuses
 * requests.
 *
 * Every replica updates a stats znode right after each change that it counts. That znode's data depends only
 * on the tree, and is part of the digest and of snapshots like any other. The update changes no
 * version and no time, and causes no watch event. If a session writes to a stats znode, the usage
 * is written again at once.
 *
 * Two trees are counted: the replicated one (tree.ts), and the leader's view with the outstanding
 * changes (leader/outstanding-changes.ts), which can roll changes back.
 */
import { AncestorIndex } from './ancestor-index.ts'
import { isAncestor, parentOf } from './path.ts'
import { parseQuota, usageText, type QuotaLimits, type QuotaUsage } from './quota-text.ts'

/** The quota of one path. `limits` or `usage` is `null` if its znode is missing; the quota is not enforced then. */
export interface Quota {
  readonly path: string
  readonly limits: QuotaLimits | null
  readonly usage: QuotaUsage | null
}

/** The tree whose znodes are counted. */
export interface CountedTree {
  /** Counts the znodes at and below a path. */
  measure(path: string): QuotaUsage
  /** Replaces the data of an existing stats znode. */
  writeStats(path: string, data: Uint8Array): void
}

const quotaRoot = '/zookeeper/quota'
const limitsName = '/zookeeper_limits'
const statsName = '/zookeeper_stats'

/** Returns the paths of the two znodes that hold the limits and the usage of a path's quota. */
export function quotaPaths(path: string): { readonly limits: string; readonly stats: string } {
  return { limits: quotaRoot + path + limitsName, stats: quotaRoot + path + statsName }
}

/** Returns true if a path can have a quota: not the root, nor anything at or below `/zookeeper`. */
export function canHaveQuota(path: string): boolean {
  return path.length > 1 && path !== '/zookeeper' && !isAncestor('/zookeeper', path)
}

/**
 * Parses the path of a quota znode: `/zookeeper/quota/app/zookeeper_stats` is the `usage` part of the quota of `/app`.
 * Returns `null` for other znodes.
 */
function partAt(path: string): { readonly of: string; readonly part: 'limits' | 'usage' } | null {
  if (!path.startsWith('/zookeeper/quota/')) return null
  const name = path.slice(path.lastIndexOf('/'))
  const of = path.slice(quotaRoot.length, -name.length)
  if (!canHaveQuota(of)) return null
  if (name === limitsName) return { of, part: 'limits' }
  return name === statsName ? { of, part: 'usage' } : null
}

export class Quotas {
  readonly #tree: CountedTree
  readonly #byPath: Map<string, Quota>
  readonly #paths = new AncestorIndex()
  readonly #exceeded: Set<string>
  /** The set that `exceeded` returned last; `null` once it has changed. */
  #cachedExceeded: ReadonlySet<string> | null = null
  /** The quotas before the changes that can be rolled back, or `null` outside `begin`. */
  #undoLog: (readonly [path: string, quota: Quota | undefined])[] | null = null

  /** Begins without quotas, or with a copy of those in `same`. */
  constructor(tree: CountedTree, same?: Quotas) {
    this.#tree = tree
    this.#byPath = new Map(same === undefined ? [] : same.#byPath)
    this.#exceeded = new Set(same === undefined ? [] : same.#exceeded)
    for (const path of this.#byPath.keys()) this.#paths.add(path)
  }

  get size(): number {
    return this.#byPath.size
  }

  /** The paths whose soft limits are exceeded. A new set object after each change. */
  get exceeded(): ReadonlySet<string> {
    // Copied when read, not after each change: one batch of txns can change thousands of quotas.
    this.#cachedExceeded ??= new Set(this.#exceeded)
    return this.#cachedExceeded
  }

  /** Returns the quota of exactly this path. */
  get(path: string): Quota | undefined {
    return this.#byPath.get(path)
  }

  /**
   * Returns the quota that applies to a znode: the deepest one with limits, at or above its path.
   */
  over(path: string): Quota | undefined {
    for (const at of this.#paths.upwardsFrom(path)) {
      const quota = this.#byPath.get(at)
      if (quota !== undefined && quota.limits !== null) return quota
    }
    return undefined
  }

  /** Returns another quota with limits, above or below this path. */
  related(path: string): Quota | undefined {
    const above = this.over(parentOf(path))
    if (above !== undefined) return above
    for (const quota of this.#byPath.values()) {
      if (quota.limits !== null && isAncestor(path, quota.path)) return quota
    }
    return undefined
  }

  onCreated(path: string, data: Uint8Array | null): void {
    this.#addUsage(path, 1, data?.length ?? 0)
    this.#notePart(path, data)
  }

  /** `bytes` is the change in the length of the data. */
  onSet(path: string, data: Uint8Array | null, bytes: number): void {
    if (bytes !== 0) this.#addUsage(path, 0, bytes)
    this.#notePart(path, data)
  }

  /** `bytes` is the length of the deleted data. */
  onDeleted(path: string, bytes: number): void {
    this.#addUsage(path, -1, -bytes)
    const quotaPart = partAt(path)
    if (quotaPart !== null) this.#updateWithUndo(quotaPart.of, { [quotaPart.part]: null })
  }

  /** Takes a znode from a snapshot. Its usage is correct and is not counted again. */
  load(znode: { readonly path: string; readonly data: Uint8Array | null }): void {
    const quotaPart = partAt(znode.path)
    if (quotaPart === null) return
    const { count, bytes, ...hard } = parseQuota(znode.data)
    const usage = { count, bytes }
    this.#updateWithUndo(
      quotaPart.of,
      quotaPart.part === 'usage' ? { usage } : { limits: { ...usage, ...hard } },
    )
  }

  /** Begins changes that can be rolled back. The tree itself restores the data of stats znodes. */
  begin(): void {
    this.#undoLog = []
  }

  /** Keeps the changes since `begin`. */
  keep(): void {
    this.#undoLog = null
  }

  /** Rolls back the changes since `begin`. */
  rollBack(): void {
    const before = this.#undoLog ?? []
    this.#undoLog = null
    for (const [path, quota] of before.reverse()) this.#set(path, quota)
  }

  /**
   * Adds a change to every quota at or above a path. `count` is 1 for a created znode, -1 for a
   * deleted one.
   */
  #addUsage(path: string, count: number, bytes: number): void {
    for (const at of this.#paths.upwardsFrom(path)) {
      const usage = this.#byPath.get(at)?.usage ?? null
      if (usage === null) continue
      this.#setUsage(at, { count: usage.count + count, bytes: usage.bytes + bytes })
    }
  }

  /** Updates a quota after one of its znodes was created or set. */
  #notePart(path: string, data: Uint8Array | null): void {
    const quotaPart = partAt(path)
    if (quotaPart === null) return
    if (quotaPart.part === 'limits') {
      this.#updateWithUndo(quotaPart.of, { limits: parseQuota(data) })
      return
    }
    // Known usage is correct. Only a new stats znode needs a walk over the whole subtree.
    const usage = this.#byPath.get(quotaPart.of)?.usage ?? this.#tree.measure(quotaPart.of)
    this.#setUsage(quotaPart.of, usage)
  }

  #setUsage(path: string, usage: QuotaUsage): void {
    this.#updateWithUndo(path, { usage })
    const text = usageText(usage)
    const data = Uint8Array.from(text, (letter) => letter.charCodeAt(0))
    this.#tree.writeStats(quotaPaths(path).stats, data)
  }

  #updateWithUndo(path: string, changed: Partial<Quota>): void {
    const before = this.#byPath.get(path)
    this.#undoLog?.push([path, before])
    const { limits, usage } = { limits: null, usage: null, ...before, ...changed }
    this.#set(path, limits === null && usage === null ? undefined : { path, limits, usage })
  }

  #set(path: string, quota: Quota | undefined): void {
    if (quota === undefined) {
      if (this.#byPath.delete(path)) this.#paths.delete(path)
    } else {
      if (!this.#byPath.has(path)) this.#paths.add(path)
      this.#byPath.set(path, quota)
    }
    const isExceeded = quota !== undefined && isBeyondSoft(quota)
    if (isExceeded === this.#exceeded.has(path)) return
    if (isExceeded) this.#exceeded.add(path)
    else this.#exceeded.delete(path)
    this.#cachedExceeded = null
  }
}

/** Returns true if a subtree exceeds a soft limit. */
function isBeyondSoft({ limits, usage }: Quota): boolean {
  if (limits === null || usage === null) return false
  return isBeyond(usage.count, limits.count) || isBeyond(usage.bytes, limits.bytes)
}

/** Returns true if this many more znodes or bytes would exceed a hard limit. */
export function isBeyondHard({ limits, usage }: Quota, count: number, bytes: number): boolean {
  if (limits === null || usage === null) return false
  return (
    (count > 0 && isBeyond(usage.count + count, limits.countHardLimit)) ||
    (bytes > 0 && isBeyond(usage.bytes + bytes, limits.byteHardLimit))
  )
}

function isBeyond(amount: number, limit: number): boolean {
  return limit >= 0 && amount > limit
}
