/** Tells from a job's step log how far each of its durable calls has got. It is pure, and drops all results and values. */
import { unpackValue } from '../../support/encoding/message-pack.ts'
import type { RecordedError } from '../../support/recorded-error.ts'
import type { Job } from '../format/job-batch.ts'
import {
  callKeyOf,
  digestOf,
  errorKeyOf,
  keyOf,
  parseSignalKey,
  resultKeyOf,
  signalKeyOf,
  type QueueStep,
} from '../format/step-log.ts'
import { parseTries, type Tries } from '../format/tries.ts'
import { isFinished } from '../life/phase.ts'

/**
 * - `running`: a step is at work.
 * - `retrying`: a step waits for another attempt.
 * - `waiting`: a sleep, a wait or a call of children is open.
 * - `timedOut`: a wait has got no signal.
 * - `stopped`: it was open when its job failed.
 */
export type SavedCallState =
  | 'running'
  | 'retrying'
  | 'waiting'
  | 'done'
  | 'timedOut'
  | 'failed'
  | 'cancelled'
  | 'stopped'

/** A step, a sleep, a wait or a call of children. Times are the leader's. */
export interface SavedCall {
  readonly type: QueueStep['type']
  /** Of the steps that wait for a retry side by side, a job stores only one name. */
  readonly name: string | undefined
  readonly state: SavedCallState
  /** The start of a step is not stored. */
  readonly startedAt?: Date | undefined
  readonly endedAt?: Date | undefined
  /** The deadline of a sleep or a wait, or the time of a step's next attempt. */
  readonly dueAt?: Date | undefined
  /** The number of a step's attempts that have thrown, unless it has succeeded. */
  readonly attempts?: number | undefined
  readonly error?: RecordedError | undefined
  /** The name of the signal that has ended a wait. */
  readonly signal?: string | undefined
  /** True for an open wait with the option `signals`. Their names are not stored. */
  readonly hasSignalList?: boolean | undefined
}

export interface SavedSignal {
  readonly name: string
  readonly id: string | undefined
  readonly sentAt: Date
  /** True once a wait has it. */
  readonly isTaken: boolean
}

export interface TimedEntry {
  readonly key: string
  readonly index: number
  readonly value: Uint8Array
  readonly ms: number
}

type Progress = Omit<SavedCall, 'type' | 'name'>

export class SavedCalls {
  readonly #job: Job
  readonly #entries: readonly TimedEntry[]
  readonly #nowMs: number
  /** The last entry with each key. */
  readonly #last: ReadonlyMap<string, TimedEntry>
  readonly #tries: Map<string, Tries>
  /** The indexes of the signals that waits have taken. */
  readonly #taken = new Set<number>()
  /** In the order of their first entries, and then the steps that have none. */
  readonly calls: readonly SavedCall[]
  readonly signals: readonly SavedSignal[]

  constructor(job: Job, entries: readonly TimedEntry[], nowMs: number) {
    this.#job = job
    this.#entries = entries
    this.#nowMs = nowMs
    this.#last = new Map(entries.map((entry) => [entry.key, entry]))
    this.#tries = parseTries(job.log?.tries)
    for (const { key, value } of entries)
      if (key.startsWith('end waitFor ') && value.length > 0)
        this.#taken.add(unpackValue(value) as number)
    const keys = new Set(entries.filter((one) => !isSignal(one)).map(({ key }) => callKeyOf(key)))
    if (job.step?.type === 'step') keys.add(keyOf('step', job.step.name))
    const named = [...keys].map((key) => this.#callOf(key))
    const unnamed = [...this.#tries.values()].map((tries): SavedCall => ({
      type: 'step',
      name: undefined,
      ...this.#openStep(tries, false),
    }))
    this.calls = [...named, ...unnamed]
    this.signals = entries.filter(isSignal).map(({ key, index, ms }) => {
      const [name, id] = parseSignalKey(key) as [string, string?]
      return { name, id, sentAt: new Date(ms), isTaken: this.#taken.has(index) }
    })
  }

  /** Returns the name of the family that a call of children has begun last. */
  familyOf({ type, name }: SavedCall): string | undefined {
    const begun = type === 'run' ? this.#last.get(keyOf(type, name ?? '')) : undefined
    return begun && `${this.#job.log?.name ?? ''}/${begun.index}`
  }

  #callOf(key: string): SavedCall {
    const space = key.indexOf(' ')
    const type = key.slice(0, space) as QueueStep['type']
    const name = JSON.parse(key.slice(space + 1)) as string
    const begun = type === 'step' ? undefined : this.#last.get(key)
    const deadlineMs = begun?.value.length ? (unpackValue(begun.value) as number) : undefined
    const times = { startedAt: dateOf(begun?.ms), dueAt: dateOf(deadlineMs) }
    const progress = this.#ended(key, type) ?? this.#unended({ type, name }, begun, deadlineMs ?? 0)
    if (type === 'step') this.#tries.delete(digestOf(name))
    return { type, name, ...times, ...progress }
  }

  /** Returns the outcome that the log has for a call, unless `retry` has forgotten it. */
  #ended(key: string, type: QueueStep['type']): Progress | undefined {
    const result = this.#last.get(resultKeyOf(key))
    if (result !== undefined) {
      const endedAt = new Date(result.ms)
      if (type !== 'waitFor') return { state: 'done', endedAt }
      if (result.value.length === 0) return { state: 'timedOut', endedAt }
      const taken = unpackValue(result.value) as number
      const signal = this.#entries.find(({ index }) => index === taken)
      return { state: 'done', endedAt, signal: signal && parseSignalKey(signal.key)?.[0] }
    }
    const failure = this.#last.get(errorKeyOf(key))
    if (failure === undefined) return undefined
    const { index, value, ms } = failure
    if (this.#job.log?.forgotten?.some(([from, to]) => from <= index && index < to))
      return undefined
    const { error, attempts } = unpackValue(value) as { error: RecordedError; attempts?: number }
    // The error that a step has thrown itself has attempts.
    if (error.code === 'CANCELLED' && attempts === undefined)
      return { state: 'cancelled', endedAt: new Date(ms) }
    return { state: 'failed', endedAt: new Date(ms), error, attempts }
  }

  /** A sleep or a wait that ends alone has no entry for that. */
  #unended({ type, name }: QueueStep, begun: TimedEntry | undefined, dueMs: number): Progress {
    const { step } = this.#job
    if (begun === undefined)
      return this.#openStep(
        this.#tries.get(digestOf(name)),
        step?.type === 'step' && step.name === name,
      )
    const ended =
      type === 'sleep'
        ? this.#endOfSleep(begun, dueMs)
        : type === 'waitFor'
          ? this.#endOfWait(name, begun, dueMs)
          : undefined
    if (ended !== undefined) return ended
    const { waits = {} } = this.#job.log ?? {}
    const hasSignalList =
      type === 'waitFor' && !waits[digestOf(name)] && Object.values(waits).includes(0)
    return { state: isFinished(this.#job) ? 'stopped' : 'waiting', hasSignalList }
  }

  #endOfSleep({ index }: TimedEntry, dueMs: number): Progress | undefined {
    const mayLast = index >= (this.#job.log?.sleeps?.from ?? Infinity)
    if (mayLast) return dueMs > this.#nowMs ? undefined : { state: 'done', endedAt: dateOf(dueMs) }
    // `retry` may have ended it early. The next save is then the best guess.
    const next = this.#entries.find((one) => one.index > index && !isSignal(one))
    const ms = Math.min(dueMs, next?.ms ?? Infinity)
    return { state: 'done', endedAt: ms > this.#nowMs ? undefined : dateOf(ms) }
  }

  #endOfWait(name: string, begun: TimedEntry, dueMs: number): Progress | undefined {
    const signal = this.#last.get(signalKeyOf(name, undefined))
    const hasTimedOut = this.#job.log?.timeouts?.includes(digestOf(name)) === true
    if (!hasTimedOut && signal !== undefined && !this.#taken.has(signal.index)) {
      this.#taken.add(signal.index)
      return { state: 'done', endedAt: dateOf(Math.max(signal.ms, begun.ms)), signal: name }
    }
    if (!hasTimedOut && dueMs > this.#nowMs) return undefined
    return { state: 'timedOut', endedAt: dateOf(dueMs) }
  }

  /** The job has the error and the state of the step that it shows. */
  #openStep(tries: Tries | undefined, isShown: boolean): Progress {
    const job = this.#job
    const known = { attempts: tries?.count || undefined, error: isShown ? job.error : undefined }
    if (isFinished(job)) return { state: isShown ? 'failed' : 'stopped', ...known }
    const dueMs = tries?.dueMs ?? (isShown ? job.dueMs : undefined)
    const isDue = typeof dueMs !== 'number' || dueMs <= this.#nowMs
    if (job.state === 'running' && isDue) return { state: 'running', ...known }
    return { state: 'retrying', ...known, dueAt: isDue ? undefined : dateOf(dueMs) }
  }
}

function isSignal({ key }: TimedEntry): boolean {
  return key.startsWith('signal ')
}

function dateOf(ms: number | undefined): Date | undefined {
  return ms === undefined ? undefined : new Date(ms)
}
