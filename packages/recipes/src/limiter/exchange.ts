/**
 * Carries the news of a limiter with `exact: false` between its processes, through a topic. local-counts.ts says what to tell.
 *
 * Messages are dated by the leader's clock, so one that is late, or that a new process reads from the topic's past, counts for
 * the rest of its window only. A process has one message on its way at a time, and pauses after each: that bounds its writes.
 */
import { CoordinationError, type Call } from '@conclave/core'
import { messageOf } from '@conclave/core/internal'
import { listen, orAborted } from '../support/abort-signals.ts'
import { Backoff } from '../support/backoff.ts'
import { codeOf, isEnding } from '../support/error-codes.ts'
import { isTransient } from '../support/retry.ts'
import { inSession } from '../support/sessions.ts'
import { silenceError } from '../support/wait-timeout.ts'
import { Wakeup } from '../support/wakeup.ts'
import type { TableSessions } from '../table/table-context.ts'
import { LeaderClock } from '../table/leader-clock.ts'
import type { Topic, TopicOptions } from '../topic/topic.ts'
import { Rivals } from './rivals.ts'
import type { News } from './tally.ts'

/** The pause after a message. */
export const pause = { minMs: 20, perKeyMs: 0.1 }
const afterFailure = { fromMs: 100, upToMs: 10_000 }
/** The time that `close()` gives to the last message, and that `ready` waits by default. */
const limits = { flushMs: 1_000, readyMs: 4_000 }
/** The topic keeps the longest window, unless that is larger than this. */
const retention = { minAgeMs: 600_000, maxBytes: 8 * 1024 * 1024 }

/** A process announces that it competes for room this much longer than necessary, so that it need not send a message at each refusal. */
const spareMs = 5_000

/** Its sender competes for room until `competingMs` after `sentMs`. */
type Message = [sender: string, number: number, sentMs: number, competingMs: number, news: News[]]

/** The limiter, as its exchange sees it. */
export interface Party {
  readonly hasNews: () => boolean
  /** Makes news of all that it has kept to itself, for the last message. */
  readonly onClosing: () => void
  /** Returns the news for the message with this number. */
  readonly tell: (number: number) => News[]
  /** Gets each message, also those of this process. `sentMs` is a time of `nowMs`. */
  readonly onMessage: (sender: string, sentMs: number, news: readonly News[]) => void
}

/** Where a limiter is. */
export interface Place {
  /** Such as `limiter search`. */
  readonly name: string
  readonly clockPath: string
  readonly topic: (options?: TopicOptions) => Topic
}

export class Exchange {
  /** The name of this process in messages. */
  readonly id: string
  readonly rivals: Rivals
  /**
   * The number of the last message of this process that it has read back from the topic. So it has heard all earlier messages
   * of the others.
   */
  heardUpTo = 0
  /** Since when it waits for a message of its own to come back; `Infinity` if it does not. */
  waitingSinceMs = -Infinity
  readonly #sessions: TableSessions
  readonly #place: Place
  readonly #party: Party
  readonly #leaderClock: LeaderClock
  readonly #wakeup: Wakeup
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
  constructor(sessions: TableSessions, place: Place, party: Party) {
    this.id = sessions.entropy.id().slice(0, 16)
    this.rivals = new Rivals(this.id)
    this.#sessions = sessions
    this.#place = place
    this.#party = party
    this.#leaderClock = new LeaderClock(place.clockPath, {
      clock: sessions.clock,
      entropy: sessions.entropy,
    })
    this.#wakeup = new Wakeup(sessions.clock)
    this.#caughtUp = new Promise((resolve) => (this.#onCaughtUp = resolve))
    // It only fails if the app is closing.
    sessions.during(place.name, undefined, () => this.#run()).catch(() => undefined)
  }

  /** The time of this process, for durations only. */
  get nowMs(): number {
    return this.#leaderClock.localMs
  }

  /** Sends a message soon, also if there is no news. */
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

  /** Resolves when this process has heard what the others had told before it began. */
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
    await Promise.allSettled([
      this.#repeat(() => this.#listen(signal), signal),
      this.#repeat(() => this.#speak(signal), signal),
    ])
    this.#party.onClosing()
    const { present } = this.#sessions
    if (present?.state !== 'connected' || !this.#party.hasNews()) return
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

  async #speak(signal: AbortSignal): Promise<void> {
    if (!this.#mustSend && !this.#party.hasNews()) return this.#wakeup.wait(Infinity)
    this.#sentMs = this.nowMs
    this.waitingSinceMs = Math.min(this.waitingSinceMs, this.#sentMs)
    await this.#learnTime(signal)
    this.#mustSend = false
    // The publisher outlasts sessions, and writes a message exactly once.
    const { published, keyCount } = this.#publish(Infinity)
    const pauseMs = pause.minMs + keyCount * pause.perKeyMs
    await Promise.all([orAborted(published, signal), this.#sessions.clock.sleep(pauseMs, signal)])
  }

  #publish(timeoutMs: number): { published: Promise<unknown>; keyCount: number } {
    const news = this.#party.tell((this.#sentCount += 1))
    const sentMs = Math.ceil(this.#leaderClock.latestMs)
    const competingMs = Math.max(0, Math.ceil(this.#competingUntilMs - this.nowMs))
    const message: Message = [this.id, this.#sentCount, sentMs, competingMs, news]
    this.#noteWindows(news)
    // Before it has caught up, this process does not know the longest window.
    const isKnown = this.heardUpTo > 0 || this.#maxAgeMs > retention.minAgeMs
    const options = { maxAgeMs: isKnown ? this.#maxAgeMs : undefined, maxBytes: retention.maxBytes }
    const published = this.#place.topic(options).publish(message, { timeoutMs })
    return { published, keyCount: news.length }
  }

  async #listen(signal: AbortSignal): Promise<void> {
    const options = { since: this.#offset, signal, timeoutMs: Infinity }
    for await (const event of await this.#place.topic().subscribe(options)) {
      if (event.type === 'gap') this.send()
      else if (isMessage(event.message)) {
        await this.#learnTime(signal)
        this.#onMessage(event.message)
      }
      this.#offset = event.offset
    }
  }

  #onMessage([sender, number, leaderMs, competingMs, news]: Message): void {
    const { nowMs } = this
    const sentMs = nowMs - Math.max(0, this.#leaderClock.earliestMs - leaderMs)
    if (competingMs > 0) this.rivals.onHeard(sender, sentMs + competingMs, nowMs)
    this.#noteWindows(news)
    this.#party.onMessage(sender, sentMs, news)
    if (sender !== this.id) return
    this.heardUpTo = number
    this.waitingSinceMs = number === this.#sentCount ? Infinity : this.#sentMs
    this.#reportedCode = undefined
    this.#onCaughtUp()
  }

  #noteWindows(news: readonly News[]): void {
    for (const [, , perMs] of news) this.#maxAgeMs = Math.max(this.#maxAgeMs, perMs)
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

/** Anybody can publish to a topic, and a later version may send something else. */
function isMessage(value: unknown): value is Message {
  if (!Array.isArray(value)) return false
  const [sender, number, sentMs, competingMs, news] = value as unknown[]
  const hasHead =
    typeof sender === 'string' && isCount(number) && [sentMs, competingMs].every(Number.isFinite)
  return hasHead && Array.isArray(news) && news.every(isNews)
}

function isNews(value: unknown): boolean {
  if (!Array.isArray(value)) return false
  const [name, limit, perMs, returned, takes] = value as unknown[]
  const hasHead = typeof name === 'string' && isCount(limit) && isCount(perMs)
  const isReturn = returned === 0 || returned === Infinity || isCount(returned)
  return hasHead && isReturn && Array.isArray(takes) && takes.every(isCount)
}

function isCount(value: unknown): boolean {
  return Number.isSafeInteger(value) && (value as number) > 0
}
