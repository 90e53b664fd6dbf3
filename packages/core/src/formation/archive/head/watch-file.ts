/**
 * The file `head-watch`, which carries a hold (head-watch.ts) across restarts. This class knows
 * only what the disk may have.
 *
 * Invariant U9: a member that follows a leader deletes its stored hold.
 */
import type { ArchiveOptions, WatchRecord } from '../../../step/archive.ts'
import type { StepOutput } from '../../../step/step-output.ts'

export class WatchFile {
  readonly #output: StepOutput
  readonly #isRegistry: boolean
  /** Records are not synced, so a later one without a hold proves nothing. */
  #hasWrittenHold: boolean

  constructor(output: StepOutput, options: ArchiveOptions) {
    this.#output = output
    this.#isRegistry = options.isRegistry
    this.#hasWrittenHold = options.watched !== undefined
  }

  write(record: WatchRecord): void {
    this.#output.add({ type: 'persist-watch', record })
    this.#hasWrittenHold ||= record.unchangedMs > 0
  }

  /** Deletes the file durably if it may have a hold. Only a registry needs that, because only there are claims relayed. */
  deleteHold(): void {
    if (!this.#hasWrittenHold || !this.#isRegistry) return
    this.#hasWrittenHold = false
    this.#output.add({ type: 'delete-watch' })
  }
}
