/** Decides which changes a watch reports, independently of the core's code. */
import type { Watch } from '../../observed/history.ts'
import { parentPathOf } from '../../model/paths.ts'

/** Returns true if this watch reports a change of the znode at `path`. */
export function watchSees(watch: Watch, path: string): boolean {
  if (watch.path === path) return true
  switch (watch.depth) {
    case 'node':
      return false
    case 'children':
      return parentPathOf(path) === watch.path
    case 'subtree':
      return path.startsWith(watch.path === '/' ? '/' : `${watch.path}/`)
  }
}
