/**
 * The watches of ZooKeeper clients. Two tables, data and child, list the watching sessions of each
 * path and their modes. They exist only on the peer that hosts the session, and are not replicated. A watch ends with
 * its session.
 *
 * A change triggers the watches on its path; a create or delete also triggers the parent's child watches. Each trigger
 * sends a session at most one event, even if it watches in several modes or watches several ancestors. Standard
 * (one-shot) watches are removed once they have fired. Events are sent in the order in which they are returned here
 * (W4, W5). A session that sets its watches again is notified of what has changed since (W6).
 *
 * Source: ZooKeeper 3.9, DataTree and WatchManager; zookeeper.md, "Watches".
 */
import type { SessionId } from '../ids.ts'
import { TransientMap, TransientSet } from '../transient.ts'
import { AncestorIndex } from '../tree/ancestor-index.ts'
import { parentOf } from '../tree/path.ts'
import type { Zxid } from '../zxid.ts'

/**
 * `data` and `child` fire once; `exists` and `getData` set `data`. `persistent` watches a znode and
 * the list of its children. `recursive` watches every znode at or below the path, but no lists of
 * children.
 */
export type WireWatchMode = 'data' | 'child' | 'persistent' | 'recursive'

/** The type in a request to check or remove watches. `any` stands for every mode. */
export type WireWatchType = WireWatchMode | 'any'

/** A watch to add, or watches to remove. */
export type WireWatchChange =
  | { readonly path: string; readonly adds: WireWatchMode }
  | { readonly path: string; readonly removes: WireWatchType }

/** An operation that a client pipelined ahead of a write: a read of the znode at this path, or a watch change. */
export type ReadBefore = string | WireWatchChange

/** An event for one session. `children-changed` names the parent. */
export interface WireWatchEvent {
  readonly session: SessionId
  readonly type: 'created' | 'deleted' | 'changed' | 'children-changed'
  readonly path: string
}

/**
 * The watches that a client sets again after a reconnection, and the last zxid that it has seen
 * (`setWatches2`).
 */
export interface WireWatchRestoration {
  readonly after: Zxid
  readonly data: readonly string[]
  /** Set by `exists` while the znode did not exist. */
  readonly exist: readonly string[]
  readonly child: readonly string[]
  readonly persistent: readonly string[]
  readonly recursive: readonly string[]
}

/** The part of a znode that `restore` needs. */
export interface WatchedZnode {
  readonly mzxid: Zxid
  readonly pzxid: Zxid
}

const standard = 1
const persistent = 2
const recursive = 4
const everyMode = standard | persistent | recursive

/** The bits of each type, in each table. */
const bitsOf: Readonly<Record<WireWatchType, { readonly data: number; readonly child: number }>> = {
  data: { data: standard, child: 0 },
  child: { data: 0, child: standard },
  persistent: { data: persistent, child: persistent },
  recursive: { data: recursive, child: 0 },
  any: { data: everyMode, child: everyMode },
}

const noEvents: readonly WireWatchEvent[] = []

export class WireWatches {
  readonly #data = new ModeTable()
  readonly #child = new ModeTable()

  /** Number of pairs of a session and a path, in both tables. */
  get size(): number {
    return this.#data.size + this.#child.size
  }

  /** Returns how many paths a session watches. A path in both tables counts twice. */
  countOf(session: SessionId): number {
    return this.#data.countOf(session) + this.#child.countOf(session)
  }

  /**
   * Returns the paths in the data table with their watching sessions, as ZooKeeper's `wchp` shows
   * them.
   */
  watchers(): Iterable<readonly [path: string, watchers: Iterable<SessionId>]> {
    return this.#data.watchers()
  }

  /** Adds a watch. The path need not exist. Adding the same watch twice has no effect. */
  add(session: SessionId, path: string, mode: WireWatchMode): void {
    const { data, child } = bitsOf[mode]
    this.#data.add(session, path, data)
    this.#child.add(session, path, child)
  }

  /** Returns true if the session watches the path in a mode of this type. */
  has(session: SessionId, path: string, type: WireWatchType): boolean {
    const { data, child } = bitsOf[type]
    return this.#data.has(session, path, data) || this.#child.has(session, path, child)
  }

  /** Removes watches. Returns false if there were none of this type. */
  remove(session: SessionId, path: string, type: WireWatchType): boolean {
    const { data, child } = bitsOf[type]
    const ofData = this.#data.remove(session, path, data)
    return this.#child.remove(session, path, child) || ofData
  }

  /** Removes all watches of a session. */
  removeSession(session: SessionId): void {
    this.#data.removeSession(session)
    this.#child.removeSession(session)
  }

  onCreated(path: string): readonly WireWatchEvent[] {
    if (this.size === 0) return noEvents
    return this.#withParent(this.#data.trigger(path, 'created'), path)
  }

  onChanged(path: string): readonly WireWatchEvent[] {
    if (this.size === 0) return noEvents
    return this.#data.trigger(path, 'changed')
  }

  /** A session that is in both tables gets one event for the deletion. */
  onDeleted(path: string): readonly WireWatchEvent[] {
    if (this.size === 0) return noEvents
    const fired = this.#data.trigger(path, 'deleted')
    const more = this.#child.trigger(path, 'deleted')
    if (more.length === 0) return this.#withParent(fired, path)
    const has = new Set(fired.map(({ session }) => session))
    return this.#withParent([...fired, ...more.filter(({ session }) => !has.has(session))], path)
  }

  /**
   * Sets the watches of a reconnected session again. Returns an event for each standard watch that
   * has missed a change, instead of setting it. Persistent watches are only set again, without
   * events for missed changes. `find` returns a znode as it is now.
   */
  restore(
    session: SessionId,
    restoration: WireWatchRestoration,
    find: (path: string) => WatchedZnode | undefined,
  ): readonly WireWatchEvent[] {
    const missed: WireWatchEvent[] = []
    const setOrFire = (
      path: string,
      mode: WireWatchMode,
      type: WireWatchEvent['type'] | null,
    ): void => {
      if (type === null) this.add(session, path, mode)
      else missed.push({ session, type, path })
    }
    for (const path of restoration.data) {
      const znode = find(path)
      const changed = znode !== undefined && znode.mzxid > restoration.after ? 'changed' : null
      setOrFire(path, 'data', znode === undefined ? 'deleted' : changed)
    }
    for (const path of restoration.exist) {
      setOrFire(path, 'data', find(path) === undefined ? null : 'created')
    }
    for (const path of restoration.child) {
      const znode = find(path)
      const changed = znode !== undefined && znode.pzxid > restoration.after
      setOrFire(
        path,
        'child',
        znode === undefined ? 'deleted' : changed ? 'children-changed' : null,
      )
    }
    for (const path of restoration.persistent) this.add(session, path, 'persistent')
    for (const path of restoration.recursive) this.add(session, path, 'recursive')
    return missed
  }

  /** Appends the `children-changed` events for the path's parent. */
  #withParent(events: readonly WireWatchEvent[], path: string): readonly WireWatchEvent[] {
    if (path.length === 1 || this.#child.size === 0) return events
    const more = this.#child.trigger(parentOf(path), 'children-changed')
    return more.length === 0 ? events : [...events, ...more]
  }
}

/** The watching sessions of each path, with their modes as bits. */
class ModeTable {
  readonly #byPath = new TransientMap<string, Map<SessionId, number>>()
  readonly #bySession = new Map<SessionId, TransientSet<string>>()
  /** The paths of recursive watches. */
  readonly #subtrees = new AncestorIndex()
  size = 0

  countOf(session: SessionId): number {
    return this.#bySession.get(session)?.size ?? 0
  }

  *watchers(): Iterable<readonly [path: string, watchers: Iterable<SessionId>]> {
    for (const [path, ofPath] of this.#byPath) yield [path, ofPath.keys()]
  }

  add(session: SessionId, path: string, modes: number): void {
    if (modes === 0) return
    let ofPath = this.#byPath.get(path)
    if (ofPath === undefined) {
      ofPath = new Map<SessionId, number>()
      this.#byPath.set(path, ofPath)
    }
    this.#setModes(session, path, ofPath, (ofPath.get(session) ?? 0) | modes)
  }

  has(session: SessionId, path: string, modes: number): boolean {
    return ((this.#byPath.get(path)?.get(session) ?? 0) & modes) !== 0
  }

  remove(session: SessionId, path: string, modes: number): boolean {
    const ofPath = this.#byPath.get(path)
    const before = ofPath?.get(session) ?? 0
    if (ofPath === undefined || (before & modes) === 0) return false
    this.#setModes(session, path, ofPath, before & ~modes)
    return true
  }

  removeSession(session: SessionId): void {
    for (const path of this.#bySession.get(session) ?? []) this.remove(session, path, everyMode)
  }

  /**
   * Returns one event for each session that watches the path, or watches an ancestor recursively.
   */
  trigger(path: string, type: WireWatchEvent['type']): readonly WireWatchEvent[] {
    // Most changes have no watcher.
    let fired: Map<SessionId, WireWatchEvent> | undefined
    const own = this.#byPath.get(path)
    for (const [session, modes] of own ?? []) {
      fired ??= new Map()
      fired.set(session, { session, type, path })
      if ((modes & standard) !== 0) this.remove(session, path, standard)
    }
    for (const above of this.#subtrees.upwardsFrom(path)) {
      if (above === path) continue
      for (const [session, modes] of this.#byPath.get(above) ?? []) {
        if ((modes & recursive) === 0 || fired?.has(session) === true) continue
        fired ??= new Map()
        fired.set(session, { session, type, path })
      }
    }
    return fired === undefined ? noEvents : [...fired.values()]
  }

  #setModes(session: SessionId, path: string, ofPath: Map<SessionId, number>, modes: number): void {
    const before = ofPath.get(session) ?? 0
    const isRecursive = (modes & recursive) !== 0
    const wasRecursive = (before & recursive) !== 0
    if (isRecursive && !wasRecursive) this.#subtrees.add(path)
    if (wasRecursive && !isRecursive) this.#subtrees.delete(path)
    if (modes !== 0) {
      ofPath.set(session, modes)
      if (before === 0) this.#indexBySession(session, path)
      return
    }
    this.size -= 1
    ofPath.delete(session)
    if (ofPath.size === 0) this.#byPath.delete(path)
    const paths = this.#bySession.get(session)
    paths?.delete(path)
    if (paths?.size === 0) this.#bySession.delete(session)
  }

  #indexBySession(session: SessionId, path: string): void {
    this.size += 1
    let paths = this.#bySession.get(session)
    if (paths === undefined) {
      paths = new TransientSet<string>()
      this.#bySession.set(session, paths)
    }
    paths.add(path)
  }
}
