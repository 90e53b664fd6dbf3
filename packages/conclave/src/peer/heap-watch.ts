/** Estimates how many znodes fit into the heap, and reports that limit to the core. */
import type { Clock } from '@conclave/runtime'
import { HeapCapacity, heapUse } from '../platform/heap-capacity.ts'
import type { StartedPeer } from './start-peer.ts'

/** Time between two polls of the heap while the tree changes, and otherwise. */
const pollMs = { busy: 25, idle: 1_000 }

/** Polls this thread's heap usage after steps of the core, and reports each change of the estimate. */
export function watchHeap({ core, driver }: StartedPeer, clock: Clock): void {
  const capacity = new HeapCapacity()
  let reported: number | undefined
  let polledMs = -Infinity
  let polledZxid = core.replica.lastApplied
  const poll = (nowMs: number): void => {
    const { lastApplied, tree } = core.replica
    if (nowMs - polledMs < (lastApplied === polledZxid ? pollMs.idle : pollMs.busy)) return
    polledMs = nowMs
    polledZxid = lastApplied
    const maxZnodes = capacity.measure(heapUse(), tree.size)
    if (maxZnodes !== reported) driver.events.add({ type: 'memory-measured', maxZnodes }, 'world')
    reported = maxZnodes
  }
  poll(clock.nowMs())
  driver.afterStep = poll
}
