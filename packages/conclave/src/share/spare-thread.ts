/**
 * A preloaded worker thread for a shared peer. The standby process, which opens the peer when the current host exits,
 * keeps one ready: starting a thread would take half of the failover time.
 */
import type { Worker } from 'node:worker_threads'
import { startThread } from '../thread/app-side/open-in-thread.ts'

export class SpareThread {
  #worker: Worker | undefined
  #isReady = false
  #isOver = false

  /** Starts the thread. A failure is ignored here, because opening the peer reports it later. */
  constructor(id: number) {
    startThread(id, 'spare').then(
      (worker) => {
        this.#worker = worker
        // Without a listener, an error would end the process.
        worker.on('error', () => undefined)
        worker.once('exit', () => (this.#worker = undefined))
        // The worker posts one message when it has loaded.
        worker.once('message', () => (this.#isReady = true))
        if (this.#isOver) this.end()
      },
      () => undefined,
    )
  }

  /** True once the thread has loaded everything. */
  get isReady(): boolean {
    return this.#isReady
  }

  /** Hands the thread over to the caller. Returns `undefined` if it has not started. */
  take(): Worker | undefined {
    const worker = this.#worker
    this.#worker = undefined
    this.#isOver = true
    return worker
  }

  /** Ends the thread, unless it was taken. */
  end(): void {
    void this.take()?.terminate()
  }
}
