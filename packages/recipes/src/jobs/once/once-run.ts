/**
 * One call of `once`: reads the record, and returns the result, waits for another member, or runs the function.
 *
 * A call can outlive its session: `join` continues it in the next one. If the function has finished, but its result is
 * not stored, the next session stores it. That is safe as long as no other member has begun.
 */
import { CoordinationError, type Session } from '@conclave/core'
import { onAbort } from '@conclave/runtime'
import {
  follow,
  orAborted,
  SharedLimits,
  type Abortable,
  type FollowingSignal,
} from '../../support/abort-signals.ts'
import { codeOf } from '../../support/error-codes.ts'
import type { Owner } from '../../support/owner.ts'
import { certainty } from '../../support/ownership.ts'
import { describeFailure, recordedError, type StoredRun } from '../runs/run-record.ts'
import { RunChanges, RunZnode, type Run, type Runner, type RunReading } from '../runs/run-znode.ts'
import type { CheckedOnceCall } from './once-call.ts'

/** The result is a part of the replicated state, which every peer has in memory. */
const maxResultLength = 100_000

const idle: StoredRun = { state: 'idle' }

/** How a call ends: with a result, or with the error of the function. */
export type Ending<T> = { readonly value: T | undefined } | { readonly error: unknown }

/** A run that has ended, but whose end is not stored. */
interface Unstored<T> {
  readonly run: Run
  readonly stored: StoredRun
  readonly ending: Ending<T> | undefined
}

export class OnceRun<T> {
  readonly #fn: (owner: Owner) => T | PromiseLike<T>
  readonly #call: CheckedOnceCall
  readonly #path: string
  readonly #runner: Runner
  /** Limits all waits for other members and for sessions, but not the function. */
  readonly #limits: SharedLimits
  #unstored: Unstored<T> | undefined

  constructor(
    fn: (owner: Owner) => T | PromiseLike<T>,
    call: CheckedOnceCall,
    path: string,
    runner: Runner,
  ) {
    this.#fn = fn
    this.#call = call
    this.#path = path
    this.#runner = runner
    this.#limits = new SharedLimits(call, runner.clock, `once ${path}`)
  }

  /** Waits for the next session. Once the function has finished, only the caller's signal limits that. */
  nextSession(open: (signal: Abortable) => Promise<Session>): Promise<Session> {
    const { signal } = this.#call
    const hasFinished = this.#unstored?.ending !== undefined
    return hasFinished && signal !== undefined ? open(signal) : this.#limits.during(open)
  }

  /** Performs the call in this session. Rejects if the session ends first: then call it again with the next one. */
  async in(session: Session): Promise<Ending<T>> {
    const znode = new RunZnode(session, this.#path, this.#runner)
    for (;;) {
      const ending = (await this.#store(znode)) ?? (await this.#turn(session, znode))
      if (ending !== undefined) return ending
    }
  }

  /** Stores the end of the last run, if there is one. */
  async #store(znode: RunZnode): Promise<Ending<T> | undefined> {
    if (this.#unstored === undefined) return undefined
    const { run, stored, ending } = this.#unstored
    const isStored = await znode.end(run, stored)
    this.#unstored = undefined
    // After an interruption, or if another member has begun, the record decides how the call ends.
    return isStored ? ending : undefined
  }

  /** Waits for the turn of this call, and runs the function. Returns `undefined` if the record must be read again. */
  async #turn(session: Session, znode: RunZnode): Promise<Ending<T> | undefined> {
    const found = await this.#limits.during((signal) => this.#begin(session, znode, signal))
    if (found === undefined || !('ownership' in found)) return found
    await this.#perform(found)
    return undefined
  }

  /** Waits for the turn of this call, and begins its run. Returns `undefined` if another member was faster. */
  async #begin(
    session: Session,
    znode: RunZnode,
    giving: Abortable,
  ): Promise<Run | Ending<T> | undefined> {
    const either = follow(giving, session.alive)
    try {
      const found = await this.#wait(session, znode, either)
      if (found !== undefined && !('version' in found)) return found
      const certain = await certainty(session, either)
      if (found === undefined) return await this.#beginFirst(znode, certain, either)
      return await znode.begin({}, found.version, certain)
    } finally {
      either.release()
    }
  }

  /** Creates the record together with its first run. */
  async #beginFirst(
    znode: RunZnode,
    certain: AbortSignal,
    signal: Abortable,
  ): Promise<Run | undefined> {
    const { keepMs } = this.#call
    const begun = znode.begin({}, { keepMs }, certain)
    const run = await orAborted(begun, signal).catch((error: unknown) => {
      // The caller no longer waits, so a run that begins after all must leave the turn to others.
      begun.then((late) => late && znode.end(late, idle)).catch(() => undefined)
      throw error
    })
    // Another member was faster, or the ancestors are missing.
    if (run === undefined) await orAborted(znode.create(idle, keepMs), signal)
    return run
  }

  /** Waits until the function may run here, or must not run any more. Returns `undefined` if there is no record. */
  async #wait(
    session: Session,
    znode: RunZnode,
    signal: FollowingSignal,
  ): Promise<RunReading | Ending<T> | undefined> {
    let changes: RunChanges | undefined
    try {
      for (;;) {
        signal.throwIfAborted()
        const reading = await orAborted(znode.read(), signal)
        const decided = reading && this.#decide(reading)
        if (decided !== 'wait') return decided
        changes ??= new RunChanges(session, this.#path, signal.signal)
        await changes.next()
      }
    } finally {
      if (changes !== undefined) await changes.end()
    }
  }

  #decide(reading: RunReading): RunReading | Ending<T> | 'wait' {
    const { stored } = reading
    const { others, interrupted, failed } = this.#call
    switch (stored.state) {
      case 'idle':
        return reading
      case 'running':
        return others === 'wait' ? 'wait' : { value: undefined }
      case 'interrupted':
        return interrupted === 'again' ? reading : { value: undefined }
      case 'failed':
        return failed === 'again' ? reading : { error: failureOf(stored, this.#path) }
      case 'done':
        if (stored.unstored === undefined) return { value: stored.result as T }
        return { error: new CoordinationError('LIMIT_EXCEEDED', stored.unstored) }
    }
  }

  /** Runs the function. Its end is stored by `#store`, in this session or the next one. */
  async #perform(run: Run): Promise<void> {
    const { signal } = this.#call
    const { ownership } = run
    const abort = (): void => {
      const message = `once ${this.#path} was cancelled: its signal aborted`
      ownership.end(new CoordinationError('ABORTED', message, { cause: signal?.reason }))
    }
    if (signal?.aborted === true) abort()
    const release = signal === undefined ? undefined : onAbort(signal, abort)
    try {
      if (ownership.hasEnded) throw ownership.signal.reason
      const result = await this.#fn(ownership.owner())
      this.#unstored = { run, ...this.#success(result, run.stored) }
    } catch (error) {
      this.#unstored = { run, ...this.#failure(error, run) }
    } finally {
      release?.()
    }
  }

  #success(result: T, begun: StoredRun): Omit<Unstored<T>, 'run'> {
    const stored: StoredRun = { ...begun, state: 'done', endedMs: this.#runner.clock.now() }
    const text = jsonOf(result)
    if (text !== null && (text?.length ?? 0) <= maxResultLength) {
      const value = text === undefined ? undefined : (JSON.parse(text) as T)
      return { stored: { ...stored, result: value }, ending: { value } }
    }
    const problem =
      text === null
        ? 'its result cannot be written as JSON'
        : `its result has ${String(text?.length)} characters, more than ${String(maxResultLength)}`
    const unstored = `once ${this.#path} has finished and will not run again, but ${problem}: return less, and keep the rest elsewhere`
    return {
      stored: { ...stored, unstored },
      ending: { error: new CoordinationError('LIMIT_EXCEEDED', unstored) },
    }
  }

  #failure(error: unknown, run: Run): Omit<Unstored<T>, 'run'> {
    const endedMs = this.#runner.clock.now()
    if (!run.ownership.hasEnded) {
      const stored = { ...run.stored, endedMs, error: recordedError(error) }
      return { stored: { ...stored, state: 'failed' }, ending: { error } }
    }
    // The function has ended because it was told to. That is no failure of its own.
    const reason: unknown = run.ownership.signal.reason
    // The session has too many watches to notice the end of an ownership. So the next run would end at once, too.
    const isHopeless = codeOf(reason) === 'LIMIT_EXCEEDED'
    const isCancelled = this.#call.signal?.aborted === true
    return {
      stored: { ...run.stored, endedMs, state: 'interrupted' },
      ending: isCancelled || isHopeless ? { error: reason } : undefined,
    }
  }
}

/** Returns the result of a call, or throws its error. */
export function valueOf<T>(ending: Ending<T>): T | undefined {
  if ('error' in ending) throw ending.error
  return ending.value
}

/** Returns the value as JSON, `undefined` if it is undefined, and `null` if it cannot be written. */
function jsonOf(value: unknown): string | undefined | null {
  try {
    return JSON.stringify(value)
  } catch {
    return null
  }
}

/** Returns the error for a member in which the function did not run. */
function failureOf(stored: StoredRun, path: string): Error {
  const advice = 'fix the cause, then delete this znode'
  return new Error(`once ${path} ${describeFailure(stored)}; ${advice}`)
}
