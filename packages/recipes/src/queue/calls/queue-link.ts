/** Connects the calls of one queue to its writer. All queues of an app share one write queue, with a lane for each. */
import type { Call } from '@conclave/core'
import { codeOf } from '../../support/error-codes.ts'
import { WriteQueue } from '../../support/writes/write-queue.ts'
import { NoWorkerWarning } from './no-worker-warning.ts'
import { QueueState, type QueueHost } from '../queue-state.ts'
import type { Change } from '../writing/changes.ts'
import { QueueWriter } from '../writing/writer.ts'

/** Long enough for a failover. */
const defaultTimeoutMs = 10_000
const busyMs = 20
const unlimited = { timeoutMs: Infinity }
const nothing: Change<undefined> = { bytes: 0, apply: () => undefined }

export class QueueLink {
  readonly state: QueueState
  readonly writer: QueueWriter
  readonly noWorkerWarning: NoWorkerWarning
  readonly #writes: WriteQueue<Change, unknown>

  constructor(state: QueueState, writes: WriteQueue<Change, unknown>) {
    this.state = state
    this.writer = new QueueWriter(state)
    this.noWorkerWarning = new NoWorkerWarning(state)
    this.#writes = writes
  }

  /** Throws `BUSY` if this process has no memory for further calls. Call it before data is encoded. */
  checkMemory(what: string): void {
    this.#writes.checkMemory(this.state.layout.root, what)
  }

  /** Queues a change behind all earlier ones. `what` begins its errors. Throws `BUSY` if too many wait. */
  submit<Result>(what: string, change: Change<Result>, call: Call | undefined): Promise<Result> {
    const { root } = this.state.layout
    return this.#writes.submit(root, what, change, change.bytes, call) as Promise<Result>
  }

  /** Resolves after a transaction that begins after this call, and in which the workers have had a plan. */
  async requestWrite(): Promise<void> {
    const { what, layout, host } = this.state
    for (;;) {
      try {
        await this.#writes.submit(layout.root, `the worker of ${what}`, nothing, 'free', unlimited)
        return
      } catch (error) {
        // A burst of adds has filled the write queue, and will drain.
        if (codeOf(error) !== 'BUSY') throw error
      }
      await host.sessions.clock.sleep(busyMs, host.sessions.drained.signal)
    }
  }
}

/** The queues that an app has used. Each takes a few KB, and stays until the app is gone. */
export class QueueLinks {
  readonly #host: QueueHost
  readonly #links = new Map<string, QueueLink>()
  readonly #writes: WriteQueue<Change, unknown>

  constructor(host: QueueHost) {
    this.#host = host
    this.#writes = new WriteQueue(host.sessions, {
      name: 'changes of queues',
      writerOf: (path) => (this.#links.get(path) as QueueLink).writer,
      limitMs: defaultTimeoutMs,
      maxCount: 100_000,
      maxBytes: 64 * 1024 * 1024,
    })
  }

  of(name: string, path: string): QueueLink {
    const link =
      this.#links.get(path) ?? new QueueLink(new QueueState(this.#host, name, path), this.#writes)
    this.#links.set(path, link)
    return link
  }
}
