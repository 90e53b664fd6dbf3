/**
 * Serves reads in the application's thread, from a cache or by asking the worker that holds the tree. Scans and the
 * initial events of a watch (its *beginning*) arrive as a *series* of parts.
 *
 * Despite the cache, reads never go back in time (C4), see the session's own writes (C6), and show no change before its
 * watch event (W4). ADR 0018 explains why. A loop of awaited reads lets the event loop turn, because now and then one
 * of them is treated as a miss.
 */
import type { Identity, ScannedZnode, Zxid } from '@conclave/core/internal'
import type { Depth, ReadResult } from '@conclave/core'
import type { Clock } from '@conclave/runtime'
import type {
  AppliedState,
  BeginningFrom,
  LaterBeginning,
  ReadType,
  StateAnswers,
  StateRead,
  StateScan,
} from '../../session/local/applied-state.ts'
import { LongTurns } from './long-turns.ts'
import { ReadCache } from './read-cache.ts'
import type { SharedPeerState } from '../messages/shared-state.ts'
import { ownError } from '../messages/packed-errors.ts'
import type {
  WorkerRequest,
  SeriesPart,
  SeriesRequest,
  UrgentRequest,
} from '../messages/messages.ts'

/** Sends reads to the peer's thread. */
export interface StateSource {
  readonly sharedState: SharedPeerState
  /** Returns the zxid that the application sees in this turn of the event loop. Must be called before each read. */
  see(): Zxid
  ask(request: WorkerRequest): Promise<unknown>
  /** Like `ask`, but blocks this thread until the answer arrives. */
  askNow(request: UrgentRequest): unknown
  /** Starts a series whose parts the caller awaits one by one. */
  begin(request: SeriesRequest): SeriesReader
  /** Starts a series, and calls `reading` with each part in the turn in which it arrives. */
  follow(request: SeriesRequest, reading: Reading): FollowedSeries
}

/** Receives the next part of a series. */
export interface Reading {
  readonly resolve: (part: SeriesPart) => void
  readonly reject: (error: Error) => void
}

export interface FollowedSeries {
  /** Asks for the next part. */
  continue(): void
  end(): void
}

/** Reads one series, part by part. */
export interface SeriesReader {
  /** Returns the next part. Rejects if the read failed. After `end` it returns an empty last part. */
  next(): Promise<SeriesPart>
  end(): void
}

export class ThreadState implements AppliedState {
  readonly #source: StateSource
  readonly #cache: ReadCache
  /**
   * A separate cache for the synchronous reads of `Session.peek` (`answerNow`). Its entries can be newer than the watch
   * events delivered so far, and other reads must not show a change before its watch event (W4).
   */
  readonly #peeked: ReadCache
  /**
   * Number of reads in flight to the worker. While there are any, later reads bypass the cache, which could show an
   * older state (C4).
   */
  #unansweredCount = 0
  readonly #turns: LongTurns
  /** True if a fast path has declined a read to end a long turn. Its caller tries `answer` next, which must miss too. */
  #isFetchDue = false

  constructor(source: StateSource, clock: Clock) {
    this.#source = source
    this.#turns = new LongTurns(clock)
    this.#cache = new ReadCache(source.sharedState)
    this.#peeked = new ReadCache(source.sharedState)
  }

  get lastApplied(): Zxid {
    return this.#source.see()
  }

  known(path: string, identities: readonly Identity[]): ReadResult | undefined {
    const cached = this.#mustYield() ? undefined : this.peek(path, identities)
    return cached && { data: new Uint8Array(cached.data), stat: cached.stat }
  }

  peek(path: string, identities: readonly Identity[]): ReadResult | undefined {
    if (!isAnonymous(identities) || this.#unansweredCount > 0) return undefined
    this.#source.see()
    return this.#cache.znode(path)
  }

  latest(
    path: string,
    identities: readonly Identity[],
  ): { readonly value: ReadResult | undefined } | undefined {
    if (!isAnonymous(identities) || this.#mustYield()) return undefined
    return this.#cache.answerTo({ type: 'find', path })
  }

  answer<Type extends ReadType>(
    read: StateRead<Type>,
    identities: readonly Identity[],
  ): StateAnswers[Type] | Promise<StateAnswers[Type]> {
    this.#source.see()
    if (!isAnonymous(identities)) {
      return this.#source.ask({ type: 'read', read, identities }) as Promise<StateAnswers[Type]>
    }
    const mustFetch = this.#unansweredCount > 0 || this.#isFetchDue || this.#turns.mustYield()
    this.#isFetchDue = false
    const known = mustFetch ? undefined : this.#cache.answerTo(read)
    return known === undefined ? this.#fetchAndCache(read) : known.value
  }

  answerNow<Type extends ReadType>(
    read: StateRead<Type>,
    identities: readonly Identity[],
  ): StateAnswers[Type] {
    this.#source.see()
    const known = isAnonymous(identities)
      ? (this.#cache.answerTo(read) ?? this.#peeked.answerTo(read))
      : undefined
    if (known !== undefined) return known.value
    const version = this.#source.sharedState.versionOf(read.path)
    const value = this.#source.askNow({ type: 'read', read, identities }) as StateAnswers[Type]
    if (isAnonymous(identities)) this.#peeked.keep(read, version, value)
    return value
  }

  async scan(path: string, depth: Depth, identities: readonly Identity[]): Promise<StateScan> {
    const reader = this.#source.begin({ type: 'scan', path, depth, identities })
    this.#unansweredCount += 1
    try {
      return new ThreadScan(reader, await reader.next())
    } finally {
      this.#unansweredCount -= 1
    }
  }

  beginning(
    from: BeginningFrom,
    path: string,
    depth: Depth,
    identities: readonly Identity[],
  ): { readonly later: LaterBeginning } {
    const since = from === 'now' ? this.#source.see() : from
    let watch: Parameters<LaterBeginning['start']>[0] | undefined
    const series = this.#source.follow(
      { type: 'beginning', since, path, depth, identities },
      {
        resolve: ({ changes = [], isLast }) => {
          watch?.begin(changes.values(), isLast ? undefined : () => series.continue())
        },
        reject: (error) => watch?.fail(ownError(error)),
      },
    )
    const start = (given: typeof watch): void => {
      watch = given
    }
    return { later: { start, end: () => series.end() } }
  }

  #mustYield(): boolean {
    if (!this.#turns.mustYield()) return false
    this.#isFetchDue = true
    return true
  }

  async #fetchAndCache<Type extends ReadType>(read: StateRead<Type>): Promise<StateAnswers[Type]> {
    const request = { type: 'read', read, identities: [] } as const
    const isKept = this.#cache.admitsNext()
    const version = isKept ? this.#source.sharedState.versionOf(read.path) : 0
    this.#unansweredCount += 1
    try {
      const value = (await this.#source.ask(request)) as StateAnswers[Type]
      if (isKept) this.#cache.keep(read, version, value)
      return value
    } finally {
      this.#unansweredCount -= 1
    }
  }
}

/** Returns true for sessions without identities. They have the same permissions, so they can share the cache. */
function isAnonymous(identities: readonly Identity[]): boolean {
  return identities.length === 0
}

/** A scan whose znodes arrive in parts. */
class ThreadScan implements StateScan {
  readonly at: Zxid
  readonly #reader: SeriesReader
  #part: SeriesPart
  #taken = 0

  constructor(reader: SeriesReader, first: SeriesPart) {
    this.at = first.at as Zxid
    this.#reader = reader
    this.#part = first
  }

  get isOverrun(): boolean {
    return this.#part.isOverrun === true && this.#taken >= (this.#part.znodes?.length ?? 0)
  }

  next(): ScannedZnode | null | Promise<ScannedZnode | null> {
    const found = this.#part.znodes?.[this.#taken]
    if (found !== undefined) {
      this.#taken += 1
      // No ACL is needed: the peer's thread has left out znodes that the session may not read.
      return { ...found, acl: null }
    }
    return this.#part.isLast ? null : this.#nextPart()
  }

  close(): void {
    this.#reader.end()
  }

  async #nextPart(): Promise<ScannedZnode | null> {
    this.#part = await this.#reader.next()
    this.#taken = 0
    return this.next()
  }
}
