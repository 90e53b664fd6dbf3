/**
 * Applies retention to all topics of an app, including abandoned ones. Every process that uses a topic takes part, and
 * one of them sweeps at a time. Publishers trim their own topic sooner: see publisher.ts.
 */
import type { Session } from '@conclave/core'
import { childPath } from '@conclave/core/internal'
import { orAborted } from '../support/abort-signals.ts'
import type { Clock } from '../support/clock.ts'
import type { Entropy } from '../support/entropy.ts'
import { ignoring } from '../support/error-codes.ts'
import { isConflict, isTransient, type Dependencies } from '../support/writes/retry.ts'
import { Wakeup } from '../support/wakeup.ts'
import { maxStoredBytes } from './limits.ts'
import { measureTopic, retireTopic, trimTopic, type MeasuredTopic } from './retention.ts'

const intervalMs = { min: 250, max: 30_000 }

/**
 * A `catch` handler that ignores conflicts and transient errors: another process has done the work, or the next sweep
 * will.
 */
export function unlessRepeatable(error: unknown): undefined {
  if (!isConflict(error) && !isTransient(error)) throw error
  return undefined
}

/** Measures all topics below `path`, one after the other. */
async function measureTopics(session: Session, path: string): Promise<MeasuredTopic[]> {
  const topics: MeasuredTopic[] = []
  for (const name of (await session.children(path).catch(ignoring('NO_NODE'))) ?? []) {
    const topic = await measureTopic(session, childPath(path, name))
    if (topic !== undefined) topics.push(topic)
  }
  return topics
}

export class Sweeper {
  readonly #path: string
  readonly #clock: Clock
  readonly #entropy: Entropy
  readonly #wakeup: Wakeup
  #intervalMs = intervalMs.max
  /** The bytes that this process has published since its last sweep. */
  #writtenBytes = 0

  /** `path` is the parent of the topics. */
  constructor(path: string, clock: Clock, entropy: Entropy) {
    this.#path = path
    this.#clock = clock
    this.#entropy = entropy
    this.#wakeup = new Wakeup(clock)
  }

  /** Shortens the sweep interval, if a topic with this retention needs that. */
  onOpened(maxAgeMs: number): void {
    const neededMs = Math.max(intervalMs.min, maxAgeMs / 4)
    if (neededMs >= this.#intervalMs) return
    this.#intervalMs = neededMs
    this.#wakeup.wake()
  }

  /**
   * Counts published bytes, and triggers an early sweep once they reach an eighth of the app-wide limit. The topics
   * together can exceed that limit while each is still below its own.
   */
  onWritten(bytes: number): void {
    this.#writtenBytes += bytes
    if (this.#isUrgent) this.#wakeup.wake()
  }

  /** Sweeps until the signal aborts. */
  async run(session: Session, signal: AbortSignal): Promise<void> {
    const dependencies = { session, clock: this.#clock, entropy: this.#entropy }
    signal.addEventListener('abort', this.#wakeup.wake, { once: true })
    for (;;) {
      const version = (await session.exists(this.#path, { signal }))?.version ?? 0
      await this.#wakeup.wait(this.#clock.now() + this.#intervalMs)
      signal.throwIfAborted()
      const expected = this.#isUrgent ? undefined : version
      this.#writtenBytes = 0
      // Claim the sweep; the version check fails if another process has swept meanwhile. The write also returns the
      // leader's time.
      const turn = await session
        .set(this.#path, '', { version: expected, signal })
        .catch(unlessRepeatable)
      if (turn !== undefined) await this.#sweep(dependencies, turn.mtime, signal)
    }
  }

  get #isUrgent(): boolean {
    return this.#writtenBytes >= maxStoredBytes / 8
  }

  async #sweep(dependencies: Dependencies, nowMs: number, signal: AbortSignal): Promise<void> {
    const measuring = measureTopics(dependencies.session, this.#path)
    const topics = (await orAborted(measuring, signal).catch(unlessRepeatable)) ?? []
    const shareBytes = shareOf(topics)
    const sweep = async (topic: MeasuredTopic): Promise<void> => {
      await retireTopic(dependencies, topic, nowMs, shareBytes)
      await trimTopic(dependencies, topic, nowMs, shareBytes)
    }
    for (const topic of topics) await orAborted(sweep(topic), signal).catch(unlessRepeatable)
  }
}

/** Returns the size to which the largest topics must shrink, so that all together fit. */
function shareOf(topics: readonly MeasuredTopic[]): number {
  const sizes = topics.map(({ bytes }) => bytes).sort((one, other) => one - other)
  let leftBytes = maxStoredBytes
  for (const [at, bytes] of sizes.entries()) {
    const shareBytes = leftBytes / (sizes.length - at)
    if (bytes > shareBytes) return shareBytes
    leftBytes -= bytes
  }
  return Infinity
}
