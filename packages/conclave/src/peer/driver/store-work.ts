/**
 * Performs the log and checkpoint I/O that the core (the peer's pure state machine) requests, and returns the results
 * to it as events.
 */
import {
  formatZxid,
  messageOf,
  type Checkpoint,
  type Effect,
  type Event,
  type LogRecord,
  type Zxid,
} from '@conclave/core/internal'
import { CorruptionError, type Log } from '@conclave/storage'
import type { Clock } from '@conclave/runtime'
import { storeChannel } from '../../platform/diagnostics.ts'
import { storageError } from './failures.ts'
import type { Measurements } from './measurements.ts'
import type { SnapshotRepair } from './snapshot-repair.ts'

interface StoreWorkOptions {
  readonly log: Log
  readonly snapshot: SnapshotRepair
  readonly clock: Clock
  readonly measured: Measurements
  readonly onEvent: (event: Event) => void
  /** The store has failed or is corrupt, and the peer must stop. */
  readonly onFailed: (cause: unknown) => void
}

export class StoreWork {
  readonly #options: StoreWorkOptions

  constructor(options: StoreWorkOptions) {
    this.#options = options
  }

  append(seq: number, records: readonly LogRecord[]): void {
    if (storeChannel.hasSubscribers) {
      storeChannel.publish({ type: 'appended', seq, records: records.length })
    }
    const { log, clock, measured } = this.#options
    measured.onAppending(seq, records, clock)
    log.append(seq, records)
  }

  purge(upTo: Zxid): void {
    this.#options.log.purge(upTo)
  }

  readLog({ reader, after, maxBytes }: Effect & { readonly type: 'read-log' }): void {
    const { log, onEvent, onFailed } = this.#options
    log.read(after, maxBytes).then(
      (pages) => onEvent({ type: 'log-read', reader, pages }),
      (error: unknown) => {
        if (error instanceof CorruptionError) onFailed(storageError('reading the log', error))
        else onEvent({ type: 'log-read-failed', reader, reason: messageOf(error) })
      },
    )
  }

  writeCheckpoint(checkpoint: Checkpoint): void {
    const { snapshot, clock, onEvent, onFailed } = this.#options
    const startedMs = clock.nowMs()
    snapshot.write(checkpoint).then(
      (isWritten) => {
        if (!isWritten) return onEvent({ type: 'checkpoint-failed' })
        if (storeChannel.hasSubscribers) {
          const upTo = formatZxid(checkpoint.summary.end.last)
          const tookMs = clock.nowMs() - startedMs
          storeChannel.publish({ type: 'checkpoint', upTo, tookMs })
        }
        onEvent({ type: 'checkpoint-written' })
      },
      (error: unknown) => onFailed(storageError('writing a checkpoint', error)),
    )
  }
}
