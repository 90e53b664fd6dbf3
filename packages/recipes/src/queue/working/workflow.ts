/** The durable calls of a job, for one run of its function. That replays from its start, and a call whose outcome is saved gets it. */
import { CoordinationError } from '@conclave/core'
import { holderName } from '../../support/calls/holders.ts'
import type { Children } from '../children/arguments.ts'
import { ChildCalls } from '../children/child-calls.ts'
import { idOf } from '../format/job-batch.ts'
import { keyOf, type QueueStep } from '../format/step-log.ts'
import { attemptOf, type End } from '../life/attempts.ts'
import { isAtHook } from '../life/phase.ts'
import { checkStepName } from '../steps/arguments.ts'
import type { Call } from '../steps/call.ts'
import type { Entry, SignalEntry } from '../steps/log-copy.ts'
import { outcomeIn, postponedMs, Run, type RunOwner } from '../steps/run.ts'
import { StepAttempts, type RunningStep } from '../steps/step-attempts.ts'
import { refusal } from '../steps/step-calls.ts'
import type { StepHost } from '../steps/step-host.ts'
import { Waits } from '../steps/waits.ts'
import type { WaitForOptions } from '../types.ts'

/** How one kind of call begins, and how it finishes with the entry of its outcome. */
interface Kind {
  readonly begin: (call: Call) => Promise<void>
  readonly finish: (call: Call, entry: Entry) => Promise<void> | void
}

export class Workflow {
  readonly run: Run
  readonly steps: StepAttempts
  /** The calls that the function has made, by their keys. */
  readonly #kinds = new Map<string, Kind>()
  /** For each call inside a step, the attempt of that step. The next one may repeat it. */
  readonly #outerSteps = new Map<string, RunningStep>()
  #waits: Waits | undefined
  #children: ChildCalls | undefined

  constructor(host: StepHost, owner: RunOwner) {
    this.run = new Run(host, owner, (call, entry) => this.#kinds.get(call.key)?.finish(call, entry))
    this.steps = new StepAttempts(this.run)
  }

  /** The number of the calling step's attempt, or else of the job's. */
  get attempt(): number {
    const { log, owner } = this.run
    return this.steps.caller?.attempt ?? (log.hasSaved ? 1 : attemptOf(owner.claim.job))
  }

  get unheededSignals(): SignalEntry[] {
    return this.#waits?.unheeded() ?? []
  }

  step(name: string, fn: () => unknown, options: unknown): Promise<unknown> {
    const begin = (call: Call) => this.steps.begin(call, fn, options)
    return this.#call({ type: 'step', name }, { begin, finish: this.#finish })
  }

  sleep(name: string, ms: number): Promise<unknown> {
    const waits = (this.#waits ??= new Waits(this.run))
    return this.#call(
      { type: 'sleep', name },
      { begin: (call) => waits.sleep(call, ms), finish: this.#finish },
    )
  }

  waitFor(name: string, options: WaitForOptions | undefined): Promise<unknown> {
    const waits = (this.#waits ??= new Waits(this.run))
    const isList = options?.signals !== undefined
    return this.#call(
      { type: 'waitFor', name },
      {
        begin: (call) => waits.waitFor(call, options),
        finish: (call, entry) => this.run.calls.finish(call, waits.outcomeOf(call, entry, isList)),
      },
    )
  }

  runChildren(name: string, children: Children): Promise<unknown> {
    const all = (this.#children ??= new ChildCalls(this.run))
    return this.#call({ type: 'run', name }, all.prepare(name, children))
  }

  /** Replaces the job's data and its log, and returns the end after which it begins again. */
  async restart(data: Uint8Array): Promise<End> {
    const { log, host } = this.run
    for (;;) {
      const refused = await log.restart(data, this.unheededSignals)
      if (refused === undefined) {
        this.#reportDoubtfulSignal()
        return { type: 'restarted' }
      }
      if (refused === 'outdated') continue
      host.reportOldFormat('restart()')
      return { type: 'postponed', dueMs: this.run.deadlineIn(postponedMs) }
    }
  }

  /** Notes that the attempt has ended. */
  close({ type }: End): void {
    const { calls, parked, host, log } = this.run
    calls.close()
    parked.close()
    host.forget(this.steps)
    if (type === 'suspended') log.keep()
  }

  #reportDoubtfulSignal(): void {
    const call = this.#waits?.doubtful()
    if (call === undefined) return
    const { state } = this.run.host.owner
    const message = `job ${idOf(this.run.owner.claim)} of ${state.what} has restarted without the signal of ${call.key}, which a branch has read without making another call. If that branch had lost a race, the signal is lost: read the result of a wait only after the race, or use it in a step`
    state.notify('doubtful', new CoordinationError('ABORTED', message))
  }

  readonly #finish = (call: Call, entry: Entry): void =>
    this.run.calls.finish(call, outcomeIn(call, entry))

  /** A call whose outcome is saved ignores its arguments. */
  #call(step: QueueStep, kind: Kind): Promise<unknown> {
    const { calls, log, parked, owner } = this.run
    const isHeld = calls.failedBelow < log.heldBelow
    const outer = this.steps.caller
    const holder = outer?.call.key ?? owner.binding.innerName ?? holderName()
    const called = calls.begin(step, { holder, isInner: outer !== undefined }, async (call) => {
      calls.check(() => this.#enter(call, kind, outer))
      if (log.loading !== undefined) await log.loading
      const saved = log.outcomeOf(call.key)
      if (saved !== undefined) {
        // A write of several outcomes can leave the tries of some behind.
        if (step.type === 'step') log.setTries(step.name, undefined)
        await kind.finish(call, saved)
      } else if (isHeld && !call.isInner) parked.hold(call, () => kind.begin(call))
      else await kind.begin(call)
    })
    if (outer !== undefined) called.catch((error: unknown) => (outer.inner ??= { error }))
    return called
  }

  /** Gives a call its key. Throws if it is a mistake. */
  #enter(call: Call, kind: Kind, outer: RunningStep | undefined): void {
    const { step, holder } = call
    checkStepName(step.name, `${step.type}()`)
    call.key = keyOf(step.type, step.name)
    if (isAtHook(this.run.owner.claim.job))
      throw refusal(
        step,
        'was called in onFailed, which has no steps: let it add a job that has them',
      )
    const earlier = this.#outerSteps.get(call.key)
    const isRepeat = earlier !== outer && earlier?.call.key === outer?.call.key
    if (this.#kinds.has(call.key) && !isRepeat)
      throw refusal(
        step,
        'was called twice: give each call its own name, such as page-1 and page-2',
      )
    if (step.type !== 'step' && holder !== undefined)
      throw refusal(step, `was called inside ${holder}, which would never end: call it after that`)
    this.#kinds.set(call.key, kind)
    if (outer !== undefined) this.#outerSteps.set(call.key, outer)
  }
}
