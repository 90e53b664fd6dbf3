/** The database with the outbox table. Until the faults end, it loses requests and replies, and stalls the movers that have read rows. */
import type { OutboxDatabase } from '@conclave/recipes'
import { CoordinationError } from 'conclave'
import type { Clock } from 'conclave/recipes'
import { MemoryOutbox, type QueuedRow } from '../../../support/postgres/memory-outbox.ts'
import type { DisasterStep } from '../disasters.ts'
import type { Member } from '../recipe.ts'

export class Database {
  /** Most transactions take more than one move. */
  readonly table = new MemoryOutbox(3)
  #dump: readonly QueuedRow[] = []
  #restoreCount = 0

  /** The table is dumped and restored with the shared storage. */
  onDisaster(step: DisasterStep): void {
    if (step === 'dump') this.#dump = this.table.rows
    if (step !== 'restore') return
    this.table.rows = this.#dump
    this.table.origin = `run ${(this.#restoreCount += 1)}`
  }

  /** Returns the database for a process, which sends nothing once `alive` has aborted. */
  connect({ random, quiet }: Member, clock: Clock, alive: AbortSignal): OutboxDatabase {
    const happens = (chance: number): boolean => !quiet.aborted && random.chance(chance)
    return this.table.connect(async (request, run, signal) => {
      const restoreCount = this.#restoreCount
      await clock.sleep(request === 'take' && happens(0.1) ? random.integer(1, 2_000) : 1, signal)
      if (alive.aborted || restoreCount !== this.#restoreCount || happens(0.02)) throw lostError()
      const reply = run()
      if (request === 'take' && happens(0.3)) await clock.sleep(random.integer(1, 3_000), signal)
      if (happens(0.02)) throw lostError()
      return reply
    })
  }
}

function lostError(): CoordinationError {
  return new CoordinationError('STORAGE_FAILED', 'the connection to the database is lost')
}
