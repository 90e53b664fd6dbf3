/** Lists of the open calls of each key. A call leaves its list in constant time, and a key with one call needs no collection. */
import { TransientMap } from '@conclave/core/internal'

export interface Listed<Node> {
  readonly path: string
  earlier: Node | undefined
  later: Node | undefined
}

export class KeyLists<Node extends Listed<Node>> {
  /** The limits of pending reads and writes bound its size. */
  readonly #last = new TransientMap<string, Node>()

  /** The last call of each key. */
  get lastOnes(): Iterable<Node> {
    return this.#last.values()
  }

  lastOf(path: string): Node | undefined {
    return this.#last.size === 0 ? undefined : this.#last.get(path)
  }

  add(node: Node): void {
    node.earlier = this.lastOf(node.path)
    if (node.earlier !== undefined) node.earlier.later = node
    this.#last.set(node.path, node)
  }

  /** The call must be in its list. */
  remove(node: Node): void {
    const { path, earlier, later } = node
    if (earlier !== undefined) earlier.later = later
    if (later !== undefined) later.earlier = earlier
    else if (earlier !== undefined) this.#last.set(path, earlier)
    else this.#last.delete(path)
    node.earlier = node.later = undefined
  }
}
