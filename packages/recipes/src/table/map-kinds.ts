/**
 * Keeps one name from being used for both kinds of map. They have tables of their own, so a write to one would leave the old
 * value in the other. The kind that is written first keeps the name.
 */
import { CoordinationError, type Session } from '@conclave/core'
import { childPath, parentOf } from '@conclave/core/internal'
import { Layout } from './layout.ts'

/** The znodes below an app's path that have its maps. */
export const mapFolders = { logged: 'maps', direct: 'direct-maps' } as const

/** Returns true for the table of a direct map. */
export function isDirectMap(root: string): boolean {
  return parentOf(root).endsWith(`/${mapFolders.direct}`)
}

/** Throws `BAD_OPTION` if the table is a map's, and a map of the other kind has its name. */
export async function refuseOtherKind(session: Session, name: string, root: string): Promise<void> {
  const [folder, isDirect] = [parentOf(root), isDirectMap(root)]
  if (!isDirect && !folder.endsWith(`/${mapFolders.logged}`)) return
  const otherFolder = childPath(parentOf(folder), isDirect ? mapFolders.logged : mapFolders.direct)
  const other = otherFolder + root.slice(folder.length)
  if ((await session.exists(new Layout(other).keys)) === undefined) return
  const message = `${name} exists ${isDirect ? 'without' : 'with'} direct: true, and one name cannot be both kinds of map; choose another name, or delete ${other} once no process uses it`
  throw new CoordinationError('BAD_OPTION', message, { path: other })
}
