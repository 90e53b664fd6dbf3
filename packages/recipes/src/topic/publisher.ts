/**
 * The messages that one process has published to one topic and that are not committed yet. All that wait share the next
 * batch, and one batch is on its way at a time: that keeps their order.
 */
import { CoordinationError, type Session } from '@conclave/core'
import { messageOf } from '@conclave/core/internal'
import { follow, whenAborted } from '../support/abort-signals.ts'
import { Backoff } from '../support/backoff.ts'
import { withNote } from '../support/clock.ts'
import { codeOf, isEnding } from '../support/error-codes.ts'
import { isPassing } from '../support/repeated-write.ts'
import type { Sessions } from '../support/sessions.ts'
import { noQuorum } from '../support/wait-timeout.ts'
import { BatchWriter, minWeight, type WriterDependencies } from './batch-writer.ts'
import { packedBytes } from './batch.ts'
import { defaultTimeoutMs, maxBatchBytes } from './limits.ts'
import { offsetsIn, type Position } from './position.ts'

// Taken now, because a test environment may replace it later.
const nextTick = process.nextTick.bind(process)
const afterFailure = { fromMs: 20, upToMs: 1_000 }

/** One call of `publish`. */
export interface Pending {
  readonly bytes: Uint8Array
  /** The tick of the backlog at which it times out. */
  readonly dueTick: number
  readonly resolve: (offset: string) => void
  readonly reject: (error: unknown) => void
  isSettled: boolean
}

/** What the publishers of a process share. */
export interface PublisherDependencies extends WriterDependencies {
  readonly sessions: Sessions
  /** Called once for each message, when it has left the queue. */
  readonly onLeft: (pending: Pending) => void
}

export class Publisher {
  readonly writer: BatchWriter
  readonly #path: string
  readonly #shared: PublisherDependencies
  #waiting: Pending[] = []
  /** The messages of the batch that is on its way, or whose answer was lost. */
  #sent: Pending[] = []
  #running: Promise<void> | undefined

  constructor(path: string, shared: PublisherDependencies) {
    this.writer = new BatchWriter(path, shared)
    this.#path = path
    this.#shared = shared
  }

  /** Resolves when no message waits any longer; `undefined` if none does. */
  get running(): Promise<void> | undefined {
    return this.#running
  }

  add(pending: Pending): void {
    this.#waiting.push(pending)
    this.#running ??= this.#run()
  }

  /** Rejects one call. A message that was not sent yet never will be. */
  cancel(pending: Pending, reason: unknown, timeoutMs: number | undefined): void {
    const isSent = this.#sent.includes(pending)
    const isTimeout = codeOf(reason) === 'TIMEOUT'
    this.#reject(
      [pending],
      isTimeout ? this.#timeout(timeoutMs, isSent) : this.#errorOf(reason, isSent),
    )
  }

  /** Rejects the calls that are due at this tick, and drops those that were cancelled. */
  expire(tick: number): void {
    const isDue = (pending: Pending): boolean => !pending.isSettled && pending.dueTick <= tick
    for (const messages of [this.#sent, this.#waiting]) {
      const due = messages.filter(isDue)
      if (due.length > 0)
        this.#reject(due, this.#timeout(defaultTimeoutMs, messages === this.#sent))
    }
    this.#waiting = this.#unsettled(this.#waiting)
  }

  async #run(): Promise<void> {
    const { sessions, clock, entropy } = this.#shared
    const backoff = new Backoff(afterFailure, clock, entropy)
    // Callers have their own limits. The write goes on, because later batches must know what became of it.
    const never = follow()
    do {
      // Callers that the last batch has woken publish again before this.
      await new Promise((resolve) => nextTick(resolve))
      try {
        const session = await sessions.session(never)
        if (await this.#step(session)) backoff.reset()
        else if (!session.alive.aborted) await backoff.wait(never.signal)
      } catch (error) {
        this.#fail(error)
      }
    } while (this.#waiting.length > 0 || this.#sent.length > 0)
    this.#running = undefined
  }

  /** Sends one batch, or finds out what became of the last one. Returns false after a failure that passes. */
  async #step(session: Session): Promise<boolean> {
    const { writer } = this
    try {
      if (writer.isInDoubt) {
        const found = await writer.findUnanswered(session)
        if (found === 'deleted') this.#reject(this.#sent, this.#lostError())
        this.#onAnswer(found === 'deleted' ? undefined : found)
      } else if (this.#waiting.length > 0) {
        await writer.prepare(session)
        await this.#send(session)
      }
      return true
    } catch (error) {
      // Its error can arrive before the session says that it is over.
      if (isEnding(error)) await whenAborted(session.alive)
      if (!session.alive.aborted && !isPassing(error)) throw error
      if (!writer.isInDoubt) this.#onAnswer(undefined)
      return false
    }
  }

  async #send(session: Session): Promise<void> {
    let count = 0
    let bytes = 0
    for (const pending of this.#waiting) {
      const more = packedBytes(pending.bytes)
      if (count > 0 && bytes + more > maxBatchBytes) break
      count += 1
      bytes += more
    }
    const last = this.#waiting[count - 1]
    await this.#shared.writes.pass(Math.max(bytes, minWeight), async () => {
      // Some may have timed out at the gate.
      const taken = this.#waiting.splice(0, last ? this.#waiting.indexOf(last) + 1 : 0)
      this.#sent = this.#unsettled(taken)
      if (this.#sent.length === 0) return
      const messages = this.#sent.map((pending) => pending.bytes)
      this.#onAnswer(await this.writer.append(session, messages))
    })
  }

  /** Settles the messages that were sent, or puts them back if their batch is not in the topic. */
  #onAnswer(at: Position | undefined): void {
    const sent = this.#sent
    this.#sent = []
    if (at === undefined) {
      this.#waiting = sent.concat(this.#waiting)
      return
    }
    const offsetAfter = offsetsIn(at)
    let count = 0
    for (const pending of sent) {
      count += 1
      pending.isSettled = true
      pending.resolve(offsetAfter(count, count === sent.length))
      this.#shared.onLeft(pending)
    }
  }

  /** Rejects all messages: none may overtake one that has failed. */
  #fail(error: unknown): void {
    this.#reject(this.#sent, this.#errorOf(error, this.writer.isInDoubt))
    this.#reject(this.#waiting, this.#errorOf(error, false))
    this.#sent = this.#unsettled(this.#sent)
    this.#waiting = this.#unsettled(this.#waiting)
  }

  #reject(messages: readonly Pending[], error: unknown): void {
    for (const pending of messages) {
      pending.isSettled = true
      pending.reject(error)
    }
  }

  #unsettled(messages: readonly Pending[]): Pending[] {
    return messages.filter((pending) => {
      if (pending.isSettled) this.#shared.onLeft(pending)
      return !pending.isSettled
    })
  }

  #lostError(): CoordinationError {
    const message = `the answer to a publish to ${this.#path} was lost, and the topic no longer has that part, so the message may be published; raise maxBytes or maxAgeMs`
    return new CoordinationError('RESULT_LOST', message, { outcome: 'unknown', path: this.#path })
  }

  #timeout(timeoutMs: number | undefined, isSent: boolean): CoordinationError {
    const path = this.#path
    const rest = isSent ? 'the message may still be published' : 'the message is not published'
    const message = `publish to ${path} got no answer within ${String(timeoutMs)} ms (timeoutMs): ${noQuorum}, or it is overloaded; ${rest}`
    const details = { outcome: isSent ? 'unknown' : 'not-applied', path } as const
    const error = new CoordinationError('TIMEOUT', withNote(this.#shared.clock, message), details)
    return Object.assign(error, { waitedFor: 'quorum', holder: undefined })
  }

  #errorOf(cause: unknown, isSent: boolean): CoordinationError {
    const path = this.#path
    const message = `publish to ${path} failed: ${messageOf(cause)}`
    const outcome = isSent ? 'unknown' : 'not-applied'
    return new CoordinationError(codeOf(cause) ?? 'ABORTED', message, { outcome, path, cause })
  }
}
