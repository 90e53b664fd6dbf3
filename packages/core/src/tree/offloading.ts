/**
 * Frees the values of a tree while the snapshot that will replace it is loaded, so that a peer does not hold its data
 * twice (ADR 0059). The tree still answers every read: an offloaded value comes from the snapshot in use.
 *
 * Invariant D8: a value is offloaded only while that snapshot has it.
 */
import { assert } from '../assert.ts'
import type { DataHolder, DataSource } from './data-pool.ts'
import { isSystemPath } from './system-znodes.ts'
import type { Tree } from './tree.ts'
import type { Znode } from './znode.ts'

/** A shorter value is small beside its znode. */
const minOffloadedBytes = 64

export class Offloading {
  readonly tree: Tree
  readonly #source: DataSource
  readonly #unvisited: Iterator<Znode, undefined>
  readonly #offloaded: Znode[] = []
  #freedBytes = 0

  /** `read` returns a copy of a znode's data in the snapshot in use. */
  constructor(tree: Tree, read: (path: string) => Uint8Array | null) {
    this.tree = tree
    this.#unvisited = tree.znodes()
    this.#source = (holder) => {
      const data = read((holder as DataHolder & Pick<Znode, 'path'>).path)
      assert(data?.length === holder.dataLength, 'D8: the snapshot has each offloaded value')
      return data
    }
  }

  /** Offloads values until their total size is `bytes`, or none is left. */
  freeUpTo(bytes: number): void {
    while (this.#freedBytes < bytes) {
      const znode = this.#unvisited.next().value
      if (znode === undefined) return
      if (znode.place === null || znode.dataLength < minOffloadedBytes) continue
      // The status of a closed peer still reads the system znodes.
      if (isSystemPath(znode.path) || !this.tree.dirty.isWritten(znode)) continue
      this.tree.data.offload(znode, this.#source)
      this.#offloaded.push(znode)
      this.#freedBytes += znode.dataLength
    }
  }

  /** Reads about `bytes` of values back into memory. Returns true if more are left. */
  reload(bytes: number): boolean {
    for (let left = bytes; left > 0;) {
      const znode = this.#offloaded.pop()
      if (znode === undefined) return false
      // It may have been set or deleted since.
      if (znode.place !== this.#source) continue
      this.tree.data.write(znode, znode.data)
      left -= znode.dataLength
    }
    return true
  }
}
