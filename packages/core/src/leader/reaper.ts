/**
 * Finds the znodes that the leader deletes without a request: empty containers, and znodes whose TTL is
 * over. It looks every `reapMs` and takes up to `maxReaped` znodes, alternating between the two kinds. If
 * there were that many, it looks again as soon as their deletion is applied. In between, it takes a znode
 * when its TTL ends. Containers wait, since a lock's is often used again. prepare.ts checks again whether each may be deleted.
 *
 * Invariant: D6 no znode is deleted too early. A new leader first waits for one interval, in case its wall
 * clock is being corrected. Meanwhile it takes only znodes whose TTL is shorter than the time that it has led. It has
 * stamped those itself, or their TTL is over whatever the clock of the former leader said.
 */
import type { Limits } from '../limits.ts'
import { dueAt } from '../tree/reapables.ts'
import type { Tree } from '../tree/tree.ts'
import type { Znode } from '../tree/znode.ts'

const none: readonly string[] = []
/** While a new leader holds a due znode back, it looks for others this often. */
const heldBackMs = 50

export class Reaper {
  readonly #tree: Tree
  readonly #limits: Limits
  readonly #leadsSinceMs: number
  #nextMs: number
  #heldUntilMs = -Infinity
  #looks = 0
  /** The paths of the last search, if it may have left some out. */
  #full: readonly string[] = none
  /** What the last search has taken, with the `mzxid` at that time. Their deletions may be outstanding. */
  #taken = new Map<Znode, number>()
  /** The wall clock minus the monotonic one. */
  #wallOffsetMs = 0

  constructor(tree: Tree, limits: Limits, nowMs: number) {
    this.#tree = tree
    this.#limits = limits
    this.#leadsSinceMs = nowMs
    this.#nextMs = nowMs + limits.reapMs
  }

  /** When the next search is due. */
  get nextMs(): number {
    const expiresMs = this.#expiresAt + 1 - this.#wallOffsetMs
    return Math.min(this.#nextMs, Math.max(expiresMs, this.#heldUntilMs))
  }

  /** Returns the paths of znodes to delete, or none before the next search is due. */
  tick(nowMs: number, wallMs: number): readonly string[] {
    const { reapables } = this.#tree
    const { maxReaped, reapMs } = this.#limits
    this.#wallOffsetMs = wallMs - nowMs
    const goesOn = this.#full.some((path) => this.#tree.get(path) === undefined)
    if (nowMs < this.#nextMs && !goesOn) return this.#takeExpired(nowMs, wallMs)
    this.#nextMs = nowMs + reapMs
    const paths = this.#take(reapables.due(wallMs, maxReaped, this.#looks))
    this.#looks += 1
    this.#full = paths.length === maxReaped ? paths : none
    return paths
  }

  #takeExpired(nowMs: number, wallMs: number): readonly string[] {
    if (this.#expiresAt >= wallMs || nowMs < this.#heldUntilMs) return none
    const expired = this.#tree.reapables.expired(wallMs, this.#limits.maxReaped)
    const ledMs = this.#looks === 0 ? nowMs - this.#leadsSinceMs : Infinity
    const certain = expired.filter(({ reap }) => reap < ledMs)
    if (certain.length < expired.length)
      this.#heldUntilMs = Math.min(nowMs + heldBackMs, this.#nextMs)
    return this.#take(certain)
  }

  /** When the next TTL ends, by the wall clock. Never while the deletion of that znode is on its way. */
  get #expiresAt(): number {
    const next = this.#tree.reapables.nextExpiring
    const waits = next === undefined || this.#taken.get(next) === next.mzxid
    return waits || this.#full.length > 0 ? Infinity : dueAt(next)
  }

  #take(due: readonly Znode[]): readonly string[] {
    this.#taken = new Map(due.map((znode) => [znode, znode.mzxid]))
    return due.map(({ path }) => path)
  }
}
