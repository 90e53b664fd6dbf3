/**
 * Estimates the clock of the ensemble's leader, which governs expiry and rate limits. The `mtime` of each write is a
 * sample of that clock. Between samples, the time is known as an interval, `earliestMs` to `latestMs`. The local wall
 * clock is never trusted.
 */
import type { Session } from '@conclave/core'
import type { Clock } from '../support/clock.ts'
import type { Entropy } from '../support/entropy.ts'
import { codeOf } from '../support/error-codes.ts'
import { ensureZnode, retry } from '../support/writes/retry.ts'

/** The assumed maximum drift between two clocks: 100 ppm. */
const drift = 1e-4
/** After this time a sample is renewed in the background, and after twice this time it is no longer used. */
const renewMs = 30_000
/** A wider interval comes from a slow write, and is renewed after a second. */
const maxWidthMs = 50

export class LeaderClock {
  /** The latest timestamp received from the leader. That time has certainly passed. */
  provenMs = 0
  readonly #path: string
  readonly #context: { readonly clock: Clock; readonly entropy: Entropy }
  /** The session of the sample. A new session needs a new sample, because the machine may have been suspended. */
  #session: Session | undefined
  #sampledMs = 0
  /** The bounds of the leader's time minus `localMs`, when the sample was taken. */
  #lowMs = -Infinity
  #highMs = Infinity
  #learning: Promise<void> | undefined

  constructor(path: string, context: { readonly clock: Clock; readonly entropy: Entropy }) {
    this.#path = path
    this.#context = context
  }

  /** The time of this process, for durations only. */
  get localMs(): number {
    const { clock } = this.#context
    return clock.monotonic?.() ?? clock.now()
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
    return (this.#learning ??= learn().finally(() => (this.#learning = undefined)))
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
  }

  get #isWide(): boolean {
    return this.#highMs - this.#lowMs > maxWidthMs
  }
}
