/** Counts a writer's conflicts in a row, and says how to go on after them. */
import type { CoordinationError } from '@conclave/core'
import { isConflict } from '../../support/writes/retry.ts'
import { parseRulesFence } from '../format/group-rules.ts'
import { parseFence } from '../format/lanes.ts'

/** So many conflicts are retried at once, and in full. */
const promptCount = 2
const maxBackoffMs = 16
/** A race explains a znode that is missing, or is there already, only a few times. Otherwise somebody has tampered with it. */
const maxUnexplainedCount = 100

export class Conflicts {
  /** The znodes that this row of conflicts has found to exist. */
  readonly existing = new Set<string>()
  #count = 0
  #unexplainedCount = 0
  #skipsClaims = false
  #hasDroppedClaims = false
  #lastPath: string | undefined

  /** The longest wait before the next draft. */
  get backoffMs(): number {
    return this.#count > promptCount ? Math.min(2 ** (this.#count - promptCount), maxBackoffMs) : 0
  }

  /** True if the writer should queue for its turn. A worker nearer to the leader can win every race for a batch. */
  get isStarving(): boolean {
    return this.#count > promptCount && this.#unexplainedCount === 0
  }

  /** True if the last conflict was about a znode that exists or is missing, and not about a version. */
  get hasMetZnode(): boolean {
    return this.#unexplainedCount > 0
  }

  /** Notes a refusal. Returns true if it is a conflict that fresh reads can resolve. */
  isWorthRetry(error: unknown): boolean {
    if (!isConflict(error)) return false
    this.#count += 1
    const { code, path } = error as CoordinationError
    if (code === 'NODE_EXISTS') this.existing.add(path ?? '')
    else this.existing.delete(path ?? '')
    // A lost race for a fence shows as a missing znode, which is another one each time.
    const hasFenceMoved =
      path !== this.#lastPath &&
      (parseFence(path ?? '') ?? parseRulesFence(path ?? '')) !== undefined
    this.#lastPath = path
    this.#unexplainedCount =
      code === 'BAD_VERSION' || hasFenceMoved ? 0 : this.#unexplainedCount + 1
    this.#skipsClaims = this.#count >= promptCount
    return this.#unexplainedCount <= maxUnexplainedCount
  }

  /**
   * Returns true if the next draft should have no claims and no upkeep. Workers compete for those, and one that is
   * nearer to the leader can win every time. The adds and ends beside them would then never be stored.
   */
  shouldSkipClaims(): boolean {
    const skipsClaims = this.#skipsClaims
    this.#skipsClaims = false
    return skipsClaims
  }

  /** Lets the next draft skip its claims, after a refusal that they may have caused. Returns false if that has not helped. */
  dropClaims(): boolean {
    if (this.#hasDroppedClaims) return false
    return (this.#skipsClaims = this.#hasDroppedClaims = true)
  }

  reset(): void {
    if (this.existing.size > 0) this.existing.clear()
    this.#hasDroppedClaims = false
    this.#count = this.#unexplainedCount = 0
  }
}
