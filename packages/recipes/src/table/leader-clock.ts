/**
 * Estimates the clock of the ensemble's leader, which governs expiry and rate limits. The `mtime` of each write is a
 * sample of that clock. Between samples, the time is known as an interval, `earliestMs` to `latestMs`. The local wall
 * clock is never trusted.
 */
import type { Session } from '@conclave/core'
import type { Entry } from '@conclave/core/internal'
import { localMsOf, startTimer, type Clock } from '../support/clock.ts'
import type { Entropy } from '../support/entropy.ts'
import { codeOf } from '../support/error-codes.ts'
import { ensureZnode, retry } from '../support/writes/retry.ts'
import type { LastSample } from './last-sample.ts'

/** The assumed maximum drift between two clocks: 100 ppm. */
const drift = 1e-4
/** After this time a sample is renewed in the background, and after twice this time it is no longer used. */
const renewMs = 30_000
/** A wider interval comes from a slow write, and is renewed after a second. */
const maxWidthMs = 50
/** Reads wait this long for a new sample, because another leader may have another time. */
const maxReadWaitMs = 50

interface ClockContext {
  readonly clock: Clock
  readonly entropy: Entropy
  readonly lastSample?: LastSample
}

export class LeaderClock {
  /** The latest timestamp received from the leader. That time has certainly passed. */
  provenMs = 0
  readonly #path: string
  readonly #context: ClockContext
  /** The session of the sample. A new session needs a new sample, because the machine may have been suspended. */
  #session: Session | undefined
  #sampledMs = 0
  /** The bounds of the leader's time minus `localMs`, when the sample was taken. */
  #lowMs = -Infinity
  #highMs = Infinity
  #learning: Promise<void> | undefined
  #learningSinceMs = 0

  constructor(path: string, context: ClockContext) {
    this.#path = path
    this.#context = context
  }

  /** The time of this process, for durations only. */
  get localMs(): number {
    return localMsOf(this.#context.clock)
  }

  /** A lower bound of the leader's current time. */
  get earliestMs(): number {
    const { localMs } = this
    return localMs + this.#lowMs - (localMs - this.#sampledMs) * drift
  }

  /** An upper bound of the leader's current time. */
  get latestMs(): number {
    const { localMs } = this
    return localMs + this.#highMs + (localMs - this.#sampledMs) * drift
  }

  /**
   * Returns false if `learn` must be awaited first. Refreshes an ageing or doubtful sample in the background. `seenMs`
   * is the `mtime` of any write; if it is beyond the estimate, the leader may have changed.
   */
  isKnown(session: Session, seenMs = 0): boolean {
    const ageMs = this.localMs - this.#sampledMs
    if (session !== this.#session || ageMs < 0 || ageMs > 2 * renewMs) return false
    // Resample at most once a second: a timestamp of an earlier leader can stay in the future for long.
    const isDoubtful = ageMs > 1_000 && (this.#isWide || seenMs > this.latestMs)
    if (isDoubtful || ageMs > renewMs) this.learn(session).catch(() => undefined)
    return true
  }

  /** Takes a sample. Callers share one that is in flight. */
  learn(session: Session): Promise<void> {
    const learn = async (): Promise<void> => {
      await this.probe(session)
      if (this.#isWide) await this.probe(session)
    }
    if (this.#learning === undefined) this.#learningSinceMs = this.localMs
    return (this.#learning ??= learn().finally(() => (this.#learning = undefined)))
  }

  /** Like `learn`, for a read of this entry. If the write is slow or refused, the app's last sample is enough unless it leaves a doubt. */
  async learnFor(session: Session, entry: Entry): Promise<void> {
    const isNew = this.#learning === undefined
    const learning = this.learn(session)
    if (isNew) learning.catch(() => undefined)
    const waitMs = this.#learningSinceMs + maxReadWaitMs - this.localMs
    if (waitMs > 0 && session.storageTrouble === undefined) {
      const isLearned = await new Promise<boolean>((resolve) => {
        const giveUp = (): void => resolve(false)
        const cancel = startTimer(this.#context.clock, waitMs, giveUp)
        void learning.then(() => resolve(true), giveUp).finally(cancel)
      })
      if (isLearned) return
    }
    if (!this.#recall(session, entry)) await learning
  }

  /** Adopts the app's last sample, for reads only. Returns true if that tells whether the entry has expired. */
  #recall(session: Session, { expiresMs, writtenMs = 0 }: Entry): boolean {
    if (this.isKnown(session)) return true
    const sample = this.#context.lastSample?.get()
    if (sample === undefined) return false
    this.#session = undefined
    this.#lowMs = sample.lowMs
    this.#highMs = sample.highMs
    this.#sampledMs = sample.sampledMs
    const { earliestMs, latestMs } = this
    return writtenMs <= latestMs && (expiresMs > latestMs || expiresMs <= earliestMs)
  }

  /** Makes a write to get a fresh timestamp, which becomes `provenMs`. */
  async probe(session: Session): Promise<void> {
    const dependencies = { ...this.#context, session }
    const set = async (): Promise<void> => {
      const sentMs = this.localMs
      this.onWritten(session, (await session.set(this.#path, '')).mtime, sentMs)
    }
    await retry(dependencies, set).catch(async (error: unknown) => {
      if (codeOf(error) !== 'NO_NODE') throw error
      await ensureZnode(dependencies, this.#path)
      await retry(dependencies, set)
    })
  }

  /** Takes a sample from a write that was sent at `sentMs` of `localMs`, and has just been answered. */
  onWritten(session: Session, mtime: number, sentMs: number): void {
    const { localMs } = this
    // `mtime` is rounded down.
    const own = { lowMs: mtime - localMs, highMs: mtime + 1 - sentMs }
    const driftMs = Math.abs(localMs - this.#sampledMs) * drift
    const lowMs = Math.max(own.lowMs, this.#lowMs - driftMs)
    const highMs = Math.min(own.highMs, this.#highMs + driftMs)
    // Intersect the old and new intervals. If they are disjoint, the leader or its clock has changed, so use the new
    // one alone.
    const agrees = session === this.#session && lowMs <= highMs
    this.#lowMs = agrees ? lowMs : own.lowMs
    this.#highMs = agrees ? highMs : own.highMs
    this.#session = session
    this.#sampledMs = localMs
    this.provenMs = mtime
    this.#context.lastSample?.note(mtime, sentMs)
  }

  get #isWide(): boolean {
    return this.#highMs - this.#lowMs > maxWidthMs
  }
}
