/**
 * A set of paths that quickly finds which of them are ancestors of a given path. Used for recursive watches and quotas.
 * A lookup reads the path once. Looking up each ancestor in a map would hash the path once per level, which takes 6 ms
 * at a depth of 2,000.
 *
 * Example: with `/a` and `/a/b/c` in the set, `upwardsFrom('/a/b/c/d')` returns `/a/b/c`, then `/a`.
 *
 * This is a radix tree. It has a branch only for each added path, and for each point where two paths diverge, so its
 * memory grows with the number of paths, not with their depth.
 */

interface Branch {
  /** The path that leads here; empty for the root, so that its children follow a slash as well. */
  readonly path: string
  /** How often this path was added; 0 if it is only a fork between other paths. */
  count: number
  /** The next branches, by the path element that follows `path`; `null` if there are none. */
  below: Map<string, Branch> | null
}

const noPaths: readonly string[] = []
const slash = 0x2f

export class AncestorIndex {
  readonly #root: Branch = { path: '', count: 0, below: null }
  #size = 0

  /** Number of paths. A path that was added twice counts twice. */
  get size(): number {
    return this.#size
  }

  /** Number of branches below the root, which determines the memory used. */
  get branchCount(): number {
    return countBelow(this.#root)
  }

  /** Adds a path. It stays until it has been deleted as often as it was added. */
  add(path: string): void {
    if (!isAbsolute(path)) return
    const { length } = keyOf(path)
    let at = this.#root
    while (at.path.length < length) at = descend(at, path)
    at.count += 1
    this.#size += 1
  }

  /** Deletes a path once. Ignores an unknown path. */
  delete(path: string): void {
    const key = keyOf(path)
    let aboveParent: Branch | null = null
    let parent: Branch | null = null
    let at = this.#root
    while (at.path.length < key.length) {
      const next = at.below?.get(elementAt(key, at.path.length))
      if (next === undefined) return
      aboveParent = parent
      parent = at
      at = next
    }
    if (at.path !== key || at.count === 0) return
    at.count -= 1
    this.#size -= 1
    if (parent === null) return
    prune(parent, at)
    if (aboveParent !== null) prune(aboveParent, parent)
  }

  /** Returns the indexed paths at and above `path`, the longest first. */
  upwardsFrom(path: string): readonly string[] {
    if (this.#size === 0) return noPaths
    const key = keyOf(path)
    const found: Branch[] = []
    let at = this.#root
    for (;;) {
      if (at.count > 0) found.push(at)
      if (at.below === null || at.path.length >= key.length) break
      const next = at.below.get(elementAt(key, at.path.length))
      if (next === undefined || next.path.length > key.length) break
      at = next
    }
    if (found.length === 0) return noPaths
    // Each step compared only the first element of a branch, so compare the rest of the path here.
    const common = commonEnd(at.path, key, 0)
    const paths: string[] = []
    for (let index = found.length - 1; index >= 0; index -= 1) {
      const { path: above } = found[index] as Branch
      if (above.length <= common) paths.push(above === '' ? '/' : above)
    }
    return paths
  }
}

function countBelow(root: Branch): number {
  let count = 0
  const unvisited = [root]
  for (let at = unvisited.pop(); at !== undefined; at = unvisited.pop()) {
    for (const next of at.below?.values() ?? []) unvisited.push(next)
    count += at.below?.size ?? 0
  }
  return count
}

/** Returns the next branch towards a longer path. Creates it if it is missing. */
function descend(at: Branch, path: string): Branch {
  const element = elementAt(path, at.path.length)
  at.below ??= new Map()
  const next = at.below.get(element)
  if (next === undefined) {
    const added = { path, count: 0, below: null }
    at.below.set(element, added)
    return added
  }
  const common = commonEnd(next.path, path, at.path.length)
  if (common === next.path.length) return next
  const fork = {
    path: path.slice(0, common),
    count: 0,
    below: new Map([[elementAt(next.path, common), next]]),
  }
  at.below.set(element, fork)
  return fork
}

/** Removes a branch whose own path is not in the set, unless it has two or more children. */
function prune(parent: Branch, branch: Branch): void {
  if (branch.count > 0 || (branch.below !== null && branch.below.size > 1)) return
  const element = elementAt(branch.path, parent.path.length)
  const [only] = branch.below?.values() ?? []
  if (only !== undefined) {
    parent.below?.set(element, only)
    return
  }
  parent.below?.delete(element)
  if (parent.below?.size === 0) parent.below = null
}

/** ZooKeeper clients may watch any string, but no znode is below one without a leading slash. */
function isAbsolute(path: string): boolean {
  return path.charCodeAt(0) === slash
}

function keyOf(path: string): string {
  return path === '/' ? '' : path
}

/** Returns the element that follows the slash at `from`. */
function elementAt(path: string, from: number): string {
  const end = path.indexOf('/', from + 1)
  return end < 0 ? path.slice(from + 1) : path.slice(from + 1, end)
}

/** Returns the end of the last element that two paths share. They are equal up to `from`. */
function commonEnd(one: string, other: string, from: number): number {
  let end = from
  for (let at = from; ; at += 1) {
    const isEnd = at === one.length || one.charCodeAt(at) === slash
    const isOtherEnd = at === other.length || other.charCodeAt(at) === slash
    if (isEnd && isOtherEnd) end = at
    if (at === one.length || at === other.length) return end
    if (one.charCodeAt(at) !== other.charCodeAt(at)) return end
  }
}
