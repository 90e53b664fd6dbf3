/** Implements `sleep` and `waitFor` for one run. The first entry of such a call has its deadline. */
import { CoordinationError } from '@conclave/core'
import { digestOf, isCancelDue, logLimits, type StepLog } from '../format/step-log.ts'
import type { WaitForOptions, WaitForResult } from '../types.ts'
import type { Draft } from '../writing/draft.ts'
import { checkDuration, checkSignalNames, valueOf } from './arguments.ts'
import { withoutWaits } from './attempt-log.ts'
import type { Call, Outcome } from './call.ts'
import { withRecurring } from './changes.ts'
import type { Entry, SignalEntry } from './log-copy.ts'
import type { Decision } from './parked-calls.ts'
import { outcomeIn, type Beginning, type Run } from './run.ts'
import { refusal } from './step-calls.ts'

/** A wait, with the names that it takes. It `isList` if it has the option `signals`. */
interface Wait {
  readonly call: Call
  readonly names: readonly string[]
  readonly digests: ReadonlySet<string>
  readonly isList: boolean
}

export class Waits {
  readonly #run: Run
  /** The open wait for each name of a signal. */
  readonly #takers = new Map<string, Call>()
  readonly #taken = new Map<Call, SignalEntry>()

  constructor(run: Run) {
    this.#run = run
  }

  async sleep(call: Call, ms: number): Promise<void> {
    const { log, parked } = this.#run
    const make = (): Beginning => {
      const dueMs = this.#run.deadlineIn(checkDuration(ms, `ms of ${call.key}`))
      return { value: dueMs, edit: (before) => withSleep(before, dueMs) }
    }
    await this.#begin(call, make, ({ index, value }) => {
      const dueMs = valueOf(value) as number
      const decide = (nowMs: number): Decision | undefined => {
        const mayLast = index >= (log.summary?.sleeps?.from ?? Infinity)
        if (mayLast && (dueMs > nowMs || this.#isAfterCancel(dueMs))) return undefined
        return { ms: Math.min(dueMs, nowMs), endAlone: () => () => undefined }
      }
      parked.park(call, { dueMs, decide })
    })
  }

  async waitFor(call: Call, options: WaitForOptions | undefined): Promise<void> {
    const { calls, parked, owner } = this.#run
    const wait = calls.check(() => this.#enter(call, checkSignalNames(options, call.key)))
    const timeoutMs = options?.timeoutMs
    const make = (): Beginning => {
      const dueMs = this.#run.deadlineIn(checkDuration(timeoutMs, `timeoutMs of ${call.key}`))
      const own = [...wait.digests].map((digest) => [digest, wait.isList ? 0 : dueMs] as const)
      const edit = (log: StepLog, draft: Draft): StepLog => ({
        ...(wait.isList ? withRecurring(draft, owner.claim, log, wait.digests) : log),
        waits: { ...log.waits, ...Object.fromEntries(own) },
      })
      return { value: dueMs, edit, format: wait.isList ? 'now' : undefined }
    }
    await this.#begin(call, make, ({ value }) => {
      const dueMs = valueOf(value) as number
      parked.park(call, {
        dueMs,
        decide: (nowMs) => this.#decide(wait, dueMs, nowMs),
        onCancel: () => ({ edit: (log) => ({ ...log, waits: withoutWaits(log, wait.digests) }) }),
      })
    })
  }

  /** Returns the outcome of a wait, from its entry. */
  outcomeOf(call: Call, entry: Entry, isList: boolean): Outcome {
    const outcome = outcomeIn(call, entry)
    return outcome.isError
      ? outcome
      : { ...outcome, read: this.#take(call, valueOf(entry.value), isList) }
  }

  /** Returns the signals that went to the losers of races. They count as free. */
  unheeded(): SignalEntry[] {
    return [...this.#taken].flatMap(([call, signal]) =>
      call.isHeeded || call.wasReadAtOnce ? [] : signal,
    )
  }

  /** Returns a wait whose signal a branch has read, although that may have lost a race. */
  doubtful(): Call | undefined {
    return this.#taken.keys().find(({ isHeeded, wasReadAtOnce }) => wasReadAtOnce && !isHeeded)
  }

  /** Gives a wait the signal at this index, or none. Returns how to read its result. */
  #take(call: Call, index: unknown, isList: boolean): () => WaitForResult {
    const { log, calls } = this.#run
    const signal = log.copy.signals.get(index as number)
    if (signal === undefined) return () => ({ timedOut: true })
    this.#taken.set(call, signal)
    return () => {
      const value = valueOf(signal.value)
      const result = { timedOut: false, value, ...(isList && { signal: signal.name }) } as const
      return call.isHeeded ? result : observed(result, () => calls.onRead(call))
    }
  }

  async #begin(call: Call, make: () => Beginning, follow: (begun: Entry) => void): Promise<void> {
    const begun = this.#run.log.copy.get(call.key)
    if (begun === undefined) await this.#run.begin(call, make, follow)
    else follow(begun)
  }

  /** Throws if another wait is open for one of the names. That would take the signal, even after it has lost a race. */
  #enter(call: Call, list: readonly string[] | undefined): Wait {
    const names = list ?? [call.step.name]
    for (const [name, other] of this.#takers)
      if (!this.#run.calls.isOpen(other)) this.#takers.delete(name)
    for (const name of names) {
      const other = this.#takers.get(name)
      if (other !== undefined) {
        const why = `wants the signal ${JSON.stringify(name)}, for which ${other.key} still waits: a wait that has lost a race goes on, so await that one again, or use its timeoutMs`
        throw refusal(call.step, why)
      }
      this.#takers.set(name, call)
    }
    if (this.#takers.size > logLimits.signalCount) {
      const message = `${call.key} is one too many: a job waits for at most ${logLimits.signalCount} names of signals at a time; send signals of one name with the option id`
      throw new CoordinationError('LIMIT_EXCEEDED', message)
    }
    return { call, names, digests: new Set(names.map((name) => digestOf(name))), isList: !!list }
  }

  /** The sender of a signal has checked the deadline of a wait that is no list. A list leaves a late signal to the next wait. */
  #decide(
    { call, names, digests, isList }: Wait,
    dueMs: number,
    nowMs: number,
  ): Decision | undefined {
    const { log } = this.#run
    const [digest] = digests as unknown as [string]
    const hasTimedOut = !isList && log.summary?.timeouts?.includes(digest) === true
    const isWanted = ({ name, ms }: SignalEntry): boolean =>
      names.includes(name) && (!isList || ms <= dueMs)
    const signal = hasTimedOut ? undefined : log.freeSignals().find(isWanted)
    const isOver = signal !== undefined || hasTimedOut || dueMs <= nowMs
    if (!isOver || (!hasTimedOut && this.#isAfterCancel(dueMs, signal))) return undefined
    const edit = (before: StepLog): StepLog => {
      const { timeouts = [], queued = 0 } = before
      const next = { ...before, waits: withoutWaits(before, digests) }
      if (signal?.id !== undefined) return { ...next, queued: queued - 1 || undefined }
      return signal || isList || hasTimedOut ? next : { ...next, timeouts: [...timeouts, digest] }
    }
    const endAlone = (): (() => WaitForResult) => {
      log.endWait(digest, signal)
      return this.#take(call, signal?.index, false)
    }
    const isStable = hasTimedOut || (!isList && signal !== undefined && signal.id === undefined)
    return {
      ms: Math.min(signal?.ms ?? dueMs, dueMs),
      value: signal?.index,
      edit,
      isFirm: signal !== undefined,
      endAlone: isStable ? endAlone : undefined,
    }
  }

  /** Returns true if a cancellation is due that came before this signal, or else before this deadline. */
  #isAfterCancel(dueMs: number, signal?: SignalEntry): boolean {
    const { summary } = this.#run.log
    const before = isCancelDue(summary) ? summary?.cancel?.before : undefined
    if (before === undefined) return false
    return signal === undefined ? dueMs >= before.dueMs : signal.index >= before.count
  }
}

function withSleep(log: StepLog, dueMs: number): StepLog {
  const { from = log.count, untilMs = 0 } = log.sleeps ?? {}
  return { ...log, sleeps: { from, untilMs: Math.max(untilMs, dueMs) } }
}

/** Returns a copy of an object that reports each read of a field. */
function observed<Fields extends Record<string, unknown>>(
  fields: Fields,
  onRead: () => void,
): Fields {
  const copy = { ...fields }
  for (const key of Object.keys(fields)) {
    const get = (): unknown => {
      onRead()
      return fields[key]
    }
    Object.defineProperty(copy, key, { get, set: (value) => Reflect.set(fields, key, value) })
  }
  return copy
}
