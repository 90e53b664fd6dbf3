/**
 * Gives the memory of the tree in use to a received snapshot while that is loaded, and takes it back if the tree is
 * still needed afterwards. The core's tree/offloading.ts keeps the tree readable meanwhile.
 */
import { Offloading, type CoordinationError, type Replica } from '@conclave/core/internal'
import { nextTurn } from '@conclave/runtime'
import type { DataReader, Snapshot } from '@conclave/storage'
import { storageError } from './failures.ts'

/** A snapshot of up to this size is simply loaded beside the tree. */
const maxDoubledBytes = 4 * 1024 * 1024
const reloadedBytesPerTurn = 128 * 1024

export class ReplacedTree {
  readonly #snapshot: Pick<Snapshot<Replica>, 'openDataReader'>
  readonly #current: () => Replica | undefined
  readonly #onUnreadable: (error: CoordinationError) => void
  #begun: { readonly reader: DataReader; readonly offloading: Offloading } | undefined

  /** `current` returns the replica in use, or `undefined` once the peer has stopped. */
  constructor(
    snapshot: Pick<Snapshot<Replica>, 'openDataReader'>,
    current: () => Replica | undefined,
    onUnreadable: (error: CoordinationError) => void,
  ) {
    this.#snapshot = snapshot
    this.#current = current
    this.#onUnreadable = onUnreadable
  }

  /** Frees as much as the new tree has taken so far. */
  onLoading(treeBytes: number): void {
    const tree = this.#current()?.tree
    if (tree === undefined || treeBytes <= maxDoubledBytes) return
    if (this.#begun === undefined) {
      const reader = this.#snapshot.openDataReader?.()
      if (reader === undefined) return
      this.#begun = { reader, offloading: new Offloading(tree, (path) => this.#read(reader, path)) }
    }
    this.#begun.offloading.freeUpTo(treeBytes - maxDoubledBytes)
  }

  /** Call this when the transfer has ended. Rejects if the snapshot in use cannot be read. */
  async end(): Promise<void> {
    if (this.#begun === undefined) return
    const { reader, offloading } = this.#begun
    this.#begun = undefined
    try {
      // A watch may need only a few values of a replaced tree.
      const { tree } = offloading
      if (this.#current()?.tree !== tree) for (const values of tree.scans.held) values.detach()
      while (this.#isRead(offloading) && offloading.reload(reloadedBytesPerTurn)) {
        await nextTurn()
      }
    } finally {
      reader.close()
    }
  }

  #read(reader: DataReader, path: string): Uint8Array | null {
    try {
      return reader.read(path)
    } catch (cause) {
      const error = storageError('reading the snapshot', cause)
      // The peer stops after the read or the step that needed the value.
      void Promise.resolve(error).then(this.#onUnreadable)
      throw error
    }
  }

  /** True if the transfer has failed, or a scan still walks the replaced tree. */
  #isRead({ tree }: Offloading): boolean {
    const current = this.#current()
    return current !== undefined && (current.tree === tree || tree.scans.size > 0)
  }
}
