/** Runs the callback of one partition while this member owns it. */
import type { Session, Stat } from '@conclave/core'
import { attempt } from '../support/ownership/attempt.ts'
import { caughtUp } from '../support/ownership/copies.ts'
import type { Owner } from '../support/ownership/owner.ts'
import { Ownership } from '../support/ownership/ownership.ts'
import type { Supervisor } from '../support/ownership/supervisor.ts'

/** What the function of a partition gets. */
export interface PartitionOwner<
  Partition extends number | string,
  Checkpoint = unknown,
> extends Owner {
  /** The partition: its number with the option `count`, one of the `keys` otherwise. */
  readonly partition: Partition
  /** The last checkpoint that an owner has committed before this function began; `undefined` if there is none. */
  readonly checkpoint: Checkpoint | undefined
  /**
   * Stores the progress for the next owner: a value that a map can hold, of at most 65,536 bytes as JSON. If the signal aborts
   * because the partition is moving, `commit` keeps working until the function ends.
   *
   * Rejects with `BAD_VERSION` once the partition is given back or has another owner, and with the error of the
   * session if that has ended.
   */
  readonly commit: (checkpoint: Checkpoint) => Promise<void>
}

/** Works on a partition until its signal aborts. */
export type PartitionWork<Partition extends number | string, Checkpoint = unknown> = (
  owner: PartitionOwner<Partition, Checkpoint>,
) => Promise<void>

/** The znode that proves an ownership. */
export interface OwnerZnode {
  readonly path: string
  readonly stat: Stat
}

/** How a function has ended. */
export interface RunResult {
  /** True if it ended although its signal had not aborted. */
  readonly isEarly: boolean
  /** What it has thrown before its signal aborted; `undefined` if nothing. */
  readonly failure: { readonly error: unknown } | undefined
}

/** Where a function runs. `name` is for reports, such as `partition 7 of orders`. */
interface RunContext {
  readonly session: Session
  readonly supervisor: Supervisor
  readonly name: string
}

/** One run of the function. */
export class PartitionRun {
  /** Resolves when the function has ended. Never rejects. */
  readonly ended: Promise<RunResult>
  readonly #ownership: Ownership

  /**
   * Starts the callback. `certain` aborts when the session's lease lapses; get it before the write that takes the
   * partition.
   */
  constructor(
    certain: ReturnType<Session['certain']>,
    { path, stat }: OwnerZnode,
    context: RunContext,
    work: (owner: Owner) => Promise<void>,
  ) {
    // The znode persists across owners, so the fencing token is its mzxid, not its czxid.
    this.#ownership = new Ownership(certain, path, { ...stat, czxid: stat.mzxid })
    this.ended = this.#run(context, work)
  }

  /** Aborts the signal of the function. */
  stop(reason: string): void {
    this.#ownership.finish(reason)
  }

  async #run(
    { session, supervisor, name }: RunContext,
    work: (owner: Owner) => Promise<void>,
  ): Promise<RunResult> {
    const { signal, token, proof, ending } = this.#ownership
    // Let local values and caches catch up with the previous owner's writes.
    await caughtUp(session, ending)
    if (ending.aborted) return { isEarly: false, failure: undefined }
    const invocation = { name, kind: 'lasting', session, signal: ending } as const
    const ended = await attempt(supervisor, invocation, () => work({ signal, token, proof }))
    this.stop('the function of this partition has ended')
    await ended.writes
    return {
      isEarly: ended.abort === undefined,
      failure: ended.state === 'failed' ? ended : undefined,
    }
  }
}
