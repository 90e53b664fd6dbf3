/**
 * Watches the stored schedules in the hash buckets that this member (process) owns. One watch per bucket reports
 * changes of its schedules, but not of their run records. A schedule gets its own watch only while another process may
 * write its record: while its run is offered to other processes, or is in progress in one.
 */
import type { Session, Watch } from '@conclave/core'
import { childPath, parentOf } from '@conclave/core/internal'
import { endWatch } from '../../support/ownership/ownership.ts'
import { confirmEnding } from '../../support/writes/retry.ts'
import { childrenOf } from './schedule-znodes.ts'

/** Receives what the watches report. */
export interface ScheduleListener {
  /** The schedule or its record may have changed, or the schedule is no longer this member's. */
  onChanged(path: string): void
  /** The watch of a schedule's record has failed. */
  onRefused(path: string, error: unknown): void
}

interface RecordWatch {
  readonly changes: Watch
  revision: number
}

export class ScheduleWatches {
  readonly #session: Session
  readonly #listener: ScheduleListener
  /** The paths of the schedules in each bucket of this member. */
  readonly #buckets = new Map<string, Set<string>>()
  readonly #records = new Map<string, RecordWatch>()
  #revision = 0

  constructor(session: Session, listener: ScheduleListener) {
    this.#session = session
    this.#listener = listener
  }

  /** Returns true if the schedule exists in a bucket of this member. */
  owns(path: string): boolean {
    return this.#buckets.get(parentOf(path))?.has(path) === true
  }

  /** Follows the schedules of a bucket until the signal aborts. */
  async followBucket(bucket: string, signal: AbortSignal): Promise<void> {
    const paths = new Set<string>()
    const onChanged = (path: string): void => {
      paths.add(path)
      this.#listener.onChanged(path)
    }
    const onDeleted = (path: string): void => {
      paths.delete(path)
      this.unwatchRecord(path)
      this.#listener.onChanged(path)
    }
    const list = async (): Promise<void> => {
      const names = await childrenOf(this.#session, bucket, { signal })
      for (const path of paths) onDeleted(path)
      for (const name of names) onChanged(childPath(bucket, name))
    }
    this.#buckets.set(bucket, paths)
    // Watch before listing, so that no change is missed.
    const changes = this.#session.watch(bucket, { depth: 'children', signal })
    try {
      await list()
      for await (const change of changes) {
        if (change.type === 'gap') await list()
        else if (change.path === bucket) continue
        else if (change.type === 'deleted') onDeleted(change.path)
        else onChanged(change.path)
      }
    } catch (error) {
      await confirmEnding(error, signal)
      throw error
    } finally {
      this.#buckets.delete(bucket)
      for (const path of paths) onDeleted(path)
      await changes.return()
    }
  }

  /**
   * Watches the record of an owned schedule, unless it is already watched. Returns a revision number, which rises
   * whenever the schedule or its record changes.
   */
  watchRecord(path: string): number {
    let watch = this.#records.get(path)
    if (watch === undefined) {
      watch = { changes: this.#session.watch(path, { depth: 'subtree' }), revision: 0 }
      this.#records.set(path, watch)
      void this.#followRecord(path, watch)
    }
    return watch.revision
  }

  isWatchingRecord(path: string): boolean {
    return this.#records.has(path)
  }

  unwatchRecord(path: string): void {
    const watch = this.#records.get(path)
    this.#records.delete(path)
    if (watch !== undefined) endWatch(watch.changes)
  }

  async #followRecord(path: string, watch: RecordWatch): Promise<void> {
    try {
      // The first round covers a change between the last read and the start of the watch.
      do {
        watch.revision = this.#revision += 1
        this.#listener.onChanged(path)
      } while ((await watch.changes.next()).done !== true)
    } catch (error) {
      this.unwatchRecord(path)
      this.#listener.onRefused(path, error)
    }
  }
}
