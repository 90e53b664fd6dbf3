/**
 * The least time between two writes of the head for saves, which only limits their rate. It is the one time of the archive that
 * includes the jumps of the test kit's clock, so no rule of ownership may use it.
 */
import type { ArchiveOptions } from '../../../step/archive.ts'
import type { ZabState } from '../../../zab/state.ts'
import type { HeadAccess } from './head-access.ts'
import { paceOf } from '../support/timing.ts'

interface GapParts {
  readonly state: ZabState
  readonly options: ArchiveOptions
  readonly access: HeadAccess
}

export class HeadGap {
  readonly #parts: GapParts
  #skippedMs = 0
  /** The last write that a jump has followed, and the time that was skipped before that jump. */
  #beforeJump = { writtenMs: -Infinity, skippedMs: 0 }

  constructor(parts: GapParts) {
    this.#parts = parts
  }

  /** True if the head may be written again now. */
  get isOver(): boolean {
    const { state, options, access } = this.#parts
    const before = this.#beforeJump
    const jumpedMs = before.writtenMs === access.writtenMs ? this.#skippedMs - before.skippedMs : 0
    return !access.isBusy && state.nowMs + jumpedMs >= access.writtenMs + paceOf(options).headGapMs
  }

  /** `skippedMs` is the total of all jumps. */
  tick(skippedMs: number): void {
    const { writtenMs } = this.#parts.access
    if (skippedMs !== this.#skippedMs && writtenMs !== this.#beforeJump.writtenMs)
      this.#beforeJump = { writtenMs, skippedMs: this.#skippedMs }
    this.#skippedMs = skippedMs
  }
}
