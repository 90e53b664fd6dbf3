/**
 * A leader's appends: the pages that wait for their commit go from memory to the archive, one request at a time. They count as saved
 * if the head still has its version afterwards (B12). uploads.ts knows the chain that they extend.
 *
 * A write of the head would make an append in flight fail, so the two take turns. Each renewal is followed by one append that no
 * renewal interrupts. Both therefore progress, however slow the archive is.
 */
import type { ArchiveOptions, Chain, Head } from '../../../step/archive.ts'
import type { ZabState } from '../../../zab/state.ts'
import type { UnsavedPages } from '../../../zab/unsaved-pages.ts'
import type { HeadAccess } from '../head/head-access.ts'
import { appendTurnMs, lowLeaseMs, maxAppendBurst, paceOf } from '../support/timing.ts'
import type { AppendResult, Uploads } from './uploads.ts'

interface AppendParts {
  readonly state: ZabState
  readonly options: ArchiveOptions
  readonly access: HeadAccess
  readonly uploads: Uploads
  readonly lease: { readonly leftMs: number } | null
  readonly wallMs: () => number
}

export class Appends {
  readonly #parts: AppendParts
  readonly #unsaved: UnsavedPages
  /** The last append: when it was sent, when the head had been written, and whether it was the first since then. */
  #last = { sentMs: -Infinity, writtenMs: -Infinity, isFirst: false }
  /** The appends that the limit of their rate allows, as of that time. */
  #credit = { count: maxAppendBurst, atMs: 0 }

  constructor(parts: AppendParts, unsaved: UnsavedPages) {
    this.#parts = parts
    this.#unsaved = unsaved
  }

  /** True if a quorum has pages that are not saved, and no request for them is in flight. */
  get isDue(): boolean {
    return !this.#parts.uploads.isExtending && this.#unsaved.quorumUpTo > this.#unsaved.savedUpTo
  }

  /** True if an append goes before the next routine renewal. */
  get hasTurn(): boolean {
    return this.isDue && this.#last.writtenMs !== this.#parts.access.writtenMs
  }

  /**
   * True just after a renewal that took so long that the next one is due. The lease may have lapsed meanwhile, so the waiting writes
   * are in no page yet, and would miss their turn.
   */
  get expectsPages(): boolean {
    const { state, options, access } = this.#parts
    const { writtenMs, provenMs } = access
    const wasSlow = provenMs - writtenMs >= paceOf(options).renewMs
    return wasSlow && this.#last.writtenMs !== writtenMs && state.nowMs < provenMs + appendTurnMs
  }

  /** True while a write of the head must wait. */
  get holdsHead(): boolean {
    const { uploads, lease } = this.#parts
    const isFirst = this.#last.isFirst && this.#last.sentMs === uploads.logSentMs
    return isFirst || (uploads.isExtending && (lease?.leftMs ?? 0) >= lowLeaseMs)
  }

  /** Begins the uploads that are due. An append needs the version that this leader has written last, and the chain which that names. */
  step(head: Head, isUrgent: boolean): void {
    const { access, uploads } = this.#parts
    const { reading } = access
    if (access.isWriting || !access.isAcknowledged || !reading?.head) return
    if (uploads.chainFor(head)?.id !== head.chain?.id) return
    const send = (chain: Chain): AppendResult => this.#send(chain, reading.version)
    const append = { upTo: this.#unsaved.quorumUpTo, send }
    uploads.step(head, { isUrgent, isAwaited: true, append })
  }

  #send(chain: Chain, version: string): AppendResult {
    const { state, access, wallMs } = this.#parts
    const upTo = this.#unsaved.quorumUpTo
    const pages = state.history.pagesAfter(chain.end.last)?.filter(({ last }) => last <= upTo)
    if (pages === undefined) return 'not-in-memory'
    if (!this.#takeCredit()) return 'throttled'
    const { writtenMs } = access
    this.#last = { sentMs: state.nowMs, writtenMs, isFirst: writtenMs !== this.#last.writtenMs }
    state.output.add({ type: 'append-pages', chain, pages, version, upToMs: wallMs() })
    return 'sent'
  }

  #takeCredit(): boolean {
    const { state, options } = this.#parts
    if (options.appendsPerSecond === Infinity) return true
    const earned = ((state.nowMs - this.#credit.atMs) / 1_000) * options.appendsPerSecond
    const count = Math.min(maxAppendBurst, this.#credit.count + earned)
    if (count >= 1) this.#credit = { count: count - 1, atMs: state.nowMs }
    return count >= 1
  }
}
