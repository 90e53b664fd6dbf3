/**
 * Measures the heap and the container's memory, tells the core how large the tree may grow, and warns before that is
 * reached. platform/heap-capacity.ts and platform/memory-capacity.ts make the estimates.
 */
import {
  dropSpareSlabs,
  footprintOf,
  unlimitedMemory,
  type MemoryBudget,
} from '@conclave/core/internal'
import type { ContainerMemory } from '@conclave/runtime'
import { HeapCapacity, heapUse } from '../platform/heap-capacity.ts'
import {
  guaranteedBytesOf,
  headroomOf,
  isMemoryLow,
  MemoryCapacity,
} from '../platform/memory-capacity.ts'
import { mibText, RepeatedWarning } from '../platform/warning.ts'
import type { Warn } from './driver/formation-work.ts'
import type { StartedPeer } from './start-peer.ts'

/** Time between two polls while the tree changes, and otherwise. Reading the container's files takes longer. */
const pollMs = { busy: 25, container: 100, idle: 1_000 }
/** Changed data may always wait for a checkpoint up to this size. */
const minBacklogBytes = 2 * 1024 * 1024
/** A reader thread takes up to 60 MiB, most of it garbage. The peer's thread has the memory for that already. */
const minThreadRoomBytes = 256 * 1024 * 1024

export interface MemoryWatchOptions {
  /** Measures the container; `undefined` without a memory limit. */
  readonly container: (() => ContainerMemory) | undefined
  /** False if `limits.maxTreeBytes` was given, which wins. */
  readonly limitsTree: boolean
  readonly warn: Warn
}

export class MemoryWatch {
  readonly #options: MemoryWatchOptions
  readonly #heap = new HeapCapacity()
  readonly #memory = new MemoryCapacity()
  readonly #lowWarning: RepeatedWarning
  readonly #fullWarning: RepeatedWarning
  #budget = unlimitedMemory
  #maxBacklogBytes = Infinity
  #polledMs = -Infinity
  #containerPolledMs = -Infinity
  #polledZxid = 0

  constructor(options: MemoryWatchOptions) {
    this.#options = options
    this.#lowWarning = new RepeatedWarning('CONCLAVE_MEMORY_LOW', options.warn)
    this.#fullWarning = new RepeatedWarning('CONCLAVE_MEMORY_FULL', options.warn)
  }

  /** False if the container cannot spare the memory of a thread that reads a snapshot. */
  get hasRoomForThread(): boolean {
    const memory = this.#options.container?.()
    return memory === undefined || memory.limitBytes - memory.usedBytes > minThreadRoomBytes
  }

  /** Warns while a snapshot is loaded, because the kernel may kill the process before the end. */
  onLoading(treeBytes: number, nowMs: number): void {
    if (nowMs - this.#containerPolledMs < pollMs.busy) return
    this.#containerPolledMs = nowMs
    const memory = this.#options.container?.()
    if (memory === undefined || !isMemoryLow(memory, treeBytes)) return
    this.#lowWarning.emit(
      nowMs,
      `this peer is still loading its data, and ${useText(memory, treeBytes)}. If the process is killed now, raise its memory limit`,
    )
  }

  /** Measures if it is time, and reports a new budget. Call this after each step of the core. */
  poll(peer: StartedPeer, nowMs: number): void {
    const { lastApplied, tree } = peer.core.replica
    const isIdle = lastApplied === this.#polledZxid
    if (nowMs - this.#polledMs < (isIdle ? pollMs.idle : pollMs.busy)) return
    this.#polledMs = nowMs
    this.#polledZxid = lastApplied
    const before = this.#budget
    const maxZnodes = this.#heap.measure(heapUse(), tree.size)
    if (maxZnodes !== before.maxZnodes) this.#budget = { ...before, maxZnodes }
    const { container } = this.#options
    if (container !== undefined && nowMs - this.#containerPolledMs >= pollMs.container) {
      this.#containerPolledMs = nowMs
      this.#onMeasured(peer, container(), footprintOf(tree.size, tree.bytes), nowMs)
    }
    if (this.#budget === before) return
    const measured = { budget: this.#budget, maxBacklogBytes: this.#maxBacklogBytes }
    peer.driver.events.add({ type: 'memory-measured', ...measured }, 'world')
  }

  #onMeasured(
    { backend, driver }: StartedPeer,
    memory: ContainerMemory,
    treeBytes: number,
    nowMs: number,
  ): void {
    const { limitBytes, usedBytes } = memory
    const ownBytes = this.#options.limitsTree ? this.#memory.measure(memory, treeBytes) : Infinity
    const maxBytes = Math.min(ownBytes, backend.treeCapacityOfMajority(ownBytes))
    this.#budget = budgetOf(this.#budget.maxZnodes, maxBytes, memory, treeBytes)
    // LevelDB holds a checkpoint about three times, beside the one before it.
    this.#maxBacklogBytes = Math.max((limitBytes - usedBytes) / 6, minBacklogBytes)
    // What deletes have freed is then needed for more than the tree.
    if (usedBytes > limitBytes - headroomOf(limitBytes) / 2) dropSpareSlabs()
    const isFull = treeBytes >= maxBytes
    driver.measured.memory = { limitBytes, usedBytes, capacityBytes: ownBytes, isFull }
    if (isFull) {
      this.#fullWarning.emit(
        nowMs,
        `the data has filled the replicas' memory, so writes that add data are refused with LIMIT_EXCEEDED, and maps with evict shrink. Here, ${useText(memory, treeBytes)}. Delete data, or raise the memory limit of all replicas`,
      )
    } else if (isMemoryLow(memory, treeBytes)) {
      this.#lowWarning.emit(
        nowMs,
        `memory is getting low: ${useText(memory, treeBytes)}. A recovery may not fit, and growth will soon be refused. Delete data, or raise the memory limit of all replicas`,
      )
    }
  }
}

/** Maps with `evict` stop an eighth earlier, which leaves room for the data that cannot be evicted. */
function budgetOf(
  maxZnodes: number,
  maxBytes: number,
  { limitBytes, usedBytes }: ContainerMemory,
  treeBytes: number,
): MemoryBudget {
  const evictingBytes = Math.min(
    Math.max((maxBytes * 7) / 8, guaranteedBytesOf(limitBytes)),
    maxBytes,
  )
  const half = headroomOf(limitBytes) / 2
  // However far the tree is beyond the budget, jobs continue while half of the headroom is free.
  const free = limitBytes - half - usedBytes
  const reserveBytes = Math.max(half, free > 0 ? treeBytes - maxBytes + free : 0)
  return { maxZnodes, evictingBytes, maxBytes, reserveBytes }
}

function useText({ limitBytes, usedBytes }: ContainerMemory, treeBytes: number): string {
  return `the container uses ${mibText(usedBytes)} of its ${mibText(limitBytes)} of memory, with ${mibText(treeBytes)} of data`
}
