/**
 * Notices two cases in which any automatic rule would have to guess what the operator meant. notices.ts has the texts.
 *
 * Invariant U11: a prefix that another service has taken, and the use of half of the epochs,
 * each cause a warning, and change nothing.
 */
import type { ArchiveOptions } from '../../../step/archive.ts'
import type { ZabState } from '../../../zab/state.ts'
import { maxEpoch } from '../../../zxid.ts'
import type { MarkerAccess } from '../head/marker-access.ts'
import { epochsWarning, takenPrefixWarning } from '../support/notices.ts'
import type { Tenure } from './tenure.ts'

interface CautionParts {
  readonly state: ZabState
  readonly options: ArchiveOptions
  readonly marker: MarkerAccess
}

export class Cautions {
  readonly #parts: CautionParts
  #hasWarnedOfEpochs = false
  #hasWarnedOfPrefix = false

  constructor(parts: CautionParts) {
    this.#parts = parts
  }

  step(tenure: Tenure | null): void {
    if (tenure === null) return
    this.#maybeWarnOfEpochs(tenure)
    this.#maybeWarnOfPrefix(tenure)
  }

  #maybeWarnOfEpochs({ epoch }: Tenure): void {
    if (this.#hasWarnedOfEpochs || epoch < maxEpoch / 2) return
    this.#hasWarnedOfEpochs = true
    this.#parts.state.output.add(epochsWarning(epoch))
  }

  #maybeWarnOfPrefix({ blocker }: Tenure): void {
    const { state, options, marker } = this.#parts
    if (blocker === null) this.#hasWarnedOfPrefix = false
    if (blocker?.type !== 'foreign' || this.#hasWarnedOfPrefix || !options.isRegistry) return
    // Data that has never had a bucket, or has another name, is only at the wrong URL. The status says that.
    if (marker.applied === null || blocker.name !== options.name) return
    this.#hasWarnedOfPrefix = true
    state.output.add(takenPrefixWarning(options.label))
  }
}
