/**
 * The file `head-watch`, which carries a hold (head-watch.ts) across restarts. This class knows
 * only what the disk may have.
 *
 * Invariant U9: a member that follows a leader deletes its stored hold.
 */
import type { ArchiveOptions, WatchRecord } from '../../../step/archive.ts'
import type { Outbox } from '../../../step/outbox.ts'

export class WatchFile {
  readonly #outbox: Outbox
  readonly #isRegistry: boolean
  /** Records are not synced, so a later one without a hold proves nothing. */
  #hasWrittenHold: boolean

  constructor(outbox: Outbox, options: ArchiveOptions) {
    this.#outbox = outbox
    this.#isRegistry = options.isRegistry
    this.#hasWrittenHold = options.watched !== undefined
  }

  write(record: WatchRecord): void {
    this.#outbox.add({ type: 'persist-watch', record })
    this.#hasWrittenHold ||= record.unchangedMs > 0
  }

  /** Deletes the file durably if it may have a hold. Only a registry needs that, because only there are claims relayed. */
  deleteHold(): void {
    if (!this.#hasWrittenHold || !this.#isRegistry) return
    this.#hasWrittenHold = false
    this.#outbox.add({ type: 'delete-watch' })
  }
}
