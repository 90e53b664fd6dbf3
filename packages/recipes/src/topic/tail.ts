/**
 * Watches the end of one topic on behalf of all subscribers in a process. The watch only fills a cache and wakes
 * subscribers. Each subscriber reads from its own position, so a lost watch event loses no message.
 *
 * A topic is a sequence of *segment* znodes, whose children are *batches* of messages.
 */
import type { Change, Session } from '@conclave/core'
import { link, orAborted, whenAborted } from '../support/abort-signals.ts'
import type { Clock } from '../support/clock.ts'
import type { Entropy } from '../support/entropy.ts'
import { isEnding } from '../support/error-codes.ts'
import { retry } from '../support/writes/retry.ts'
import type { Sessions } from '../support/calls/sessions.ts'
import { unusedMs } from './limits.ts'
import {
  batchPath,
  isBefore,
  positionOf,
  segmentPath,
  withBatch,
  type Position,
} from './position.ts'
import type { RecentBatches } from './recent-batches.ts'
import { batchCountOf, openTopic, type Header, type Opening } from './topic-znodes.ts'

/** What the tails of a process share. */
export interface TailDependencies {
  readonly sessions: Sessions
  readonly clock: Clock
  readonly entropy: Entropy
  readonly recent: RecentBatches
}

export class Tail {
  readonly path: string
  /** Called after each change of `session` or `end`. */
  readonly listeners = new Set<() => void>()
  /** The current session, once it is synced; otherwise `undefined`. */
  session: Session | undefined
  /** The position of the next batch to be published. */
  end: Position | undefined
  /**
   * How often a recovery or a restore has truncated the topic. Each truncation invalidates the subscribers' positions.
   */
  lossCount = 0
  /**
   * The czxid of the znode just before `end`, to detect truncation; `undefined` if retention had deleted that znode.
   */
  #endCzxid: number | undefined
  readonly #shared: TailDependencies
  readonly #retention: Opening['retention']
  readonly #work: { stop(): Promise<void> }

  /** `retention` is used if the topic has to be recreated. */
  constructor(path: string, retention: Opening['retention'], shared: TailDependencies) {
    this.path = path
    this.#retention = retention
    this.#shared = shared
    this.#work = shared.sessions.inEachSession(`topic ${path}`, async (session, signal) => {
      const own = link(signal)
      try {
        await Promise.race([
          this.#follow(session, own.signal),
          this.#keepAlive(session, own.signal),
        ])
      } catch (error) {
        // A session-ended error can arrive before `session.alive` aborts.
        if (!isEnding(error)) throw error
      } finally {
        own.abort(undefined)
        this.session = undefined
      }
      await whenAborted(signal, session.alive)
    })
  }

  stop(): Promise<void> {
    // Drop the cached batches: from now on, nothing would detect a truncation.
    this.#shared.recent.forget(this.path)
    return this.#work.stop()
  }

  async #follow(session: Session, signal: AbortSignal): Promise<void> {
    // Watch before reading, so that no batch is missed.
    const changes = session.watch(this.path, { depth: 'subtree', signal })
    await this.#readEnd(session, signal)
    for await (const change of changes) {
      if (!this.#apply(change)) await this.#readEnd(session, signal)
    }
  }

  /** Caches a new batch, and advances `end`. Returns false if the end must be read again. */
  #apply(change: Change): boolean {
    const { end } = this
    if (change.type === 'gap' || end === undefined) return false
    if (change.path === this.path) return change.type === 'changed'
    if (change.type !== 'created') return true
    const at = positionOf(change.path)
    if (at === undefined) return true
    if (at.incarnation !== end.incarnation) return false
    if (at.isBatch) this.#shared.recent.add(change.path, change.data)
    const next = withBatch(at, at.isBatch ? at.batch + 1 : 0)
    if (isBefore(end, next)) this.#moveTo(next, change.stat.czxid)
    return true
  }

  async #readEnd(session: Session, signal: AbortSignal): Promise<void> {
    const dependencies = { ...this.#shared, session }
    // The peer of a new session can be behind that of the last one.
    await retry(dependencies, () => session.sync({ signal }))
    const opening = openTopic(dependencies, this.path, {
      initial: this.#retention,
      isReading: true,
    })
    const { header, end } = await orAborted(opening, signal)
    const [isLost, czxid] = await Promise.all([
      this.#isEndLost(session, header, signal),
      this.#czxidBefore(end, session, signal),
    ])
    if (isLost) {
      this.lossCount += 1
      this.#shared.recent.forget(this.path)
    }
    this.session = session
    this.#moveTo(end, czxid)
  }

  /**
   * Detects truncation: returns true if the last known znode is missing or replaced, and retention is not the cause.
   */
  async #isEndLost(session: Session, header: Header, signal: AbortSignal): Promise<boolean> {
    const { end } = this
    if (end?.incarnation !== header.incarnation || this.#endCzxid === undefined) return false
    if (end.segment < header.first) return false
    const czxid = await this.#czxidBefore(end, session, signal)
    if (czxid !== undefined) return czxid !== this.#endCzxid
    // The znode is missing. Retention is the cause only if its segment still exists, and once had that many batches.
    const segment = await session.exists(segmentPath(this.path, end), { signal })
    return segment === undefined || batchCountOf(segment) < end.batch
  }

  async #czxidBefore(
    at: Position,
    session: Session,
    signal: AbortSignal,
  ): Promise<number | undefined> {
    const { path } = this
    const before =
      at.batch === 0 ? segmentPath(path, at) : batchPath(path, withBatch(at, at.batch - 1))
    return (await session.exists(before, { signal }))?.czxid
  }

  /** Keeps the topic from being deleted as unused. */
  async #keepAlive(session: Session, signal: AbortSignal): Promise<void> {
    for (;;) {
      await this.#shared.clock.sleep(unusedMs / 4, signal)
      const opening = { initial: this.#retention, isTouching: true, isReading: true }
      await orAborted(openTopic({ ...this.#shared, session }, this.path, opening), signal)
    }
  }

  #moveTo(end: Position, czxid: number | undefined): void {
    this.end = end
    this.#endCzxid = czxid
    for (const listener of this.listeners) listener()
  }
}
