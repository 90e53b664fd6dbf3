/**
 * Carries the deltas of a limiter with `exact: false` between its processes, through a topic. local-counts.ts says what to publish.
 *
 * Messages are dated by the leader's clock, so one that is late, or that a new process reads from the topic's past, counts for
 * the rest of its window only. A process has one message in flight at a time, and pauses after each: that bounds its writes.
 */
import { CoordinationError, type Call, type Session } from '@conclave/core'
import { messageOf } from '@conclave/core/internal'
import type { SharedMap } from '../map/shared-map.ts'
import { listen, orAborted } from '../support/abort-signals.ts'
import { Backoff } from '../support/backoff.ts'
import { codeOf, isEnding } from '../support/error-codes.ts'
import { isTransient } from '../support/writes/retry.ts'
import { inSession } from '../support/calls/sessions.ts'
import { silenceError } from '../support/calls/wait-timeout.ts'
import { Wakeup } from '../support/wakeup.ts'
import type { TableSessions } from '../table/table-context.ts'
import { LeaderClock } from '../table/leader-clock.ts'
import type { Topic, TopicOptions } from '../topic/topic.ts'
import { Contenders } from './contenders.ts'
import { Checkpoints, retainedBytes } from './checkpoints.ts'
import { maxWindowMs } from './counts.ts'
import { isMessage, type Delta, type Message } from './messages.ts'

/** The pause after a message. */
export const pause = { minMs: 20, perKeyMs: 0.1 }
const afterFailure = { fromMs: 100, upToMs: 10_000 }
/** The time that `close()` gives to the last message, and that `ready` waits by default. */
const limits = { flushMs: 1_000, readyMs: 4_000 }
/** The topic keeps the longest window, unless that is larger than this. */
const retention = { minAgeMs: 600_000, maxBytes: retainedBytes }

/** A process announces that it competes for room this much longer than necessary, so that it need not send a message at each refusal. */
const spareMs = 5_000

/** The limiter, as its exchange sees it. */
export interface ExchangeListener {
  readonly hasDeltas: () => boolean
  /** Resolves when the first message may be sent. */
  readonly prepare: (call: Call) => Promise<void> | undefined
  /** Returns all published counts, the heaviest keys first. */
  readonly capture: () => Delta[]
  /** Makes all unpublished takes due, for the last message. */
  readonly onClosing: () => void
  /** Returns the deltas for the message with this number. */
  readonly takeDeltas: (number: number) => Delta[]
  /** Gets each message, including those of this process. `sentMs` is a time of `nowMs`. */
  readonly onMessage: (sender: string, sentMs: number, deltas: readonly Delta[]) => void
}

/** Where a limiter is. */
export interface Place {
  /** Such as `limiter search`. */
  readonly name: string
  readonly clockPath: string
  readonly topic: (options?: TopicOptions) => Topic
  readonly checkpoint: SharedMap
  readonly checkpointPath: string
}

export class Exchange {
  /** The name of this process in messages. */
  readonly id: string
  readonly contenders: Contenders
  /**
   * The number of the last message of this process that it has read back from the topic. So it has read all earlier messages
   * of the others.
   */
  confirmedUpTo = 0
  /** Since when it waits for a message of its own to come back; `Infinity` if it does not. */
  waitingSinceMs = -Infinity
  readonly #sessions: TableSessions
  readonly #place: Place
  readonly #listener: ExchangeListener
  readonly #leaderClock: LeaderClock
  readonly #wakeup: Wakeup
  readonly #checkpoints: Checkpoints
  readonly #checkpointDue: Wakeup
  #restoring: Promise<void> | undefined
  readonly #caughtUp: Promise<void>
  #onCaughtUp = (): void => undefined
  #sentCount = 0
  #sentMs = -Infinity
  #competingUntilMs = -Infinity
  /** The first message is empty. When it comes back, the topic's past has been read. */
  #mustSend = true
  #maxAgeMs = retention.minAgeMs
  #offset = 'oldest'
  #reportedCode: string | undefined

  /** Begins at once, and ends with the app. */
  constructor(sessions: TableSessions, place: Place, listener: ExchangeListener) {
    this.id = sessions.entropy.id().slice(0, 16)
    this.contenders = new Contenders(this.id)
    this.#sessions = sessions
    this.#place = place
    this.#listener = listener
    this.#leaderClock = new LeaderClock(place.clockPath, {
      clock: sessions.clock,
      entropy: sessions.entropy,
    })
    this.#wakeup = new Wakeup(sessions.clock)
    this.#checkpoints = new Checkpoints(place.checkpoint)
    this.#checkpointDue = new Wakeup(sessions.clock)
    this.#caughtUp = new Promise((resolve) => (this.#onCaughtUp = resolve))
    // It only fails if the app is closing.
    sessions.during(place.name, undefined, () => this.#run()).catch(() => undefined)
  }

  /** The time of this process, for durations only. */
  get nowMs(): number {
    return this.#leaderClock.localMs
  }

  /** Sends a message soon, even if there are no deltas. */
  send(): void {
    if (this.#mustSend) return
    this.#mustSend = true
    this.#wakeup.wake()
  }

  /** Tells the others that this process competes for room until this time, unless they know that. */
  competeUntil(untilMs: number): void {
    if (untilMs <= this.#competingUntilMs) return
    this.#competingUntilMs = untilMs + spareMs
    this.send()
  }

  /** Resolves when this process has read what the others had published before it began. */
  async ready({ signal, timeoutMs = limits.readyMs }: Call = {}): Promise<void> {
    const { clock } = this.#sessions
    const what = `ready of ${this.#place.name}`
    await this.#sessions
      .during(what, { signal, timeoutMs }, (ending) => orAborted(this.#caughtUp, ending))
      .catch((cause: unknown) => {
        if (codeOf(cause) !== 'TIMEOUT') throw cause
        const path = this.#place.topic().path
        throw silenceError({ what, timeoutMs, path, clock }, { outcome: 'not-applied', cause })
      })
  }

  async #run(): Promise<void> {
    const { signal } = this.#sessions.closing
    listen(signal, this.#wakeup.wake)
    listen(signal, this.#checkpointDue.wake)
    await Promise.allSettled([
      this.#repeat(() => this.#saveWhenDue(signal), signal),
      this.#repeat(() => this.#listen(signal), signal),
      this.#repeat(() => this.#send(signal), signal),
    ])
    this.#listener.onClosing()
    const { present } = this.#sessions
    if (present?.state !== 'connected' || !this.#listener.hasDeltas()) return
    if (this.#leaderClock.isKnown(present)) await this.#publish(limits.flushMs).published
  }

  /** Runs the step again and again. Rejects when the app closes. */
  async #repeat(step: () => Promise<unknown>, signal: AbortSignal): Promise<never> {
    const backoff = new Backoff(afterFailure, this.#sessions.clock, this.#sessions.entropy)
    for (;;) {
      signal.throwIfAborted()
      try {
        await step()
        backoff.reset()
      } catch (error) {
        signal.throwIfAborted()
        this.#report(error)
        await backoff.wait(signal)
        // A message of this process may be lost. The next one shows when it is in touch again.
        this.send()
      }
    }
  }

  async #send(signal: AbortSignal): Promise<void> {
    if (!this.#mustSend && !this.#listener.hasDeltas()) return this.#wakeup.wait(Infinity)
    this.#sentMs = this.nowMs
    this.waitingSinceMs = Math.min(this.waitingSinceMs, this.#sentMs)
    await this.#learnTime(signal)
    await this.#restore(signal)
    await this.#listener.prepare({ signal, timeoutMs: Infinity })
    this.#mustSend = false
    // The publisher outlasts sessions, and writes a message exactly once.
    const { published, keyCount } = this.#publish(Infinity)
    const pauseMs = pause.minMs + keyCount * pause.perKeyMs
    await Promise.all([orAborted(published, signal), this.#sessions.clock.sleep(pauseMs, signal)])
  }

  #publish(timeoutMs: number): { published: Promise<unknown>; keyCount: number } {
    const deltas = this.#listener.takeDeltas((this.#sentCount += 1))
    const sentMs = Math.ceil(this.#leaderClock.latestMs)
    const competingMs = Math.max(0, Math.ceil(this.#competingUntilMs - this.nowMs))
    const message: Message = [this.id, this.#sentCount, sentMs, competingMs, deltas]
    this.#noteWindows(deltas)
    // Before it has caught up, this process does not know the longest window.
    const isKnown = this.confirmedUpTo > 0 || this.#maxAgeMs > retention.minAgeMs
    const options = { maxAgeMs: isKnown ? this.#maxAgeMs : undefined, maxBytes: retention.maxBytes }
    const published = this.#place.topic(options).publish(message, { timeoutMs })
    return { published, keyCount: deltas.length }
  }

  /** Loads the checkpoint, once. No message is sent before, so the checkpoint has no takes of this process. */
  #restore(signal: AbortSignal): Promise<void> {
    const restore = async (): Promise<void> => {
      const path = this.#place.checkpointPath
      const find = (session: Session) => orAborted(session.exists(path), signal)
      if ((await inSession(this.#sessions, signal, find)) === undefined) return
      const checkpoint = await this.#checkpoints.load({ signal, timeoutMs: Infinity })
      if (checkpoint !== undefined)
        this.#onMessage(['', 0, checkpoint.sentMs, 0, [...checkpoint.deltas]])
    }
    return (this.#restoring ??= restore().catch((error: unknown) => {
      // After any other error, the topic alone has to do.
      const isRetryable = isTransient(error) || isEnding(error)
      this.#restoring = isRetryable ? undefined : Promise.resolve()
      throw error
    }))
  }

  async #saveWhenDue(signal: AbortSignal): Promise<void> {
    if (this.confirmedUpTo === 0 || !this.#checkpoints.isDue)
      return this.#checkpointDue.wait(Infinity)
    await this.#checkpoints.maybeSave(
      () => ({
        sentMs: Math.ceil(this.#leaderClock.latestMs),
        deltas: this.#listener.capture(),
        own: [this.id, this.#sentCount],
      }),
      Math.min(this.#maxAgeMs, maxWindowMs),
      { signal, timeoutMs: Infinity },
    )
  }

  async #listen(signal: AbortSignal): Promise<void> {
    // This writes, so the peer has the latest checkpoint afterwards.
    await this.#learnTime(signal)
    await this.#restore(signal)
    const options = { since: this.#offset, signal, timeoutMs: Infinity }
    for await (const event of await this.#place.topic().subscribe(options)) {
      if (event.type === 'gap') this.send()
      else if (isMessage(event.message)) {
        await this.#learnTime(signal)
        if (this.#checkpoints.admit(event.message)) this.#onMessage(event.message)
        if (this.#checkpoints.isDue) this.#checkpointDue.wake()
      }
      this.#offset = event.offset
    }
  }

  #onMessage([sender, number, leaderMs, competingMs, deltas]: Message): void {
    const { nowMs } = this
    const sentMs = nowMs - Math.max(0, this.#leaderClock.earliestMs - leaderMs)
    if (competingMs > 0) this.contenders.onHeard(sender, sentMs + competingMs, nowMs)
    this.#noteWindows(deltas)
    this.#listener.onMessage(sender, sentMs, deltas)
    if (sender !== this.id) return
    this.confirmedUpTo = number
    this.waitingSinceMs = number === this.#sentCount ? Infinity : this.#sentMs
    this.#reportedCode = undefined
    this.#onCaughtUp()
  }

  #noteWindows(deltas: readonly Delta[]): void {
    for (const [, , perMs] of deltas) this.#maxAgeMs = Math.max(this.#maxAgeMs, perMs)
  }

  async #learnTime(signal: AbortSignal): Promise<void> {
    const clock = this.#leaderClock
    await inSession(this.#sessions, signal, async (session) => {
      if (!clock.isKnown(session)) await orAborted(clock.learn(session), signal)
    })
  }

  /** Reports what another attempt will not mend, such as an ACL. */
  #report(cause: unknown): void {
    const code = codeOf(cause) ?? 'ABORTED'
    if (isTransient(cause) || isEnding(cause) || code === this.#reportedCode) return
    this.#reportedCode = code
    const { name } = this.#place
    const message = `${name} cannot exchange its counts, so this process limits for itself: ${messageOf(cause)}`
    this.#sessions.onError(new CoordinationError(code, message, { cause }), name)
  }
}
