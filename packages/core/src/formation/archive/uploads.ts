/**
 * Decides what a leader uploads to the archive, and when: the pages since the end of the chain, or a snapshot that
 * begins a new chain. One upload runs at a time, and reads from the disk, so no write waits for it, and nothing piles up
 * in memory.
 */
import type { Replica } from '../../state/replica.ts'
import type { ArchiveEvent, Chain, Head } from '../../step/archive.ts'
import type { Checkpoints } from '../../zab/checkpoints.ts'
import type { ZabState } from '../../zab/state.ts'
import { samePageEnd, type Zxid } from '../../zxid.ts'
import { backoffMs, maxBytesPerMs, maxRunCount, minLogBytes, pollMs, renewMs } from './timing.ts'

export interface UploadParts {
  readonly state: ZabState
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

  constructor(parts: UploadParts) {
    this.#parts = parts
  }

  /** Returns the chain that the next head should name. */
  chainFor({ chain }: Head): Chain | null {
    const uploaded = this.#uploaded
    return uploaded !== null && uploaded.end.last > (chain?.end.last ?? -1) ? uploaded : chain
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
    const retryMs = this.#failedMs + (isUrgent ? pollMs : backoffMs(this.#failureCount))
    if (this.#running !== null || nowMs < retryMs) return
    if (this.#awaited !== null) return this.#maybeUploadSnapshot(head, this.#awaited)
    const chain = this.chainFor(head)
    const { lastApplied, tree } = replica()
    const upTo = Math.min(lastApplied, history.durable.last) as Zxid
    if (upTo <= (chain?.end.last ?? 0) || (nowMs < this.#nextMs && !isUrgent)) return
    const dataBytes = tree.bytes + tree.size * recordBytes
    const backlogBytes = this.#backlogOf(chain, head)
    const isOutgrown =
      chain === null ||
      backlogBytes > Math.max(dataBytes, minLogBytes) ||
      (!isUrgent &&
        (chain.runCount >= maxRunCount || chain.logBytes > Math.max(dataBytes, minLogBytes)))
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

  /** Returns the size of the pages after the chain; `Infinity` if the log cannot continue it. */
  #backlogOf(chain: Chain | null, { generation }: Head): number {
    const { history } = this.#parts.state
    // A chain of an earlier generation may have runs beyond the end that the operator has chosen.
    if (chain?.generation !== generation) return Infinity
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
