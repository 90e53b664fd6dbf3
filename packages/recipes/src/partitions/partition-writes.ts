/**
 * The writes that assign, acquire and release partitions. Each checks the versions that it depends on, so a stale view
 * causes a conflict, never two owners.
 */
import { TextEncoder } from 'node:util'
import type { ReadResult, Session, Stat } from '@conclave/core'
import type { Assignment } from './assignment.ts'
import { formatAssignment, type PartitionPaths, type PartitionState } from './partition-znodes.ts'

/** The number of partitions in one transaction. */
const batchSize = 256

/** A partition that was written. */
export interface WrittenPartition {
  readonly partition: string
  readonly path: string
  readonly znode: ReadResult
}

/** Writes for one member in one session. */
export class PartitionWrites {
  readonly #session: Session
  readonly #paths: PartitionPaths
  readonly #id: string

  constructor(session: Session, paths: PartitionPaths, id: string) {
    this.#session = session
    this.#paths = paths
    this.#id = id
  }

  /** Replaces the assignment, unless it has changed since `state` was read. */
  async assign(state: PartitionState, assignment: Assignment): Promise<ReadResult> {
    const { assignment: path } = this.#paths
    const text = formatAssignment(assignment)
    const version = state.assignmentVersion
    const stat =
      version === undefined
        ? (await this.#session.create(path, text)).stat
        : await this.#session.set(path, text, { version })
    return { data: new TextEncoder().encode(text), stat }
  }

  /**
   * Makes this member the owner of partitions that are free, or whose owner is gone. Rejects if another owner is still
   * there, or if this member is gone.
   */
  take(state: PartitionState, partitions: readonly string[]): Promise<WrittenPartition[]> {
    return this.#write(state, partitions, this.#id)
  }

  /** Gives back partitions of this member. Their functions must have ended. */
  free(state: PartitionState, partitions: readonly string[]): Promise<WrittenPartition[]> {
    return this.#write(state, partitions, '')
  }

  async #write(
    state: PartitionState,
    partitions: readonly string[],
    owner: string,
  ): Promise<WrittenPartition[]> {
    const batches: (readonly string[])[] = []
    for (let at = 0; at < partitions.length; at += batchSize) {
      batches.push(partitions.slice(at, at + batchSize))
    }
    return (await Promise.all(batches.map((batch) => this.#commit(state, batch, owner)))).flat()
  }

  async #commit(
    state: PartitionState,
    partitions: readonly string[],
    owner: string,
  ): Promise<WrittenPartition[]> {
    const txn = this.#session.txn()
    if (owner !== '') txn.check(this.#paths.member(owner), -1)
    const previousOwners = new Set(partitions.map((one) => state.owners.get(one)?.owner ?? ''))
    for (const previous of previousOwners) {
      if (previous === '' || previous === this.#id) continue
      // Assert that the previous owner is gone: create-then-delete is a no-op that fails if its znode exists.
      const path = this.#paths.member(previous)
      txn.create(path).delete(path)
    }
    for (const partition of partitions) {
      const path = this.#paths.owner(partition)
      const version = state.owners.get(partition)?.version
      if (version === undefined) txn.create(path, owner)
      else txn.set(path, owner, version)
    }
    const { results } = await txn.commit()
    const data = new TextEncoder().encode(owner)
    const stats = results
      .slice(-partitions.length)
      .map((one) => ('stat' in one ? one.stat : undefined))
    return partitions.map((partition, at) => {
      const znode = { data, stat: stats[at] as Stat }
      return { partition, path: this.#paths.owner(partition), znode }
    })
  }
}
