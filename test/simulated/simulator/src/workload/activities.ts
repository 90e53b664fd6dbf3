/**
 * Defines activities, the planned actions of simulated clients, as plain values. Like faults, they are generated before
 * the run, so that the shrinker can remove one without changing the others. Some are resolved only when they run: they
 * refer to the version that the session sees, or to one of its current watches.
 */
import {
  anyVersion,
  type CreateMode,
  type CreateOperation,
  type Operation,
  type WatchDepth,
  type WriteRequest,
} from '@conclave/core/internal'
import type { Microseconds } from '@conclave/sim'
import { listOf, type ListName } from './access.ts'
import type { ReconfigurationKind } from './reconfigurations.ts'

/** The ACL entry that allows everything to everyone, for requests that need an explicit ACL. */
const open = { permissions: 31, scheme: 'world', id: 'anyone' }

/** The version that a write expects: any, the one that its session sees, or the next higher one. */
export type ExpectedVersion = 'any' | 'seen' | 'next'

export interface PlannedCreate {
  readonly type: 'create'
  readonly path: string
  /** Unique in the run, so that a read shows which write it has seen. */
  readonly data: string | null
  readonly mode: CreateMode
  readonly sequential: boolean
  /** The name of the znode's ACL (access control list). */
  readonly list: ListName
}

export interface PlannedSet {
  readonly type: 'set'
  readonly path: string
  /** Unique in the run. */
  readonly data: string | null
  readonly version: ExpectedVersion
}

/** A part of a transaction. */
export type PlannedOperation =
  | PlannedCreate
  | PlannedSet
  | { readonly type: 'check' | 'delete'; readonly path: string; readonly version: ExpectedVersion }

export type PlannedWrite =
  | (PlannedCreate & { readonly parents: boolean })
  | PlannedSet
  | {
      readonly type: 'delete'
      readonly path: string
      readonly version: ExpectedVersion
      readonly recursive: boolean
    }
  | { readonly type: 'transaction'; readonly operations: readonly PlannedOperation[] }
  /** Sets a znode's ACL. `version` is the expected version of the ACL. */
  | {
      readonly type: 'set-list'
      readonly path: string
      readonly list: ListName
      readonly version: number
    }
  | { readonly type: 'close' }

export type Activity = {
  readonly at: Microseconds
  /** The number of the client, from 0. A client without a session opens one instead. */
  readonly client: number
  /** Selects a peer, watch or call: an index, modulo the number of candidates. */
  readonly choice: number
} & (
  | PlannedWrite
  /** The path is read as soon as the sync is answered. */
  | { readonly type: 'sync'; readonly path: string }
  | { readonly type: 'read'; readonly path: string }
  | { readonly type: 'watch'; readonly path: string; readonly depth: WatchDepth }
  | { readonly type: 'unwatch' }
  | { readonly type: 'abort' }
  /**
   * Moves the session to another peer, to two at once (`twice`), or cancels the move (`givesUp`).
   */
  | { readonly type: 'move'; readonly twice: boolean; readonly givesUp: boolean }
  /** With `isStale`, the request names the configuration before the current one. */
  | {
      readonly type: 'reconfigure'
      readonly kind: ReconfigurationKind
      readonly isStale: boolean
    }
)
/** The activity types from which each client makes a weighted random choice. */
export type ActivityType = Exclude<Activity['type'], 'reconfigure' | 'set-list' | 'move'>

/** Returns the version of a znode that a session sees now, or 0 if there is no znode. */
export type VersionSource = (path: string) => number

/** Returns the request for this write, with the versions that the session sees now. */
export function requestOf(write: PlannedWrite, versionOf: VersionSource): WriteRequest {
  switch (write.type) {
    case 'create':
      return { ...createOf(write), parents: write.parents }
    case 'set':
      return setOf(write, versionOf)
    case 'delete': {
      const { type, path, recursive } = write
      return { type, path, version: expected(write, versionOf), recursive }
    }
    case 'transaction': {
      const operations = write.operations.map((one) => operationOf(one, versionOf))
      return { type: 'transaction', operations }
    }
    case 'set-list': {
      const { path, list, version } = write
      return { type: 'set-acl', path, acl: listOf(list) ?? [open], version }
    }
    case 'close':
      return { type: 'close-session' }
  }
}

function operationOf(operation: PlannedOperation, versionOf: VersionSource): Operation {
  switch (operation.type) {
    case 'create':
      return createOf(operation)
    case 'set':
      return setOf(operation, versionOf)
    case 'check':
    case 'delete': {
      const { type, path } = operation
      return { type, path, version: expected(operation, versionOf) }
    }
  }
}

function createOf({ type, path, data, mode, sequential, list }: PlannedCreate): CreateOperation {
  return { type, path, data: bytesOf(data), mode, sequential, acl: listOf(list) }
}

function setOf(set: PlannedSet, versionOf: VersionSource): Operation & { readonly type: 'set' } {
  const { type, path, data } = set
  return { type, path, data: bytesOf(data), version: expected(set, versionOf) }
}

function expected(
  { path, version }: { readonly path: string; readonly version: ExpectedVersion },
  versionOf: VersionSource,
): number {
  if (version === 'any') return anyVersion
  return versionOf(path) + (version === 'next' ? 1 : 0)
}

function bytesOf(text: string | null): Uint8Array | null {
  return text === null ? null : Uint8Array.from(text, (letter) => letter.charCodeAt(0))
}
