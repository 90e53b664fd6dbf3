/**
 * Mutual exclusion and state for the runs of a job or a `once` key. The znode's data is the record of the last run.
 * While a run is in progress, the znode has an ephemeral child, whose name is in the record.
 *
 * - A run starts with one transaction that replaces the record (with a version check) and creates the child. So only
 *   one of two competing processes succeeds, and none starts from stale data. A first run can create both znodes.
 * - The child's name is unique, so a process can find its run after a lost reply.
 * - If the record names a missing child, the run's session has ended, or the child was deleted. The run's signal then
 *   aborts.
 */
import type { ReadOptions, Session, Stat, Transaction, Watch } from '@conclave/core'
import { childPath } from '@conclave/core/internal'
import { Backoff } from '../../support/backoff.ts'
import type { Clock } from '../../support/clock.ts'
import { caughtUp } from '../../support/ownership/copies.ts'
import type { Entropy } from '../../support/entropy.ts'
import { codeOf } from '../../support/error-codes.ts'
import { Ownership } from '../../support/ownership/ownership.ts'
import { isConflict, isTransient, retry } from '../../support/writes/retry.ts'
import { parseRun, type StoredRun } from './run-record.ts'

const retryBackoff = { fromMs: 20, upToMs: 2_000 }
const linearizable: ReadOptions = { read: 'linearizable' }

/** Who runs something, and the sources of time and randomness. */
export interface Runner {
  readonly id: string
  readonly clock: Clock
  readonly entropy: Entropy
}

/** The data of the znode, with the version that the next writer must give. */
export interface RunReading {
  readonly stored: StoredRun
  readonly version: number
  /** When the znode was created, by the clock of the ensemble's leader, in ms since 1970. */
  readonly createdMs: number
  /** When it was written last, by the same clock. */
  readonly writtenMs: number
}

/** A run in this process. */
export interface Run {
  readonly ownership: Ownership
  /** The name of the child. */
  readonly name: string
  /** The record while the run is in progress. */
  readonly stored: StoredRun
  /** When it began, by the clock of the ensemble's leader, in ms since 1970. */
  readonly leaderMs: number
  /** The version of the znode when the run began; `undefined` if the reply was lost. */
  readonly version: number | undefined
}

/** The fields of a new run's record that the caller of `begin` supplies. */
export type Planned = Omit<StoredRun, 'state' | 'run' | 'by' | 'startedMs'>

/** A znode that does not exist yet. With `keepMs`, the ensemble deletes it that long after the last run. */
export interface NewZnode {
  readonly keepMs: number | undefined
}

export class RunZnode {
  readonly path: string
  readonly session: Session
  readonly #runner: Runner
  #isDeleted = false

  constructor(session: Session, path: string, runner: Runner) {
    this.session = session
    this.path = path
    this.#runner = runner
  }

  /** Creates the znode, unless it exists. With `keepMs`, the ensemble deletes it that long after the last run. */
  async create(stored: StoredRun, keepMs?: number): Promise<void> {
    try {
      await this.session.create(this.path, textOf(stored), { mode: modeOf(keepMs), parents: true })
    } catch (error) {
      // The caller reads the znode next, and finds out whether it exists.
      if (!['NODE_EXISTS', 'RESULT_LOST'].includes(codeOf(error) ?? '')) throw error
    }
  }

  /**
   * Replaces the record between two runs. Returns false if it has changed since `version`, or after a transient error.
   */
  async replace(stored: StoredRun, version: number): Promise<boolean> {
    try {
      await this.session.set(this.path, textOf(stored), { version })
      return true
    } catch (error) {
      if (!mayRepeat(error)) throw error
      return false
    }
  }

  /** Notes that the znode is deleted and its path is never used again, so that the end of its run needs no request. */
  onDeleted(): void {
    this.#isDeleted = true
  }

  /** Returns false if somebody has deleted the znode. */
  async exists(): Promise<boolean> {
    return !this.#isDeleted && (await this.session.exists(this.path)) !== undefined
  }

  /**
   * Reads the znode. Returns `undefined` if it does not exist. `running` means that the run's ephemeral child exists.
   */
  async read(options?: ReadOptions): Promise<RunReading | undefined> {
    for (;;) {
      const znode = await this.session.find(this.path, options)
      if (znode === undefined) return undefined
      const { version, mzxid, ctime: createdMs, mtime: writtenMs } = znode.stat
      const stored = parseRun(znode.data, this.path)
      const reading = { stored, version, createdMs, writtenMs }
      if (stored.state !== 'running') return reading
      const child = await this.session.exists(this.#childPath(stored.run ?? ''), options)
      if (child !== undefined) return reading
      // A normal end updates the record and deletes the child atomically. So an unchanged record means an interruption.
      const again = await this.session.exists(this.path, options)
      if (again?.mzxid === mzxid) return { ...reading, stored: { ...stored, state: 'interrupted' } }
    }
  }

  /**
   * Claims a run. Returns `undefined` if the znode has changed since `version`, or, for a `NewZnode`, cannot be
   * created. `certain` is `session.certain()` from before the call, which aborts the run when the session is suspended.
   * `also` adds writes to the transaction.
   */
  async begin(
    planned: Planned,
    version: number | NewZnode,
    certain: AbortSignal,
    also?: (txn: Transaction) => void,
  ): Promise<Run | undefined> {
    const { id: by, clock, entropy } = this.#runner
    const name = `run-${entropy.id()}`
    const stored: StoredRun = {
      state: 'running',
      run: name,
      by,
      startedMs: clock.now(),
      ...planned,
    }
    const child = await this.#createChild(name, stored, version, also)
    if (child === undefined) return undefined
    const ownership = new Ownership(certain, this.#childPath(name), child.stat)
    void ownership.endWhenDeleted(this.session, this.path)
    await caughtUp(this.session, ownership.ending)
    return { ownership, name, stored, leaderMs: child.stat.ctime, version: child.version }
  }

  /**
   * Ends a run and stores how it ended. Retries until the outcome is known, and can be called again in a later session.
   * Returns false if the run's session had ended, and another process has since begun a new run.
   *
   * Rejects if the ensemble refuses the record, for example because of a quota. The run has ended then, too.
   */
  async end(run: Run, stored: StoredRun): Promise<boolean> {
    run.ownership.finish(`the run at ${this.path} has ended`)
    if (this.#isDeleted) return true
    try {
      return await this.#store(run, stored)
    } catch (error) {
      // The error may fit without its causes. Over the wire, a limit has the code `BAD_ARGUMENT`.
      if (stored.error?.causes && (isTooLarge(error) || codeOf(error) === 'BAD_ARGUMENT')) {
        const { name, message } = stored.error
        return this.end(run, { ...stored, error: { name, message } })
      }
      if (!isTooLarge(error)) throw error
      // Fall back to a minimal record. Otherwise the run would block all processes until this session ends.
      const brief: StoredRun = { ...run.stored, state: stored.state }
      await this.#store(run, brief).catch(() => this.#deleteChild(run))
      throw error
    }
  }

  /** Writes the final record and deletes the run's child. Returns false if the record belongs to another run. */
  async #store(run: Run, stored: StoredRun): Promise<boolean> {
    const backoff = new Backoff(retryBackoff, this.#runner.clock, this.#runner.entropy)
    const child = this.#childPath(run.name)
    // Try first without a read: the record and the child are nearly always unchanged.
    for (let { version } = run, hasChild = true; ; version = undefined) {
      if (version === undefined) {
        const now = await this.session.find(this.path, linearizable)
        // The record was deleted, so there is nothing to store.
        if (now === undefined) return true
        const current = parseRun(now.data, this.path)
        if (current.run !== run.name) return false
        if (current.state !== 'running') return true
        hasChild = (await this.session.exists(child, linearizable)) !== undefined
        version = now.stat.version
      }
      const txn = this.session.txn().set(this.path, textOf(stored), version)
      try {
        await (hasChild ? txn.delete(child) : txn).commit()
        return true
      } catch (error) {
        if (!mayRepeat(error)) throw error
        if (!isConflict(error)) await backoff.wait(this.session.alive)
      }
    }
  }

  async #deleteChild(run: Run): Promise<void> {
    const session = this.session
    try {
      await retry({ ...this.#runner, session }, () => session.delete(this.#childPath(run.name)))
    } catch (error) {
      if (codeOf(error) !== 'NO_NODE') throw error
    }
  }

  /**
   * Commits the transaction that starts a run. Returns the stat of the child and the new version of the znode, or
   * `undefined` after a conflict.
   */
  async #createChild(
    name: string,
    stored: StoredRun,
    version: number | NewZnode,
    also: ((txn: Transaction) => void) | undefined,
  ): Promise<{ readonly stat: Stat; readonly version: number | undefined } | undefined> {
    const path = this.#childPath(name)
    const backoff = new Backoff(retryBackoff, this.#runner.clock, this.#runner.entropy)
    const isNew = typeof version === 'object'
    let wasLost = false
    for (;;) {
      try {
        const txn = this.session.txn()
        if (isNew) txn.create(this.path, textOf(stored), { mode: modeOf(version.keepMs) })
        else txn.set(this.path, textOf(stored), version)
        txn.create(path, stored.by, { mode: 'ephemeral' })
        also?.(txn)
        const { results } = await txn.commit()
        const [record, child] = results.map((result) =>
          'stat' in result ? result.stat : undefined,
        )
        return child && { stat: child, version: record?.version }
      } catch (error) {
        // The conflict may come from our own earlier transaction, whose reply was lost.
        if (isConflict(error)) {
          const stat = wasLost ? await this.session.exists(path, linearizable) : undefined
          return stat && { stat, version: undefined }
        }
        // Keep retrying after a lost reply: giving up could leave a claimed run that nobody executes.
        if (!isTransient(error)) throw error
        wasLost ||= codeOf(error) !== 'BUSY'
        await backoff.wait(this.session.alive)
      }
    }
  }

  #childPath(name: string): string {
    return childPath(this.path, name)
  }
}

/** Waits for changes of a `RunZnode`, and for the end of the run that it names. */
export class RunChanges {
  readonly #begin: () => Watch
  #watch: Watch | undefined

  /** Ends when the signal aborts. */
  constructor(session: Session, path: string, signal: AbortSignal) {
    this.#begin = () => session.watch(path, { depth: 'children', signal })
  }

  /**
   * Waits for a change. Returns at once the first time: read the znode again then, because it may have changed before
   * the watch began.
   */
  async next(): Promise<void> {
    if (this.#watch === undefined) this.#watch = this.#begin()
    else await this.#watch.next()
  }

  /** Ends the watch. */
  async end(): Promise<void> {
    await this.#watch?.return()
  }
}

/** Returns true if a limit or a quota has refused a write. */
export function isTooLarge(error: unknown): boolean {
  return ['LIMIT_EXCEEDED', 'QUOTA_EXCEEDED'].includes(codeOf(error) ?? '')
}

function mayRepeat(error: unknown): boolean {
  return isConflict(error) || ['RESULT_LOST', 'BUSY', 'TIMEOUT'].includes(codeOf(error) ?? '')
}

function modeOf(keepMs: number | undefined): 'persistent' | { readonly ttlMs: number } {
  return keepMs === undefined ? 'persistent' : { ttlMs: keepMs }
}

function textOf(stored: StoredRun): string {
  return JSON.stringify(stored)
}
