/**
 * Implements `Session.saved` for every kind of session. All callers share one request to the session's peer.
 *
 * Invariant: only a live session is told that its writes are saved. A restore or a recovery ends all sessions, and
 * continues with higher zxids although writes were lost. So a zxid proves nothing beyond its session.
 */
import type { Call, SavedOptions } from '@conclave/core'
import { zeroZxid, type Zxid } from '@conclave/core/internal'
import { onAbort, type Clock } from '@conclave/runtime'
import type { SaveProgress, SaveRequest } from '@conclave/zookeeper'
import {
  cancellationError,
  cancelledBefore,
  onCancelled,
  type Cancellation,
} from '../platform/cancellation.ts'
import type { SessionLife } from './session-life.ts'

/** The part that depends on the kind of session. */
export interface SaveSource {
  /** Waits for the session's pending writes, and returns a zxid that covers all that it has written or seen. */
  position(): Promise<Zxid>
  /** Resolves with `null` if there is no bucket. */
  ask(request: SaveRequest): Promise<SaveProgress | null>
}

interface Waiter {
  /** `Infinity` until the session's position is known. */
  upTo: number
  readonly onWait: SavedOptions['onWait']
  readonly settle: (failure?: { readonly error: unknown }) => void
}

const what = 'the wait for the shared storage'

export class SessionSaves {
  readonly #source: SaveSource
  readonly #life: SessionLife
  readonly #clock: Clock
  /** One for each call of the application that has not settled. */
  readonly #waiters = new Set<Waiter>()
  #savedUpTo = zeroZxid
  /** Why the waiters wait; `undefined` until the peer has said so. */
  #reason: string | undefined
  #isLocating = false
  #isAsking = false

  constructor(source: SaveSource, life: SessionLife, clock: Clock) {
    this.#source = source
    this.#life = life
    this.#clock = clock
  }

  wait({ upTo, onWait }: SavedOptions, call: Call | undefined): Promise<void> {
    const cancelled = cancelledBefore(call)
    if (this.#life.isOver) throw this.#endError()
    if (cancelled !== undefined) throw this.#cancelError(cancelled)
    if (upTo !== undefined && upTo <= this.#savedUpTo) return Promise.resolve()
    return new Promise((resolve, reject: (error: Error) => void) => {
      const settle: Waiter['settle'] = (failure) => {
        if (!this.#waiters.delete(waiter)) return
        release?.()
        forget()
        if (this.#life.isOver) reject(this.#endError())
        else if (failure === undefined) resolve()
        else reject(failure.error as Error)
      }
      const waiter = { upTo: upTo ?? Infinity, onWait, settle }
      const release = onCancelled(call, this.#clock, (why) =>
        settle({ error: this.#cancelError(why) }),
      )
      const forget = onAbort(this.#life.alive, () => settle())
      this.#waiters.add(waiter)
      this.#update(waiter)
      void (upTo === undefined ? this.#locate() : this.#ask())
    })
  }

  /** Finds the zxids of new waiters. Those that arrive meanwhile may have written more, so they share the next round. */
  async #locate(): Promise<void> {
    if (this.#isLocating) return
    this.#isLocating = true
    for (;;) {
      const batch = [...this.#waiters].filter(({ upTo }) => upTo === Infinity)
      if (batch.length === 0) break
      try {
        const position = await this.#source.position()
        for (const waiter of batch) waiter.upTo = position
        void this.#ask()
      } catch (error) {
        for (const { settle } of batch) settle({ error })
      }
    }
    this.#isLocating = false
  }

  /** Asks for the lowest awaited zxid, until none is left. An upload takes the later writes along. */
  async #ask(): Promise<void> {
    if (this.#isAsking) return
    this.#isAsking = true
    for (;;) {
      const batch = [...this.#waiters].filter(({ upTo }) => upTo !== Infinity)
      if (batch.length === 0) break
      const upTo = batch.reduce((least, one) => Math.min(least, one.upTo), Infinity) as Zxid
      try {
        // The first answer comes at once, so that even a short timeout can name the bucket.
        const progress = await this.#source.ask({ upTo, waits: this.#reason !== undefined })
        this.#reason = progress?.reason
        if (progress === null) for (const { settle } of batch) settle()
        else this.#savedUpTo = progress.savedUpTo
        for (const waiter of this.#waiters) this.#update(waiter)
      } catch (error) {
        for (const { settle } of batch) settle({ error })
      }
    }
    this.#reason = undefined
    this.#isAsking = false
  }

  #update({ upTo, onWait, settle }: Waiter): void {
    if (upTo <= this.#savedUpTo) return settle()
    try {
      if (this.#reason !== undefined) onWait?.(this.#reason)
    } catch (error) {
      settle({ error })
    }
  }

  #endError(): Error {
    return this.#life.errorFor(what, 'unknown')
  }

  #cancelError(cancellation: Cancellation): Error {
    const so = this.#reason ?? 'the peer has not answered'
    return cancellationError(cancellation, what, { outcome: 'unknown', so })
  }
}
