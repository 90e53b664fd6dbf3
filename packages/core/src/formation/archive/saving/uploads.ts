/**
 * Decides what a leader uploads to the archive, and when: the pages since the end of the chain, or a snapshot that
 * begins a new chain. A chain that has lost an object is replaced.
 *
 * Pages that wait for their commit go through appends.ts. Other uploads read from the disk, and count once a head names them.
 *
 * One upload runs at a time, unless somebody waits for a save. Then the old chain grows while the snapshot is uploaded,
 * and the new chain catches up before a head names it.
 */
import type { Replica } from '../../../state/replica.ts'
import type { ArchiveEvent, ArchiveOptions, Chain, Head } from '../../../step/archive.ts'
import { Throttle } from '../../../throttle.ts'
import type { Checkpoints } from '../../../zab/checkpoints.ts'
import type { ZabState } from '../../../zab/state.ts'
import { samePageEnd, type Zxid } from '../../../zxid.ts'
import {
  backoffMs,
  checkChainMs,
  lastCheckMs,
  maxBytesPerMs,
  maxRunCountOf,
  minLogBytes,
  paceOf,
  renewMs,
  rewarnMs,
} from '../support/timing.ts'

interface UploadParts {
  readonly state: ZabState
  readonly options: ArchiveOptions
  readonly checkpoints: Checkpoints
  readonly replica: () => Replica
  readonly wallMs: () => number
}

export type AppendResult = 'sent' | 'throttled' | 'not-in-memory'

export interface Demand {
  /** A peer is about to stop: no limit of the rate applies, and a long chain is not compacted. */
  readonly isUrgent: boolean
  /** Somebody waits for a save: the pages are uploaded now, even beside a snapshot. */
  readonly isAwaited: boolean
  /** For appends: how far a quorum has the log, and how to extend a chain up to there. */
  readonly append?: { readonly upTo: Zxid; readonly send: (chain: Chain) => AppendResult }
}

interface Transfer {
  readonly sentMs: number
  readonly isAppend?: true
  /** True for a snapshot that only shortens the chain, while appends continue. */
  readonly isCompaction?: boolean
  isStale?: true
  /** For a snapshot that has not begun: it waits for the checkpoint of this zxid. */
  awaits?: { readonly zxid: Zxid; readonly upToMs: number } | undefined
}

/** What a znode needs in a snapshot besides its path and data. */
const recordBytes = 64
/** So many snapshots fail in a row before a warning. */
const warnedCompactionCount = 3

export class Uploads {
  /** Why the last upload has failed. */
  failure: string | undefined
  /** When that was sent. */
  failedSentMs = -Infinity
  readonly #parts: UploadParts
  /** The result of the last upload, which the head may not name yet. */
  #uploaded: Chain | null = null
  /** A new chain that may end before the old one. */
  #lagging: Chain | null = null
  /** The chain with the runs of earlier leaders, which this one continues. */
  #tail: Chain | null = null
  /** What a quorum had when this leader began to append. An earlier leader may have confirmed that much. */
  #firstUpTo: number | undefined
  /** The end of the chain in the last head. */
  #namedLast = 0
  #log: Transfer | null = null
  #snapshot: Transfer | null = null
  #nextMs = -Infinity
  #nextSnapshotMs = -Infinity
  #failedMs = -Infinity
  #failureCount = 0
  readonly #compactionFailures = { count: 0, warnings: new Throttle(rewarnMs) }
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

  get isExtending(): boolean {
    return this.#log !== null
  }

  /** When the pages in flight were sent; `Infinity` if there are none. */
  get logSentMs(): number {
    return this.#log?.sentMs ?? Infinity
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
    this.#uploaded = this.#lagging = this.#tail = null
    this.#nextMs = -Infinity
    this.#firstUpTo = this.failure = undefined
  }

  /** A failed append may have been stored, and then nothing repeats it. */
  onAllSaved(): void {
    this.failure = undefined
  }

  onTail(chain: Chain | null): void {
    this.#tail = chain
  }

  /** Begins the uploads that are due. */
  step(head: Head, demand: Demand): void {
    const { state, options } = this.#parts
    const { nowMs } = state
    this.#namedLast = head.chain?.end.last ?? 0
    this.#firstUpTo ??= demand.append?.upTo
    if (head.chain !== null) this.#maybeCheck(head.chain)
    const isHurried = demand.isUrgent || demand.isAwaited
    const delayMs = isHurried ? paceOf(options).pollMs : backoffMs(this.#failureCount)
    if (nowMs < this.#failedMs + delayMs) return
    const isFree = this.#log === null && (this.#snapshot === null || demand.isAwaited)
    if (isFree && (isHurried || nowMs >= this.#nextMs)) this.#begin(head, demand)
    this.#maybeUploadSnapshot(head)
  }

  /** Returns what an append has found, if the event answers one of this leader. */
  onUploaded({
    type,
    chain,
    failure,
  }: Extract<ArchiveEvent, { type: `${string}-uploaded` }>): Chain | 'conflict' | undefined {
    const transfer = type === 'log-uploaded' ? this.#log : this.#snapshot
    if (type === 'log-uploaded') this.#log = null
    else this.#snapshot = null
    if (transfer === null || transfer.isStale) return undefined
    if (transfer.isCompaction === true) this.#noteCompaction(failure)
    else this.#noteResult(transfer, failure)
    if (failure === undefined) {
      if (chain === undefined) return 'conflict'
      if (type === 'snapshot-uploaded' || chain.id === this.#lagging?.id) this.#lagging = chain
      else this.#uploaded = chain
    }
    this.#maybeSwitch()
    return transfer.isAppend && chain
  }

  #noteResult({ sentMs }: Transfer, failure: string | undefined): void {
    this.failure = failure
    this.#failureCount = failure === undefined ? 0 : this.#failureCount + 1
    if (failure === undefined) return
    this.failedSentMs = sentMs
    this.#failedMs = this.#nextMs = this.#parts.state.nowMs
  }

  /** Its failure delays no commit. It may only lack a second connection. */
  #noteCompaction(failure: string | undefined): void {
    const { state, options } = this.#parts
    const failures = this.#compactionFailures
    failures.count = failure === undefined ? 0 : failures.count + 1
    if (failures.count < warnedCompactionCount || !failures.warnings.admits(state.nowMs)) return
    const message = `no snapshot reaches ${options.label}, so it grows, and a restore takes longer. Writes continue. The cause: ${String(failure)}`
    state.output.add({ type: 'warn', code: 'CONCLAVE_BACKUP_FAILED', message })
  }

  onChecked(incompleteId: string | undefined): void {
    this.#awaitsCheckUntilMs = -Infinity
    if (incompleteId === undefined || incompleteId === this.#incompleteId) return
    this.#incompleteId = incompleteId
    const { state, options } = this.#parts
    const message = `objects at ${options.label} were deleted, so the leader uploads all data again: remove any rule or job that deletes them, or moves them to offline storage`
    state.output.add({ type: 'warn', code: 'CONCLAVE_BACKUP_FAILED', message })
  }

  /** A new chain replaces the old one only once it has all that is saved there. */
  #maybeSwitch(): void {
    const last = Math.max(this.#namedLast, this.#uploaded?.end.last ?? 0, this.#firstUpTo ?? 0)
    if (this.#lagging === null || this.#log !== null || this.#lagging.end.last < last) return
    this.#uploaded = this.#lagging
    this.#lagging = null
  }

  #begin(head: Head, demand: Demand): void {
    const { state, options, replica, wallMs } = this.#parts
    const { nowMs, history, output } = state
    const { isUrgent, isAwaited, append } = demand
    const chain = this.#lagging ?? this.#withTail(this.chainFor(head), append?.upTo)
    const logged = Math.min(append?.upTo ?? replica().lastApplied, history.durable.last) as Zxid
    if ((append?.upTo ?? logged) <= (chain?.end.last ?? 0) && !this.isIncomplete(chain)) return
    const backlogBytes = this.#backlogOf(chain, head)
    const needsSnapshot = this.#planSnapshot(chain, backlogBytes, demand)
    const extendsChain = isAwaited
      ? !needsSnapshot
      : this.#snapshot === null && (isUrgent || backlogBytes <= renewMs * maxBytesPerMs)
    if (chain === null || !extendsChain) return
    const result = chain.id === head.chain?.id ? append?.send(chain) : undefined
    if (result === 'sent') this.#log = { sentMs: nowMs, isAppend: true }
    if (result === 'sent' || result === 'throttled' || logged <= chain.end.last) return
    const { uploadMs } = paceOf(options)
    this.#nextMs = nowMs + Math.min(Math.max(uploadMs, backlogBytes / maxBytesPerMs), renewMs)
    this.#log = { sentMs: nowMs }
    output.add({ type: 'upload-log', chain, upTo: logged, upToMs: wallMs() })
  }

  /** Only a run of this leader counts as saved, so the tail must leave something to append. */
  #withTail(chain: Chain | null, upTo = 0): Chain | null {
    const tail = this.#tail
    if (chain === null || tail?.id !== chain.id) return chain
    return tail.end.last > chain.end.last && tail.end.last < upTo ? tail : chain
  }

  /** Begins a new chain if this one is too long, or cannot be continued. Returns true in the second case. */
  #planSnapshot(
    chain: Chain | null,
    backlogBytes: number,
    { isUrgent, isAwaited, append }: Demand,
  ): boolean {
    const { state, options, checkpoints, replica, wallMs } = this.#parts
    const { nowMs } = state
    const pace = paceOf(options)
    const { lastApplied, tree } = replica()
    const dataBytes = tree.bytes + tree.size * recordBytes
    const maxLogBytes = Math.max(dataBytes, minLogBytes)
    const isNeeded = chain === null || backlogBytes > maxLogBytes
    const isOutgrown =
      isNeeded ||
      (!isUrgent &&
        (chain.runCount >= maxRunCountOf(dataBytes, pace) || chain.logBytes > maxLogBytes))
    const isAllowed = isUrgent || (isAwaited && isNeeded) || nowMs >= this.#nextSnapshotMs
    if (isOutgrown && isAllowed && this.#snapshot === null) {
      this.#nextMs = nowMs + pace.uploadMs
      this.#nextSnapshotMs = nowMs + Math.max(dataBytes / maxBytesPerMs, isAwaited ? renewMs : 0)
      const awaits = { zxid: lastApplied, upToMs: wallMs() }
      this.#snapshot = { sentMs: nowMs, awaits, isCompaction: append !== undefined && !isNeeded }
      this.#lagging = null
      if (checkpoints.writtenUpTo < lastApplied) checkpoints.request()
    }
    return isNeeded
  }

  #maybeCheck(chain: Chain): void {
    const { nowMs, output } = this.#parts.state
    this.#nextCheckMs ??= nowMs + checkChainMs
    if (nowMs < this.#nextCheckMs) return
    this.#nextCheckMs = nowMs + checkChainMs
    this.#awaitsCheckUntilMs = nowMs + this.#checkWaitMs
    output.add({ type: 'check-chain', chain })
  }

  /** Returns the size of the applied pages after the chain, which a snapshot would spare; `Infinity` if the log cannot continue it. */
  #backlogOf(chain: Chain | null, { generation }: Head): number {
    const { state, replica } = this.#parts
    const { history } = state
    // A chain of an earlier generation may have runs beyond the end that the operator has chosen.
    if (chain?.generation !== generation || this.isIncomplete(chain)) return Infinity
    const found = history.find(chain.end.last)
    return found !== undefined && samePageEnd(found, chain.end)
      ? Math.max(0, history.bytesAfter(found.last) - history.bytesAfter(replica().lastApplied))
      : Infinity
  }

  #maybeUploadSnapshot({ generation }: Head): void {
    const { state, checkpoints } = this.#parts
    const snapshot = this.#snapshot
    if (snapshot?.awaits === undefined || checkpoints.writtenUpTo < snapshot.awaits.zxid) return
    state.output.add({ type: 'upload-snapshot', generation, upToMs: snapshot.awaits.upToMs })
    snapshot.awaits = undefined
  }
}
