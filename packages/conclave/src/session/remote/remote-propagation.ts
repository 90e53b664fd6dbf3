/** `Propagation` over the wire. ZooKeeper cannot tell, so nothing waits there. */
import type { Clock } from '@conclave/runtime'
import type { Client } from '@conclave/zookeeper'
import type { Propagation } from '../propagation.ts'

/** The peer answers within a second, unless it has stalled. */
const maxWaitMs = 1_000

export class RemotePropagation implements Propagation {
  readonly #client: Client
  readonly #clock: Clock
  /** The last spread ping. A connection may have only one in flight. */
  #asked: Promise<unknown> = Promise.resolve()
  /** The wait of those who have called since that ping was sent. They share the next one. */
  #next: Promise<void> | undefined

  constructor(client: Client, clock: Clock) {
    this.#client = client
    this.#clock = clock
  }

  spread(): Promise<void> {
    return (this.#next ??= new Promise((resolve) => {
      const cancel = this.#clock.after(maxWaitMs, resolve)
      this.#asked = this.#asked.then(async () => {
        this.#next = undefined
        await this.#client.spread()
        cancel()
        resolve()
      })
    }))
  }
}
