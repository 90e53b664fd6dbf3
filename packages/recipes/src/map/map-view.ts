/**
 * What a reader of a map needs to use its replica's data without a quorum: how stale that data can be, the leader's
 * time, and the format of the entries. Unlike a local `get`, it continues while the app's session is suspended or lost.
 *
 * Invariant: the replica has applied every write that was acknowledged before `confirmedMs`.
 */
import type { ReadResult, Session, Zxid } from '@conclave/core'
import { decodeEntry, type EntryZnode } from '@conclave/core/internal'
import { unpackValue } from '../support/encoding/message-pack.ts'
import { startTimer } from '../support/clock.ts'
import { Wakeup } from '../support/wakeup.ts'
import { localWaitMs } from '../table/contact.ts'
import { Layout } from '../table/layout.ts'
import { LeaderClock } from '../table/leader-clock.ts'
import type { TableSessions } from '../table/table-context.ts'

/** The longest pause between two confirmations, and the pause after one that has failed. */
const pause = { maxMs: 5_000, afterFailureMs: 250 }
/** An ensemble that takes longer than this counts as silent, until the next confirmation. */
const maxWaitMs = 500

/** @internal Get it from `SharedMap.view`. */
export class MapView<T> {
  /** A *confirmation* is a `sync` that a quorum has answered. The last one was sent at this `localMs`. */
  confirmedMs = -Infinity
  /** The result of the last confirmation. */
  confirmedZxid: Zxid | undefined
  readonly #sessions: TableSessions
  readonly #layout: Layout
  readonly #maxStaleMs: number
  /** Not the table's clock: using the table would keep its sweeper busy in an idle service. */
  readonly #clock: LeaderClock
  readonly #wakeup: Wakeup
  #sampledIn: Session | undefined
  #isClockUsed = false
  #isSilent = false

  /** Starts to confirm the replica's state, until the app closes. */
  constructor(sessions: TableSessions, path: string, maxStaleMs: number) {
    this.#sessions = sessions
    this.#layout = new Layout(path)
    this.#maxStaleMs = maxStaleMs
    this.#clock = new LeaderClock(this.#layout.clock, sessions)
    this.#wakeup = new Wakeup(sessions.clock)
    sessions.closing.onRelease(this.#wakeup.wake)
    // It rejects when the app closes.
    this.#keepConfirming().catch(() => undefined)
  }

  /** Aborts when the app has closed. */
  get closed(): AbortSignal {
    return this.#sessions.drained.signal
  }

  /** The time of this process, for durations only. */
  get localMs(): number {
    return this.#clock.localMs
  }

  /** An upper bound of the leader's time. */
  get nowMs(): number {
    this.#isClockUsed = true
    return this.#clock.latestMs
  }

  /** The app's session, if it has one. */
  get session(): Session | undefined {
    return this.#sessions.currentSession
  }

  /** The app's session, unless the ensemble seems not to answer it. */
  get answeredSession(): Session | undefined {
    const session = this.#isSilent ? undefined : this.session
    return session?.state === 'connected' ? session : undefined
  }

  /** Returns true if data that was current at this `localMs` may still be used. */
  isFresh(atMs = this.confirmedMs): boolean {
    return this.localMs - atMs < this.#maxStaleMs && !this.#sessions.drained.aborted
  }

  /** Starts the next confirmation now. */
  confirm(): void {
    this.#wakeup.wake()
  }

  sleep(ms: number): Promise<void> {
    return this.#sessions.clock.sleep(ms, this.closed)
  }

  pathOf(key: string): string {
    return this.#layout.pathOf(key)
  }

  /** Returns the value in the znode of a key, unless it may have expired. */
  decode(znode: EntryZnode | undefined): { value: T; expiresMs: number } | undefined {
    const entry = decodeEntry(znode)
    if (entry === undefined || entry.expiresMs <= this.nowMs) return undefined
    return { value: unpackValue(entry.payload) as T, expiresMs: entry.expiresMs }
  }

  /** Reads the znode of a key linearizably, unless the ensemble is silent, or takes as long as a local read waits. */
  async findLatest(path: string): Promise<ReadResult | undefined | 'unanswered'> {
    const session = this.answeredSession
    if (session === undefined) return 'unanswered'
    const find = async (): Promise<ReadResult | undefined> => {
      const znode = await (session.unordered?.find(path, 'linearizable') ?? 'unavailable')
      return znode === 'unavailable' ? session.find(path, { read: 'linearizable' }) : znode
    }
    return this.briefly(find(), localWaitMs())
  }

  /** Returns the result of a call to the ensemble, or `unanswered` if the call fails or is slow. The call continues. */
  briefly<Result>(call: Promise<Result>, waitMs = maxWaitMs): Promise<Result | 'unanswered'> {
    return new Promise((resolve) => {
      const cancel = startTimer(this.#sessions.clock, waitMs, () => {
        this.#isSilent = true
        this.confirm()
        resolve('unanswered')
      })
      const settle = (result: Result | 'unanswered'): void => {
        cancel()
        resolve(result)
      }
      call.then(settle, () => settle('unanswered'))
    })
  }

  async #keepConfirming(): Promise<never> {
    const { clock, closing } = this.#sessions
    const pauseMs = Math.min(pause.maxMs, this.#maxStaleMs / 4)
    for (;;) {
      const session = await this.#sessions.session(closing)
      const dueMs = clock.now() + pauseMs
      await this.#confirmIn(session).then(
        () => this.#wakeup.wait(Math.min(dueMs, clock.now() + pauseMs)),
        () => clock.sleep(pause.afterFailureMs, closing.signal),
      )
    }
  }

  async #confirmIn(session: Session): Promise<void> {
    // A sample of the leader's clock is a write, so an idle service takes only one in each session.
    const needsClock = this.#isClockUsed || session !== this.#sampledIn
    if (needsClock && !this.#clock.isKnown(session)) await this.#clock.learn(session)
    this.#sampledIn = session
    this.#isClockUsed = false
    const sentMs = this.localMs
    this.confirmedZxid = await session.sync({ signal: this.#sessions.closing.signal })
    this.confirmedMs = sentMs
    this.#isSilent = false
  }
}
