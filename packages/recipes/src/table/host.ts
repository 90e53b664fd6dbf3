/** What the tables of one app share: its sessions, and the bounds that keep them from crowding out its locks. */
import { CoordinationError, type Session } from '@conclave/core'
import { Fifo } from '@conclave/core/internal'
import { after, follow, listen, type FollowingSignal } from '../support/abort-signals.ts'
import type { Clock } from '../support/clock.ts'
import type { Entropy } from '../support/entropy.ts'
import { Patience } from '../support/patience.ts'
import type { Sessions } from '../support/sessions.ts'

/** Each has a few hundred KiB at most, so a write of a lock never waits behind much. */
const maxCommits = 4
/** How long `close` waits for the changes that were asked for before it. */
const flushMs = 2_000
const maxWaiting = { count: 100_000, bytes: 64 * 1024 * 1024 }

/** What tables need of their app. */
export interface TableSessions extends Sessions {
  readonly clock: Clock
  readonly entropy: Entropy
  readonly present: Session | undefined
  readonly closing: FollowingSignal
  readonly onError: (error: unknown, work: string) => void
}

export class Host {
  readonly sessions: TableSessions
  readonly clock: Clock
  readonly entropy: Entropy
  readonly patience: Patience
  /** Aborts when `close` has waited long enough for the writers. */
  readonly #flushing = follow()
  #writerCount = 0
  #commitCount = 0
  /** One for each table at most. */
  readonly #nextCommits = new Fifo<() => void>()
  readonly #waiting = { count: 0, bytes: 0 }

  constructor(sessions: TableSessions) {
    this.sessions = sessions
    this.clock = sessions.clock
    this.entropy = sessions.entropy
    this.patience = new Patience(sessions.clock, sessions.closing, {
      isCertain: () => sessions.present?.state === 'connected',
    })
    listen(sessions.closing, () => {
      if (this.#writerCount === 0) return
      const { reason } = sessions.closing
      after(this.clock, flushMs, this.#flushing, () => this.#flushing.abort(reason))
    })
  }

  /** Like `during` of the sessions, but a task that has begun before `close` gets `flushMs` more. */
  writing(name: string, task: (signal: AbortSignal) => Promise<void>): Promise<void> {
    const { closing } = this.sessions
    return this.sessions.during(name, undefined, async (untilClosed) => {
      const signal = closing.aborted ? untilClosed : this.#flushing.signal
      this.#writerCount += 1
      try {
        await task(signal)
      } catch (error) {
        throw signal.aborted ? signal.reason : error
      } finally {
        this.#writerCount -= 1
        if (this.#writerCount === 0 && closing.aborted) this.#flushing.release()
      }
    })
  }

  /** Counts a change until the returned function is called. Throws `BUSY` if too many wait. */
  admit(what: string, bytes: number): () => void {
    const waiting = this.#waiting
    if (waiting.count >= maxWaiting.count || waiting.bytes + bytes > maxWaiting.bytes) {
      const message = `${what} failed: ${waiting.count} changes of maps and limiters with ${waiting.bytes} bytes wait in this process, and the limits are ${maxWaiting.count} and ${maxWaiting.bytes}; await some of them`
      throw new CoordinationError('BUSY', message)
    }
    waiting.count += 1
    waiting.bytes += bytes
    return () => {
      waiting.count -= 1
      waiting.bytes -= bytes
    }
  }

  /** Runs `commit` when few others run. */
  async inOrder<T>(commit: () => Promise<T>): Promise<T> {
    if (this.#commitCount < maxCommits) this.#commitCount += 1
    else await new Promise<void>((resolve) => this.#nextCommits.push(resolve))
    try {
      return await commit()
    } finally {
      const next = this.#nextCommits.shift()
      if (next === undefined) this.#commitCount -= 1
      else next()
    }
  }
}
