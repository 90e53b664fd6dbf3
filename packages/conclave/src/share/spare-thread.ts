/**
 * A thread that has loaded the peer's program. The process that is next in line keeps one, because starting it takes half
 * of the time in which no process has the peer.
 */
import type { Worker } from 'node:worker_threads'
import { startThread } from '../thread/app-side/open-in-thread.ts'

export class SpareThread {
  #worker: Worker | undefined
  #isReady = false
  #isOver = false

  /** Starts the thread. If that fails, there is none: opening the peer then reports why. */
  constructor(id: number) {
    startThread(id, 'spare').then(
      (worker) => {
        this.#worker = worker
        // Without a listener, an error would end the process.
        worker.on('error', () => undefined)
        worker.once('exit', () => (this.#worker = undefined))
        // The program says so once.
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

  /** Returns the thread to a caller that uses it, if it has started. */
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
