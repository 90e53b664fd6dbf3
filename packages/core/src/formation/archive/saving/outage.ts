/**
 * Explains why calls wait for the shared storage, on every peer whose commits need it. Nothing decides by this: it is for errors,
 * the status and the log.
 */
import type { ArchiveOptions } from '../../../step/archive.ts'
import type { ZabState } from '../../../zab/state.ts'
import type { Zab } from '../../../zab/zab.ts'
import type { Zxid } from '../../../zxid.ts'
import { describeBlocker } from '../support/reasons.ts'
import { slowSaveMs } from '../support/timing.ts'
import type { SaveRequests } from './save-requests.ts'
import type { Saves } from './saves.ts'

interface OutageParts {
  readonly state: ZabState
  readonly zab: Zab
  readonly options: ArchiveOptions
  readonly saves: Saves
}

const slowFailure = `it has confirmed no write for more than ${String(slowSaveMs)} ms`

export class Outage {
  /** A phrase such as "cannot use URL: cause", about this peer or its leader; `undefined` while the storage works. */
  failure: string | undefined
  readonly #parts: OutageParts
  /** Since when pages that a quorum has are waiting, while the saved ones end at `upTo`. */
  #waiting: { readonly upTo: Zxid; readonly sinceMs: number } | null = null

  constructor(parts: OutageParts) {
    this.#parts = parts
  }

  /** `failure` is that of the leader's last request. */
  stepAsLeader(requests: SaveRequests, savedUpTo: Zxid, failure: string | undefined): void {
    // A request that hangs fails only after a caller has given up.
    const isSlow = this.#waitingMs() >= slowSaveMs
    this.failure = failure ?? (isSlow ? this.#describe(slowFailure) : undefined)
    requests.announce(savedUpTo, this.failure)
  }

  /** `ownFailure` is that of this peer's last request. It counts only without a leader, whose election may need the storage. */
  stepAsOther(ownFailure: string | undefined): void {
    const { zab, saves } = this.#parts
    this.#waiting = null
    this.failure =
      zab.isFollowing || ownFailure === undefined ? saves.leaderFailure : this.#describe(ownFailure)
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
