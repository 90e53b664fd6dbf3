/** Tells a peer for how many znodes its heap has capacity. */
import type { Clock } from '@conclave/runtime'
import { HeapCapacity, heapUse } from '../platform/heap-capacity.ts'
import type { StartedPeer } from './start-peer.ts'

/** Time between two looks at the heap: each takes a few microseconds. */
const lookMs = 25

/** Looks at the heap of this thread until the peer is closed. */
export function watchHeap({ core, driver, peer }: StartedPeer, clock: Clock): void {
  const capacity = new HeapCapacity()
  let told: number | undefined
  let cancel: () => void
  const look = (): void => {
    const maxZnodes = capacity.measure(heapUse(), core.replica.tree.size)
    if (maxZnodes !== told) driver.events.add({ type: 'memory-measured', maxZnodes }, 'world')
    told = maxZnodes
    cancel = clock.after(lookMs, look)
  }
  look()
  void peer.closed.then(() => cancel())
}
