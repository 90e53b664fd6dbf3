/** Compares a scan of the core's tree with the tree that the model had when the scan began. */
import { TreeScan, type Replica, type WatchDepth } from '@conclave/core/internal'
import { isBelow, parentPathOf } from '../simulator/src/model/paths.ts'
import type { TreeModel } from '../simulator/src/model/tree-model.ts'
import { statOf } from '../simulator/src/model/znode.ts'
import { compare, Difference } from './difference.ts'

export class ScanPair {
  readonly #scan: TreeScan
  readonly #tree: TreeModel
  readonly #zxid: number
  readonly #root: string
  readonly #left: Set<string>
  isOver = false

  constructor(replica: Replica, tree: TreeModel, root: string, depth: WatchDepth) {
    this.#scan = new TreeScan(replica.tree, root, depth, replica.lastApplied, Infinity)
    this.#tree = tree
    this.#zxid = replica.lastApplied
    this.#root = root
    this.#left = new Set(
      tree
        .pathsAt(this.#zxid)
        .filter(
          (path) =>
            path === root ||
            (depth === 'subtree' && isBelow(path, root)) ||
            (depth === 'children' && path !== '/' && parentPathOf(path) === root),
        ),
    )
  }

  /** True if the tree has changed since the scan began. */
  get isOutdated(): boolean {
    const isNew = (zxid: number): boolean => zxid > this.#zxid
    return [...this.#tree.znodes()].some(({ mzxid, pzxid }) => isNew(mzxid) || isNew(pzxid))
  }

  /**
   * Reads this many znodes. Each must be in the model's tree, once, and after its parent. Returns
   * whether the scan is over.
   */
  take(count: number): boolean {
    for (let taken = 0; taken < count && !this.isOver; taken += 1) {
      const found = this.#scan.next()
      if (found === null) {
        compare(`znodes that the scan of ${this.#root} has left out`, [], [...this.#left])
        this.isOver = true
        return true
      }
      const { path, data, stat, acl } = found
      if (!this.#left.delete(path))
        throw new Difference(`the scan finds ${path}, which is unknown or was found before`)
      if (path !== this.#root && this.#left.has(parentPathOf(path))) {
        throw new Difference(`the scan finds ${path} before its parent`)
      }
      const znode = this.#tree.at(path, this.#zxid)!
      const expected = { data: znode.data, stat: statOf(znode), acl: znode.acl }
      compare(`the scan finds ${path}`, { data, stat, acl }, expected)
    }
    return this.isOver
  }

  close(): void {
    this.#scan.close()
  }
}
