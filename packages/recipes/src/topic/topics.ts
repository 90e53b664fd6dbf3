/**
 * Coordinates all topics of one app: the shared publish queue, the limits on memory and requests, one watch per topic,
 * and the retention sweeper.
 */
import type { Call, Session } from '@conclave/core'
import { link, orAborted } from '../support/abort-signals.ts'
import type { Clock } from '../support/clock.ts'
import type { Entropy } from '../support/entropy.ts'
import { codeOf } from '../support/error-codes.ts'
import { Admission } from '../support/calls/admission.ts'
import { Gate } from '../support/gate.ts'
import { confirmEnding, retry } from '../support/writes/retry.ts'
import { inSession, type Sessions } from '../support/calls/sessions.ts'
import { silenceError } from '../support/calls/wait-timeout.ts'
import { WriteQueue } from '../support/writes/write-queue.ts'
import { defaultTimeoutMs, maxBacklogBytes, maxSentBytes } from './limits.ts'
import { startOf, type Cursor } from './position.ts'
import { minWeight, Publisher } from './publisher.ts'
import { RecentBatches } from './recent-batches.ts'
import { maxReadCount, Subscriber, type SubscriberDependencies } from './subscription.ts'
import { Sweeper } from './sweeper.ts'
import { Tail } from './tail.ts'
import { openTopic, type OpenTopic, type Retention } from './topic-znodes.ts'

/** The memory that a waiting call needs besides its message, in bytes. */
const callBytes = 256

/** What topics need of their app. */
export interface TopicsDependencies {
  readonly sessions: Sessions
  readonly clock: Clock
  readonly entropy: Entropy
  readonly onError: (error: unknown, work: string) => void
  /** True for an operator tool that only subscribes. It does not run the sweeper. */
  readonly isGuest?: boolean
}

export class Topics {
  readonly #shared: SubscriberDependencies
  readonly #writes = new Gate(maxSentBytes)
  readonly #sweeper: Sweeper
  readonly #queue: WriteQueue<Uint8Array, string, Publisher>
  /** The shared watch of each topic that has a subscriber in this app, by path. */
  readonly #tails = new Map<string, Tail>()
  /** True if the sweeper needs no start: it was already started, or `isGuest` is set. */
  #hasBegun: boolean

  /** `path` is the parent of the topics. Does nothing until one is used. */
  constructor(path: string, dependencies: TopicsDependencies) {
    const sweeper = new Sweeper(path, dependencies.clock, dependencies.entropy)
    this.#shared = { ...dependencies, recent: new RecentBatches(), reads: new Gate(maxReadCount) }
    this.#sweeper = sweeper
    this.#hasBegun = dependencies.isGuest === true
    const shared = { ...dependencies, sweeper, writes: this.#writes }
    this.#queue = new WriteQueue(dependencies.sessions, {
      name: 'messages',
      admission: new Admission('topics with messages'),
      writerOf: (topic) => new Publisher(topic, shared),
      limitMs: defaultTimeoutMs,
      maxBytes: maxBacklogBytes,
    })
  }

  get sessions(): Sessions {
    return this.#shared.sessions
  }

  /** See `WriteQueue.checkMemory`. */
  checkMemory(path: string): void {
    this.#queue.checkMemory(path, `publish to ${path}`)
  }

  publish(
    path: string,
    retention: Partial<Retention> | undefined,
    bytes: Uint8Array,
    call: Call | undefined,
    backlogBytes = bytes.length + callBytes,
  ): Promise<string> {
    if (!this.#hasBegun) this.#begin()
    if (retention !== undefined) this.#queue.lane(path).writer.retain(retention)
    return this.#queue.submit(path, `publish to ${path}`, bytes, backlogBytes, call)
  }

  async subscribe<T>(
    path: string,
    retention: Partial<Retention> | undefined,
    since: Cursor | 'oldest' | undefined,
    call: Call,
  ): Promise<Subscriber<T>> {
    if (!this.#hasBegun) this.#begin()
    const { header, end } = await this.#open(path, retention, call)
    this.#sweeper.onOpened(header.maxAgeMs)
    const from = since === 'oldest' ? startOf(header, header.first) : (since ?? end)
    const { closing, interruptions } = this.#shared.sessions
    const over = call.signal === undefined ? link(closing) : link(closing, call.signal)
    interruptions?.onBackgroundStarted(over)
    over.throwIfAborted()
    const tail = this.#tails.get(path) ?? new Tail(path, retention, this.#shared)
    this.#tails.set(path, tail)
    const subscriber = new Subscriber<T>(tail, { index: 0, ...from }, over, this.#shared)
    over.onAbort(() => {
      if (tail.listeners.size > 0) return
      this.#tails.delete(path)
      void tail.stop()
    })
    return subscriber
  }

  /** Syncs, and then opens the topic, so that its end includes everything committed before the call. */
  async #open(
    path: string,
    retention: Partial<Retention> | undefined,
    call: Call,
  ): Promise<OpenTopic> {
    const { sessions, clock } = this.#shared
    const { signal, timeoutMs = defaultTimeoutMs } = call
    const what = `subscribe to ${path}`
    const start = sessions.awaitStart?.(what, path, call)
    if (start !== undefined) await start
    const open = async (session: Session, limits: AbortSignal): Promise<OpenTopic> => {
      const dependencies = { ...this.#shared, session }
      await retry(dependencies, () => session.sync({ signal: limits }))
      return this.#writes.pass(minWeight, () => {
        limits.throwIfAborted()
        // `isTouching` keeps an empty topic from being deleted as unused.
        const isTouching = !this.#tails.has(path)
        return openTopic(dependencies, path, { retention, isTouching, isReading: true })
      })
    }
    try {
      return await sessions.during(what, { signal, timeoutMs }, (limits) =>
        orAborted(
          inSession(sessions, limits, (session) => open(session, limits)),
          limits,
        ),
      )
    } catch (error) {
      if (codeOf(error) !== 'TIMEOUT') throw error
      throw silenceError(
        { what, timeoutMs, path, clock },
        { outcome: 'not-applied', cause: error },
        this.#shared.sessions,
      )
    }
  }

  #begin(): void {
    const { sessions } = this.#shared
    this.#hasBegun = true
    if (sessions.closing.aborted) return
    sessions.inEachSession('topics', (session, signal) =>
      this.#sweeper.run(session, signal).catch(async (error: unknown) => {
        await confirmEnding(error, signal)
        if (!signal.aborted) throw error
      }),
    )
  }
}
