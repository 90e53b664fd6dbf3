/**
 * Finds the znodes that the leader deletes on its own: empty containers, and znodes whose TTL has expired. prepare.ts
 * checks each candidate again before it is deleted.
 *
 * A scan runs every `reapMs` and returns up to `maxReaped` znodes, alternating between the two kinds. After a full
 * batch, the next scan runs as soon as the deletions are applied. Between scans, TTL znodes are returned as they
 * expire. Containers wait for a scan, because the container of a lock is often reused.
 *
 * Invariant D6: no znode is deleted too early. A new leader delays its first scan by `reapMs`, in case its wall clock
 * is being corrected. Until then it only reaps znodes whose TTL is shorter than its time as leader. If this
 * leader wrote such a znode, its own clock applies. If an earlier leader did, a whole TTL has passed since.
 */
import type { Limits } from '../limits.ts'
import { dueAt } from '../tree/reapables.ts'
import type { Tree } from '../tree/tree.ts'
import type { Znode } from '../tree/znode.ts'

const none: readonly string[] = []
/** How often a new leader checks for other expired znodes while it must defer one (D6). */
const deferMs = 50

export class Reaper {
  readonly #tree: Tree
  readonly #limits: Limits
  readonly #leadsSinceMs: number
  #nextScanMs: number
  #deferredUntilMs = -Infinity
  #scanCount = 0
  /** The result of the last scan if it reached `maxReaped`, so that more znodes may be due. Otherwise empty. */
  #fullBatch: readonly string[] = none
  /** The znodes returned last, each with its `mzxid` at that time. Their deletions may be in flight. */
  #taken = new Map<Znode, number>()
  /** The wall clock minus the monotonic one. */
  #wallOffsetMs = 0

  constructor(tree: Tree, limits: Limits, nowMs: number) {
    this.#tree = tree
    this.#limits = limits
    this.#leadsSinceMs = nowMs
    this.#nextScanMs = nowMs + limits.reapMs
  }

  /** When `tick` next has work to do. */
  get nextMs(): number {
    const expiresMs = this.#expiresAt + 1 - this.#wallOffsetMs
    return Math.min(this.#nextScanMs, Math.max(expiresMs, this.#deferredUntilMs))
  }

  /** Returns the paths of the znodes to delete now. */
  tick(nowMs: number, wallMs: number): readonly string[] {
    const { reapables } = this.#tree
    const { maxReaped, reapMs } = this.#limits
    this.#wallOffsetMs = wallMs - nowMs
    const isBatchApplied = this.#fullBatch.some((path) => this.#tree.get(path) === undefined)
    if (nowMs < this.#nextScanMs && !isBatchApplied) return this.#takeExpired(nowMs, wallMs)
    this.#nextScanMs = nowMs + reapMs
    const paths = this.#take(reapables.due(wallMs, maxReaped, this.#scanCount))
    this.#scanCount += 1
    this.#fullBatch = paths.length === maxReaped ? paths : none
    return paths
  }

  /**
   * Returns the TTL znodes that expire between two scans. Before the first scan, only those whose TTL (`reap`) is
   * shorter than this leadership: after 3 s as leader, a TTL of 2 s qualifies, and a TTL of 5 s waits.
   */
  #takeExpired(nowMs: number, wallMs: number): readonly string[] {
    if (this.#expiresAt >= wallMs || nowMs < this.#deferredUntilMs) return none
    const expired = this.#tree.reapables.expired(wallMs, this.#limits.maxReaped)
    const leaderForMs = this.#scanCount === 0 ? nowMs - this.#leadsSinceMs : Infinity
    const safeToReap = expired.filter(({ reap }) => reap < leaderForMs)
    if (safeToReap.length < expired.length)
      this.#deferredUntilMs = Math.min(nowMs + deferMs, this.#nextScanMs)
    return this.#take(safeToReap)
  }

  /** The wall-clock time of the next TTL expiry. `Infinity` while its deletion, or a full batch, is in flight. */
  get #expiresAt(): number {
    const next = this.#tree.reapables.nextExpiring
    const waits = next === undefined || this.#taken.get(next) === next.mzxid
    return waits || this.#fullBatch.length > 0 ? Infinity : dueAt(next)
  }

  #take(due: readonly Znode[]): readonly string[] {
    this.#taken = new Map(due.map((znode) => [znode, znode.mzxid]))
    return due.map(({ path }) => path)
  }
}
