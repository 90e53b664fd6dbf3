/**
 * SYNCHRONIZATION on the leader's side, for one learner (a follower or observer). Sends the pages (batches of txns)
 * that the learner lacks, or a snapshot, and then NEWLEADER. From then on the learner is "enrolled": it receives every
 * new proposal.
 *
 * Pages are sent in pieces of bounded size, and read from the log if they are no longer in memory. A snapshot is
 * streamed in chunks. The leader keeps proposing meanwhile, so the sync must outpace new writes: several pieces are in
 * flight, and broadcast.ts throttles proposals. The learner is enrolled in the step that sends it the last page of the
 * log, so it neither misses a page nor gets one twice (Z15).
 */
import { Fifo } from '../fifo.ts'
import type { PeerId } from '../ids.ts'
import { formatZxid, type Zxid } from '../zxid.ts'
import type { Message } from '../step/messages.ts'
import type { Page } from '../state/page.ts'
import type { PageEnd } from '../zxid.ts'
import type { ZabState } from './state.ts'
import { planSync } from './sync-plan.ts'

/** The flow control window, in unacknowledged pieces. It can be exceeded by one piece. */
const maxPiecesAhead = 8

/** How long one synchronization may throttle proposals. Bounded, because a slow learner may never catch up. */
const maxCatchUpMs = 60_000

/** A snapshot that is being sent. Chunks are numbered from 0. */
interface OutgoingSnapshot {
  readonly id: number
  at: PageEnd | null
  sent: number
  acked: number
  reading: boolean
  done: boolean
}

export class LearnerSync {
  readonly #state: ZabState
  readonly #peer: PeerId
  readonly #epoch: number
  /**
   * Returns true once the leader's history is committed, so that the learner may apply its pages.
   */
  readonly #isEstablished: () => boolean
  #sentUpTo: Zxid = 0 as Zxid
  /** The number of the running read of the log, or 0. */
  #reader = 0
  /** The pieces that the learner has not confirmed with `diff-ack`. */
  readonly #unacked = new Fifo<{ readonly upTo: Zxid; readonly bytes: number }>()
  #unackedBytes = 0
  /** When the first pages were sent, or `null`. */
  #pagesSinceMs: number | null = null
  #transfer: OutgoingSnapshot | null = null
  #enrolled = false
  #failure: string | null = null

  constructor(state: ZabState, peer: PeerId, epoch: number, isEstablished: () => boolean) {
    this.#state = state
    this.#peer = peer
    this.#epoch = epoch
    this.#isEstablished = isEstablished
  }

  /** True once NEWLEADER was sent: from then on the learner gets every proposal. */
  get enrolled(): boolean {
    return this.#enrolled
  }

  /**
   * True for `maxCatchUpMs` after the first pages were sent. The leader throttles proposals for a voter in this state.
   */
  get catchesUp(): boolean {
    const sinceMs = this.#pagesSinceMs
    return sinceMs !== null && this.#state.nowMs - sinceMs <= maxCatchUpMs
  }

  /** Why the learner must be dropped, or `null`. */
  get failure(): string | null {
    return this.#failure
  }

  /** The zxid after which the log must keep all pages for this learner, or `null`. */
  get pinned(): Zxid | null {
    if (this.#enrolled) return null
    if (this.#transfer === null) return this.#sentUpTo
    return this.#transfer.at?.last ?? this.#state.history.start.last
  }

  begin(end: PageEnd, epochEnds: readonly PageEnd[]): void {
    const plan = planSync(this.#state.history, end, epochEnds)
    if (plan.type === 'snap') {
      const id = this.#state.nextTransfer()
      this.#transfer = { id, at: null, sent: -1, acked: -1, reading: false, done: false }
      this.#state.output.add({ type: 'open-snapshot', transfer: id })
      return
    }
    this.#send(plan)
    this.#sentUpTo = plan.type === 'diff' ? plan.after.last : plan.to.last
    this.#continue()
  }

  onLogRead(reader: number, pages: readonly Page[]): void {
    if (reader !== this.#reader) return
    this.#reader = 0
    if (pages.length === 0) {
      this.#failure = `the log no longer reaches back to ${formatZxid(this.#sentUpTo)}`
      return
    }
    this.#sendPages(pages)
    this.#continue()
  }

  /** Drops the learner. It will connect again, and the log may be readable then. */
  onLogReadFailed(reader: number, reason: string): void {
    if (reader === this.#reader) this.#failure = `the log could not be read: ${reason}`
  }

  /** Continues once the learner's log is durable up to `upTo`. After a snapshot, this ack confirms its installation. */
  onDiffAck(upTo: Zxid): void {
    if (this.#transfer !== null) {
      if (!this.#transfer.done || upTo !== this.#transfer.at?.last) return
      this.#transfer = null
      this.#sentUpTo = upTo
      this.#continue()
      return
    }
    while ((this.#unacked.first?.upTo ?? Infinity) <= upTo) {
      this.#unackedBytes -= this.#unacked.shift()?.bytes ?? 0
    }
    this.#continue()
  }

  onSnapshotOpened(transfer: number, at: PageEnd): void {
    if (this.#transfer?.id !== transfer) return
    if (this.#state.history.find(at.last) === undefined) {
      this.#failure = `the log does not reach back to the snapshot at ${formatZxid(at.last)}`
      return
    }
    this.#transfer.at = { last: at.last, crc: at.crc }
    this.#send({ type: 'snap', at: this.#transfer.at })
    this.#readChunk(this.#transfer)
  }

  onSnapshotRead(transfer: number, number: number, bytes: Uint8Array, last: boolean): void {
    const outgoing = this.#transfer
    if (outgoing?.id !== transfer) return
    outgoing.reading = false
    outgoing.sent = number
    outgoing.done = last
    this.#send({ type: 'snap-chunk', number, bytes, last })
    if (last) this.#state.output.add({ type: 'close-snapshot', transfer })
    else this.#readChunk(outgoing)
  }

  onSnapAck(number: number): void {
    const outgoing = this.#transfer
    if (outgoing === null || number > outgoing.sent) return
    outgoing.acked = Math.max(outgoing.acked, number)
    this.#readChunk(outgoing)
  }

  onSnapshotFailed(transfer: number, reason: string): void {
    if (this.#transfer?.id === transfer) this.#failure = `no snapshot to send: ${reason}`
  }

  /** Frees what the sync holds. */
  close(): void {
    const transfer = this.#transfer
    if (transfer === null || transfer.done) return
    this.#state.output.add({ type: 'close-snapshot', transfer: transfer.id })
  }

  /**
   * Sends pages until the flow control window is full, and enrols the learner after the last page. Reads the log if the
   * next page is no longer in memory.
   */
  #continue(): void {
    const { history, options } = this.#state
    const { maxLogReadBytes, maxUnsyncedBytes } = options.limits
    // Stay well below `maxUnsyncedBytes`: a learner disconnects if that much waits for its disk.
    const maxUnackedBytes = Math.min(maxPiecesAhead * maxLogReadBytes, maxUnsyncedBytes / 2)
    this.#pagesSinceMs ??= this.#state.nowMs
    while (!this.#enrolled && this.#reader === 0 && this.#unackedBytes < maxUnackedBytes) {
      const pages = history.pagesAfter(this.#sentUpTo)
      if (pages === undefined) {
        this.#readLog()
        return
      }
      const piece = firstOf(pages, maxLogReadBytes)
      this.#sendPages(piece)
      if (piece.length < pages.length) continue
      this.#send({ type: 'new-leader', epoch: this.#epoch, end: history.end.last })
      this.#enrolled = true
    }
  }

  #readLog(): void {
    this.#reader = this.#state.nextTransfer()
    this.#state.output.add({
      type: 'read-log',
      reader: this.#reader,
      after: this.#sentUpTo,
      maxBytes: this.#state.options.limits.maxLogReadBytes,
    })
  }

  #sendPages(pages: readonly Page[]): void {
    let committed = 0 as Zxid
    let bytes = 0
    for (const page of pages) {
      this.#send({ type: 'proposal', page })
      this.#sentUpTo = page.last
      bytes += page.bytes.length
      if (page.last <= this.#state.lastCommitted) committed = page.last
    }
    this.#unacked.push({ upTo: this.#sentUpTo, bytes })
    this.#unackedBytes += bytes
    // With commits along the way, the learner applies a long history as it arrives, instead of
    // keeping it in memory until UPTODATE.
    if (committed > 0 && this.#isEstablished()) {
      this.#send({ type: 'commit', upTo: committed, digest: '' })
    }
  }

  #readChunk(outgoing: OutgoingSnapshot): void {
    if (outgoing.reading || outgoing.done) return
    if (outgoing.sent - outgoing.acked >= this.#state.options.limits.maxSnapshotChunks) return
    outgoing.reading = true
    this.#state.output.add({ type: 'read-snapshot', transfer: outgoing.id })
  }

  #send(message: Message): void {
    this.#state.send(this.#peer, message)
  }
}

/** Returns the first pages, up to `maxBytes` but at least one: the most that is sent at a time. */
function firstOf(pages: readonly Page[], maxBytes: number): readonly Page[] {
  let bytes = 0
  const count = pages.findIndex((page) => (bytes += page.bytes.length) > maxBytes)
  return count < 0 ? pages : pages.slice(0, Math.max(count, 1))
}
