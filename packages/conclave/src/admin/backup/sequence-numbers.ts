/**
 * Keeps queues of sequential znodes working after a load. A parent numbers its sequential children by its count of
 * creates, which no request can set: `load` raises it by creating and deleting a child.
 */
import { CoordinationError } from '@conclave/core/internal'
import type { Stat } from '@conclave/core'

/** Each skipped number costs a create and a delete. */
const maxSkipped = 10_000_000

/**
 * Without a `nextSequence` line, only the name says that a znode is sequential. A larger number is more likely a
 * timestamp or the end of an id.
 */
export const maxGuessedSequence = 1_000_000

/** Returns how many children were ever created below a znode, which is its next sequence number. */
export function createCountOf({ cversion, numChildren }: Stat): number {
  // `cversion` counts creates and deletes, and wraps at 32 bits.
  return (cversion + numChildren) >>> 1
}

/** Returns the ten digits at the end of a path as a number; `Infinity` if it has none. */
export function sequenceOf(path: string): number {
  return /\d{10}$/.test(path) ? Number(path.slice(-10)) : Infinity
}

/** Throws `LIMIT_EXCEEDED` if skipping so many numbers would take hours. */
export function checkSkipped(path: string, count: number): void {
  if (count <= maxSkipped) return
  throw new CoordinationError(
    'LIMIT_EXCEEDED',
    `${path} must skip ${String(count)} sequence numbers, and load() skips at most ${String(maxSkipped)}: use a backup, or empty this queue before the dump. Without its nextSequence line, new children can sort before the loaded ones`,
    { path },
  )
}
