/**
 * A worker's copy of the fences and the windows. It is pure.
 *
 * Invariant: if it has fence N of a lane, the worker's index has every claim and window of that lane up to N. A claim
 * replaces that fence, so it is stored only if what it has counted was complete.
 */
import { Buffer } from 'node:buffer'
import type { Change, ReadResult, Stat } from '@conclave/core'
import { TransientMap } from '@conclave/core/internal'
import { Heap } from '../../support/heap.ts'
import { visit } from '../../support/visit.ts'
import {
  isWindowName,
  laneOf,
  parseFence,
  parseWindow,
  type Fence,
  type GroupWindow,
} from '../format/lanes.ts'
import type { QueueRate } from '../format/settings.ts'
import { horizonMsOf } from '../format/usage.ts'
import type { Draft } from '../writing/draft.ts'

/** Windows that pass within this time are deleted together. */
const sweepEveryMs = 1_000

export interface KnownWindow extends GroupWindow {
  readonly name: string
  readonly mzxid: number
  /** The leader's time from which it is deleted, or redated. */
  dueMs: number
}

export class LaneIndex {
  readonly #onWindowChanged: (group: string) => void
  readonly #fences = new Map<number, number>()
  readonly #byName = new TransientMap<string, KnownWindow>()
  readonly #byGroup = new TransientMap<string, KnownWindow>()
  /** Those that this worker has to look after. */
  readonly #due = new Heap<KnownWindow>((a, b) => a.dueMs < b.dueMs)
  readonly #rateOf: (group: string) => QueueRate | false
  #isOwn: (lane: number) => boolean = () => true
  /** No start needs a later time of the leader to be credible, apart from those that wait to be redated. */
  #credibleMs = -Infinity
  /** That of the last deletion of a window that the watch has reported. */
  #deletedZxid = 0

  constructor(
    rateOf: (group: string) => QueueRate | false,
    onWindowChanged: (group: string) => void,
  ) {
    this.#rateOf = rateOf
    this.#onWindowChanged = onWindowChanged
  }

  /** The leader's time from which `due` yields something. */
  get dueMs(): number {
    return this.#due.first?.dueMs ?? Infinity
  }

  fence(lane: number): Fence {
    return { lane, number: this.#fences.get(lane) ?? 0 }
  }

  window(group: string): KnownWindow | undefined {
    return this.#byGroup.get(group)
  }

  /** Notes that the rate of a group may have changed. */
  refresh(group: string): void {
    const window = this.#byGroup.get(group)
    if (window !== undefined) this.#schedule(window)
  }

  /** Like `refresh` for all groups, and notes which lanes are this worker's. */
  configure(isOwn: (lane: number) => boolean): void {
    this.#isOwn = isOwn
    for (const window of this.#byName.values()) this.#schedule(window)
  }

  /** Notes a change that the watch reports. `name` is its path below `jobs`. */
  onWatched(name: string, change: Exclude<Change, { readonly type: 'gap' }>): void {
    if (change.type !== 'deleted') this.onStored(name, change)
    else if (isWindowName(name)) {
      this.#deletedZxid = change.zxid
      this.#onDeleted(name, change.zxid)
    }
  }

  /** Notes a commit of this worker, so that its next plan need not wait for the watch. */
  onCommitted({ fences, windows }: Pick<Draft, 'fences' | 'windows'>, commit: Stat): void {
    // The watch is further, and this could revive a window.
    if (this.#deletedZxid > commit.mzxid) return
    for (const [name, { value }] of windows) {
      if (value === undefined) this.#onDeleted(name, commit.mzxid)
      else this.onStored(name, { data: Buffer.from(value), stat: commit })
    }
    // A fence that only the plan of the app's other worker has replaced may be ahead of this index.
    for (const [lane, number] of fences)
      if (this.fence(lane).number === number) this.#onFence({ lane, number: number + 1 })
  }

  /** Notes a znode that was read or written. */
  onStored(name: string, { data, stat }: ReadResult): void {
    const fence = parseFence(name)
    if (fence !== undefined) this.#onFence(fence)
    if (!isWindowName(name) || !this.#forget(name, stat.mzxid)) return
    const { group, starts } = parseWindow(data, stat.mtime, name)
    const window = { group, starts, name, mzxid: stat.mzxid, dueMs: 0 }
    this.#byName.set(name, window)
    this.#byGroup.set(group, window)
    this.#schedule(window)
    this.#onWindowChanged(group)
  }

  /** Makes the windows due that have starts in the future, because the clock was set back. */
  checkDates(latestMs: number): void {
    if (this.#credibleMs <= latestMs) return
    for (const window of this.#byName.values()) {
      if (this.#credibleMsOf(window) <= latestMs) continue
      window.dueMs = 0
      this.#due.toggle(window, this.#isOwn(laneOf(window.group)))
    }
    this.#credibleMs = latestMs
  }

  /** Yields the windows that have passed, or have to be redated. The index must not change meanwhile. */
  *due(nowMs: number): Generator<KnownWindow> {
    const next = (): KnownWindow | undefined => (this.dueMs <= nowMs ? this.#due.first : undefined)
    yield* visit(next, () => this.#due)
  }

  #onDeleted(name: string, zxid: number): void {
    const window = this.#byName.get(name)
    if (window !== undefined && this.#forget(name, zxid)) this.#onWindowChanged(window.group)
  }

  #onFence({ lane, number }: Fence): void {
    if (number > (this.#fences.get(lane) ?? 0)) this.#fences.set(lane, number)
  }

  /** Drops a window for a state of this zxid. Returns false if a later one is known, as after a write of this worker. */
  #forget(name: string, zxid: number): boolean {
    const window = this.#byName.get(name)
    if (window === undefined) return true
    if (window.mzxid >= zxid) return false
    this.#byName.delete(name)
    this.#byGroup.delete(window.group)
    this.#due.delete(window)
    return true
  }

  #credibleMsOf(window: KnownWindow): number {
    const rate = this.#rateOf(window.group)
    return rate === false ? -Infinity : lastStartMsOf(window) - horizonMsOf(rate, 0)
  }

  #schedule(window: KnownWindow): void {
    const rate = this.#rateOf(window.group)
    const passesMs = rate === false ? 0 : lastStartMsOf(window) + rate.windowMs
    window.dueMs = Math.ceil(passesMs / sweepEveryMs) * sweepEveryMs
    this.#credibleMs = Math.max(this.#credibleMs, this.#credibleMsOf(window))
    this.#due.toggle(window, this.#isOwn(laneOf(window.group)))
  }
}

function lastStartMsOf({ starts }: GroupWindow): number {
  return starts.at(-1)?.[0] ?? 0
}
