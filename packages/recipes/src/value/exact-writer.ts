/**
 * Exactly-once read-modify-write of a znode's text, even if a reply or the session is lost.
 *
 * Each write is a transaction that sets the znode, and records the writer's id and change number in the child
 * `writers`. After a lost reply, the writer looks there to learn whether its write was applied. Both znodes are set
 * with version checks, so one of several concurrent writers succeeds, and the others retry with the new text. turns.ts
 * keeps that fair.
 */
import { TextDecoder, TextEncoder } from 'node:util'
import {
  CoordinationError,
  type ReadOptions,
  type ReadResult,
  type Session,
  type Stat,
} from '@conclave/core'
import {
  childPath,
  formatWriters,
  maxWriters,
  messageOf,
  parseWriters,
} from '@conclave/core/internal'
import { orAborted } from '../support/abort-signals.ts'
import { localMsOf, type Clock } from '../support/clock.ts'
import type { Entropy } from '../support/entropy.ts'
import { codeOf, isEnding, isOutcomeUnknown } from '../support/error-codes.ts'
import { Backoff } from '../support/backoff.ts'
import { retry } from '../support/writes/retry.ts'
import { Turn } from '../support/writes/turns.ts'

/** The backoff after a conflict with another writer. */
const afterConflict = { fromMs: 1, upToMs: 100 }

/** One logical update. It can be resumed in a new session. */
export interface TextChange {
  /** Returns the new text for the current one; `undefined` means that the znode does not exist. */
  readonly apply: (text: string | undefined) => string | Promise<string>
  /** The last write, if it is unknown whether it took effect. */
  inDoubt?: InDoubtWrite | undefined
  /**
   * Set while it is unknown whether the leader has run this change as a batch. `write` finds out, or else writes the change
   * under the same number, after which the leader refuses the batch.
   */
  delegated?: LastWrite | undefined
}

/** A change that took effect. */
export interface Written {
  /** The text that it wrote. */
  readonly text: string
  /** The znode after it, perhaps with later changes. */
  readonly znode: ReadResult | undefined
  /** The count before it, if the leader has run it. */
  readonly found?: number
}

/** A change that `writers` has recorded. */
export interface LastWrite {
  readonly number: number
  readonly writersVersion: number
}

interface InDoubtWrite {
  readonly text: string
  /** The znodes that it replaces. */
  readonly before: Stored
}

/** The znodes that a change reads and replaces. */
interface Stored {
  readonly value: ReadResult | undefined
  readonly writers: ReadResult | undefined
}

/** A writer's id and change counter. Writers may share one, unless they write the same znode concurrently. */
export class WriterName {
  readonly id: string
  #lastChange = 0

  constructor(entropy: Entropy) {
    this.id = entropy.id().slice(0, 16)
  }

  nextChange(): number {
    return (this.#lastChange += 1)
  }
}

/** Applies changes to one znode, one at a time. */
export class ExactWriter {
  /** The last change, if it is known to have taken effect. */
  lastWrite: LastWrite | undefined
  readonly #path: string
  readonly #writersPath: string
  readonly #clock: Clock
  readonly #entropy: Entropy
  readonly #name: WriterName
  /** The number of the current change. */
  #change = 0
  #last: Promise<unknown> = Promise.resolve()

  constructor(path: string, clock: Clock, entropy: Entropy, name = new WriterName(entropy)) {
    this.#path = path
    this.#writersPath = childPath(path, 'writers')
    this.#clock = clock
    this.#entropy = entropy
    this.#name = name
  }

  /** The writer's id, and the number of the current change. */
  get current(): { readonly writerId: string; readonly number: number } {
    return { writerId: this.#name.id, number: this.#change }
  }

  /** Returns a place in the queue of the writers that have lost a race. */
  turnIn(session: Session): Turn {
    return new Turn(session, this.#writersPath, this.#name.id, this.#clock)
  }

  /**
   * Runs `task` after all earlier tasks of this writer, or rejects if the signal aborts before. All calls of `write`
   * for one change belong in one task: the writer only knows the number of its last change.
   */
  async inTurn<T>(signal: AbortSignal, task: () => Promise<T>): Promise<T> {
    const earlier = this.#last
    const { promise: own, resolve: onEnd } = Promise.withResolvers<void>()
    // If this call is cancelled while it waits, the next one must still wait for the earlier ones.
    this.#last = earlier.then(() => own)
    try {
      await orAborted(earlier, signal)
      this.#change = this.#name.nextChange()
      return await task()
    } finally {
      onEnd()
    }
  }

  /**
   * Makes the change, and returns the new text. If it rejects because the session has ended, call it again with the
   * same change and another session.
   */
  async write(session: Session, change: TextChange, signal: AbortSignal): Promise<Written> {
    const backoff = new Backoff(afterConflict, this.#clock, this.#entropy)
    const turn = this.turnIn(session)
    try {
      for (;;) {
        signal.throwIfAborted()
        // After a conflict, the local peer already has the winning write. Only a lost reply needs a linearizable read.
        let stored = await ((change.inDoubt ?? change.delegated) === undefined
          ? this.#readAhead(session, signal)
          : this.#read(session, { read: 'linearizable', signal }))
        // The children of `writers` are tickets: writers that have lost a race queue there, so that none starves.
        const ticketCount =
          change.inDoubt === undefined ? stored.writers?.stat.numChildren : undefined
        if (ticketCount !== undefined && turn.mustQueue(ticketCount)) {
          await turn.wait(signal)
          stored = await this.#read(session, { signal })
        }
        const beganMs = localMsOf(this.#clock)
        const written = await this.#attempt(session, change, stored, turn, signal)
        if (written !== undefined) return written
        if (!turn.onLost(localMsOf(this.#clock) - beganMs)) await backoff.wait(signal)
      }
    } catch (error) {
      if (signal.aborted) throw this.#failed('was cancelled', signal.reason, change)
      // A read has failed, but the write before it may have taken effect.
      const hidesWrite = change.inDoubt !== undefined && (session.alive.aborted || isEnding(error))
      throw hidesWrite && !isOutcomeUnknown(error) ? this.#failed('failed', error, change) : error
    } finally {
      turn.leave()
    }
  }

  /**
   * Makes sure that `write` does not send the change's write in doubt again: unless that was applied, it never will be.
   * `emptyText` means the same as a missing znode.
   */
  async withdraw(session: Session, { inDoubt }: TextChange, emptyText: string): Promise<void> {
    if (inDoubt === undefined) return
    const outdate = async (): Promise<void> => {
      const value = await session.find(this.#path, { read: 'linearizable' })
      if (!isSameVersion(value, inDoubt.before.value)) return
      if (value === undefined) await session.create(this.#path, emptyText, { parents: true })
      else await session.set(this.#path, value.data, { version: value.stat.version })
    }
    const dependencies = { session, clock: this.#clock, entropy: this.#entropy }
    await retry(dependencies, outdate, { onConflict: 'retry' })
  }

  /** Resolves an earlier write that is in doubt, or else commits the change. Returns `undefined` to try again. */
  async #attempt(
    session: Session,
    change: TextChange,
    stored: Stored,
    turn: Turn,
    signal: AbortSignal,
  ): Promise<Written | undefined> {
    const found = this.#resolveDelegated(change, stored)
    if (found !== undefined) return { text: textOf(stored.value) ?? '', znode: stored.value, found }
    const settled = this.#resolveInDoubt(change, stored)
    if (settled !== undefined) return { text: settled, znode: stored.value }
    const text = change.inDoubt?.text ?? (await change.apply(textOf(stored.value)))
    signal.throwIfAborted()
    try {
      const stat = await this.#commit(session, text, stored, turn, signal)
      turn.onWrite('none')
      change.inDoubt = undefined
      return { text, znode: stat && { data: new TextEncoder().encode(text), stat } }
    } catch (error) {
      if (!isRetryableRefusal(error)) turn.onWrite('unknown')
      if (isOutcomeUnknown(error)) change.inDoubt = { text, before: stored }
      else if (codeOf(error) === 'NO_NODE') await this.#createParent(session, signal)
      else if (!isRetryableRefusal(error)) throw error
      if (session.alive.aborted) throw error
      return undefined
    }
  }

  /**
   * Resolves the outcome of the write that is in doubt. Returns its text if it was applied, and clears it if it never
   * will be.
   */
  #resolveInDoubt(change: TextChange, { value, writers }: Stored): string | undefined {
    const { inDoubt } = change
    if (inDoubt === undefined) return undefined
    const { text, before } = inDoubt
    const known = parseWriters(writers?.data)
    if (known.get(this.#name.id)?.number === this.#change) return text
    // The write may still be in flight. Resending is safe: the version check lets only one copy succeed.
    if (isSameVersion(value, before.value)) return undefined
    const laterCount = (writers?.stat.version ?? 0) - (before.writers?.stat.version ?? 0)
    this.#throwIfDropped(known, laterCount)
    change.inDoubt = undefined
    return undefined
  }

  /** Returns the count that the leader has found, if it has run the change. */
  #resolveDelegated({ delegated }: TextChange, { writers }: Stored): number | undefined {
    if (delegated === undefined) return undefined
    const known = parseWriters(writers?.data)
    this.#throwIfDropped(known, (writers?.stat.version ?? 0) - delegated.writersVersion)
    const own = known.get(this.#name.id)
    return own?.number === this.#change ? own.found : undefined
  }

  /** Throws if so many others have written since that this writer's line may have been dropped from `writers`. */
  #throwIfDropped(known: ReadonlyMap<string, unknown>, laterCount: number): void {
    if (known.has(this.#name.id) || known.size < maxWriters || laterCount <= maxWriters) return
    const message = `the result of a write to ${this.#path} is lost, and too many others have written since to find out; read the value before you repeat the change`
    throw new CoordinationError('RESULT_LOST', message, { outcome: 'unknown', path: this.#path })
  }

  /** Returns the error of a change that ends for this reason, with its outcome. */
  #failed(how: string, reason: unknown, change: TextChange): CoordinationError {
    const outcome = change.inDoubt === undefined ? 'not-applied' : 'unknown'
    const message = `the change of ${this.#path} ${how}: ${messageOf(reason)}`
    return new CoordinationError(codeOf(reason) ?? 'ABORTED', message, {
      outcome,
      path: this.#path,
      cause: reason,
    })
  }

  async #read(session: Session, options: ReadOptions): Promise<Stored> {
    // Read `writers` last, so that it is never older than the value.
    const [value, writers] = await Promise.all([
      session.find(this.#path, options),
      session.find(this.#writersPath, options),
    ])
    return { value, writers }
  }

  /** Does not wait for the session's other writes, which would cost a commit. The version checks catch a stale result. */
  async #readAhead(session: Session, signal: AbortSignal): Promise<Stored> {
    const { unordered } = session
    if (unordered !== undefined) {
      const reads = [this.#path, this.#writersPath].map((path) => unordered.find(path, 'local'))
      const [value, writers] = await orAborted(Promise.all(reads), signal)
      if (value !== 'unavailable' && writers !== 'unavailable') return { value, writers }
    }
    return this.#read(session, { read: 'local', signal })
  }

  async #commit(
    session: Session,
    text: string,
    { value, writers }: Stored,
    turn: Turn,
    signal: AbortSignal,
  ): Promise<Stat | undefined> {
    const writersText = formatWriters(parseWriters(writers?.data), this.#name.id, {
      number: this.#change,
    })
    const txn = session.txn()
    if (value === undefined) txn.create(this.#path, text)
    else txn.set(this.#path, text, value.stat.version)
    if (writers === undefined) txn.create(this.#writersPath, writersText)
    else txn.set(this.#writersPath, writersText, writers.stat.version)
    turn.endWith(txn)
    const [set] = (await txn.commit({ signal })).results
    this.lastWrite = { number: this.#change, writersVersion: writers?.stat.version ?? 0 }
    return set !== undefined && 'stat' in set ? set.stat : undefined
  }

  async #createParent(session: Session, signal: AbortSignal): Promise<void> {
    const parent = this.#path.slice(0, this.#path.lastIndexOf('/'))
    if (parent === '') return
    try {
      await session.create(parent, undefined, { parents: true, signal })
    } catch (error) {
      if (codeOf(error) !== 'NODE_EXISTS' && !isOutcomeUnknown(error)) throw error
    }
  }
}

/** Returns the text of a znode. */
export function textOf(znode: ReadResult | undefined): string | undefined {
  return znode === undefined ? undefined : new TextDecoder().decode(znode.data)
}

function isSameVersion(one: ReadResult | undefined, other: ReadResult | undefined): boolean {
  return one?.stat.czxid === other?.stat.czxid && one?.stat.version === other?.stat.version
}

/**
 * Returns true if the write was definitely rejected, and can be retried: another writer was faster, or the peer was
 * busy.
 */
function isRetryableRefusal(error: unknown): boolean {
  const code = codeOf(error)
  return code === 'BAD_VERSION' || code === 'NODE_EXISTS' || code === 'BUSY'
}
