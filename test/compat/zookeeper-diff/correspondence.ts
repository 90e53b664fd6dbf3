/**
 * Decides which zxid of one server corresponds to which of the other: one to one, and in the same
 * order. One server may use zxids that the other does not use. So a position, which only says how
 * much was applied, must lie between the same two txns.
 */

export class Correspondence {
  /** Both are ascending. The n-th zxids of both correspond. */
  readonly #ours: number[] = []
  readonly #theirs: number[] = []

  /**
   * Returns whether both zxids can belong to the same txn. A new pair is remembered if its order
   * fits.
   */
  isSame(ours: number, theirs: number): boolean {
    if (ours <= 0 || theirs <= 0) return ours === theirs
    const at = upTo(this.#ours, ours)
    if (at !== upTo(this.#theirs, theirs)) return false
    const isOurs = this.#ours[at - 1] === ours
    const isTheirs = this.#theirs[at - 1] === theirs
    if (isOurs || isTheirs) return isOurs && isTheirs
    this.#ours.splice(at, 0, ours)
    this.#theirs.splice(at, 0, theirs)
    return true
  }

  /** Returns whether the same number of known txns are at or before both. */
  isSamePosition(ours: number, theirs: number): boolean {
    if (ours <= 0 || theirs <= 0) return ours === theirs
    return upTo(this.#ours, ours) === upTo(this.#theirs, theirs)
  }
}

/** Returns how many numbers are at most `value`. */
function upTo(ascending: readonly number[], value: number): number {
  let low = 0
  let high = ascending.length
  while (low < high) {
    const middle = (low + high) >>> 1
    if ((ascending[middle] ?? 0) <= value) low = middle + 1
    else high = middle
  }
  return low
}
