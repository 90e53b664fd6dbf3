/**
 * Exchanges usage deltas between the processes of a rate limiter with `exact: false`, through a topic. local-counts.ts
 * decides what to publish.
 *
 * Messages carry a timestamp of the leader's clock, so a delayed or replayed message counts only for the rest of its
 * window. To bound its write rate, a process has one message in flight at a time, and pauses after each. The
 * processes hear each other over the relay, so the topic is only the record for later ones, and that pause is 10 s. A key
 * that reaches its limit shortens it, so that a crash does not lift the limit.
 *
 * Three loops run concurrently: one sends, one receives, and one saves *checkpoints*, snapshots of all counts from
 * which a new process starts.
 */
import { CoordinationError, type Call, type Session } from '@conclave/core'
import { messageOf } from '@conclave/core/internal'
import type { SharedMap } from '../../map/shared-map.ts'
import { listen, orAborted } from '../../support/abort-signals.ts'
import { Backoff } from '../../support/backoff.ts'
import { codeOf, isEnding } from '../../support/error-codes.ts'
import { isTransient } from '../../support/writes/retry.ts'
import { housekeeping } from '../../support/calls/binding.ts'
import { inSession } from '../../support/calls/sessions.ts'
import { silenceError } from '../../support/calls/wait-timeout.ts'
import { Wakeup } from '../../support/wakeup.ts'
import type { TableSessions } from '../../table/table-context.ts'
import { LeaderClock } from '../../table/leader-clock.ts'
import type { Topic, TopicOptions } from '../../topic/topic.ts'
import { Checkpoints, retainedBytes, type Snapshot } from './checkpoints.ts'
import { maxWindowMs } from '../counting/counts.ts'
import { isMessage, type Delta, type Message } from '../counting/messages.ts'
import type { Logged } from '../relay/messages.ts'
import type { Tallies } from '../counting/tallies.ts'
import { compact } from './compaction.ts'

/** The pause after a message. */
export const pause = { minMs: 20, perKeyMs: 0.1, recordMs: 10_000, atLimitMs: 1_000 }
const afterFailure = { fromMs: 100, upToMs: 10_000 }
/** The timeouts of the final messages at shutdown and of reading the topic for a checkpoint, and the default one of `ready`. */
const limits = { flushMs: 1_000, readyMs: 4_000, compactionMs: 60_000 }
/** Bounds the final messages, to about 20,000 keys. */
const maxLastMessages = 20
/** The topic retains messages for the longest window, but at least for `minAgeMs`, and only up to `maxBytes`. */
const retention = { minAgeMs: 600_000, maxBytes: retainedBytes }

/** The callbacks from the exchange into its limiter. */
export interface ExchangeListener {
  readonly hasDeltas: () => boolean
  /** Returns empty counts, in which a checkpoint is summed. */
  readonly blankTallies: () => Tallies
  /** Marks all unpublished usage for sending, so that the final message includes it. */
  readonly onClosing: () => void
  /** Returns the deltas for the next message. `isFull` means that more are waiting. */
  readonly takeDeltas: () => { readonly deltas: Delta[]; readonly isFull: boolean }
  /** Receives each message, including this process's own. `sentMs` is converted to the local clock (`nowMs`). */
  readonly onMessage: (
    sender: string,
    number: number,
    sentMs: number,
    deltas: readonly Delta[],
  ) => void
}

/** The name and storage locations of a limiter. */
export interface LimiterLocation {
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
  /**
   * The number of this process's last message that it has read back from the topic. All earlier messages of other
   * processes have then been read too.
   */
  #confirmedUpTo = 0
  /** Resolves when this process has replayed all messages from before its start. */
  readonly caughtUp: Promise<void>
  readonly #sessions: TableSessions
  readonly #location: LimiterLocation
  readonly #listener: ExchangeListener
  readonly #leaderClock: LeaderClock
  readonly #wakeup: Wakeup
  readonly #checkpoints: Checkpoints
  readonly #checkpointDue: Wakeup
  #restoring: Promise<void> | undefined
  #onCaughtUp = (): void => undefined
  #sentCount = 0
  /** The earliest time of the next message. */
  #nextRecordMs = -Infinity
  #hurriedMs = -Infinity
  /** Initially true: the first message is a marker. Once it is read back, the topic's backlog has been replayed. */
  #mustSend = true
  #maxAgeMs = retention.minAgeMs
  #offset = 'oldest'
  #reportedCode: string | undefined

  /** Starts the exchange, which runs until the app closes. */
  constructor(sessions: TableSessions, location: LimiterLocation, listener: ExchangeListener) {
    this.id = sessions.entropy.id().slice(0, 16)
    this.#sessions = sessions
    this.#location = location
    this.#listener = listener
    this.#leaderClock = new LeaderClock(location.clockPath, {
      clock: sessions.clock,
      entropy: sessions.entropy,
    })
    this.#wakeup = new Wakeup(sessions.clock)
    this.#checkpoints = new Checkpoints(location.checkpoint)
    this.#checkpointDue = new Wakeup(sessions.clock)
    this.caughtUp = new Promise((resolve) => (this.#onCaughtUp = resolve))
    sessions.inBackground(location.name, () => this.#run())
  }

  /** The local time, for durations only. */
  get nowMs(): number {
    return this.#leaderClock.localMs
  }

  get logged(): Logged {
    return [this.#sentCount, this.#confirmedUpTo < this.#sentCount]
  }

  /** Returns the number of a process's last message that the counts include. */
  readUpTo(sender: string): number {
    return this.#checkpoints.readUpTo(sender)
  }

  /** Sends a message soon, even if there are no deltas. */
  send(): void {
    if (this.#mustSend) return
    this.#mustSend = true
    this.#wakeup.wake()
  }

  /** Ends the pause, at most once in `pause.atLimitMs`. */
  hurry(): void {
    const atMs = Math.max(this.nowMs, this.#hurriedMs + pause.atLimitMs)
    if (this.#nextRecordMs <= atMs) return
    this.#nextRecordMs = this.#hurriedMs = atMs
    this.#wakeup.wake()
  }

  /** Waits for a promise that includes `caughtUp`. */
  async ready(loaded: Promise<unknown>, call: Call = {}): Promise<void> {
    const { signal, timeoutMs = limits.readyMs } = call
    const { clock } = this.#sessions
    const what = `ready of ${this.#location.name}`
    const { path } = this.#location.topic()
    const start = this.#sessions.awaitStart?.(what, path, call)
    if (start !== undefined) await start
    await this.#sessions
      .during(what, { signal, timeoutMs }, (ending) => orAborted(loaded, ending))
      .catch((cause: unknown) => {
        if (codeOf(cause) !== 'TIMEOUT') throw cause
        throw silenceError(
          { what, timeoutMs, path, clock },
          { outcome: 'not-applied', cause },
          this.#sessions,
        )
      })
  }

  async #run(): Promise<void> {
    const { signal } = this.#sessions.closing
    listen(signal, this.#wakeup.wake)
    listen(signal, this.#checkpointDue.wake)
    await Promise.allSettled([
      this.#loop(() => this.#saveWhenDue(signal), signal),
      this.#loop(() => this.#listen(signal), signal),
      this.#loop(() => this.#sendNext(signal), signal),
    ])
    this.#listener.onClosing()
    const { currentSession } = this.#sessions
    if (currentSession?.state !== 'connected' || !this.#listener.hasDeltas()) return
    if (!this.#leaderClock.isKnown(currentSession)) return
    const last: Promise<unknown>[] = []
    while (this.#listener.hasDeltas() && last.length < maxLastMessages)
      last.push(this.#publish(limits.flushMs).published)
    await Promise.all(last)
  }

  /** Runs the step in a loop, with backoff after errors. Rejects when the app closes. */
  async #loop(step: () => Promise<unknown>, signal: AbortSignal): Promise<never> {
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
        // A message may have been lost. Send another: reading it back confirms that the exchange works again.
        this.send()
      }
    }
  }

  async #sendNext(signal: AbortSignal): Promise<void> {
    if (!this.#mustSend && !this.#listener.hasDeltas()) return this.#wakeup.wait(Infinity)
    const earlyMs = this.#nextRecordMs - this.nowMs
    if (earlyMs > 0) return this.#wakeup.wait(this.#sessions.clock.now() + earlyMs)
    await this.#learnTime(signal)
    await this.#restore(signal)
    this.#mustSend = false
    // No timeout: the publisher retries across sessions, and writes a message exactly once.
    const { published, keyCount } = this.#publish(Infinity)
    const pauseMs = pause.minMs + keyCount * pause.perKeyMs
    await Promise.all([orAborted(published, signal), this.#sessions.clock.sleep(pauseMs, signal)])
  }

  #publish(timeoutMs: number): { published: Promise<unknown>; keyCount: number } {
    this.#sentCount += 1
    const { deltas, isFull } = this.#listener.takeDeltas()
    if (deltas.length > 0 && !isFull) this.#nextRecordMs = this.nowMs + pause.recordMs
    const sentMs = Math.ceil(this.#leaderClock.latestMs)
    const message: Message = [this.id, this.#sentCount, sentMs, 0, deltas]
    this.#noteWindows(deltas)
    // Set `maxAgeMs` only once the longest window is known. Otherwise a new process would shorten the retention.
    const isKnown = this.#confirmedUpTo > 0 || this.#maxAgeMs > retention.minAgeMs
    const options = { maxAgeMs: isKnown ? this.#maxAgeMs : undefined, maxBytes: retention.maxBytes }
    // The message has the takes of all callers.
    const published = housekeeping(() =>
      this.#location.topic(options).publish(message, { timeoutMs }),
    )
    return { published, keyCount: deltas.length }
  }

  /** Loads the checkpoint, once. No message is sent before, so the checkpoint has no takes of this process. */
  #restore(signal: AbortSignal): Promise<void> {
    const restore = async (): Promise<void> => {
      const path = this.#location.checkpointPath
      const find = (session: Session) => orAborted(session.exists(path), signal)
      if ((await inSession(this.#sessions, signal, find)) === undefined) return
      const checkpoint = await this.#checkpoints.load({ signal, timeoutMs: Infinity })
      if (checkpoint !== undefined)
        this.#onMessage(['', 0, checkpoint.sentMs, 0, [...checkpoint.deltas]])
    }
    return (this.#restoring ??= restore().catch((error: unknown) => {
      // After a permanent error, skip the checkpoint, and rely on the topic alone.
      const isRetryable = isTransient(error) || isEnding(error)
      this.#restoring = isRetryable ? undefined : Promise.resolve()
      throw error
    }))
  }

  async #saveWhenDue(signal: AbortSignal): Promise<void> {
    if (this.#confirmedUpTo === 0 || !this.#checkpoints.isDue)
      return this.#checkpointDue.wait(Infinity)
    const capture = (): Promise<Snapshot | undefined> => {
      const [location, tallies] = [this.#location, this.#listener.blankTallies()]
      const nowMs = Math.floor(this.#leaderClock.earliestMs)
      const what = `the checkpoint of ${location.name}`
      return this.#sessions.during(what, { timeoutMs: limits.compactionMs }, (ending) =>
        compact(
          { location, tallies, upTo: this.#offset, nowMs },
          { signal: ending, timeoutMs: Infinity },
        ),
      )
    }
    await this.#checkpoints.maybeSave(capture, Math.min(this.#maxAgeMs, maxWindowMs), {
      signal,
      timeoutMs: Infinity,
    })
  }

  async #listen(signal: AbortSignal): Promise<void> {
    // Learning the time takes a write, so the local peer has the latest checkpoint afterwards.
    await this.#learnTime(signal)
    await this.#restore(signal)
    const options = { since: this.#offset, signal, timeoutMs: Infinity }
    for await (const event of await this.#location.topic().subscribe(options)) {
      if (event.type === 'gap') this.send()
      else if (isMessage(event.message)) {
        await this.#learnTime(signal)
        if (this.#checkpoints.admit(event.message)) this.#onMessage(event.message)
        if (this.#checkpoints.isDue) this.#checkpointDue.wake()
      }
      this.#offset = event.offset
    }
  }

  #onMessage([sender, number, leaderMs, , deltas]: Message): void {
    const sentMs = this.nowMs - Math.max(0, this.#leaderClock.earliestMs - leaderMs)
    this.#noteWindows(deltas)
    this.#listener.onMessage(sender, number, sentMs, deltas)
    if (sender !== this.id) return
    this.#confirmedUpTo = number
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

  /** Reports an error that a retry will not fix, such as an ACL violation. Suppresses repeats of the same code. */
  #report(cause: unknown): void {
    const code = codeOf(cause) ?? 'ABORTED'
    if (isTransient(cause) || isEnding(cause) || code === this.#reportedCode) return
    this.#reportedCode = code
    const { name } = this.#location
    const message = `${name} cannot record its counts, so later processes miss its takes: ${messageOf(cause)}`
    this.#sessions.onError(new CoordinationError(code, message, { cause }), name)
  }
}
