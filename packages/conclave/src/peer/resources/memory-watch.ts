/**
 * Measures the heap and the container's memory, tells the core how large the tree may grow, and warns before that is
 * reached. platform/heap-capacity.ts and platform/memory-capacity.ts make the estimates.
 */
import { dropSpareSlabs, footprintOf, unlimitedMemory } from '@conclave/core/internal'
import type { ContainerMemory, SharedMemory } from '@conclave/runtime'
import { HeapCapacity, heapUse } from '../../platform/heap-capacity.ts'
import { compactHeap, CompactionSchedule, heapLayout } from '../../platform/heap-compaction.ts'
import { headroomOf, isMemoryLow, MemoryCapacity } from '../../platform/memory-capacity.ts'
import { mibText, RepeatedWarning } from '../../platform/warning.ts'
import type { Warn } from '../driver/formation-work.ts'
import type { StartedPeer } from '../start-peer.ts'
import { MemoryReserves } from './memory-reserves.ts'

/** Time between two polls while the tree changes, and otherwise. Reading the container's files takes longer. */
const pollMs = { busy: 25, container: 100, idle: 1_000 }
/** Changed data may always wait for a checkpoint up to this size. */
const minBacklogBytes = 2 * 1024 * 1024
/** A reader thread takes up to 60 MiB, most of it garbage. The peer's thread has the memory for that already. */
const minThreadRoomBytes = 256 * 1024 * 1024
/** A checkpoint may be deferred if every limit leaves this much. It can then take about 200 MiB. */
const minSpareBytes = 512 * 1024 * 1024
/** A smaller tree is no real part of any shared limit, so those are not read. */
const minSharedTreeBytes = 2 * 1024 * 1024

export interface MemoryWatchOptions {
  /** Measures the container; `undefined` without a memory limit. */
  readonly container: (() => ContainerMemory) | undefined
  /** Measures the limits that the container shares. Others may fill or free them, so they only cause warnings. */
  readonly shared: () => readonly SharedMemory[]
  /** False if `limits.maxTreeBytes` was given, which wins. */
  readonly limitsTree: boolean
  readonly warn: Warn
}

export class MemoryWatch {
  readonly #options: MemoryWatchOptions
  readonly #heap = new HeapCapacity()
  readonly #memory = new MemoryCapacity()
  readonly #reserves = new MemoryReserves()
  readonly #compactions = new CompactionSchedule()
  readonly #lowWarning: RepeatedWarning
  readonly #fullWarning: RepeatedWarning
  #budget = unlimitedMemory
  #size = { limitBytes: Infinity, capacityBytes: Infinity }
  #maxBacklogBytes = Infinity
  #hasSpareMemory = false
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
    const own = this.#options.container?.()
    const memory = [own, ...this.#sharedMemory(treeBytes)].find(
      (one) => one && isMemoryLow(one, treeBytes),
    )
    if (memory === undefined) return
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
    const [before, hadSpareMemory] = [this.#budget, this.#hasSpareMemory]
    const maxZnodes = this.#heap.measure(heapUse(), tree.size)
    if (maxZnodes !== before.maxZnodes) this.#budget = { ...before, maxZnodes }
    if (nowMs - this.#containerPolledMs >= pollMs.container) {
      this.#containerPolledMs = nowMs
      const treeBytes = footprintOf(tree.size, tree.bytes)
      const memory = this.#options.container?.()
      const shared = this.#sharedMemory(treeBytes)
      // Without a known limit, there may be one that the peer cannot see, such as that of a process manager.
      this.#hasSpareMemory =
        memory !== undefined &&
        shared.length > 0 &&
        [memory, ...shared].every((one) => one.limitBytes - one.usedBytes >= minSpareBytes)
      if (memory !== undefined) this.#onMeasured(peer, memory, treeBytes, nowMs)
      if (memory === undefined || !isMemoryLow(memory, treeBytes))
        this.#maybeWarnOfShared(shared, treeBytes, nowMs)
    }
    if (this.#budget === before && this.#hasSpareMemory === hadSpareMemory) return
    const measured = {
      budget: this.#budget,
      maxBacklogBytes: this.#maxBacklogBytes,
      hasSpareMemory: this.#hasSpareMemory,
      size: this.#size,
    }
    peer.driver.events.add({ type: 'memory-measured', ...measured }, 'world')
  }

  #sharedMemory(treeBytes: number): readonly SharedMemory[] {
    return treeBytes < minSharedTreeBytes ? [] : this.#options.shared()
  }

  #maybeWarnOfShared(shared: readonly SharedMemory[], treeBytes: number, nowMs: number): void {
    const memory = shared.find((one) => isMemoryLow(one, treeBytes))
    if (memory === undefined) return
    this.#lowWarning.emit(
      nowMs,
      `memory is getting low: ${useText(memory, treeBytes)}. No write is refused for that shared limit, so the kernel may kill this process. Delete data, add memory, or set the option maxMemoryBytes to this replica's part`,
    )
  }

  #onMeasured(
    { backend, driver }: StartedPeer,
    memory: ContainerMemory,
    treeBytes: number,
    nowMs: number,
  ): void {
    const { limitBytes, usedBytes } = memory
    const ownBytes = this.#options.limitsTree ? this.#memory.measure(memory, treeBytes) : Infinity
    const maxBytes = backend.treeCapacity(ownBytes)
    this.#size = { limitBytes, capacityBytes: ownBytes }
    const isFull = treeBytes >= maxBytes
    this.#budget = { ...this.#budget, ...this.#reserves.budgetOf(memory, treeBytes, maxBytes) }
    // LevelDB holds a checkpoint about three times, beside the one before it.
    this.#maxBacklogBytes = Math.max((limitBytes - usedBytes) / 6, minBacklogBytes)
    if (usedBytes > limitBytes - headroomOf(limitBytes) / 2) {
      // What deletes have freed is now needed for more than the tree.
      dropSpareSlabs()
      if (isMemoryLow(memory, treeBytes) && this.#compactions.claim(heapLayout(), memory, nowMs))
        void compactHeap()
    }
    driver.measured.memory = { limitBytes, usedBytes, capacityBytes: ownBytes, isFull }
    if (isFull) {
      this.#fullWarning.emit(
        nowMs,
        `the data has filled the replicas' memory, so writes that add data are refused with LIMIT_EXCEEDED, small values once their reserve is used up, and large maps with evict shrink. Here, ${useText(memory, treeBytes)}. Delete data, or raise the memory limit of all replicas`,
      )
    } else if (isMemoryLow(memory, treeBytes)) {
      this.#lowWarning.emit(
        nowMs,
        `memory is getting low: ${useText(memory, treeBytes)}. A recovery may not fit, and growth will soon be refused. Delete data, or raise the memory limit of all replicas`,
      )
    }
  }
}

function useText(memory: ContainerMemory | SharedMemory, treeBytes: number): string {
  const scope = 'scope' in memory ? memory.scope : 'container'
  return `the ${scope} uses ${mibText(memory.usedBytes)} of its ${mibText(memory.limitBytes)} of memory, with ${mibText(treeBytes)} of data`
}
