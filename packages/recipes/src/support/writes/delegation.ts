/**
 * Sends batches for the leader to run (ADR 0090). A refusal costs a commit, so after one the writer reads first for a while:
 * its table may be full.
 */
import type { ReadResult, Session } from '@conclave/core'
import { batchRefusals, FieldWriter } from '@conclave/core/internal'
import type { Clock } from '../clock.ts'
import { codeOf, isEnding } from '../error-codes.ts'
import { isTransient } from './retry.ts'

const pauseMs = 5_000
/** A session copies the bytes at once, so all batches share one buffer. */
const writer = new FieldWriter()

/** Why a batch was not applied. After `tickets`, let their holders go first, and send it again. Otherwise read first. */
export type Refused = 'tickets' | 'declined'

export class Delegation {
  readonly #clock: Clock
  #refusedMs = -Infinity

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Returns true if the leader is likely to run a batch. */
  isOpen(session: Session): boolean {
    return session.runsBatches === true && Math.abs(this.#clock.now() - this.#refusedMs) > pauseMs
  }

  /** Resolves with the znode that has the results. Rejects if the outcome is unknown, the peer is busy, or the session has ended. */
  async send(
    session: Session,
    path: string,
    write: (fields: FieldWriter) => void,
    signal: AbortSignal,
  ): Promise<ReadResult | Refused> {
    write(writer)
    try {
      return (await session.batch?.(path, writer.take(), { signal })) ?? 'declined'
    } catch (error) {
      if (isTransient(error) || isEnding(error) || signal.aborted) throw error
      if (codeOf(error) === batchRefusals.hasTickets) return 'tickets'
      if (codeOf(error) !== batchRefusals.outdated) this.#refusedMs = this.#clock.now()
      return 'declined'
    }
  }
}
