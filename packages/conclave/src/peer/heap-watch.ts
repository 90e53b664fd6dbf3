/** Tells a peer for how many znodes its heap has capacity. */
import type { Clock } from '@conclave/runtime'
import { HeapCapacity, heapUse } from '../platform/heap-capacity.ts'
import type { StartedPeer } from './start-peer.ts'

/** Time between two polls of the heap while the tree changes, and otherwise. */
const pollMs = { busy: 25, idle: 1_000 }

/** Looks at the heap of this thread, after steps of the peer. */
export function watchHeap({ core, driver }: StartedPeer, clock: Clock): void {
  const capacity = new HeapCapacity()
  let told: number | undefined
  let polledMs = -Infinity
  let polledAt = core.replica.lastApplied
  const poll = (nowMs: number): void => {
    const { lastApplied, tree } = core.replica
    if (nowMs - polledMs < (lastApplied === polledAt ? pollMs.idle : pollMs.busy)) return
    polledMs = nowMs
    polledAt = lastApplied
    const maxZnodes = capacity.measure(heapUse(), tree.size)
    if (maxZnodes !== told) driver.events.add({ type: 'memory-measured', maxZnodes }, 'world')
    told = maxZnodes
  }
  poll(clock.nowMs())
  driver.afterStep = poll
}
