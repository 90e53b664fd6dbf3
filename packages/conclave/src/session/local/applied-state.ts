/**
 * The interface through which sessions read a peer's applied state, and its implementation for a peer in this thread.
 * Reads are plain data, so that they can also be sent to a peer in another thread, which answers with a promise.
 */
import {
  findStat,
  findZnode,
  getAcl,
  getChildren,
  getZnode,
  isAncestor,
  mayRead,
  statOf,
  TreeScan,
  type Identity,
  type Limits,
  type RecentChanges,
  type Replica,
  type ScannedZnode,
  type SessionId,
  type Zxid,
} from '@conclave/core/internal'
import type { Change, CoordinationError, Depth, ReadResult } from '@conclave/core'
import { publicAcl } from '../../options/call-arguments.ts'
import type { ReadAnswers } from '../session-backend.ts'
import { readQuota } from '../session-quotas.ts'
import { publicReading, publicStat } from './session-results.ts'
import type { InitialChanges } from '../session-watch.ts'
import { beginningOf } from './watch-beginning.ts'

/** The result type of each read: the public reads, plus those that sessions use internally. */
export interface StateAnswers extends ReadAnswers {
  /** The path of an ancestor or descendant that has a quota. */
  readonly 'related-quota': string | undefined
}

export type ReadType = keyof StateAnswers

export interface StateRead<Type extends ReadType = ReadType> {
  readonly type: Type
  readonly path: string
  /** All paths of `findAll`. */
  readonly paths?: readonly string[]
  /** The owner of `ephemerals`. */
  readonly session?: SessionId
}

/** An iterator over a subtree as it was when the scan began. */
export interface StateScan {
  readonly at: Zxid
  /** True if too much has changed since then (maxScanBytes): the scan must fail. */
  readonly isOverrun: boolean
  /** Returns the next znode, or `null` after the last one. */
  next(): ScannedZnode | null | Promise<ScannedZnode | null>
  /** Frees the old state that the scan keeps. Idempotent. */
  close(): void
}

/**
 * Where a watch starts: with the existing znodes, after a zxid, or `now`. `now` means after the newest state that the
 * application can have read, so that no change is missed between a read and the watch (W4).
 */
export type BeginningFrom = 'initial' | Zxid | 'now'

/** The initial changes of a watch, delivered before its live events. `later`: another thread sends them. */
export type Beginning = { readonly now: InitialChanges } | { readonly later: LaterBeginning }

/** Streams the initial changes from another thread in batches, ahead of the live events. */
export interface LaterBeginning {
  start(watch: {
    begin(changes: Iterator<Change, undefined>, more?: () => void): void
    fail(error: CoordinationError): void
  }): void
  /** Cancels the rest. */
  end(): void
}

export interface AppliedState {
  readonly lastApplied: Zxid
  /** Returns a copy of a znode if it is available synchronously and these identities may read it. */
  known(path: string, identities: readonly Identity[]): ReadResult | undefined
  /** Like `known`, but other reads may share the bytes. */
  peek(path: string, identities: readonly Identity[]): ReadResult | undefined
  /** Returns the result of `find` if it is available synchronously. Unlike `known`, it may overtake reads in flight. */
  latest(
    path: string,
    identities: readonly Identity[],
  ): { readonly value: ReadResult | undefined } | undefined
  /** Answers a read. Throws or rejects as documented at `Session`. */
  answer<Type extends ReadType>(
    read: StateRead<Type>,
    identities: readonly Identity[],
  ): StateAnswers[Type] | Promise<StateAnswers[Type]>
  /** Answers a read synchronously. */
  answerNow<Type extends ReadType>(
    read: StateRead<Type>,
    identities: readonly Identity[],
  ): StateAnswers[Type]
  /** Begins a scan. Throws or rejects with `NO_NODE` and `NO_AUTH`. */
  scan(path: string, depth: Depth, identities: readonly Identity[]): StateScan | Promise<StateScan>
  /** Returns the initial changes of a watch, or `undefined` if it needs none. */
  beginning(
    from: BeginningFrom,
    path: string,
    depth: Depth,
    identities: readonly Identity[],
  ): Beginning | undefined
}

type Answer<Type extends ReadType> = (
  replica: Replica,
  read: StateRead,
  identities: readonly Identity[],
) => StateAnswers[Type]

const answers: { readonly [Type in ReadType]: Answer<Type> } = {
  get: (replica, { path }, identities) => publicReading(getZnode(replica, path, identities)),
  find: (replica, { path }, identities) => find(replica, path, identities),
  findAll: (replica, { paths = [] }, identities) =>
    paths.map((path) => find(replica, path, identities)),
  exists: (replica, { path }, identities) => {
    const stat = findStat(replica, path, identities)
    return stat && publicStat(stat)
  },
  children: (replica, { path }, identities) => [...getChildren(replica, path, identities).children],
  getAcl: (replica, { path }, identities) => {
    const { acl, stat } = getAcl(replica, path, identities)
    return { acl: publicAcl(acl), stat: publicStat(stat) }
  },
  getQuota: (replica, { path }, identities) => readQuota(replica, path, identities),
  'related-quota': (replica, { path }) => replica.tree.quotas.related(path)?.path,
  ephemerals: (replica, { path, session }) =>
    session === undefined
      ? []
      : [...replica.sessions.ephemeralsOf(session)]
          .filter((one) => one === path || isAncestor(path, one))
          .sort(),
}

function find(
  replica: Replica,
  path: string,
  identities: readonly Identity[],
): ReadResult | undefined {
  const reading = findZnode(replica, path, identities)
  return reading && publicReading(reading)
}

/** Gives access to the replica. Each read asks again, since a snapshot replaces the replica. */
export interface ReplicaSource {
  readonly replica: Replica
  readonly recent: RecentChanges
  readonly limits: Limits
}

/** The state of a peer in this thread. */
export class ReplicaState implements AppliedState {
  readonly #source: ReplicaSource

  constructor(source: ReplicaSource) {
    this.#source = source
  }

  get lastApplied(): Zxid {
    return this.#source.replica.lastApplied
  }

  known(path: string, identities: readonly Identity[]): ReadResult | undefined {
    const znode = this.#source.replica.tree.get(path)
    if (znode === undefined || !mayRead(znode, identities)) return undefined
    return publicReading({ data: znode.data, stat: statOf(znode) })
  }

  peek(path: string, identities: readonly Identity[]): ReadResult | undefined {
    return this.known(path, identities)
  }

  latest(
    path: string,
    identities: readonly Identity[],
  ): { readonly value: ReadResult | undefined } | undefined {
    const value = this.known(path, identities)
    const isForbidden = value === undefined && this.#source.replica.tree.get(path) !== undefined
    return isForbidden ? undefined : { value }
  }

  answer<Type extends ReadType>(
    read: StateRead<Type>,
    identities: readonly Identity[],
  ): StateAnswers[Type] {
    return this.answerNow(read, identities)
  }

  answerNow<Type extends ReadType>(
    read: StateRead<Type>,
    identities: readonly Identity[],
  ): StateAnswers[Type] {
    const answer: Answer<Type> = answers[read.type]
    return answer(this.#source.replica, read, identities)
  }

  scan(path: string, depth: Depth, identities: readonly Identity[]): StateScan {
    const { replica, limits } = this.#source
    getZnode(replica, path, identities)
    return new TreeScan(replica.tree, path, depth, replica.lastApplied, limits.maxScanBytes)
  }

  beginning(
    since: BeginningFrom,
    path: string,
    depth: Depth,
    identities: readonly Identity[],
  ): { readonly now: InitialChanges } | undefined {
    // Nothing to catch up on: the host registers the watch before it applies another change.
    if (since === 'now') return undefined
    const { replica, recent } = this.#source
    return { now: beginningOf({ replica, recent, since, path, depth, identities }) }
  }
}
