/**
 * A walk over a subtree as it was at one zxid, even if the walk is long and the tree changes
 * meanwhile. Nothing is copied at the start. The tree notifies every scan before it changes a
 * znode, and the scan keeps the old state. Parents come before their children; siblings have no
 * order.
 *
 * An abandoned scan keeps collecting old states, up to a limit that all scans share. Beyond the
 * limit the oldest scan is overrun: it ends, and its copies are dropped.
 */
import type { Acl } from '../access/acl.ts'
import type { Zxid } from '../zxid.ts'
import type { HeldValues } from './held-values.ts'
import { childPath, isAncestor, parentOf } from './path.ts'
import { statOf, type Stat, type Znode } from './znode.ts'

/** The depth of a scan: the znode alone, with its children, or the whole subtree. */
export type ScanDepth = 'node' | 'children' | 'subtree'

/** A znode as it was at the scan's zxid. `data` is a copy. */
export interface ScannedZnode {
  readonly path: string
  readonly data: Uint8Array | null
  readonly stat: Stat
  readonly acl: Acl
}

/** The part of the tree that a scan needs. */
export interface ScannedTree {
  get(path: string): Znode | undefined
  readonly scans: TreeScans
}

/** The old state of a znode that has changed since, with the names of its children. */
interface KeptZnode extends ScannedZnode {
  readonly children: readonly string[]
}

/** A znode whose children the scan is walking through. */
interface Level {
  readonly path: string
  readonly names: readonly string[]
  next: number
}

const levelsBelow: Readonly<Record<ScanDepth, number>> = { node: 0, children: 1, subtree: Infinity }
const noNames: readonly string[] = []

/** Approximate size of a kept znode without its data: its stat, and its entry in a map. */
const keptBytes = 400
/** Size of a child's name in a list. The string itself belongs to the tree. */
const nameBytes = 8

/** The running scans of one tree, oldest first. */
export class TreeScans {
  /** The readers that need only old values. No limit ends them. */
  readonly held = new Set<HeldValues>()
  readonly #running = new Set<TreeScan>()
  #keptBytes = 0

  get size(): number {
    return this.#running.size + this.held.size
  }

  /** Notifies all scans that the tree is about to change or delete this znode. */
  keep(znode: Znode): void {
    let names: readonly string[] | undefined
    // All scans share one list: both the names and the scans can be many.
    const childNames = (): readonly string[] => (names ??= znode.childNames)
    for (const scan of this.#running) scan.keep(znode, childNames)
    for (const values of this.held) values.keep(znode)
  }

  add(scan: TreeScan): void {
    this.#running.add(scan)
  }

  delete(scan: TreeScan): void {
    this.#running.delete(scan)
  }

  /**
   * Adjusts the total size of the old states that scans retain. Above `maxKeptBytes`, aborts the oldest scans until the
   * rest fits.
   */
  addKeptBytes(bytes: number, maxKeptBytes = Infinity): void {
    this.#keptBytes += bytes
    if (this.#keptBytes <= maxKeptBytes) return
    for (const scan of this.#running) {
      if (this.#keptBytes <= maxKeptBytes) return
      scan.overrun()
    }
  }
}

export class TreeScan {
  readonly at: Zxid
  readonly #tree: ScannedTree
  readonly #below: number
  readonly #maxKeptBytes: number
  /** Every znode that has changed since, in its old state. */
  readonly #kept = new Map<string, KeptZnode>()
  #keptBytes = 0
  /** The znodes whose children the scan has already listed. */
  readonly #entered = new Set<string>()
  readonly #levels: Level[] = []
  readonly #root: string
  #isBegun = false
  #isOverrun = false

  /**
   * `at` is the last zxid applied to the tree, which must be between two pages. `maxKeptBytes` is
   * the limit for all scans of the tree together. Without a znode at `path` the scan is empty.
   */
  constructor(tree: ScannedTree, path: string, depth: ScanDepth, at: Zxid, maxKeptBytes: number) {
    this.at = at
    this.#tree = tree
    this.#below = levelsBelow[depth]
    this.#maxKeptBytes = maxKeptBytes
    this.#root = path
    tree.scans.add(this)
  }

  /** True if the scan was ended because too much has changed. */
  get isOverrun(): boolean {
    return this.#isOverrun
  }

  /** Approximate size of what this scan keeps. */
  get keptBytes(): number {
    return this.#keptBytes
  }

  /** Returns the next znode, or `null` if there is none or the scan is closed or overrun. */
  next(): ScannedZnode | null {
    if (!this.#isBegun) {
      this.#isBegun = true
      return this.#enter(this.#root) ?? this.#end()
    }
    for (;;) {
      const level = this.#levels.at(-1)
      if (level === undefined) return this.#end()
      const name = level.names[level.next]
      level.next += 1
      if (name === undefined) this.#levels.pop()
      else return this.#enter(childPath(level.path, name))
    }
  }

  /** Ends the scan and drops what it keeps. Idempotent. */
  close(): void {
    this.#tree.scans.delete(this)
    this.#kept.clear()
    this.#entered.clear()
    this.#levels.length = 0
    this.#isBegun = true
    this.#tree.scans.addKeptBytes(-this.#keptBytes)
    this.#keptBytes = 0
  }

  /** Aborts the scan because scans retain too much memory. */
  overrun(): void {
    this.#isOverrun = true
    this.close()
  }

  /** Saves the current state of a znode that is about to be changed or deleted. */
  keep(znode: Znode, childNames: () => readonly string[]): void {
    const { path } = znode
    // Skip znodes that were created after `at`. Those that changed before are kept already.
    if (znode.czxid > this.at || !this.#covers(path) || this.#kept.has(path)) return
    const isEntered = this.#entered.has(path)
    const children = isEntered ? noNames : childNames()
    const { data, acl } = znode
    this.#kept.set(path, { path, data, stat: statOf(znode), acl, children })
    const bytes = keptBytes + znode.dataLength + nameBytes * children.length
    this.#keptBytes += bytes
    this.#tree.scans.addKeptBytes(bytes, this.#maxKeptBytes)
  }

  #covers(path: string): boolean {
    if (path === this.#root) return true
    if (this.#below === 0 || !isAncestor(this.#root, path)) return false
    return this.#below === Infinity || parentOf(path) === this.#root
  }

  #end(): null {
    this.close()
    return null
  }

  /** Returns the znode at a path as it was at `at`, and adds its children to the walk. */
  #enter(path: string): ScannedZnode | null {
    const kept = this.#kept.get(path)
    const znode = kept === undefined ? this.#tree.get(path) : undefined
    if (kept === undefined && (znode === undefined || znode.czxid > this.at)) return null
    if (this.#levels.length < this.#below) {
      const names = kept === undefined ? (znode?.childNames ?? noNames) : kept.children
      if (names.length > 0) {
        this.#levels.push({ path, names, next: 0 })
        this.#entered.add(path)
      }
    }
    if (kept !== undefined) return kept
    if (znode === undefined) return null
    return { path, data: znode.data, stat: statOf(znode), acl: znode.acl }
  }
}
