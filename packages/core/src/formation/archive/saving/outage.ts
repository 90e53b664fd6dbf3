/**
 * Decides whether the shared storage is in trouble, on every peer whose commits need it. The leader judges its own requests, and
 * announces the result. No rule of safety depends on it: it makes calls fail fast, and explains them.
 */
import { formatTrouble, parseTrouble, type StorageTrouble } from '../../../api/storage-trouble.ts'
import type { ArchiveOptions } from '../../../step/archive.ts'
import { maxFailureLength } from '../../../step/messages.ts'
import type { ZabState } from '../../../zab/state.ts'
import type { Zab } from '../../../zab/zab.ts'
import type { Zxid } from '../../../zxid.ts'
import { describeBlocker } from '../support/reasons.ts'
import { paceOf, silenceMs, slowSaveMs } from '../support/timing.ts'
import type { Saves } from './saves.ts'

interface OutageParts {
  readonly state: ZabState
  readonly zab: Zab
  readonly options: ArchiveOptions
  readonly saves: Saves
  readonly wallMs: () => number
}

/** The state of a leader's requests. */
export interface LeaderRequests {
  /** What keeps the leader from the storage, which can also be another ensemble. */
  readonly obstacle: string | undefined
  /** True if that is a request that has failed. */
  readonly isFailing: boolean
  /** When the oldest request in flight was sent; `Infinity` if there is none. */
  readonly sentMs: number
  readonly hasLease: boolean
}

/** An outage, with times on the wall clock. */
export interface OutageRecord {
  readonly sinceMs: number
  /** `undefined` while it lasts. */
  readonly untilMs: number | undefined
  readonly cause: string
}

const slowFailure = `it has confirmed no write for more than ${String(slowSaveMs)} ms`
const maxRecordCount = 5
/** An outage that begins this soon after another continues its record. */
const sameOutageMs = 10_000

export class Outage {
  /** `undefined` while the storage works. It is replaced only when it changes. */
  trouble: StorageTrouble | undefined
  /** The same for other peers. */
  announcement: string | undefined
  /** The latest outages, newest first. */
  records: readonly OutageRecord[] = []
  readonly #parts: OutageParts
  /** Since when requests fail, or the oldest one has no answer. */
  #sinceMs = Infinity
  #succeededMs = -Infinity
  /** The leader's last failure, and what was saved then. */
  #failure: { readonly cause: string; readonly upTo: number } | undefined
  /** Since when pages that a quorum has are waiting, while the saved ones end at `upTo`. */
  #waiting: { readonly upTo: Zxid; readonly sinceMs: number } | null = null

  constructor(parts: OutageParts) {
    this.#parts = parts
  }

  stepAsLeader(requests: LeaderRequests): void {
    const { obstacle, sentMs, hasLease } = requests
    const failure = this.#noteFailure(requests)
    const { state, options } = this.#parts
    const { nowMs, stalledMs } = state
    // After a stall of this thread, the answer may only be unread.
    const sinceMs =
      failure !== undefined ? Math.min(this.#sinceMs, nowMs) : Math.max(sentMs, stalledMs)
    if (sinceMs > this.#sinceMs) this.#succeededMs = nowMs
    this.#sinceMs = sinceMs
    // A request that hangs fails only after a caller has given up.
    const isSlow = Math.max(this.#waitingMs(), nowMs - sinceMs) >= slowSaveMs
    const isOutage =
      nowMs - sinceMs >= paceOf(options).outageAfterMs && nowMs - this.#succeededMs >= silenceMs
    const cause = obstacle ?? failure ?? (isSlow ? this.#describe(slowFailure) : undefined)
    this.#set(cause, isOutage, isOutage && !hasLease)
  }

  /** `ownFailure` is that of this peer's last request. It counts only without a leader, whose election may need the storage. */
  stepAsOther(ownFailure: string | undefined): void {
    const { state, zab, saves } = this.#parts
    const failure = zab.isFollowing ? saves.leaderFailure : ownFailure
    this.#waiting = null
    this.#failure = undefined
    this.#sinceMs = failure === undefined ? Infinity : Math.min(this.#sinceMs, state.nowMs)
    if (failure === undefined) return this.#set(undefined, false, false)
    if (zab.isFollowing) {
      const { cause, isOutage, stopsReads } = parseTrouble(failure)
      return this.#set(cause, isOutage, stopsReads)
    }
    const isOutage = state.nowMs - this.#sinceMs >= silenceMs
    this.#set(this.#describe(failure), isOutage, isOutage)
  }

  /** Returns the failure that still counts. A server that is read-only or full answers some requests, so waiting pages must be saved to end it. */
  #noteFailure({ obstacle, isFailing }: LeaderRequests): string | undefined {
    const { unsaved } = this.#parts.zab
    const upTo = unsaved?.savedUpTo ?? 0
    if (obstacle !== undefined) this.#failure = isFailing ? { cause: obstacle, upTo } : undefined
    else if (unsaved?.isEmpty !== false || upTo !== this.#failure?.upTo) this.#failure = undefined
    return this.#failure?.cause
  }

  #set(cause: string | undefined, isOutage: boolean, stopsReads: boolean): void {
    const trouble = cause === undefined ? undefined : { cause, isOutage, stopsReads }
    const announcement = trouble && formatTrouble(trouble, maxFailureLength)
    if (announcement === this.announcement) return
    this.trouble = trouble
    this.announcement = announcement
    if (trouble?.isOutage === true) this.#noteOutage(trouble.cause)
    else this.#noteEnd()
  }

  #noteOutage(cause: string): void {
    const { state, wallMs } = this.#parts
    const [last, ...earlier] = this.records
    const sinceMs = Math.floor(wallMs() - (state.nowMs - this.#sinceMs))
    this.records =
      last !== undefined && sinceMs - (last.untilMs ?? sinceMs) < sameOutageMs
        ? [{ sinceMs: last.sinceMs, untilMs: undefined, cause }, ...earlier]
        : [{ sinceMs, untilMs: undefined, cause }, ...this.records].slice(0, maxRecordCount)
  }

  #noteEnd(): void {
    const [last, ...earlier] = this.records
    if (last === undefined || last.untilMs !== undefined) return
    this.records = [{ ...last, untilMs: Math.floor(this.#parts.wallMs()) }, ...earlier]
  }

  #waitingMs(): number {
    const { state, zab } = this.#parts
    const { unsaved } = zab
    if (unsaved === null || unsaved.limit >= unsaved.quorumUpTo) this.#waiting = null
    else if (this.#waiting?.upTo !== unsaved.savedUpTo)
      this.#waiting = { upTo: unsaved.savedUpTo, sinceMs: state.nowMs }
    return this.#waiting === null ? 0 : state.nowMs - this.#waiting.sinceMs
  }

  #describe(failure: string): string {
    return describeBlocker({ type: 'failing', failure }, this.#parts.options.label)
  }
}
