/** A *run* is one call of a job's function, with the durable calls that it makes. This is what their kinds share. */
import { AsyncLocalStorage } from 'node:async_hooks'
import type { LinkedSignal } from '../../support/abort-signals.ts'
import type { Supervisor } from '../../support/ownership/supervisor.ts'
import { errorKeyOf, isCancelDue } from '../format/step-log.ts'
import { entryOf, valueOf } from './arguments.ts'
import { AttemptLog, type StepClaim } from './attempt-log.ts'
import type { Call, Outcome } from './call.ts'
import type { Amendment } from './changes.ts'
import type { Entry } from './log-copy.ts'
import { ParkedCalls, type Parked } from './parked-calls.ts'
import { rebuilt, type SavedError } from './saved-error.ts'
import { StepCalls, type CallsOwner } from './step-calls.ts'
import type { StepHost } from './step-host.ts'

/** The wait of a call that may not begin yet. */
export const postponedMs = 30_000

/** What a run needs of its attempt. */
export interface RunOwner extends CallsOwner {
  readonly claim: StepClaim
  readonly signal: LinkedSignal
  readonly supervisor: Supervisor
}

/** The first entry of a call that waits. */
export interface Beginning extends Pick<Amendment, 'edit' | 'format'> {
  readonly value: unknown
}

export class Run {
  readonly host: StepHost
  readonly owner: RunOwner
  readonly log: AttemptLog
  readonly calls: StepCalls
  readonly parked: ParkedCalls
  /** True once `maxRunMs` has cost a step an attempt. It then costs the job none. */
  hasSpentTimeout = false

  /** `onSaved` finishes a call with the entry of its outcome. */
  constructor(
    host: StepHost,
    owner: RunOwner,
    onSaved: (call: Call, entry: Entry) => Promise<void> | void,
  ) {
    this.host = host
    this.owner = owner
    this.log = new AttemptLog(host, owner.claim, () => this.calls)
    this.parked = new ParkedCalls(host, this.log, () => this.calls, onSaved)
    this.calls = new StepCalls(host.owner.state.timers, owner, this.parked)
  }

  /** Returns true if a call may do something new. Otherwise it is parked, and `resume` continues it, or the run is halted. */
  mayBegin(call: Call, resume: () => Promise<void>): boolean {
    const { calls, log, host } = this
    const { claim, signal } = this.owner
    if (call.isInner) signal.throwIfAborted()
    else {
      log.look()
      const isTimeoutSpent = signal.aborted && signal.why === 'timeout' && this.hasSpentTimeout
      // The end of the grace period could cut a step short, so the next worker runs it.
      if (isTimeoutSpent || (host.owner.isStopping() && call.holder === undefined))
        calls.halt({ end: { type: 'released' } })
      else if (signal.aborted) calls.halt({ error: signal.reason })
      if (calls.isHalted) return false
      if (isCancelDue(log.summary) || !host.admits(claim, log.summary)) {
        this.postpone(call, resume)
        return false
      }
    }
    calls.check(() => log.reserveCall(call.key))
    return true
  }

  /** Parks a call, which later continues in its present async context. */
  parkUntil(
    call: Call,
    dueMs: number,
    resume: () => Promise<void>,
    retrying?: Parked['retrying'],
  ): void {
    this.parked.park(call, {
      dueMs,
      resume: AsyncLocalStorage.bind(resume),
      ...(retrying && { retrying }),
    })
  }

  postpone(call: Call, resume: () => Promise<void>): void {
    this.parkUntil(call, this.deadlineIn(postponedMs), resume)
  }

  /** Saves the first entry of a call, and passes it to `follow`. That may be much later, or never. */
  async begin(call: Call, make: () => Beginning, follow: (begun: Entry) => void): Promise<void> {
    const resume = (): Promise<void> => this.begin(call, make, follow)
    if (!this.mayBegin(call, resume)) return
    const { value, ...terms } = this.calls.check(make)
    const data = this.encode(call.key, value)
    const saved = await this.log.save(call.key, data, { ...terms, unlessCancelled: true })
    if (saved === 'oldFormat') this.host.reportOldFormat(call.key)
    if (typeof saved === 'string') this.postpone(call, resume)
    else follow(saved)
  }

  /** Returns an entry, and reserves its size. */
  encode(key: string, value: unknown): Uint8Array {
    return this.calls.check(() => {
      const data = entryOf(key, value, `the result of ${key}`)
      this.log.reserveBytes(key, data)
      return data
    })
  }

  deadlineIn(ms: number): number {
    return Math.ceil(this.host.owner.state.clock.latestMs) + ms
  }
}

/** Returns the outcome that an entry stands for. */
export function outcomeIn({ key, step }: Call, entry: Entry): Outcome {
  const isError = entry.key === errorKeyOf(key)
  const read = (): unknown =>
    isError ? rebuilt(valueOf(entry.value) as SavedError, step) : valueOf(entry.value)
  return { index: entry.index, isError, read }
}
