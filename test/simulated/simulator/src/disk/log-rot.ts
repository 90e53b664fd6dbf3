/**
 * Simulates bit rot in one disk's log. A peer detects a corrupt page (batch of txns) only when reading it: at the next
 * start, or to send the page to a learner.
 *
 * A real log can tell corruption from a torn append only if later data proves that the page was durable: the `syncedTo`
 * of a later record, or the end mark that an idle or closing log writes. So only pages that are confirmed in this way
 * are corrupted here.
 */
import type { Zxid } from '@conclave/core/internal'
import { secondUs, type Microseconds } from '@conclave/sim'
import type { LogImage } from './log-image.ts'

export const logRots = ['flipped', 'misdirected', 'hole', 'tail'] as const
export type LogRot = (typeof logRots)[number]

/** A log that is idle for this long marks its end. */
const idleUs = secondUs

export class LogRotKeeper {
  readonly #bad = new Map<Zxid, LogRot>()
  #confirmedUpTo = 0 as Zxid
  #idleSince: Microseconds = 0

  /** The reason why the log is corrupt, or `null`. */
  get damage(): string | null {
    const [first] = this.#bad
    return first === undefined ? null : `a record of the log is ${first[1]}`
  }

  isBad(last: Zxid): boolean {
    return this.#bad.has(last)
  }

  /** Called when a record has become durable. `upTo` is its `syncedTo`: the log's durable end when it was written. */
  confirm(upTo: Zxid, now: Microseconds): void {
    if (upTo > this.#confirmedUpTo) this.#confirmedUpTo = upTo
    this.#idleSince = now
  }

  /** Simulates the end mark, which confirms all pages up to `end`, if the log closes or has been idle for `idleUs`. */
  mark(end: Zxid, now: Microseconds, closes: boolean): void {
    if (closes || now - this.#idleSince >= idleUs) this.#confirmedUpTo = end
  }

  /** Corrupts one page. Returns its end, or `null` if no page is confirmed. */
  rot(kind: LogRot, log: LogImage, choice: number): Zxid | null {
    const pages = log.pages.filter((page) => page.last <= this.#confirmedUpTo)
    const page = kind === 'tail' ? pages.at(-1) : pages[choice % pages.length]
    if (page === undefined) return null
    this.#bad.set(page.last, kind)
    return page.last
  }

  /** Forgets the corruption in purged pages. */
  purge(upTo: Zxid): void {
    for (const last of this.#bad.keys()) if (last <= upTo) this.#bad.delete(last)
  }

  /** Forgets all corruption, because the log is deleted. */
  clear(): void {
    this.#bad.clear()
    this.#confirmedUpTo = 0 as Zxid
  }
}
