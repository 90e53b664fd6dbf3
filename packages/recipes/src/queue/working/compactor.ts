/**
 * Compacts the sparse batches of a worker's share, some at a time. It submits them like calls, and not in the worker's
 * plan: a compaction creates znodes, so a full memory or a quota can refuse it, which must not hold up the ends of jobs.
 */
import { findEach } from '../../support/calls/find-each.ts'
import type { QueueState } from '../queue-state.ts'
import type { Change } from '../writing/change.ts'
import { compactBatch } from '../writing/changes.ts'
import type { WorkerSession } from './worker-session.ts'

const batchesPerRound = 32
/** The pause after a round that has compacted nothing. */
const pauseMs = 10_000

export type Submit = (change: Change<boolean>) => Promise<boolean>

export class Compactor {
  readonly #state: QueueState
  readonly #submit: Submit
  readonly #onRoundEnded: () => void
  /** The local time from which the next round may begin; `Infinity` during a round. */
  #nextMs = -Infinity

  constructor(state: QueueState, submit: Submit, onRoundEnded: () => void) {
    this.#state = state
    this.#submit = submit
    this.#onRoundEnded = onRoundEnded
  }

  /** Begins a round if one is due. Returns the local time at which to call this again. */
  step(workerSession: WorkerSession | undefined): number {
    if (workerSession?.index?.finished.hasSparse !== true || workerSession.over.aborted)
      return Infinity
    if (this.#nextMs <= this.#state.clock.localMs) {
      this.#nextMs = Infinity
      void this.#compact(workerSession, workerSession.index.finished.sparse(batchesPerRound))
        // The batches stay as they are, which only costs room.
        .catch(() => false)
        .then((hasCompacted) => {
          this.#nextMs = this.#state.clock.localMs + (hasCompacted ? 0 : pauseMs)
          this.#onRoundEnded()
        })
    }
    return this.#nextMs
  }

  async #compact({ session }: WorkerSession, names: readonly string[]): Promise<boolean> {
    const paths = names.map((name) => this.#state.layout.data(name))
    const found = await findEach(session, paths)
    // The callback is async because `submit` can throw, which would leave the earlier promises unhandled.
    const results = names.map(async (name, at) => {
      const data = found[at]?.data
      return data !== undefined && (await this.#submit(compactBatch(name, data)))
    })
    return (await Promise.all(results)).includes(true)
  }
}
