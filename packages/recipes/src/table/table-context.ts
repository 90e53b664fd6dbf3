/**
 * The state that all tables (maps and limiters) of one app share: sessions, the write queue, and limits that keep table
 * traffic from delaying locks.
 */
import { CoordinationError, type Session } from '@conclave/core'
import type { Clock } from '../support/clock.ts'
import type { Entropy } from '../support/entropy.ts'
import { Gate } from '../support/gate.ts'
import { BacklogRoom } from '../support/calls/backlog-room.ts'
import type { CallTimeouts } from '../support/calls/call-timeouts.ts'
import type { Sessions } from '../support/calls/sessions.ts'
import { WriteQueue } from '../support/writes/write-queue.ts'
import { Contact } from './contact.ts'
import { EvictableSizes } from './evictable-sizes.ts'
import { LastSample } from './last-sample.ts'
import { Writer, type QueuedMutation } from './writer.ts'

/**
 * The maximum number of commits in flight. Each is at most a few hundred KiB, so a lock's write never queues behind
 * much.
 */
const maxCommits = 4

/** Twice the keys that a map has by default. A read that waits takes about 1 KB. */
const maxPendingReads = 200_000

/** What tables need of their app. */
export interface TableSessions extends Sessions {
  readonly currentSession: Session | undefined
  readonly onError: (error: unknown, work: string) => void
  /** Set for an app. Its callbacks run when it closes, and the writes that they begin are flushed. */
  readonly beforeClosing?: Set<() => void>
  /** True for an operator tool. It does not run the sweeper. */
  readonly isGuest?: boolean
}

export class TableContext {
  readonly sessions: TableSessions
  readonly clock: Clock
  readonly entropy: Entropy
  readonly queue: WriteQueue<QueuedMutation, unknown>
  /** The timeouts of the queue. Reads use them too, so that reads and writes fail fast during the same outage. */
  readonly timeouts: CallTimeouts
  readonly contact: Contact
  readonly lastSample: LastSample
  readonly commits = new Gate(maxCommits)
  readonly evictable = new EvictableSizes()
  /** The reads of keys that have not settled. */
  pendingReadCount = 0
  readonly #readRoom = new BacklogRoom()

  constructor(sessions: TableSessions) {
    this.sessions = sessions
    this.clock = sessions.clock
    this.entropy = sessions.entropy
    this.queue = new WriteQueue(sessions, {
      name: 'changes of maps and limiters',
      writerOf: () => new Writer(sessions.clock),
      onSettled: ({ unsettled }) => unsettled?.onSettled(),
      isCertain: () => sessions.currentSession?.state === 'connected',
      maxCount: 100_000,
      maxBytes: 64 * 1024 * 1024,
    })
    this.timeouts = this.queue.timeouts
    this.contact = new Contact(sessions)
    this.lastSample = new LastSample(sessions.clock)
  }

  /** Throws `BUSY` if there is no room for another pending read. */
  checkReadRoom(what: string): void {
    const count = this.pendingReadCount
    if (count < maxPendingReads && this.#readRoom.hasRoomAfter(count)) return
    const limit =
      count < maxPendingReads ? "that many, because the container's memory is low" : count
    const message = `${what} was refused: ${count} reads of maps wait in this process, and the limit is ${limit}; await some of them`
    throw new CoordinationError('BUSY', message, { outcome: 'not-applied' })
  }
}
