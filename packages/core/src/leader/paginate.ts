/**
 * Packs txns into pages. The txns of an epoch get consecutive zxids, and pages stay within the limits. The
 * txns of a page are kept until it is applied, so that a leader never decodes its own pages.
 *
 * A page is the batch of txns that the leader proposes and commits as a unit. A zxid is an epoch and a counter.
 *
 * A txn is made only when a page has capacity for it; until then it waits as a request. There is one
 * exception: a txn that turns out too large for the rest of a page starts the next one.
 *
 * Invariants: Z5 counters start at 1 and have no gaps; Z16 no counter exceeds the limit; Z18 a change of
 * the configuration is the last txn of its page.
 */
import { assert } from '../assert.ts'
import type { Limits } from '../limits.ts'
import type { Page, PageDraft } from '../state/page.ts'
import type { PageEnd } from '../zxid.ts'
import { advanceZxid, counterOf, epochOf, makeZxid, maxLogCounter, type Zxid } from '../zxid.ts'
import { Fifo } from '../fifo.ts'
import { txnBytes } from '../state/txn-bytes.ts'
import type { Txn } from '../state/txn.ts'

/** Makes the txn with this zxid, or returns `null` if nothing waits. */
export type NextTxn = (zxid: Zxid) => Txn | null

export class Pagination {
  readonly #epoch: number
  readonly #limits: Limits
  readonly #maxCounter: number
  readonly #nextTxn: NextTxn
  /** Pages that are not applied yet, oldest first. */
  readonly #drafts = new Fifo<PageDraft>()
  /** A finished txn that starts the next page. Its zxid is the next one. */
  #carried: Txn | null = null
  #lastCounter = 0

  constructor(epoch: number, limits: Limits, nextTxn: NextTxn) {
    this.#epoch = epoch
    this.#limits = limits
    this.#maxCounter = Math.min(limits.maxCounter, maxLogCounter)
    this.#nextTxn = nextTxn
  }

  /** True while a finished txn waits for the next page. */
  get hasCarried(): boolean {
    return this.#carried !== null
  }

  /** True if the epoch has no zxid left (Z16). */
  get isExhausted(): boolean {
    return this.#lastCounter >= this.#maxCounter
  }

  /** Drafts the page after `previous`. Returns `null` if there is nothing to propose. */
  draft(previous: PageEnd): PageDraft | null {
    const counter = epochOf(previous.last) === this.#epoch ? counterOf(previous.last) : 0
    assert(counter === this.#lastCounter, 'Z5: a page follows the last drafted page')
    if (this.isExhausted) return null
    const first = makeZxid(this.#epoch, counter + 1)
    const most = Math.min(this.#limits.maxPageTxns, this.#maxCounter - counter)
    const txns: Txn[] = []
    let bytes = 0
    let reconfigures = false
    // Stop before preparing a txn for a full page: a session expiry could not be carried over (see `isExpiry`).
    while (txns.length < most && bytes <= this.#limits.maxPageBytes && !reconfigures) {
      const txn = this.#carried ?? this.#nextTxn(advanceZxid(first, txns.length))
      this.#carried = null
      if (txn === null) break
      bytes += txnBytes(txn)
      if (bytes > this.#limits.maxPageBytes && txns.length > 0 && !isExpiry(txn)) {
        this.#carried = txn
        break
      }
      txns.push(txn)
      reconfigures = txn.type === 'configure'
    }
    if (txns.length === 0) return null
    this.#lastCounter += txns.length
    const draft: PageDraft = { first, previous, reconfigures, txns }
    this.#drafts.push(draft)
    return draft
  }

  /** Removes and returns the txns of the oldest draft, whose page is applied now. */
  take(page: Page): readonly Txn[] {
    const draft = this.#drafts.shift()
    const isItsDraft =
      draft?.first === page.first && advanceZxid(draft.first, draft.txns.length - 1) === page.last
    assert(isItsDraft, 'Z8: a leader applies only its own drafts, in order')
    return draft.txns
  }

  /** Returns the txns of a page that is not applied yet, if it is one of these drafts. */
  find(page: Page): readonly Txn[] | undefined {
    for (const draft of this.#drafts) if (draft.first === page.first) return draft.txns
    return undefined
  }
}

/**
 * An expiry must be proposed in the step that decides it, even if the page gets too large. If it waited, a
 * new session heartbeat could be acknowledged, and the host would take the session to be alive (S4).
 */
function isExpiry(txn: Txn): boolean {
  return txn.type === 'close-session' && txn.reason === 'expired'
}
