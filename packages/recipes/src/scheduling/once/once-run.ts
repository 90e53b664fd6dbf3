/**
 * One call of `once`: reads the record, and returns the result, waits for another member, or runs the function.
 *
 * A call can outlive its session: an app continues it in the next one. If the function has finished, but its result is
 * not stored, the next session stores it. That is safe as long as no other member has begun.
 *
 * A caller whose function has returned a value waits until it is stored, for at most another `timeoutMs`, because a
 * rerun elsewhere could produce a different value. So does one whose function has returned without a valid lease, to learn
 * whether another member has taken over. Other callers stop waiting when the session's lease lapses.
 *
 * A durable call waits for the bucket twice: between its claim and the function, and before it returns a result.
 *
 * The calls of one session for a key that is not done stand in a line, and only the first watches and claims it. Otherwise each
 * failure of the function would wake them all, and all would claim the next run.
 *
 * The *record* is the znode with the state and result of the run. A *member* is any process that uses the same key.
 */
import { CoordinationError, type Session } from '@conclave/core'
import { shellWord, onOneLine, messageOf } from '@conclave/core/internal'
import {
  after,
  link,
  listen,
  orAborted,
  type Abortable,
  type LinkedSignal,
} from '../../support/abort-signals.ts'
import { decodeJson, jsonFields } from '../../support/encoding/json-text.ts'
import { attempt, type Ending } from '../../support/ownership/attempt.ts'
import { noTicket, type Admission, type Ticket } from '../../support/calls/admission.ts'
import type { Binding } from '../../support/calls/binding.ts'
import { caughtUp } from '../../support/ownership/copies.ts'
import { Deadline } from '../../support/calls/deadline.ts'
import { codeOf } from '../../support/error-codes.ts'
import { sharedGate, type Gate, type Leave } from '../../support/gate.ts'
import type { BeginWait, Holder } from '../../support/calls/long-waits.ts'
import { lostError } from '../../support/ownership/lost-error.ts'
import type { Owner } from '../../support/ownership/owner.ts'
import { certainty } from '../../support/ownership/ownership.ts'
import { isUnsaved, SaveWait } from '../../support/calls/save-wait.ts'
import type { Sessions } from '../../support/calls/sessions.ts'
import type { Supervisor } from '../../support/ownership/supervisor.ts'
import {
  mustAwaitStorage,
  outageEnd,
  type StorageWitness,
} from '../../support/calls/storage-outage.ts'
import { heldError, silenceError } from '../../support/calls/wait-timeout.ts'
import { describeFailure, endedRecord, type StoredRun } from '../runs/run-record.ts'
import { RunChanges, RunZnode, type Run, type Runner, type RunReading } from '../runs/run-znode.ts'
import { beginIfExpired, hasExpired, type Begin } from './expiry.ts'
import type { CheckedOnceCall } from './once-call.ts'

/** The result is a part of the replicated state, which every peer has in memory. */
const resultLimit = {
  what: 'its result',
  maxBytes: 100_000,
  remedy: 'return less, and keep the rest elsewhere',
}

const idle: StoredRun = { state: 'idle' }

/** The member that the calls of a line have last seen running the function. */
const holders = new WeakMap<Gate, string | undefined>()

/** How a call ends: with a result, or with the error of the function. */
type Outcome<T> = { readonly value: T | undefined } | { readonly error: unknown }

/** The outcome of a call that leaves the function to the member that is running it. */
const leftToOther = { value: undefined }

/** A run that has ended, but whose outcome is not stored yet. */
interface Unstored<T> {
  readonly run: Run
  readonly stored: StoredRun
  readonly outcome: Outcome<T> | undefined
  /** The writes that the function has left pending. The run ends after them. */
  readonly writes?: Promise<void> | undefined
  /** Scopes the timers of the caller's wait. Released once the outcome is stored. */
  readonly storing: LinkedSignal
  /** Set if the caller gets the outcome only after the bucket has it. */
  readonly saving?: SaveWait | undefined
  /** Set if the function has returned without a valid lease. The caller gets this, unless the outcome is stored. */
  readonly lost?: Outcome<T> | undefined
}

/** The dependencies of a call, from an `App` or a standalone `Once`. */
export interface OnceContext {
  /** For reports and errors, such as `once migration-42`. */
  readonly name: string
  readonly path: string
  readonly runner: Runner
  readonly supervisor: Supervisor
  /** Has the same effect as the caller's signal. */
  readonly closing?: Abortable
  readonly beginWait?: BeginWait
  readonly admission?: Admission
  /** Set if an owner's callback makes the call. It must not begin a run in a later session than its own. */
  readonly caller?: Binding | undefined
}

export class OnceRun<T> {
  readonly #fn: (owner: Owner) => T | PromiseLike<T>
  readonly #call: CheckedOnceCall
  readonly #context: OnceContext
  /** Limits all waits for other members and for sessions, but not the function. */
  readonly #deadline: Deadline
  /** Aborts when the caller cancels, or the app closes. */
  readonly #cancelled: LinkedSignal
  #ticket = noTicket
  /** Set while this call is the first of its line. */
  #leaveLine: Leave | undefined
  #unstored: Unstored<T> | undefined
  /** The member that ran the function when the record was read last. */
  #holder: string | undefined
  /** Settles the caller's promise, possibly before the outcome is stored. */
  #settleCaller: (outcome: Outcome<T>) => void = () => undefined
  /** True if the caller got the outcome before it was stored. */
  #hasReturnedEarly = false
  /** The write time of a record that looks expired by the local clock, but is still valid by the leader's. */
  #unexpiredWriteMs: number | undefined
  /** The record before this call's last claim. A rollback restores it, so that an interruption stays known. */
  #replaced = idle

  constructor(
    fn: (owner: Owner) => T | PromiseLike<T>,
    call: CheckedOnceCall,
    context: OnceContext,
  ) {
    const { name, runner, closing } = context
    this.#fn = fn
    this.#call = call
    this.#context = context
    this.#deadline = new Deadline(call, runner.clock, name, closing)
    this.#cancelled = link(...[call.signal, closing].filter((one) => one !== undefined))
  }

  /**
   * Performs the call, across sessions. `result` is for the caller. `ended` resolves when nothing is left to be stored,
   * which can be later.
   */
  begin(sessions: Pick<Sessions, 'session' | 'storageTrouble'>): {
    readonly result: Promise<T | undefined>
    readonly ended: Promise<void>
  } {
    const { name, supervisor, admission } = this.#context
    const outcome = new Promise<Outcome<T>>((resolve) => (this.#settleCaller = resolve))
    const perform = (ticket: Ticket): Promise<Outcome<T>> => {
      this.#ticket = ticket
      return this.#inSessions(sessions)
    }
    const performing =
      admission?.run((wait) => this.#deadline.during(wait), perform) ?? perform(noTicket)
    const ended = performing.then(this.#settleCaller, (error: unknown) => {
      if (this.#hasReturnedEarly) supervisor.onError(this.#unstoredError(messageOf(error)), name)
      this.#settleCaller({ error: this.#explained(error, sessions) })
      this.#unstored?.storing.release()
    })
    return { result: outcome.then(valueOf), ended: ended.finally(() => this.#cancelled.release()) }
  }

  async #inSessions(sessions: Pick<Sessions, 'session'>): Promise<Outcome<T>> {
    for (;;) {
      // Once the function has finished, `timeoutMs` no longer ends the call.
      const session = await (this.#unstored?.outcome === undefined
        ? this.#deadline.during(sessions.session)
        : sessions.session(this.#cancelled))
      const znode = new RunZnode(session, this.#context.path, this.#context.runner)
      try {
        for (;;) {
          const outcome = (await this.#store(znode)) ?? (await this.#waitAndRun(session, znode))
          if (outcome === undefined) continue
          // Let local values and caches catch up with the function's writes, whichever process ran it.
          await caughtUp(session, this.#cancelled, session.certain())
          return outcome
        }
      } catch (error) {
        if (session.state !== 'connected') this.#holder = undefined
        if (!session.alive.aborted || this.#cancelled.aborted) throw error
      }
    }
  }

  /** Stores the outcome of the last run, if that is pending. */
  async #store(znode: RunZnode): Promise<Outcome<T> | undefined> {
    if (this.#unstored === undefined) return undefined
    const { run, stored, outcome, storing, saving, lost, writes } = this.#unstored
    if (writes !== undefined) await writes
    const isStored = await znode.end(run, stored)
    // `#unstored` outlasts this wait: if a restore loses the result, the next session stores it again.
    if (isStored && saving !== undefined) await saving.in(znode.session, [storing, this.#cancelled])
    // The caller has got a `TIMEOUT`, so the function must not run again for it.
    storing.throwIfAborted()
    storing.release()
    this.#unstored = undefined
    if (!isStored && this.#hasReturnedEarly)
      throw new Error('another member has begun to run it again')
    // After an interruption, or if another member has begun only after the function, the record decides how the call ends.
    return isStored ? outcome : lost
  }

  /**
   * Waits until no other member runs the function, and runs it if needed. Returns the outcome if the record already
   * decides the call. Otherwise returns `undefined`, and the caller loops to store the result or to read again.
   */
  async #waitAndRun(session: Session, znode: RunZnode): Promise<Outcome<T> | undefined> {
    this.#context.caller?.throwIfLost()
    const found = await this.#deadline.during((signal) => this.#begin(session, znode, signal))
    if (found === undefined) return undefined
    this.#ticket.onServed()
    const { durable } = this.#call
    if (!('ownership' in found)) {
      if (durable && found !== leftToOther) await this.#saveRecord(session)
      return found
    }
    if (!durable || (await this.#saveClaim(znode, found))) await this.#perform(session, found)
    return undefined
  }

  /** Waits until the bucket has the record. One that was saved long ago needs no upload, whatever was written since. */
  #saveRecord(session: Session): Promise<void> {
    return this.#deadline.during(async (signal) => {
      const stat = await orAborted(session.exists(this.#context.path), signal)
      await this.#saveWait().in(session, [signal], stat?.mzxid)
    })
  }

  /** Waits until the bucket has the claim. Otherwise rolls it back, and returns false if the call should try again. */
  async #saveClaim(znode: RunZnode, run: Run): Promise<boolean> {
    const { ownership } = run
    try {
      await this.#deadline.during((signal) =>
        this.#saveWait().in(znode.session, [signal, ownership.ending]),
      )
      ownership.ending.throwIfAborted()
      return true
    } catch (error) {
      const stored = { ...this.#replaced, keepMs: run.stored.keepMs }
      if (ownership.hasEnded && this.#interruption(run) === undefined) {
        this.#unstored = { run, stored, outcome: undefined, storing: link() }
        return false
      }
      znode.end(run, stored).catch(() => undefined)
      throw error
    }
  }

  #saveWait(): SaveWait {
    return new SaveWait(this.#context.name, this.#context.supervisor)
  }

  /**
   * Waits like `#wait`, and then claims the run. Returns the claimed `Run`, an `Outcome` if the function must not run,
   * or `undefined` if the record must be read again, for example because another member was faster.
   */
  async #begin(
    session: Session,
    znode: RunZnode,
    deadline: Abortable,
  ): Promise<Run | Outcome<T> | undefined> {
    const either = link(deadline, session.alive)
    try {
      const found = await this.#wait(session, znode, either)
      if (found !== undefined && !('version' in found)) return found
      if (mustAwaitStorage(session)) await outageEnd(session, this.#context.runner.clock, either)
      const certain = await certainty(session, either)
      this.#replaced = found === undefined || this.#looksExpired(found) ? idle : found.stored
      if (found === undefined) return await this.#beginFirst(znode, certain, either)
      const { keepMs } = found.stored
      const replaced = { ...this.#replaced, keepMs }
      const begin: Begin = (also) =>
        claimed(znode, znode.begin({ keepMs }, found.version, certain, also), replaced, either)
      if (!this.#looksExpired(found)) return await begin()
      const run = await beginIfExpired(
        { ...this.#context.runner, session },
        znode,
        found,
        begin,
        either,
      )
      if (run === 'early') this.#unexpiredWriteMs = found.writtenMs
      return run === 'early' ? undefined : run
    } finally {
      either.release()
      this.#leaveLine?.()
      this.#leaveLine = undefined
    }
  }

  /** Creates the record together with its first run. */
  async #beginFirst(
    znode: RunZnode,
    certain: AbortSignal,
    signal: Abortable,
  ): Promise<Run | undefined> {
    const { keepMs } = this.#call
    const run = await claimed(znode, znode.begin({ keepMs }, { keepMs }, certain), idle, signal)
    // Another member was faster, or the ancestors are missing.
    if (run === undefined) await orAborted(znode.create({ ...idle, keepMs }, keepMs), signal)
    return run
  }

  /**
   * Waits while another member runs the function. Returns the record if the function may run here, an `Outcome` if it
   * must not, and `undefined` if there is no record.
   */
  async #wait(
    session: Session,
    znode: RunZnode,
    signal: LinkedSignal,
  ): Promise<RunReading | Outcome<T> | undefined> {
    const { name, path, beginWait } = this.#context
    let line: Gate | undefined
    let changes: RunChanges | undefined
    let endWait: ReturnType<BeginWait> | undefined
    try {
      for (;;) {
        signal.throwIfAborted()
        const reading = await orAborted(znode.read({ signal: signal.signal }), signal)
        const decided = reading && this.#decide(reading)
        if (decided !== undefined && decided !== 'wait' && !('version' in decided)) return decided
        // Calls that skip have their own line, so that they never stand behind one that waits.
        line ??= sharedGate(session, `once ${this.#call.others} ${path}`, 1)
        this.#leaveLine ??= line.tryEnter(1)
        if (decided === 'wait') holders.set(line, reading?.stored.by)
        else if (this.#leaveLine !== undefined) return decided
        this.#ticket.onQueued()
        endWait ??= beginWait?.(name, () => znode.read().then(holderOf))
        if (this.#leaveLine === undefined) {
          this.#leaveLine = await line.enter(1, signal)
          continue
        }
        changes ??= new RunChanges(session, path, signal.signal)
        await changes.next()
      }
    } finally {
      this.#holder = signal.aborted && line ? holders.get(line) : undefined
      endWait?.(!signal.aborted)
      if (changes !== undefined) await changes.end()
    }
  }

  /** Applies the call's options to the record. Returning `reading` means that the function may run here. */
  #decide(reading: RunReading): RunReading | Outcome<T> | 'wait' {
    const { stored } = reading
    const { others, interrupted, failed } = this.#call
    if (this.#looksExpired(reading)) return reading
    switch (stored.state) {
      case 'idle':
        return reading
      case 'running':
        return others === 'wait' ? 'wait' : leftToOther
      case 'interrupted':
        return interrupted === 'again' ? reading : { value: undefined }
      case 'failed':
        return failed === 'again' ? reading : { error: failureOf(stored, this.#context.path) }
      case 'done':
        return { value: decodeJson(stored.result, stored.exactResult) as T }
    }
  }

  #looksExpired(reading: RunReading): boolean {
    return (
      reading.writtenMs !== this.#unexpiredWriteMs &&
      hasExpired(reading, this.#context.runner.clock.now())
    )
  }

  /** Runs the function. Its end is stored by `#store`, in this session or the next one. */
  async #perform(session: Session, run: Run): Promise<void> {
    const { name, path, supervisor, runner } = this.#context
    const { ownership } = run
    const reasonOf = (cause: unknown): Error =>
      new CoordinationError('ABORTED', `${name} was cancelled: its signal aborted`, { cause })
    const invocation = {
      name,
      kind: 'call',
      session,
      signal: ownership.ending,
      stopping: this.#cancelled,
      rerun: `delete its record with \`conclave rm ${shellWord(path)} --recursive\` to run it again`,
    } as const
    const ending = await attempt(
      supervisor,
      { ...invocation, reasonOf, limits: this.#call },
      () => {
        ownership.ending.throwIfAborted()
        return this.#fn(ownership.owner())
      },
    )
    const stored = endedRecord(run.stored, ending, runner.clock.now())
    const ended =
      ending.state === 'done'
        ? this.#success(ending.value, stored)
        : { stored, outcome: this.#failure(run, ending) }
    const isFinal =
      ending.state === 'done' || (ending.state === 'failed' && this.#call.failed === 'keep')
    const saving = this.#call.durable && isFinal ? this.#saveWait() : undefined
    const certain = session.certain()
    const isInDoubt = ending.state === 'done' && certain.aborted
    const lost = isInDoubt ? { error: lostError(name, certain.reason, ending.value) } : undefined
    this.#unstored = { run, ...ended, storing: link(), saving, lost, writes: ending.writes }
    if (saving !== undefined) this.#limitSaving(saving, this.#unstored.storing)
    else if (ended.outcome !== undefined) this.#limitStoring(session, ended.outcome, this.#unstored)
  }

  /** Rejects the call if its outcome is not saved in time. The outcome is still stored. */
  #limitSaving(saving: SaveWait, storing: LinkedSignal): void {
    const { timeoutMs = Infinity } = this.#call
    if (timeoutMs === Infinity) return
    after(this.#context.runner.clock, timeoutMs, storing, () => {
      const message = `its result was not saved within ${String(timeoutMs)} ms (timeoutMs)`
      const error = saving.errorFor(new CoordinationError('TIMEOUT', message))
      this.#settleCaller({ error })
      storing.abort(error)
    })
  }

  /** Returns the outcome to the caller early if it cannot be stored in time. */
  #limitStoring(session: Session, outcome: Outcome<T>, { storing, lost }: Unstored<T>): void {
    const { timeoutMs = Infinity } = this.#call
    const returnEarly = (): void => {
      this.#hasReturnedEarly = true
      this.#settleCaller(lost ?? outcome)
    }
    if (timeoutMs !== Infinity) after(this.#context.runner.clock, timeoutMs, storing, returnEarly)
    if (lost !== undefined || ('value' in outcome && outcome.value !== undefined)) return
    const certain = session.certain()
    if (certain.aborted) returnEarly()
    else storing.onRelease(listen(certain, returnEarly))
  }

  /** Returns the call's outcome after a run that has not finished; `undefined` if the call should try again. */
  #failure(
    run: Run,
    { state, abort, error }: Ending<T> & { readonly error: unknown },
  ): Outcome<T> | undefined {
    if (state === 'failed') return { error }
    // After `app.shutdownSignal` has stopped the function, another try in this process would stop too.
    return this.#interruption(run) ?? (abort === 'stopped' ? { error } : undefined)
  }

  /** Returns the call's outcome after an interrupted run; `undefined` if the call should try again. */
  #interruption({ ownership }: Run): Outcome<T> | undefined {
    const { reason } = ownership.ending
    // The session has hit its watch limit, and cannot monitor the ownership. A retry would abort at once too.
    const isFatal = codeOf(reason) === 'LIMIT_EXCEEDED'
    return this.#cancelled.aborted || isFatal ? { error: reason } : undefined
  }

  /** Adds the cause to a `TIMEOUT`: another member's run, or an unresponsive ensemble. */
  #explained(error: unknown, witness: StorageWitness): unknown {
    if (this.#unstored?.saving !== undefined) return this.#unstored.saving.errorFor(error)
    if (codeOf(error) !== 'TIMEOUT' || isUnsaved(error)) return error
    const { name: what, path, runner } = this.#context
    const wait = { what, path, clock: runner.clock, timeoutMs: this.#call.timeoutMs }
    return this.#holder === undefined
      ? silenceError(wait, { outcome: 'not-applied' }, witness)
      : heldError(wait, this.#holder)
  }

  #unstoredError(reason: string): Error {
    const { name, path } = this.#context
    const message = `the end of ${name} was not stored, so it can run again: ${reason}`
    return new CoordinationError('ABORTED', message, { path, outcome: 'unknown' })
  }

  /** A result that cannot be stored still ends the run. Only this caller gets the error, and later ones `undefined`. */
  #success(value: T, stored: StoredRun): Pick<Unstored<T>, 'stored' | 'outcome'> {
    try {
      // The limit counts characters.
      const [result, exactResult] = jsonFields(value, resultLimit, (text) => text.length)
      const outcome = { value: decodeJson(result, exactResult) as T }
      return { stored: { ...stored, result, exactResult }, outcome }
    } catch (cause) {
      const message = `${this.#context.name} has finished and will not run again, but ${messageOf(cause)}`
      return {
        stored,
        outcome: {
          error: new CoordinationError(codeOf(cause) ?? 'BAD_ARGUMENT', message, { cause }),
        },
      }
    }
  }
}

function holderOf(reading: RunReading | undefined): Holder | undefined {
  const { state, run: key = '', by: id = '' } = reading?.stored ?? {}
  return state === 'running' ? { key, id } : undefined
}

/** Returns the result of a call, or throws its error. */
function valueOf<T>(outcome: Outcome<T>): T | undefined {
  if ('error' in outcome) throw outcome.error
  return outcome.value
}

/** Builds the error for a failure that an earlier run has recorded. */
function failureOf(stored: StoredRun, path: string): Error {
  const advice = 'fix the cause, then delete this znode'
  return new Error(onOneLine(`once ${path} ${describeFailure(stored)}; ${advice}`))
}

/**
 * Waits for a claim until the signal aborts. If the claim succeeds after that, restores the record that it has
 * `replaced`, so that another member can take over.
 */
function claimed(
  znode: RunZnode,
  begun: Promise<Run | undefined>,
  replaced: StoredRun,
  signal: Abortable,
): Promise<Run | undefined> {
  return orAborted(begun, signal).catch((error: unknown) => {
    begun.then((late) => late && znode.end(late, replaced)).catch(() => undefined)
    throw error
  })
}
