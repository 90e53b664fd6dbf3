/**
 * Decides what a leader uploads to the archive, and when: the pages since the end of the chain, or a snapshot that
 * begins a new chain. One upload runs at a time, and reads from the disk, so no write waits for it, and nothing piles up
 * in memory. A chain that has lost an object is replaced.
 */
import type { Replica } from '../../state/replica.ts'
import type { ArchiveEvent, ArchiveOptions, Chain, Head } from '../../step/archive.ts'
import type { Checkpoints } from '../../zab/checkpoints.ts'
import type { ZabState } from '../../zab/state.ts'
import { samePageEnd, type Zxid } from '../../zxid.ts'
import {
  backoffMs,
  checkChainMs,
  maxBytesPerMs,
  maxRunCountOf,
  minLogBytes,
  pollMs,
  renewMs,
} from './timing.ts'

export interface UploadParts {
  readonly state: ZabState
  readonly options: ArchiveOptions
  readonly checkpoints: Checkpoints
  readonly replica: () => Replica
  readonly wallMs: () => number
}

/** What a znode needs in a snapshot besides its path and data. */
const recordBytes = 64

export class Uploads {
  /** Why the last upload has failed. */
  failure: string | undefined
  readonly #parts: UploadParts
  /** The result of the last upload, which the head may not name yet. */
  #uploaded: Chain | null = null
  #running: { isStale: boolean } | null = null
  /** A snapshot that waits for the checkpoint of this zxid. */
  #awaited: { readonly zxid: Zxid; readonly upToMs: number } | null = null
  #nextMs = -Infinity
  #nextSnapshotMs = -Infinity
  #failedMs = -Infinity
  #failureCount = 0
  #nextCheckMs: number | undefined
  /** The last chain that has lacked an object. */
  #incompleteId: string | undefined

  constructor(parts: UploadParts) {
    this.#parts = parts
  }

  /** Returns the chain that the next head should name. */
  chainFor({ chain }: Head): Chain | null {
    const uploaded = this.#uploaded
    if (uploaded === null || chain === null) return uploaded ?? chain
    const repairs = this.isIncomplete(chain) && !this.isIncomplete(uploaded)
    const gain = uploaded.end.last - chain.end.last
    return gain > 0 || (gain === 0 && repairs) ? uploaded : chain
  }

  isIncomplete(chain: Chain | null): boolean {
    return chain !== null && chain.id === this.#incompleteId
  }

  /** Forgets all uploads, because another leader may have changed the chain. */
  forget(): void {
    if (this.#running !== null) this.#running.isStale = true
    this.#uploaded = this.#awaited = null
    this.#nextMs = -Infinity
    this.failure = undefined
  }

  /** Begins an upload if one is due. `isUrgent` lifts the limits of the rate. */
  step(head: Head, isUrgent: boolean): void {
    const { state, checkpoints, replica, wallMs } = this.#parts
    const { nowMs, history, outbox } = state
    if (head.chain !== null) this.#maybeCheck(head.chain)
    const retryMs = this.#failedMs + (isUrgent ? pollMs : backoffMs(this.#failureCount))
    if (this.#running !== null || nowMs < retryMs) return
    if (this.#awaited !== null) return this.#maybeUploadSnapshot(head, this.#awaited)
    const chain = this.chainFor(head)
    const { lastApplied, tree } = replica()
    const upTo = Math.min(lastApplied, history.durable.last) as Zxid
    const hasAll = upTo <= (chain?.end.last ?? 0) && !this.isIncomplete(chain)
    if (hasAll || (nowMs < this.#nextMs && !isUrgent)) return
    const dataBytes = tree.bytes + tree.size * recordBytes
    const backlogBytes = this.#backlogOf(chain, head)
    const isOutgrown =
      chain === null ||
      backlogBytes > Math.max(dataBytes, minLogBytes) ||
      (!isUrgent &&
        (chain.runCount >= maxRunCountOf(dataBytes) ||
          chain.logBytes > Math.max(dataBytes, minLogBytes)))
    if (isOutgrown && (isUrgent || nowMs >= this.#nextSnapshotMs)) {
      this.#nextMs = nowMs + renewMs
      this.#nextSnapshotMs = nowMs + dataBytes / maxBytesPerMs
      this.#awaited = { zxid: lastApplied, upToMs: wallMs() }
      if (checkpoints.writtenUpTo < lastApplied) checkpoints.request()
      this.#maybeUploadSnapshot(head, this.#awaited)
    } else if (chain !== null && (isUrgent || backlogBytes <= renewMs * maxBytesPerMs)) {
      this.#nextMs = nowMs + renewMs
      this.#running = { isStale: false }
      outbox.add({ type: 'upload-log', chain, upTo, upToMs: wallMs() })
    }
  }

  onUploaded({ chain, failure }: Extract<ArchiveEvent, { type: 'uploaded' }>): void {
    const running = this.#running
    this.#running = null
    if (running?.isStale !== false) return
    this.failure = failure
    this.#failureCount = chain === undefined ? this.#failureCount + 1 : 0
    if (chain !== undefined) this.#uploaded = chain
    else this.#failedMs = this.#nextMs = this.#parts.state.nowMs
  }

  onChecked(incompleteId: string | undefined): void {
    if (incompleteId === undefined || incompleteId === this.#incompleteId) return
    this.#incompleteId = incompleteId
    const { state, options } = this.#parts
    const message = `objects of the backup at ${options.label} were deleted, so the leader uploads all data again: remove any rule that expires them, or moves them to offline storage`
    state.outbox.add({ type: 'warn', code: 'CONCLAVE_BACKUP_FAILED', message })
  }

  #maybeCheck(chain: Chain): void {
    const { nowMs, outbox } = this.#parts.state
    this.#nextCheckMs ??= nowMs + checkChainMs
    if (nowMs < this.#nextCheckMs) return
    this.#nextCheckMs = nowMs + checkChainMs
    outbox.add({ type: 'check-chain', chain })
  }

  /** Returns the size of the pages after the chain; `Infinity` if the log cannot continue it. */
  #backlogOf(chain: Chain | null, { generation }: Head): number {
    const { history } = this.#parts.state
    // A chain of an earlier generation may have runs beyond the end that the operator has chosen.
    if (chain?.generation !== generation || this.isIncomplete(chain)) return Infinity
    const found = history.find(chain.end.last)
    return found !== undefined && samePageEnd(found, chain.end)
      ? history.bytesAfter(found.last)
      : Infinity
  }

  #maybeUploadSnapshot(
    { generation }: Head,
    { zxid, upToMs }: { zxid: Zxid; upToMs: number },
  ): void {
    const { state, checkpoints } = this.#parts
    if (checkpoints.writtenUpTo < zxid) return
    this.#awaited = null
    this.#running = { isStale: false }
    state.outbox.add({ type: 'upload-snapshot', generation, upToMs })
  }
}
