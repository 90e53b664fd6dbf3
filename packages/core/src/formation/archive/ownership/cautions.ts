/**
 * Notices three cases in which any automatic rule would have to guess what the operator meant. notices.ts has the texts.
 *
 * Invariant U11: a prefix that another service has taken, a replica on a copy of the prefix, and the use of half of the
 * epochs each cause a warning, and change nothing.
 */
import type { ArchiveOptions } from '../../../step/archive.ts'
import type { ZabState } from '../../../zab/state.ts'
import type { Zab } from '../../../zab/zab.ts'
import { maxEpoch } from '../../../zxid.ts'
import type { HeadAccess } from '../head/head-access.ts'
import type { MarkerAccess } from '../head/marker-access.ts'
import { copiedPrefixWarning, epochsWarning, takenPrefixWarning } from '../support/notices.ts'
import type { Tenure } from './tenure.ts'
import { copyCheckDelaysMs } from '../support/timing.ts'

interface CautionParts {
  readonly state: ZabState
  readonly zab: Zab
  readonly options: ArchiveOptions
  readonly access: HeadAccess
  readonly marker: MarkerAccess
}

export class Cautions {
  readonly #parts: CautionParts
  /** One for each read that is left. Only a peer that starts empty chooses its ensemble by the head. */
  #delaysMs: readonly number[]
  #waitsSinceMs = Infinity
  #hasWarnedOfEpochs = false
  #hasWarnedOfPrefix = false

  constructor(parts: CautionParts) {
    const { options, state } = (this.#parts = parts)
    this.#delaysMs = options.isRegistry && state.currentEpoch === 0 ? copyCheckDelaysMs : []
  }

  step(tenure: Tenure | null): void {
    if (tenure === null) return this.#maybeReadHead()
    this.#delaysMs = []
    this.#maybeWarnOfEpochs(tenure)
    this.#maybeWarnOfPrefix(tenure)
  }

  /** A leader names a new member in its head within seconds. So a head that still omits this peer may not be the leader's. */
  #onHeadRead(): void {
    const { state, access, options } = this.#parts
    const members = access.reading?.head?.profile?.members
    const isNamed = members?.some((one) => one.directoryId === state.options.formation?.directoryId)
    if (isNamed === false && this.#delaysMs.length === 1)
      state.outbox.add(copiedPrefixWarning(options.label))
    this.#delaysMs = isNamed === true ? [] : this.#delaysMs.slice(1)
    this.#waitsSinceMs = Infinity
  }

  #maybeReadHead(): void {
    const { state, zab, access } = this.#parts
    const delayMs = this.#delaysMs[0]
    if (delayMs === undefined) return
    // A head omits the members that have left.
    const isMember = state.members.some(({ id, hasLeft }) => id === state.id && hasLeft !== true)
    this.#waitsSinceMs =
      isMember && zab.followed !== 0 ? Math.min(this.#waitsSinceMs, state.nowMs) : Infinity
    if (state.nowMs < this.#waitsSinceMs + delayMs) return
    access.read('read', 0, { onAnswer: () => this.#onHeadRead() })
  }

  #maybeWarnOfEpochs({ epoch }: Tenure): void {
    if (this.#hasWarnedOfEpochs || epoch < maxEpoch / 2) return
    this.#hasWarnedOfEpochs = true
    this.#parts.state.outbox.add(epochsWarning(epoch))
  }

  #maybeWarnOfPrefix({ blocker }: Tenure): void {
    const { state, options, marker } = this.#parts
    if (blocker === null) this.#hasWarnedOfPrefix = false
    if (blocker?.type !== 'foreign' || this.#hasWarnedOfPrefix || !options.isRegistry) return
    // Data that has never had a bucket, or has another name, is only at the wrong URL. The status says that.
    if (marker.applied === null || blocker.name !== options.name) return
    this.#hasWarnedOfPrefix = true
    state.outbox.add(takenPrefixWarning(options.label))
  }
}
