/**
 * Tracks since when some process has been available to run a set of stored schedules (*plans*). A plan that became due
 * after that time is merely queued, so it is not skipped as late, however long it waits for a concurrency slot.
 *
 * A process counts as available since its session last became connected. While it has a backlog, it stores that time in
 * a znode, so that a process that takes the backlog over, as in a deploy, does not skip it.
 */
import { TextDecoder } from 'node:util'
import type { Session } from '@conclave/core'
import { childPath } from '@conclave/core/internal'
import type { Clock } from '../../support/clock.ts'
import { ignoring } from '../../support/error-codes.ts'
import { certainty } from '../../support/ownership/ownership.ts'

/** A backlog is persisted once it is this old, and then refreshed at this interval. */
const writeMs = 10_000

interface Backlog {
  readonly sinceMs: number
  readonly seenMs: number
}

export class Availability {
  sinceMs: number
  readonly #session: Session
  readonly #path: string
  readonly #clock: Clock
  readonly #maxLateMs: number
  #certain: AbortSignal | undefined
  #writtenMs = -Infinity

  /** `root` is the path of the function's plans. */
  constructor(session: Session, root: string, clock: Clock, maxLateMs: number) {
    this.#session = session
    this.#path = childPath(root, 'backlog')
    this.#clock = clock
    this.#maxLateMs = maxLateMs
    this.sinceMs = clock.now()
  }

  /** False at the start and after the session was suspended, until `update` has finished. */
  get isCurrent(): boolean {
    return this.#certain?.aborted === false
  }

  /** Waits until the session is connected, and brings `sinceMs` up to date. */
  async update(signal: AbortSignal): Promise<void> {
    if (this.isCurrent) return
    const certain = await certainty(this.#session, signal)
    if (this.#certain !== undefined) this.sinceMs = this.#clock.now()
    const backlog = parseBacklog((await this.#session.find(this.#path, { signal }))?.data)
    this.#certain = certain
    if (backlog === undefined || this.sinceMs - backlog.seenMs > this.#maxLateMs + 2 * writeMs)
      return
    this.sinceMs = Math.min(this.sinceMs, backlog.sinceMs)
  }

  /** Persists the backlog if needed. `dueMs` is when the oldest waiting plan became due. */
  onWaiting(dueMs: number): void {
    const seenMs = this.#clock.now()
    if (seenMs - dueMs < writeMs || Math.abs(seenMs - this.#writtenMs) < writeMs) return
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
