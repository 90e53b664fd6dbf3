/**
 * The messages that one process has published to one topic and that are not committed yet. All that wait share the next
 * batch, and one batch is on its way at a time: that keeps their order.
 */
import { CoordinationError, type Session } from '@conclave/core'
import { follow, whenAborted } from '../support/abort-signals.ts'
import { Backoff } from '../support/backoff.ts'
import { isEnding } from '../support/error-codes.ts'
import type { Patience, PendingCall } from '../support/patience.ts'
import { isTransient } from '../support/retry.ts'
import type { Sessions } from '../support/sessions.ts'
import { BatchWriter, minWeight, type WriterDependencies } from './batch-writer.ts'
import { packedBytes } from './batch.ts'
import { maxBatchBytes } from './limits.ts'
import { offsetsIn, type Position } from './position.ts'

// Taken now, because a test environment may replace it later.
const nextTick = process.nextTick.bind(process)
const afterFailure = { fromMs: 20, upToMs: 1_000 }

/** One call of `publish`. If it is settled before it is sent, it never will be. */
export interface Pending {
  readonly bytes: Uint8Array
  readonly call: PendingCall<string>
}

/** What the publishers of a process share. */
export interface PublisherDependencies extends WriterDependencies {
  readonly sessions: Sessions
  readonly patience: Patience
  /** Called once for each message, when it has left the queue. */
  readonly onLeft: (pending: Pending) => void
}

export class Publisher {
  /** The name of its calls, for errors. */
  readonly what: string
  readonly writer: BatchWriter
  readonly #shared: PublisherDependencies
  #waiting: Pending[] = []
  /** The messages of the batch that is on its way, or whose answer was lost. */
  #sent: Pending[] = []
  #running: Promise<void> | undefined

  constructor(path: string, shared: PublisherDependencies) {
    this.what = `publish to ${path}`
    this.writer = new BatchWriter(path, shared)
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

  /** Frees the room of settled calls, if the oldest is one. Without a quorum, nothing else takes them from the queue. */
  dropTimedOut(): void {
    if (this.#waiting[0]?.call.isSettled === true) this.#waiting = this.#unsettled(this.#waiting)
  }

  async #run(): Promise<void> {
    const { sessions, clock, entropy } = this.#shared
    const backoff = new Backoff(afterFailure, clock, entropy)
    // Callers have their own limits. The write goes on, because later batches must know what became of it.
    const never = follow()
    do {
      // Callers that the last batch has woken publish again before this.
      await new Promise((resolve) => {
        nextTick(resolve)
      })
      try {
        const session = await sessions.session(never)
        if (await this.#step(session)) backoff.reset()
        else if (!session.alive.aborted) await backoff.wait(never.signal)
      } catch (error) {
        // All of them: none may overtake one that has failed.
        for (const { call } of [...this.#sent, ...this.#waiting]) call.fail(error)
        this.#sent = this.#unsettled(this.#sent)
        this.#waiting = this.#unsettled(this.#waiting)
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
        if (found === 'deleted') this.#onLost()
        else this.#onAnswer(found)
      } else if (this.#waiting.length > 0) {
        await writer.prepare(session)
        await this.#send(session)
      }
      return true
    } catch (error) {
      if (!writer.isInDoubt) this.#onAnswer(undefined)
      // Its error can arrive before the session says that it is over.
      if (isEnding(error)) await whenAborted(session.alive)
      if (!session.alive.aborted && !isTransient(error)) throw error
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
      for (const { call } of this.#sent) call.isSent = true
      const messages = this.#sent.map((pending) => pending.bytes)
      this.#onAnswer(await this.writer.append(session, messages))
    })
  }

  /** Settles the messages that were sent, or puts them back if their batch is not in the topic. */
  #onAnswer(at: Position | undefined): void {
    const sent = this.#sent
    this.#sent = []
    if (at === undefined) {
      for (const { call } of sent) call.isSent = false
      this.#waiting = sent.concat(this.#waiting)
      return
    }
    this.#shared.patience.onAnswer()
    const offsetAfter = offsetsIn(at)
    let count = 0
    for (const pending of sent) {
      count += 1
      pending.call.resolve(offsetAfter(count, count === sent.length))
      this.#shared.onLeft(pending)
    }
  }

  #onLost(): void {
    const message =
      'its answer was lost, and the topic no longer has that part, so the message may be published; raise maxBytes or maxAgeMs'
    const error = new CoordinationError('RESULT_LOST', message)
    for (const { call } of this.#sent) call.fail(error)
    this.#sent = this.#unsettled(this.#sent)
  }

  #unsettled(messages: readonly Pending[]): Pending[] {
    return messages.filter((pending) => {
      if (pending.call.isSettled) this.#shared.onLeft(pending)
      return !pending.call.isSettled
    })
  }
}
