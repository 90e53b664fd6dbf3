/**
 * The values that some znodes had at one moment, for a reader that takes them later. A value is copied only when it is
 * taken or about to change, so a large subtree is not in memory twice (D7).
 */
import type { TreeScans } from './scan.ts'
import type { Znode } from './znode.ts'

export class HeldValues {
  readonly #scans: TreeScans
  /** `undefined` while the tree still has the value. */
  readonly #values = new Map<Znode, Uint8Array | null | undefined>()

  constructor(scans: TreeScans) {
    this.#scans = scans
  }

  add(znode: Znode): void {
    this.#scans.held.add(this)
    this.#values.set(znode, undefined)
  }

  /** Returns a copy of the value that the znode had at `add`, and forgets it. */
  take(znode: Znode): Uint8Array | null {
    this.keep(znode)
    const data = this.#values.get(znode) ?? null
    this.#values.delete(znode)
    if (this.#values.size === 0) this.close()
    return data
  }

  /** Copies the value of a znode that is about to change. */
  keep(znode: Znode): void {
    if (this.#values.has(znode) && this.#values.get(znode) === undefined)
      this.#values.set(znode, znode.data)
  }

  /** Copies the remaining values, so that neither they nor the tree depend on the other. */
  detach(): void {
    for (const znode of this.#values.keys()) this.keep(znode)
    this.#scans.held.delete(this)
  }

  close(): void {
    this.#values.clear()
    this.detach()
  }
}
