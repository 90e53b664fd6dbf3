/**
 * Says who holds and awaits a lock. Besides the table's entries, a lock can have *strangers*: znodes of contenders from
 * before the switch, and records that nobody has claimed since the table was lost. Strangers go first (L10).
 */
import type { Identity } from '../access/acl.ts'
import { lockFlags, type LockRefusal, type LockRow } from '../api/lock-line.ts'
import { formatSessionId } from '../ids.ts'
import { mayRead } from '../state/read.ts'
import { decodeSurrogates } from '../text.ts'
import { isAncestor, parentOf, pathFault } from '../tree/path.ts'
import type { Tree } from '../tree/tree.ts'
import type { Znode } from '../tree/znode.ts'
import { isSwitched, sideOf, tokenOfRecord } from './lock-paths.ts'
import type { Entry, LockTable } from './lock-table.ts'

/** An answer has rows with at most so many characters of names and paths, counting `rowLength` more for each. */
const maxAnswerLength = 2_000_000
const rowLength = 64
export const maxNameLength = 1_000
/** Once the answers to one batch are this long, its further questions must be asked again. */
export const maxAnswersLength = 1_000_000

export interface LockView {
  readonly table: LockTable | null
  readonly tree: Tree
}

export interface Stranger {
  readonly znode: Znode
  readonly token: number
  readonly flags: number
}

/** Returns true if the znodes below `path` keep out an entry with these flags. Ask only while the table has no holder. */
export function isBlockedByZnodes(tree: Tree, path: string, flags: number): boolean {
  const children = tree.get(path)?.children
  if (children === null || children === undefined) return false
  return children.some((child) => {
    const side = sideOf(child.path)
    return side === 'exclusive' || (side === 'shared' && (flags & lockFlags.shared) === 0)
  })
}

/** Returns the strangers of a lock, in their order. */
export function strangersAt({ table, tree }: LockView, path: string): Stranger[] {
  const found = (tree.get(path)?.children ?? []).flatMap((znode) => {
    const [side, recorded] = [sideOf(znode.path), tokenOfRecord(znode.path)]
    if (side === undefined || table?.get(recorded ?? 0)?.isGranted === true) return []
    const handle = znode.path.includes('-ffffffff', path.length) ? lockFlags.handle : 0
    const flags = handle | (side === 'shared' ? lockFlags.shared : 0)
    return [{ znode, token: recorded ?? znode.czxid, flags }]
  })
  found.sort((a, b) => a.token - b.token)
  const writerAt = found.findIndex(({ flags }) => (flags & lockFlags.shared) === 0)
  const holderCount = writerAt < 0 ? found.length : Math.max(1, writerAt)
  for (const holder of found.slice(0, holderCount)) holder.flags |= lockFlags.granted
  return found
}

/** Returns the first `count` rows of a lock, or with 0 its holders. */
export function look(
  view: LockView,
  identities: readonly Identity[],
  path: string,
  count: number,
): LockRow[] | LockRefusal {
  if (pathFault(path) !== null || path === '/') return 'bad-path'
  const folder = view.tree.get(parentOf(path))
  const hasEntries = view.table?.queueAt(path) !== undefined
  if (folder === undefined || !(hasEntries || isSwitched(folder))) return 'znodes'
  if (!mayRead(folder, identities)) return 'forbidden'
  const rows: LockRow[] = []
  let length = 0
  for (const row of rowsAt(view, path)) {
    length += rowLength + row[0].length
    if (length > maxAnswerLength || (count === 0 && (row[4] & lockFlags.granted) === 0)) break
    if (rows.push(row) === count) break
  }
  return rows
}

/** Returns the rows of the locks at or below `root` that have entries. */
export function survey(view: LockView, identities: readonly Identity[], root: string): LockRow[] {
  const rows: LockRow[] = []
  let length = 0
  for (const { path } of view.table?.queues() ?? []) {
    if (path !== root && !isAncestor(root, path)) continue
    const folder = view.tree.get(parentOf(path))
    if (folder === undefined || !mayRead(folder, identities)) continue
    for (const [name, session, token, sinceMs, flags] of rowsAt(view, path)) {
      length += rowLength + name.length + path.length
      if (length > maxAnswerLength) return rows
      rows.push([name, session, token, sinceMs, flags, path])
    }
  }
  return rows
}

function* rowsAt(view: LockView, path: string): Generator<LockRow, undefined, undefined> {
  let entry = view.table?.queueAt(path)?.first ?? null
  for (; entry?.isGranted === true; entry = entry.after) yield rowOf(entry)
  for (const { znode, token, flags } of strangersAt(view, path)) {
    const data = znode.borrowData() ?? new Uint8Array()
    const name = decodeSurrogates(data, 0, Math.min(data.length, maxNameLength)) ?? ''
    yield [name, formatSessionId(znode.ephemeralOwner), token, znode.ctime, flags]
  }
  for (; entry !== null; entry = entry.after) yield rowOf(entry)
}

function rowOf({ name, session, token, sinceMs, flags }: Entry): LockRow {
  return [name, formatSessionId(session), token, sinceMs, flags]
}
