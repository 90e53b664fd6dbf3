/** `Propagation` for a peer in another thread. It answers from shared memory, unless it has to wait. */
import type { Propagation } from '../../session/propagation.ts'
import type { WorkerChannel } from './worker-channel.ts'

export class ThreadPropagation implements Propagation {
  readonly #thread: WorkerChannel

  constructor(thread: WorkerChannel) {
    this.#thread = thread
  }

  spread(): Promise<void> | undefined {
    if (this.#thread.sharedState.isSpread) return undefined
    // A peer that has closed or failed has nobody to wait for.
    return this.#thread.ask({ type: 'spread' }).catch(() => undefined) as Promise<void>
  }
}
