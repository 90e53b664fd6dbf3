/**
 * The watches of the sessions that a peer hosts, and which of them see a change. Watches are
 * persistent and have a depth. They exist only at the host and are not replicated.
 * host/notify-sessions.ts creates the events, and sends them before any later reply (W4).
 *
 * Invariants: W1, only committed changes are looked up here; W7, a watch sees exactly the changes
 * within its depth; W8, nothing remains of a removed watch or session.
 */
import { assert } from '../assert.ts'
import type { SessionId } from '../ids.ts'
import { AncestorIndex } from '../tree/ancestor-index.ts'
import { parentOf } from '../tree/path.ts'
import type { Stat } from '../tree/znode.ts'
import type { Zxid } from '../zxid.ts'
import { TransientMap } from '../transient.ts'

/** The depth of a watch: the znode, the znode with its children, or the whole subtree. */
export type WatchDepth = 'node' | 'children' | 'subtree'

/** One change of one znode. `data` and `stat` are `null` after a deletion. */
export interface WatchEvent {
  readonly type: 'created' | 'changed' | 'deleted'
  readonly path: string
  readonly zxid: Zxid
  readonly data: Uint8Array | null
  readonly stat: Stat | null
}

/** One registration. `watch` is unique within its session. */
export interface Watch {
  readonly session: SessionId
  readonly watch: number
  readonly path: string
  readonly depth: WatchDepth
}

/** The limits on watches: for one session, and for all sessions of a peer. */
export type WatchLimit = 'maxSessionWatches' | 'maxHostedWatches'

/** Groups of watches with the same path and depth. Valid until a watch is added or removed. */
export type WatchGroups = Set<ReadonlySet<Watch>>

const noWatches: readonly Watch[] = []

export class WatchTable {
  /** The watches of each path, by depth, in the order in which they were added. */
  readonly #byPath = new TransientMap<string, Record<WatchDepth, Set<Watch>>>()
  readonly #bySession = new Map<SessionId, TransientMap<number, Watch>>()
  #size = 0
  /** The paths of the watches with the depth `subtree`. */
  readonly #subtrees = new AncestorIndex()

  get size(): number {
    return this.#size
  }

  /** Number of watched paths: 0 when no watch is left (W8). */
  get pathCount(): number {
    return this.#byPath.size
  }

  /** Returns the number of watches of a session. */
  countOf(session: SessionId): number {
    return this.#bySession.get(session)?.size ?? 0
  }

  /** Adds a watch. The path need not exist. */
  add(session: SessionId, watch: number, path: string, depth: WatchDepth): void {
    let ofSession = this.#bySession.get(session)
    if (ofSession === undefined) {
      ofSession = new TransientMap<number, Watch>()
      this.#bySession.set(session, ofSession)
    }
    assert(!ofSession.has(watch), 'a watch number is used once in a session')
    let ofPath = this.#byPath.get(path)
    if (ofPath === undefined) {
      ofPath = { node: new Set(), children: new Set(), subtree: new Set() }
      this.#byPath.set(path, ofPath)
    }
    const added: Watch = { session, watch, path, depth }
    ofSession.set(watch, added)
    ofPath[depth].add(added)
    this.#size += 1
    if (depth === 'subtree') this.#subtrees.add(path)
  }

  /** Removes a watch. Ignores an unknown one. */
  remove(session: SessionId, watch: number): void {
    const ofSession = this.#bySession.get(session)
    const removed = ofSession?.get(watch)
    if (ofSession === undefined || removed === undefined) return
    ofSession.delete(watch)
    if (ofSession.size === 0) this.#bySession.delete(session)
    this.#forget(removed)
  }

  /** Removes every watch of a session. */
  removeSession(session: SessionId): void {
    const ofSession = this.#bySession.get(session)
    if (ofSession === undefined) return
    this.#bySession.delete(session)
    for (const watch of ofSession.values()) this.#forget(watch)
  }

  /**
   * Returns the watches that see a change of the znode at `path`: first those of the path itself,
   * then those of its ancestors, upwards. The cost grows with the length of the path and with the
   * watches found, not with the number of other watches.
   *
   * With `once`, returns only watches that no earlier call with this set has returned.
   */
  matching(path: string, once?: WatchGroups): readonly Watch[] {
    if (this.#size === 0) return noWatches
    const seen: Watch[] = []
    const own = this.#byPath.get(path)
    if (own !== undefined) {
      addAll(seen, own.node, once)
      addAll(seen, own.children, once)
      addAll(seen, own.subtree, once)
    }
    if (path.length === 1) return seen

    const parent = this.#byPath.get(parentOf(path))
    if (parent !== undefined) addAll(seen, parent.children, once)
    for (const above of this.#subtrees.upwardsFrom(path)) {
      const ancestor = above === path ? undefined : this.#byPath.get(above)
      if (ancestor !== undefined) addAll(seen, ancestor.subtree, once)
    }
    return seen
  }

  #forget(watch: Watch): void {
    this.#size -= 1
    if (watch.depth === 'subtree') this.#subtrees.delete(watch.path)
    const ofPath = this.#byPath.get(watch.path)
    assert(ofPath !== undefined, 'W8: a watch is listed under its path')
    ofPath[watch.depth].delete(watch)
    if (ofPath.node.size + ofPath.children.size + ofPath.subtree.size === 0) {
      this.#byPath.delete(watch.path)
    }
  }
}

/** Adds one by one: `push(...watches)` with about 120,000 watches overflows the stack. */
function addAll(seen: Watch[], watches: ReadonlySet<Watch>, once?: WatchGroups): void {
  if (once !== undefined) {
    if (watches.size === 0 || once.has(watches)) return
    once.add(watches)
  }
  for (const watch of watches) seen.push(watch)
}
