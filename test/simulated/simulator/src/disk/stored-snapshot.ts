/**
 * A snapshot on a simulated disk: one record for each znode and session, and a summary. The snapshot changes only by
 * atomic checkpoints.
 *
 * Chunks are not serialized for transfer, because the encoding belongs to the storage package. A message carries a
 * 4-byte handle instead, which the receiver looks up in `ChunkRegistry`.
 */
import type { PageEnd, SnapshotRecord, SnapshotSummary } from '@conclave/core/internal'
import { noPage } from '@conclave/core/internal'
import { Violation } from '../kernel/violation.ts'

function keyOf(record: SnapshotRecord): string {
  switch (record.type) {
    case 'znode':
      return `z${record.znode.path}`
    case 'znode-gone':
      return `z${record.path}`
    case 'session':
      return `s${record.session.id}`
    case 'session-gone':
      return `s${record.id}`
  }
}

/**
 * Kinds of corruption. The CRC of a record reveals the first two, the digest of the snapshot the
 * others.
 */
export const snapshotRots = ['flipped', 'misdirected', 'missing', 'stale'] as const
export type SnapshotRot = (typeof snapshotRots)[number]

export class StoredSnapshot {
  readonly #records = new Map<string, SnapshotRecord>()
  /** The previous values of records that have changed. */
  readonly #former = new Map<string, SnapshotRecord>()
  readonly #rotten = new Map<string, SnapshotRot>()
  #summary: SnapshotSummary | null = null

  /** `null` before the first checkpoint. */
  get summary(): SnapshotSummary | null {
    return this.#summary
  }

  get end(): PageEnd {
    return this.#summary?.end ?? noPage
  }

  /** True if a record is not the one that was written last. */
  get isRotten(): boolean {
    return this.#rotten.size > 0
  }

  /** True if a record has a wrong CRC. */
  get isUnreadable(): boolean {
    return [...this.#rotten.values()].some((rot) => rot === 'flipped' || rot === 'misdirected')
  }

  /**
   * Corrupts one record. Never corrupts the same record twice, because that could repair it. Returns
   * its key, or `null` if no record can be corrupted in this way.
   */
  rot(kind: SnapshotRot, choice: number): string | null {
    const all =
      kind === 'stale' ? [...this.#former.keys()].filter((one) => this.#changed(one)) : this.#keys
    const keys = all.filter((one) => !this.#rotten.has(one))
    const key = keys[choice % keys.length]
    if (key === undefined) return null
    const former = this.#former.get(key)
    if (kind === 'missing') this.#records.delete(key)
    if (kind === 'stale' && former !== undefined) this.#records.set(key, former)
    this.#rotten.set(key, kind)
    return key
  }

  get #keys(): readonly string[] {
    return [...this.#records.keys()]
  }

  #changed(key: string): boolean {
    return JSON.stringify(this.#former.get(key)) !== JSON.stringify(this.#records.get(key))
  }

  /** Returns all znodes and sessions, without records of deletions. */
  records(): readonly SnapshotRecord[] {
    return [...this.#records.values()]
  }

  /** Writes a checkpoint in one atomic batch. Throws if it is older than the snapshot. */
  write(records: readonly SnapshotRecord[], summary: SnapshotSummary): void {
    if (summary.end.last < this.end.last) {
      throw new Violation('D2', 'a checkpoint is older than the snapshot that it changes')
    }
    this.add(records)
    this.#summary = summary
  }

  /** Adds records of a transfer. `write` adds the summary at the end. */
  add(records: readonly SnapshotRecord[]): void {
    for (const record of records) {
      const gone = record.type === 'znode-gone' || record.type === 'session-gone'
      const key = keyOf(record)
      const former = this.#records.get(key)
      if (former !== undefined) this.#former.set(key, former)
      // Writing a record again repairs it.
      this.#rotten.delete(key)
      if (gone) this.#records.delete(key)
      else this.#records.set(key, record)
    }
  }
}

/** A part of a snapshot that is sent to another peer. */
export interface Chunk {
  readonly number: number
  readonly last: boolean
  readonly records: readonly SnapshotRecord[]
  readonly summary: SnapshotSummary
  /** True if the snapshot was already corrupt when it was read. */
  readonly rotten: boolean
}

/** Finds chunks by the bytes that represent them in messages. All peers share one registry. */
export class ChunkRegistry {
  readonly #chunks: Chunk[] = []

  /** Returns the bytes to send instead of the chunk. */
  register(chunk: Chunk): Uint8Array {
    const handle = this.#chunks.length
    this.#chunks.push(chunk)
    const bytes = new Uint8Array(4)
    new DataView(bytes.buffer).setUint32(0, handle)
    return bytes
  }

  /** Returns the chunk that these bytes represent. */
  find(bytes: Uint8Array): Chunk {
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
    const chunk = bytes.length === 4 ? this.#chunks[view.getUint32(0)] : undefined
    if (chunk === undefined) throw new Violation('Z13', 'a snapshot chunk was changed in transit')
    return chunk
  }
}
