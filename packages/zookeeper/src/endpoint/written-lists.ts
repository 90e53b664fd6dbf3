/**
 * Caches encoded child lists. When a znode's children change, all watching clients read the new list at once. With a
 * thousand names, encoding it for each client would dominate the cost.
 *
 * An entry is valid while the znode's pzxid, the zxid of the last change to its children, stays the same.
 */
import type { Znode, Zxid } from '@conclave/core/internal'
import { JuteWriter } from '../jute/writer.ts'

/** Shorter lists are not cached. */
const minCount = 16

const maxKeptBytes = 4 * 1024 * 1024

/** The part of a znode that a list is made of. */
export type Listed = Pick<Znode, 'path' | 'pzxid' | 'numChildren' | 'childNames'>

interface WrittenList {
  readonly pzxid: Zxid
  readonly bytes: Uint8Array
}

export class WrittenLists {
  readonly #maxBytes: number
  /** Entries by path, oldest first. */
  readonly #lists = new Map<string, WrittenList>()
  #bytes = 0

  constructor(maxBytes = maxKeptBytes) {
    this.#maxBytes = maxBytes
  }

  /** Total size of the cached lists. */
  get bytes(): number {
    return this.#bytes
  }

  /** Writes the names of a znode's children as a vector of strings. */
  write(writer: JuteWriter, znode: Listed): void {
    if (znode.numChildren < minCount) {
      writer.strings(znode.childNames)
      return
    }
    const { path, pzxid } = znode
    let list = this.#lists.get(path)
    if (list?.pzxid !== pzxid) {
      list = { pzxid, bytes: writtenNames(znode) }
      this.#keep(path, list)
    }
    writer.raw(list.bytes)
  }

  #keep(path: string, list: WrittenList): void {
    this.#drop(path)
    if (list.bytes.length > this.#maxBytes) return
    this.#lists.set(path, list)
    this.#bytes += list.bytes.length
    for (const [oldest] of this.#lists) {
      if (this.#bytes <= this.#maxBytes) return
      this.#drop(oldest)
    }
  }

  #drop(path: string): void {
    this.#bytes -= this.#lists.get(path)?.bytes.length ?? 0
    this.#lists.delete(path)
  }
}

function writtenNames({ childNames }: Listed): Uint8Array {
  const writer = new JuteWriter()
  writer.strings(childNames)
  // A copy, because the writer's memory is larger than the list.
  return Uint8Array.from(writer.take())
}
