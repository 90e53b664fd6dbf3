/**
 * SYNCHRONIZATION on the learner's side: its history becomes the leader's. Pages that the leader
 * does not have are cut from the log before anything is appended (Z13). A snapshot is written
 * beside the one in use. Once it is complete and verified, one log record switches to it.
 *
 * If the conversation ends before that record, the store is unchanged, so nothing has to be undone
 * (ZOOKEEPER-3642, ZOOKEEPER-5094).
 *
 * Methods that return `string | null` return why the conversation must end, or `null`.
 */
import type { Replica } from '../state/replica.ts'
import { epochOf, formatZxid } from '../zxid.ts'
import type { Received } from './learner.ts'
import { type Page } from '../state/page.ts'
import { samePageEnd, type PageEnd } from '../zxid.ts'
import type { ZabState } from './state.ts'

interface IncomingSnapshot {
  readonly id: number
  readonly at: PageEnd
  /** The number of the next chunk; infinite after the last one. */
  next: number
}

export class IncomingHistory {
  readonly #state: ZabState
  #hasPlan = false
  #transfer: IncomingSnapshot | null = null
  /** True once the record that switches to the snapshot was handed to the log. */
  #switching = false

  constructor(state: ZabState) {
    this.#state = state
  }

  /** True while a snapshot is being received that will replace the one in use. */
  get receivesSnapshot(): boolean {
    return this.#transfer !== null
  }

  /** True once this log is a prefix of the leader's, so that pages may follow. */
  get takesPages(): boolean {
    return this.#hasPlan && this.#transfer === null
  }

  /**
   * Handles the leader's first sync message. DIFF: this log is a prefix of the leader's, and the missing pages (batches
   * of txns) follow. TRUNC: the same, after this log is cut back. SNAP: a snapshot replaces the log.
   */
  onPlan(plan: Received<'diff' | 'trunc' | 'snap'>): string | null {
    if (this.#hasPlan) return `Z14: ${plan.type} a second time`
    this.#hasPlan = true
    if (plan.type === 'snap') return this.#beginSnapshot(plan.at)
    const { history } = this.#state
    const common = plan.type === 'diff' ? plan.after : plan.to
    const ours = history.find(common.last)
    if (ours === undefined) return this.#refuseUnknownPosition(common)
    if (!samePageEnd(ours, common)) {
      return this.#diverged(
        `the page that ends at ${formatZxid(common.last)} differs from the leader's`,
      )
    }
    if (plan.type === 'trunc') return this.#truncate(plan.to)
    return ours.last === history.end.last ? null : 'Z13: this log has pages after the start of DIFF'
  }

  /** Appends the page. Returns a reason if it does not follow, or the disk is too slow. */
  onPage(page: Page, epoch: number): string | null {
    if (!this.takesPages) return 'Z14: a page before DIFF, TRUNC or the end of SNAP'
    if (epochOf(page.first) > epoch) {
      return `Z5: a page of epoch ${String(epochOf(page.first))} in epoch ${String(epoch)}`
    }
    const { history, options } = this.#state
    const refusal = history.refuses(page)
    if (refusal !== null) return refusal
    this.#state.append({ type: 'page', page })
    const unsyncedBytes = history.bytesAfter(history.durable.last)
    return unsyncedBytes > options.limits.maxUnsyncedBytes ? 'the disk does not keep up' : null
  }

  onChunk({ number, bytes, last }: Received<'snap-chunk'>): string | null {
    const incoming = this.#transfer
    if (incoming?.next !== number) return 'Z14: a snapshot chunk out of place'
    incoming.next = last ? Infinity : number + 1
    const { id: transfer } = incoming
    this.#state.output.add({ type: 'write-snapshot', transfer, number, bytes, last })
    return null
  }

  /** Returns true if `transfer` is the snapshot that is being received. */
  isReceiving(transfer: number): boolean {
    return this.#transfer?.id === transfer
  }

  /** Switches to the received snapshot. Returns the append to wait for, or why it cannot switch. */
  install(replica: Replica): { readonly seq: number } | string {
    const transfer = this.#transfer
    if (transfer === null || !samePageEnd(replica.end, transfer.at)) {
      return `the snapshot stands at ${formatZxid(replica.end.last)}, not where SNAP said`
    }
    this.#switching = true
    return { seq: this.#state.install(replica, transfer.id) }
  }

  /** The switch is durable, so pages may follow. */
  onInstalled(): void {
    this.#transfer = null
  }

  /** Releases an unfinished transfer. A switch to the new snapshot that has already begun continues. */
  close(): void {
    if (this.#transfer === null || this.#switching) return
    this.#state.output.add({ type: 'close-snapshot', transfer: this.#transfer.id })
    this.#transfer = null
  }

  #beginSnapshot(at: PageEnd): string | null {
    if (at.last < this.#state.lastCommitted) {
      return this.#diverged(
        `the leader's snapshot stands at ${formatZxid(at.last)}, ` +
          `but it is committed here up to ${formatZxid(this.#state.lastCommitted)}`,
      )
    }
    this.#transfer = { id: this.#state.nextTransfer(), at, next: 0 }
    return null
  }

  #truncate(to: PageEnd): string | null {
    const { lastCommitted } = this.#state
    if (to.last < lastCommitted) {
      return this.#diverged(
        `the leader cuts the history at ${formatZxid(to.last)}, ` +
          `but it is committed here up to ${formatZxid(lastCommitted)}`,
      )
    }
    const { committed } = this.#state.configurations
    this.#state.append({ type: 'truncate', to })
    // The truncation also removes the record of the committed configuration: repeat it (Z18).
    if (committed !== null && committed.version > 1) {
      this.#state.append({ type: 'configuration', configuration: committed })
    }
    return null
  }

  /**
   * Handles a DIFF or TRUNC position that this log does not have. If the position is before the last commit, committed
   * histories differ, and the peer stops. Otherwise only the conversation ends.
   */
  #refuseUnknownPosition({ last }: PageEnd): string {
    const what = `the histories part at ${formatZxid(last)}, which is no page end of this log`
    const { lastCommitted } = this.#state
    if (last >= lastCommitted) return `Z13: ${what}`
    return this.#diverged(`${what}, and it is committed here up to ${formatZxid(lastCommitted)}`)
  }

  #diverged(what: string): string {
    this.#state.fail(
      'DIVERGED',
      `D1: ${what}. Two peers hold different committed histories: keep both directories for ` +
        'analysis, and start this peer on an empty one.',
    )
    return 'the histories have diverged'
  }
}
