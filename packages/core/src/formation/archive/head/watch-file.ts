/**
 * The file `head-watch`, which carries a hold (head-watch.ts) across restarts. This class knows
 * only what the disk may have.
 *
 * Invariant U9: no stored hold outlasts an echo, by which a leader of 0.10.0 renews its lease.
 */
import type { ArchiveOptions, WatchRecord } from '../../../step/archive.ts'
import type { Outbox } from '../../../step/outbox.ts'

export class WatchFile {
  readonly #outbox: Outbox
  readonly #isRegistry: boolean
  /** Records are not synced, so a later one without a hold proves nothing. */
  #hasWrittenHold: boolean
  #pendingDeleteCount = 0

  constructor(outbox: Outbox, options: ArchiveOptions) {
    this.#outbox = outbox
    this.#isRegistry = options.isRegistry
    this.#hasWrittenHold = options.watched !== undefined
  }

  /** True while a restart could resume a hold, even after a power failure. */
  get mayHaveHold(): boolean {
    return this.#hasWrittenHold || this.#pendingDeleteCount > 0
  }

  write(record: WatchRecord): void {
    this.#outbox.add({ type: 'persist-watch', record })
    this.#hasWrittenHold ||= record.unchangedMs > 0
  }

  /** Deletes the file durably if it may have a hold. Only a registry needs that, because only there do pings renew a lease. */
  deleteHold(): void {
    if (!this.#hasWrittenHold || !this.#isRegistry) return
    this.#hasWrittenHold = false
    this.#pendingDeleteCount += 1
    this.#outbox.add({ type: 'delete-watch' })
  }

  onDeleted(): void {
    this.#pendingDeleteCount -= 1
  }
}
