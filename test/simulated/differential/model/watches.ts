/** The watches of embedded sessions, written from docs/internals/PROTOCOL.md, W1 to W8. */
import type { WatchDepth } from '@conclave/core/internal'
import { isBelow, parentPathOf } from '../../simulator/src/model/paths.ts'

export interface Watch {
  readonly watch: number
  readonly path: string
  readonly depth: WatchDepth
}

function sees({ path, depth }: Watch, changed: string): boolean {
  if (path === changed) return true
  if (depth === 'node' || changed === '/') return false
  return depth === 'children' ? parentPathOf(changed) === path : isBelow(changed, path)
}

const narrowFirst: readonly WatchDepth[] = ['node', 'children', 'subtree']

/** Returns the watches that see a change: the longest path first, then the smallest depth, then the oldest. */
export function thatSee(watches: readonly Watch[], changed: string): Watch[] {
  return watches
    .filter((watch) => sees(watch, changed))
    .sort(
      (a, b) =>
        b.path.length - a.path.length ||
        narrowFirst.indexOf(a.depth) - narrowFirst.indexOf(b.depth),
    )
}
