/**
 * Fits the log to the free space of its disk, and warns before the disk is full. With the default limits, the log alone
 * takes about 150 MiB however small the data is. A limit that the application has given stays as it is.
 */
import { footprintOf, type Limits, type LogRetention } from '@conclave/core/internal'
import { freeBytesOf } from '@conclave/storage'
import { mibText, RepeatedWarning } from '../../platform/warning.ts'
import type { PeerOptions } from '../../options/options.ts'
import type { Warn } from '../driver/formation-work.ts'
import type { StartedPeer } from '../start-peer.ts'

const mib = 1024 * 1024
/** Time between two polls while the tree changes, and otherwise. */
const pollMs = { busy: 1_000, idle: 10_000 }
/** LevelDB needs about this much for a compaction. */
const minFreeBytes = 16 * mib

/**
 * Returns the size of the log's segments, which are deleted only as a whole, and read as a whole at a start. It is the
 * default with 256 MiB of free space and a memory limit of 1 GiB.
 */
export function segmentBytesFor(freeBytes: number, memoryBytes = Infinity): number {
  const fitting = Math.min(freeBytes / 16, memoryBytes / 64)
  return Math.min(Math.max(Math.floor(fitting / mib), 1), 16) * mib
}

/** Returns how much of the log is kept. From 512 MiB on, these are the limits. */
export function retentionFor(
  freeBytes: number,
  { limits, givenLimits }: Pick<PeerOptions, 'limits' | 'givenLimits'>,
): LogRetention {
  const fitted = (name: keyof Limits, part: number): number =>
    givenLimits.includes(name)
      ? limits[name]
      : Math.min(limits[name], Math.max(Math.floor(freeBytes * part), mib))
  return {
    maxRetainedBytes: fitted('maxRetainedBytes', 1 / 4),
    checkpointLogBytes: fitted('checkpointLogBytes', 1 / 4),
    // The pinned pages themselves use up free space, so this allows them half of it.
    maxPinnedBytes: fitted('maxPinnedBytes', 1),
  }
}

export class DiskWatch {
  readonly #options: Pick<PeerOptions, 'dir' | 'limits' | 'givenLimits'>
  readonly #warning: RepeatedWarning
  #reported: LogRetention
  #polledMs = -Infinity
  #polledZxid = 0
  #isPolling = false

  constructor(options: Pick<PeerOptions, 'dir' | 'limits' | 'givenLimits'>, warn: Warn) {
    this.#options = options
    this.#reported = options.limits
    this.#warning = new RepeatedWarning('CONCLAVE_DISK_LOW', warn)
  }

  /** Starts a measurement if it is time. Call this after each step of the core. */
  poll(peer: StartedPeer, nowMs: number): void {
    const { lastApplied } = peer.core.replica
    const isIdle = lastApplied === this.#polledZxid
    if (this.#isPolling || nowMs - this.#polledMs < (isIdle ? pollMs.idle : pollMs.busy)) return
    this.#isPolling = true
    this.#polledMs = nowMs
    this.#polledZxid = lastApplied
    void freeBytesOf(this.#options.dir).then((freeBytes) => {
      this.#isPolling = false
      if (peer.backend.refusal === undefined) this.onMeasured(peer, freeBytes, nowMs)
    })
  }

  onMeasured({ core, driver }: StartedPeer, freeBytes: number, nowMs: number): void {
    driver.measured.diskFreeBytes = freeBytes === Infinity ? undefined : freeBytes
    const retention = retentionFor(freeBytes, this.#options)
    const names = Object.keys(retention) as (keyof LogRetention)[]
    if (names.some((name) => retention[name] !== this.#reported[name])) {
      this.#reported = retention
      driver.events.add({ type: 'disk-measured', retention }, 'world')
    }
    const { size, bytes } = core.replica.tree
    // A recovery, and a snapshot from the leader, each write one more copy of the data.
    const neededBytes = minFreeBytes + footprintOf(size, bytes)
    if (freeBytes >= neededBytes) return
    this.#warning.emit(
      nowMs,
      `the disk of ${this.#options.dir} has ${mibText(freeBytes)} free, and this peer needs ${mibText(neededBytes)} for compactions and for one more copy of its data. It stops when the disk is full: give it more space`,
    )
  }
}
