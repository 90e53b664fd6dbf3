/**
 * Decides what the table of mailboxes has room for. Below its limit, the table keeps its size when the space in it becomes free
 * again. So only growth shows that a transaction keeps dead rows.
 */
import type { Clock } from '@conclave/runtime'
import { growingMs, maxTableBytes } from './limits.ts'

const remedy = 'End the oldest open transaction, such as that of pg_dump, on a standby too'

export class TableSize {
  readonly #clock: Clock
  /** 0 until the first measurement. */
  #bytes = 0
  #grownMs = -Infinity

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Returns a warning if a large table has grown. */
  onMeasured(bytes: number): string | undefined {
    const hasGrown = this.#bytes > 0 && bytes > this.#bytes
    this.#bytes = bytes
    if (!hasGrown) return undefined
    this.#grownMs = this.#clock.nowMs()
    if (bytes < maxTableBytes.quiet) return undefined
    return `the table of mailboxes has grown to ${inMib(bytes)}, because vacuum cannot free its dead rows. All connections through the database stop at ${inMib(maxTableBytes.all)}. ${remedy}`
  }

  hasRoomFor(purpose: string): boolean {
    if (this.#bytes >= maxTableBytes.all) return false
    if (!isRelay(purpose) || this.#bytes < maxTableBytes.relay) return true
    return this.#clock.nowMs() - this.#grownMs >= growingMs
  }
}

export function describeFullTable(purpose: string): string {
  return isRelay(purpose)
    ? `the table of mailboxes has grown beyond ${inMib(maxTableBytes.relay)}, so direct messages stop until vacuum can free its dead rows. ${remedy}`
    : `the table of mailboxes has reached ${inMib(maxTableBytes.all)}, so all connections stop until it shrinks. ${remedy}. If the replicas' role does not own the table, also TRUNCATE it`
}

function isRelay(purpose: string): boolean {
  return purpose.startsWith('relay')
}

function inMib(bytes: number): string {
  return `${Math.round(bytes / 2 ** 20)} MiB`
}
