/**
 * Finds the znodes that the leader deletes without a request: empty containers, and znodes whose TTL is
 * over. It looks every `reapMs` and takes up to `maxReaped` znodes, alternating between the two kinds. If
 * there were that many, it looks again as soon as their deletion is applied. prepare.ts checks again whether each may be deleted.
 *
 * Invariant: D6 no znode is deleted too early. A new leader first waits for one interval, in case its wall
 * clock is being corrected.
 */
import type { Limits } from '../limits.ts'
import type { Tree } from '../tree/tree.ts'

export class Reaper {
  readonly #tree: Tree
  readonly #limits: Limits
  #nextMs: number
  #looks = 0
  /** The paths of the last search, if it may have left some out. */
  #full: readonly string[] = []

  constructor(tree: Tree, limits: Limits, nowMs: number) {
    this.#tree = tree
    this.#limits = limits
    this.#nextMs = nowMs + limits.reapMs
  }

  /** When the next regular search is due. */
  get nextMs(): number {
    return this.#nextMs
  }

  /** Returns the paths of znodes to delete, or none before the next search is due. */
  tick(nowMs: number, wallMs: number): readonly string[] {
    const goesOn = this.#full.some((path) => this.#tree.get(path) === undefined)
    if (nowMs < this.#nextMs && !goesOn) return []
    this.#nextMs = nowMs + this.#limits.reapMs
    const due = this.#tree.reapables.due(wallMs, this.#limits.maxReaped, this.#looks)
    this.#looks += 1
    const paths = due.map(({ path }) => path)
    this.#full = paths.length === this.#limits.maxReaped ? paths : []
    return paths
  }
}
