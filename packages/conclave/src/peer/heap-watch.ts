/** Tells a peer for how many znodes its heap has capacity. */
import type { Clock } from '@conclave/runtime'
import { HeapCapacity, heapUse } from '../platform/heap-capacity.ts'
import type { StartedPeer } from './start-peer.ts'

/** Time between two looks at the heap while the tree changes, and otherwise. */
const lookMs = { busy: 25, idle: 1_000 }

/** Looks at the heap of this thread, after steps of the peer. */
export function watchHeap({ core, driver }: StartedPeer, clock: Clock): void {
  const capacity = new HeapCapacity()
  let told: number | undefined
  let lookedMs = -Infinity
  let lookedAt = core.replica.lastApplied
  const look = (nowMs: number): void => {
    const { lastApplied, tree } = core.replica
    if (nowMs - lookedMs < (lastApplied === lookedAt ? lookMs.idle : lookMs.busy)) return
    lookedMs = nowMs
    lookedAt = lastApplied
    const maxZnodes = capacity.measure(heapUse(), tree.size)
    if (maxZnodes !== told) driver.events.add({ type: 'memory-measured', maxZnodes }, 'world')
    told = maxZnodes
  }
  look(clock.nowMs())
  driver.afterStep = look
}
