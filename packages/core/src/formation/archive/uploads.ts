/**
 * Decides what a leader uploads to the archive, and when: the pages since the end of the chain, or a snapshot that
 * begins a new chain. Uploads read from the disk, so no write waits for them, and nothing piles up in memory. A chain
 * that has lost an object is replaced.
 *
 * One upload runs at a time, unless a peer waits for a save. Then the old chain grows while the snapshot is uploaded,
 * and the new chain catches up before a head names it.
 */
import type { Replica } from '../../state/replica.ts'
import type { ArchiveEvent, ArchiveOptions, Chain, Head } from '../../step/archive.ts'
import type { Checkpoints } from '../../zab/checkpoints.ts'
import type { ZabState } from '../../zab/state.ts'
import { samePageEnd, type Zxid } from '../../zxid.ts'
import {
  backoffMs,
  checkChainMs,
  lastCheckMs,
  maxBytesPerMs,
  maxRunCountOf,
  minLogBytes,
  paceOf,
  pollMs,
  renewMs,
} from './timing.ts'

interface UploadParts {
  readonly state: ZabState
  readonly options: ArchiveOptions
  readonly checkpoints: Checkpoints
  readonly replica: () => Replica
  readonly wallMs: () => number
}

export interface Demand {
  /** A peer is about to stop: no limit of the rate applies, and a long chain is not compacted. */
  readonly isUrgent: boolean
  /** A peer waits for a save: the pages are uploaded now, even beside a snapshot. */
  readonly isAwaited: boolean
}

interface Transfer {
  isStale?: true
  /** For a snapshot: the old chain has grown meanwhile. */
  isOvertaken?: true
  /** For a snapshot that has not begun: it waits for the checkpoint of this zxid. */
  awaits?: { readonly zxid: Zxid; readonly upToMs: number } | undefined
}

/** What a znode needs in a snapshot besides its path and data. */
const recordBytes = 64

export class Uploads {
  /** Why the last upload has failed. */
  failure: string | undefined
  readonly #parts: UploadParts
  /** The result of the last upload, which the head may not name yet. */
  #uploaded: Chain | null = null
  /** A new chain that ends before the old one. */
  #lagging: Chain | null = null
  #log: Transfer | null = null
  #snapshot: Transfer | null = null
  #nextMs = -Infinity
  #nextSnapshotMs = -Infinity
  #failedMs = -Infinity
  #failureCount = 0
  #nextCheckMs: number | undefined
  /** How long a leader that stops waits for a check of the chain. */
  #checkWaitMs = lastCheckMs
  #awaitsCheckUntilMs = -Infinity
  /** The last chain that has lacked an object. */
  #incompleteId: string | undefined

  constructor(parts: UploadParts) {
    this.#parts = parts
  }

  /** Returns the chain that the next head should name. */
  chainFor({ chain }: Head): Chain | null {
    const uploaded = this.#uploaded
    if (uploaded === null || chain === null) return uploaded ?? chain
    const replaces = uploaded.id !== chain.id && !this.isIncomplete(uploaded)
    const gain = uploaded.end.last - chain.end.last
    return gain > 0 || (gain === 0 && replaces) ? uploaded : chain
  }

  isIncomplete(chain: Chain | null): boolean {
    return chain !== null && chain.id === this.#incompleteId
  }

  /** True while a check is requested, or is in flight and still worth the wait of a leader that stops. */
  get isChecking(): boolean {
    return this.#nextCheckMs === -Infinity || this.#parts.state.nowMs < this.#awaitsCheckUntilMs
  }

  /** Makes the next step check that the chain has all its objects. */
  requestCheck(): void {
    this.#nextCheckMs = -Infinity
  }

  /** Keeps a slow listing from using up a short `close()`, which would leave the head open. */
  onClosing(withinMs: number): void {
    this.#checkWaitMs = Math.min(lastCheckMs, withinMs / 4)
  }

  /** Forgets all uploads, because another leader may have changed the chain. */
  forget(): void {
    if (this.#snapshot?.awaits !== undefined) this.#snapshot = null
    for (const running of [this.#log, this.#snapshot]) if (running !== null) running.isStale = true
    this.#uploaded = this.#lagging = null
    this.#nextMs = -Infinity
    this.failure = undefined
  }

  /** Begins the uploads that are due. */
  step(head: Head, demand: Demand): void {
    const { nowMs } = this.#parts.state
    if (head.chain !== null) this.#maybeCheck(head.chain)
    const isHurried = demand.isUrgent || demand.isAwaited
    if (nowMs < this.#failedMs + (isHurried ? pollMs : backoffMs(this.#failureCount))) return
    const isFree = this.#log === null && (this.#snapshot === null || demand.isAwaited)
    if (isFree && (isHurried || nowMs >= this.#nextMs)) this.#begin(head, demand)
    this.#maybeUploadSnapshot(head)
  }

  onUploaded({
    type,
    chain,
    failure,
  }: Extract<ArchiveEvent, { type: `${string}-uploaded` }>): void {
    const transfer = type === 'log-uploaded' ? this.#log : this.#snapshot
    if (type === 'log-uploaded') this.#log = null
    else this.#snapshot = null
    if (transfer === null || transfer.isStale) return
    this.failure = failure
    this.#failureCount = chain === undefined ? this.#failureCount + 1 : 0
    if (chain === undefined) this.#failedMs = this.#nextMs = this.#parts.state.nowMs
    else if (transfer.isOvertaken) this.#lagging = chain
    else {
      this.#uploaded = chain
      if (chain.id === this.#lagging?.id) this.#lagging = null
    }
  }

  onChecked(incompleteId: string | undefined): void {
    this.#awaitsCheckUntilMs = -Infinity
    if (incompleteId === undefined || incompleteId === this.#incompleteId) return
    this.#incompleteId = incompleteId
    const { state, options } = this.#parts
    const message = `objects at ${options.label} were deleted, so the leader uploads all data again: remove any rule or job that deletes them, or moves them to offline storage`
    state.outbox.add({ type: 'warn', code: 'CONCLAVE_BACKUP_FAILED', message })
  }

  #begin(head: Head, { isUrgent, isAwaited }: Demand): void {
    const { state, options, checkpoints, replica, wallMs } = this.#parts
    const { nowMs, history, outbox } = state
    const pace = paceOf(options)
    const chain = this.#lagging ?? this.chainFor(head)
    const { lastApplied, tree } = replica()
    const upTo = Math.min(lastApplied, history.durable.last) as Zxid
    const hasAll = upTo <= (chain?.end.last ?? 0) && !this.isIncomplete(chain)
    if (hasAll && this.#lagging === null) return
    const dataBytes = tree.bytes + tree.size * recordBytes
    const maxLogBytes = Math.max(dataBytes, minLogBytes)
    const backlogBytes = this.#backlogOf(chain, head)
    const needsSnapshot = chain === null || backlogBytes > maxLogBytes
    const isOutgrown =
      needsSnapshot ||
      (!isUrgent &&
        (chain.runCount >= maxRunCountOf(dataBytes, pace) || chain.logBytes > maxLogBytes))
    const isAllowed = isUrgent || (isAwaited && needsSnapshot) || nowMs >= this.#nextSnapshotMs
    if (isOutgrown && isAllowed && this.#snapshot === null) {
      this.#nextMs = nowMs + pace.uploadMs
      this.#nextSnapshotMs = nowMs + Math.max(dataBytes / maxBytesPerMs, isAwaited ? renewMs : 0)
      this.#snapshot = { awaits: { zxid: lastApplied, upToMs: wallMs() } }
      this.#lagging = null
      if (checkpoints.writtenUpTo < lastApplied) checkpoints.request()
    }
    const extendsChain = isAwaited
      ? !needsSnapshot
      : this.#snapshot === null && (isUrgent || backlogBytes <= renewMs * maxBytesPerMs)
    if (chain === null || !extendsChain) return
    this.#nextMs = nowMs + Math.min(Math.max(pace.uploadMs, backlogBytes / maxBytesPerMs), renewMs)
    this.#log = {}
    if (this.#snapshot !== null) this.#snapshot.isOvertaken = true
    outbox.add({ type: 'upload-log', chain, upTo, upToMs: wallMs() })
  }

  #maybeCheck(chain: Chain): void {
    const { nowMs, outbox } = this.#parts.state
    this.#nextCheckMs ??= nowMs + checkChainMs
    if (nowMs < this.#nextCheckMs) return
    this.#nextCheckMs = nowMs + checkChainMs
    this.#awaitsCheckUntilMs = nowMs + this.#checkWaitMs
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

  #maybeUploadSnapshot({ generation }: Head): void {
    const { state, checkpoints } = this.#parts
    const snapshot = this.#snapshot
    if (snapshot?.awaits === undefined || checkpoints.writtenUpTo < snapshot.awaits.zxid) return
    state.outbox.add({ type: 'upload-snapshot', generation, upToMs: snapshot.awaits.upToMs })
    snapshot.awaits = undefined
  }
}
