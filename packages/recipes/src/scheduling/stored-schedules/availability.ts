/**
 * Keeps stored schedules from being skipped as late just because they had to queue.
 *
 * A run that is more than `maxLateMs` late is skipped. That rule is meant for downtime: if 10,000 schedules are due at
 * 03:00 and the last gets a concurrency slot at 03:20, it must still run. So lateness is counted only up to `sinceMs`,
 * the end of the last downtime, which this file determines.
 *
 * Normally that is when this process's session last became connected. But after a deploy at 03:10, the new process
 * would skip the whole backlog. So a process with a backlog stores its `sinceMs` in a znode, and its successor adopts
 * it.
 */
import { TextDecoder } from 'node:util'
import type { Session } from '@conclave/core'
import { childPath } from '@conclave/core/internal'
import type { Clock } from '../../support/clock.ts'
import { ignoring } from '../../support/error-codes.ts'
import { certainty } from '../../support/ownership/ownership.ts'

/** A backlog is persisted once it is this old, and then refreshed at this interval. */
const writeIntervalMs = 10_000

/** The JSON in the znode: the writer's `sinceMs`, and the time of the write (`seenMs`). */
interface Backlog {
  readonly sinceMs: number
  readonly seenMs: number
}

export class Availability {
  /** The end of the last downtime. Since then, this process or a predecessor has been running schedules. */
  sinceMs: number
  readonly #session: Session
  readonly #path: string
  readonly #clock: Clock
  readonly #maxLateMs: number
  /** Aborts when the session is suspended or ends; `undefined` before the first `update`. */
  #connection: AbortSignal | undefined
  #writtenMs = -Infinity

  /** `root` is the path of one `schedules` name, such as `/shop/schedules/report`. */
  constructor(session: Session, root: string, clock: Clock, maxLateMs: number) {
    this.#session = session
    this.#path = childPath(root, 'backlog')
    this.#clock = clock
    this.#maxLateMs = maxLateMs
    this.sinceMs = clock.now()
  }

  /** False at the start and after the session was suspended, until `update` has finished. */
  get isCurrent(): boolean {
    return this.#connection?.aborted === false
  }

  /** Waits until the session is connected, and brings `sinceMs` up to date. */
  async update(signal: AbortSignal): Promise<void> {
    if (this.isCurrent) return
    const certain = await certainty(this.#session, signal)
    // The session has reconnected, so a downtime ends now.
    if (this.#connection !== undefined) this.sinceMs = this.#clock.now()
    const backlog = parseBacklog((await this.#session.find(this.#path, { signal }))?.data)
    this.#connection = certain
    // Ignore a znode that has not been refreshed for long: there was real downtime after its writer stopped.
    if (
      backlog === undefined ||
      this.sinceMs - backlog.seenMs > this.#maxLateMs + 2 * writeIntervalMs
    )
      return
    this.sinceMs = Math.min(this.sinceMs, backlog.sinceMs)
  }

  /** Persists the backlog if needed. `dueMs` is when the oldest waiting schedule became due. */
  onWaiting(dueMs: number): void {
    const seenMs = this.#clock.now()
    if (seenMs - dueMs < writeIntervalMs || Math.abs(seenMs - this.#writtenMs) < writeIntervalMs)
      return
    this.#writtenMs = seenMs
    const text = JSON.stringify({ sinceMs: this.sinceMs, seenMs } satisfies Backlog)
    // Ignore a failure: the next run would fail the same way, and is reported.
    this.#write(text).catch(() => undefined)
  }

  async #write(text: string): Promise<void> {
    const stat = await this.#session.set(this.#path, text).catch(ignoring('NO_NODE'))
    if (stat === undefined) await this.#session.create(this.#path, text)
  }
}

function parseBacklog(data: Uint8Array | undefined): Backlog | undefined {
  try {
    const backlog = JSON.parse(new TextDecoder().decode(data)) as Backlog
    return Number.isFinite(backlog.sinceMs + backlog.seenMs) ? backlog : undefined
  } catch {
    return undefined
  }
}
