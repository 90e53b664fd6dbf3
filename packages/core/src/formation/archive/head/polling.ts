/**
 * Reads the head for a peer that waits. A bucket charges for each request, most for writes and listings. So after a minute
 * the peer spares those, until the head shows that its wait may end. It still reads the head every `pollMs`.
 */
import type { ArchiveOptions } from '../../../step/archive.ts'
import type { ZabState } from '../../../zab/state.ts'
import { longWaitMs } from '../../support/timing.ts'
import type { HeadAccess } from './head-access.ts'
import type { HeadWatch } from './head-watch.ts'
import type { ArchiveBlocker } from '../support/reasons.ts'
import { maxPollGapMs, overdueMs, paceOf, pollMs } from '../support/timing.ts'

interface PollingParts {
  readonly state: ZabState
  readonly options: ArchiveOptions
  readonly access: HeadAccess
  readonly watch: HeadWatch
}

/** The blockers that end if the head stays as it is. */
const passing: readonly ArchiveBlocker['type'][] = [
  'in-use',
  'claimed',
  'empty',
  'inherited',
  'stray',
  'unreached',
]

export class Polling {
  readonly #parts: PollingParts
  /** What the peer waits for. Another epoch is another leader, which may be within reach. */
  #wait: {
    readonly type: ArchiveBlocker['type'] | undefined
    readonly epoch: number | undefined
    readonly sinceMs: number
  } | null = null
  #polledMs = -Infinity

  constructor(parts: PollingParts) {
    this.#parts = parts
  }

  get isSparing(): boolean {
    const { state, watch } = this.#parts
    const wait = this.#wait
    if (wait === null || state.nowMs - wait.sinceMs < longWaitMs) return false
    const hasOwnerStopped = watch.head?.isClosed === true || watch.record.unchangedMs >= overdueMs
    return !hasOwnerStopped || !passing.some((type) => type === wait.type)
  }

  step(blocker: ArchiveBlocker | null): void {
    const { state, options, access, watch } = this.#parts
    const { nowMs } = state
    const [type, epoch, before] = [blocker?.type, watch.head?.epoch, this.#wait]
    const isSame = before !== null && before.type === type && before.epoch === epoch
    if (!isSame || nowMs - this.#polledMs >= maxPollGapMs)
      this.#wait = { type, epoch, sinceMs: nowMs }
    this.#polledMs = nowMs
    const { isSparing } = this
    // Only a probe shows that writes work again.
    const kind = isSparing && access.failure === undefined ? 'watch' : 'probe'
    access.read(kind, isSparing ? pollMs : paceOf(options).pollMs)
  }
}
