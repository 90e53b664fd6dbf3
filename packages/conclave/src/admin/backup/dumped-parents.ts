/**
 * Compares the children that a dump has found with the metadata of their parents. A scan skips what its session may
 * not read, so a parent's `numChildren` is the only sign that children are missing.
 */
import { parentOf } from '@conclave/core/internal'
import type { ScannedZnode } from '@conclave/core'
import type { DumpedZnode } from './dumped-znode.ts'
import { createCountOf, sequenceOf } from './sequence-numbers.ts'

/** Children of one znode that a dump lacks, because its session may not read them. */
export interface Unreadable {
  /** The path of their parent. */
  readonly path: string
  /** Number of these children. What is below them is missing too. */
  readonly count: number
}

interface Parent {
  /** How many children were ever created, which is the next sequence number. */
  readonly createCount: number
  /** The number of children that the scan has not returned so far. */
  unseenCount: number
  /** The number of non-ephemeral children, which a load will create. */
  persistentCount: number
  hasSequential: boolean
}

export class DumpedParents {
  /** Has an entry for each znode with children, so it is smaller than the tree. */
  readonly #parents = new Map<string, Parent>()

  /** Notes a znode of the scan, after its parent. */
  add({ path, stat }: Pick<ScannedZnode, 'path' | 'stat'>): void {
    const parent = path === '/' ? undefined : this.#parents.get(parentOf(path))
    if (parent !== undefined) {
      parent.unseenCount -= 1
      if (stat.ephemeralOwner === undefined) {
        parent.persistentCount += 1
        parent.hasSequential ||= sequenceOf(path) < parent.createCount
      }
    }
    if (stat.numChildren === 0) return
    this.#parents.set(path, {
      createCount: createCountOf(stat),
      unseenCount: stat.numChildren,
      persistentCount: 0,
      hasSequential: false,
    })
  }

  /** Notes that a parent has gained or lost children since its metadata was read. */
  recount(path: string, change: number): void {
    const parent = this.#parents.get(path)
    if (parent !== undefined) parent.unseenCount += change
  }

  /** Yields each parent with children that the scan has skipped. */
  *unreadable(): Generator<Unreadable> {
    for (const [path, { unseenCount }] of this.#parents) {
      if (unseenCount > 0) yield { path, count: unseenCount }
    }
  }

  /**
   * Yields a `nextSequence` line for each parent of sequential znodes whose counter would otherwise go back after a
   * load.
   */
  *sequences(): Generator<DumpedZnode> {
    for (const [path, { createCount, persistentCount, hasSequential }] of this.#parents) {
      if (hasSequential && createCount > persistentCount) yield { path, nextSequence: createCount }
    }
  }
}
