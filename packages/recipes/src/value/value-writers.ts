/**
 * Gives all `Value` objects of a session or an app one writer for each znode. So a request handler can create a `Value` for each
 * request, and their updates still share writes, instead of racing each other.
 */
import type { Session } from '@conclave/core'
import type { Sessions } from '../support/calls/sessions.ts'
import { ExactWriter, WriterName } from './exact-writer.ts'
import { PendingUpdates } from './pending-updates.ts'
import { UpdateBatches, type Update } from './update-batches.ts'

/** The writer of one znode. */
interface Writer {
  readonly pending: PendingUpdates
  readonly batches: UpdateBatches
  userCount: number
}

const writersByOwner = new WeakMap<Session | Sessions, ValueWriters>()

export class ValueWriters {
  readonly #sessions: Sessions
  /** One id for all znodes and times, because a value remembers only its last 64 writers. */
  readonly #name: WriterName
  /** Needs no limit: each entry has a pending call or write. */
  readonly #byPath = new Map<string, Writer>()

  /** Call `of`. */
  constructor(sessions: Sessions) {
    this.#sessions = sessions
    this.#name = new WriterName(sessions.entropy)
  }

  static of(owner: Session | Sessions, sessions: Sessions): ValueWriters {
    return writersByOwner.getOrInsertComputed(owner, () => new ValueWriters(sessions))
  }

  /** See `UpdateBatches.unwrittenText`. */
  unwrittenTextAt(path: string): string | undefined {
    return this.#byPath.get(path)?.batches.unwrittenText
  }

  /** Runs a call of `update`, and counts it as a pending write. */
  track<T>(path: string, call: () => Promise<T>): Promise<T> {
    return this.#use(path, ({ pending }) => pending.track(call))
  }

  /** Applies an update after all earlier ones of its znode, and returns its text. */
  apply(path: string, update: Update): Promise<string> {
    return this.#use(path, ({ batches }) => batches.apply(update))
  }

  async #use<T>(path: string, task: (writer: Writer) => Promise<T>): Promise<T> {
    const writer = this.#byPath.getOrInsertComputed(path, () => this.#create(path))
    writer.userCount += 1
    try {
      return await task(writer)
    } finally {
      writer.userCount -= 1
      if (writer.userCount === 0) this.#byPath.delete(path)
    }
  }

  #create(path: string): Writer {
    const { clock, entropy } = this.#sessions
    const writer = new ExactWriter(path, clock, entropy, this.#name)
    const pending = new PendingUpdates(this.#sessions, path)
    return { pending, batches: new UpdateBatches({ writer, pending, clock }), userCount: 0 }
  }
}
