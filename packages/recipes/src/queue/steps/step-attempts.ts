/** Implements `step` for one run. Each step has its own count of attempts, and only its result or its last error is an outcome. */
import { CoordinationError } from '@conclave/core'
import { CallerValue } from '../../support/calls/caller.ts'
import { isThenable } from '../../support/calls/thenable.ts'
import { isAbortFor, isCausedBy } from '../../support/error-codes.ts'
import { checkFunction } from '../../support/option-checks.ts'
import type { RecordedError } from '../../support/recorded-error.ts'
import { backoffMsAfter } from '../../support/retry-rules.ts'
import type { RetryRules } from '../format/job-batch.ts'
import { errorKeyOf, type QueueStep } from '../format/step-log.ts'
import type { Tries } from '../format/tries.ts'
import { attemptOf, crashLimitOf, isRepeatable } from '../life/attempts.ts'
import { storedError } from '../life/stored-error.ts'
import { Fatal, isThrownEnd, Later, Restart } from '../thrown-ends.ts'
import { inStepSpan } from '../traces.ts'
import { checkStepOptions } from './arguments.ts'
import type { Call } from './call.ts'
import { showStep } from './changes.ts'
import type { Entry } from './log-copy.ts'
import { outcomeIn, type Run } from './run.ts'
import { rebuilt, savedErrorOf } from './saved-error.ts'
import { refusal } from './step-calls.ts'

const noTries: Tries = { count: 0, crashes: 0, dueMs: 0 }
/** The step whose function has started the calling code. */
const callingStep = new CallerValue<RunningStep>()

export interface RunningStep {
  readonly call: Call
  readonly attempt: number
  /** The first error of a call inside it. It is then not saved, because no replay would repeat that call. */
  inner?: { readonly error: unknown }
}

/** A call with its arguments. */
interface Step {
  readonly call: Call
  readonly fn: () => unknown
  readonly rules: RetryRules
}

export class StepAttempts {
  /** The first step that an abort has cut short. */
  abortedStep: QueueStep | undefined
  wasAbandoned = false
  readonly #run: Run
  readonly #running = new Set<RunningStep>()
  /** Those of them that count their own attempts, until they are abandoned. */
  readonly #attempts = new Map<Step, Tries>()

  constructor(run: Run) {
    this.#run = run
  }

  /** The step of this run that has started the calling code, while its function runs. */
  get caller(): RunningStep | undefined {
    const caller = callingStep.get()
    return caller !== undefined && this.#running.has(caller) ? caller : undefined
  }

  begin(call: Call, fn: () => unknown, options: unknown): Promise<void> {
    const { calls, owner } = this.#run
    const own = calls.check(() => {
      checkFunction(fn, call.key)
      return checkStepOptions(options, call)
    })
    const step = { call, fn, rules: own ?? owner.claim.rules }
    return call.isInner ? this.#runInner(step) : this.#continue(step, this.#storedTriesOf(call))
  }

  /** Counts an attempt for each step that still runs, although its run is given up. The function learns nothing of that. */
  async abandon(error: unknown): Promise<void> {
    if (this.#attempts.size === 0) return
    this.wasAbandoned = true
    this.#run.calls.close()
    const abandoned = [...this.#attempts]
    this.#attempts.clear()
    await Promise.allSettled(abandoned.map(([step, tries]) => this.#onThrown(step, tries, error)))
  }

  /** Publishes the oldest step that runs. */
  show(): void {
    const current = (): QueueStep | undefined => this.#running.values().next().value?.call.step
    if (current() === undefined) return
    this.#run.host.write(showStep(this.#run.owner.claim, current)).catch(() => undefined)
  }

  /** A worker of 0.13.0 counts the attempts of a step only in its job. */
  #storedTriesOf({ step: { name } }: Call): Tries {
    const { job, lastStep } = this.#run.owner.claim
    const tries = this.#run.log.triesOf(name) ?? noTries
    const hasFailedLast =
      lastStep?.type === 'step' && lastStep.name === name && job.error !== undefined
    return hasFailedLast ? { ...tries, count: Math.max(tries.count, attemptOf(job) - 1) } : tries
  }

  /** A step inside a step has the attempts of the outer one, which gets its error. */
  async #runInner({ call, fn }: Step): Promise<void> {
    this.#run.mayBegin(call, () => Promise.resolve())
    await this.#save(call, await this.#call(call, fn, this.caller?.attempt ?? 1))
  }

  /** Runs the next attempt of a step, or parks it until that is due. */
  async #continue(step: Step, tries: Tries): Promise<void> {
    const [run, { call, fn, rules }] = [this.#run, step]
    const { claim, report } = run.owner
    if (tries.dueMs === 'running') {
      const crashed = { count: tries.count, crashes: tries.crashes + 1, dueMs: 0 }
      if (crashed.crashes < crashLimitOf(rules)) return this.#continue(step, crashed)
      const message = `the process that ran ${call.key} has crashed or stopped, so that step may have taken effect`
      const error = new CoordinationError('SESSION_EXPIRED', message)
      report(error)
      return this.#fail(call, error, tries.count + 1)
    }
    if (tries.dueMs > run.host.owner.state.clock.earliestMs) {
      this.#park(step, tries, claim.job.error)
      return
    }
    const resume = (): Promise<void> => this.#continue(step, tries)
    if (!run.mayBegin(call, resume)) return
    if (run.host.mustProbe(claim, run.log.summary) && !(await this.#probe(call, tries))) {
      run.postpone(call, resume)
      return
    }
    // The job's own count of crashes would let it run too often.
    const isMarked = crashLimitOf(rules) < crashLimitOf(claim.rules)
    if (isMarked) await this.#store(call, { ...tries, dueMs: 'running' })
    let data: Uint8Array
    this.#attempts.set(step, tries)
    try {
      data = await this.#call(call, fn, tries.count + 1)
    } catch (error) {
      if (this.#attempts.delete(step)) await this.#onThrown(step, tries, error)
      return
    }
    if (this.#attempts.delete(step)) await this.#save(call, data)
  }

  async #onThrown(step: Step, tries: Tries, thrown: unknown): Promise<void> {
    const [run, { call, rules }] = [this.#run, step]
    const { calls, host, log } = run
    const { signal, report } = run.owner
    if (calls.mistake !== undefined) return
    if (thrown instanceof Later) {
      const next = { ...tries, dueMs: run.deadlineIn(thrown.ms) }
      await this.#store(call, next)
      this.#park(step, next, undefined)
      return
    }
    if (!(thrown instanceof Fatal) && this.#isInterrupted(thrown)) {
      this.abortedStep ??= call.step
      calls.halt({ error: thrown })
      // A deploy is no crash.
      const isMarked = log.triesOf(call.step.name)?.dueMs === 'running'
      if (isMarked && signal.why === 'stopped' && isRepeatable(rules))
        await this.#store(call, tries)
      return
    }
    const cause = thrown instanceof Fatal ? thrown.cause : thrown
    // The timeout has a report of its own.
    const error: unknown = isCausedBy(signal, cause) ? signal.reason : cause
    if (!isCausedBy(signal, cause)) report(error)
    run.hasSpentTimeout ||= signal.aborted
    const count = tries.count + 1
    if (thrown instanceof Fatal || count >= rules.attempts) return this.#fail(call, error, count)
    const waitMs = backoffMsAfter(count, rules, host.owner.state.host.sessions.entropy.fraction())
    const next = { count, crashes: 0, dueMs: run.deadlineIn(waitMs) }
    await this.#store(call, next)
    this.#park(step, next, storedError(error))
  }

  /** Returns true if a step has thrown because its run has to end. That is no attempt of it. */
  #isInterrupted(thrown: unknown): boolean {
    const { signal, supervisor } = this.#run.owner
    if (signal.aborted && signal.why !== 'timeout') return true
    const reason = supervisor.interruptions?.shutdownReason
    return reason !== undefined && isAbortFor(reason, thrown)
  }

  #park(step: Step, tries: Tries, error: RecordedError | undefined): void {
    const resume = (): Promise<void> => this.#continue(step, { ...tries, dueMs: 0 })
    const retrying = tries.count > 0 ? { attempts: tries.count, error } : undefined
    this.#run.parkUntil(step.call, tries.dueMs as number, resume, retrying)
  }

  async #store({ step, key }: Call, tries: Tries): Promise<void> {
    this.#run.log.setTries(step.name, tries)
    await this.#run.log.amend(key, { entries: [] })
  }

  /** Returns true if the ensemble has memory for saved steps again. The step's row makes the write grow. */
  async #probe({ step }: Call, tries: Tries): Promise<boolean> {
    const { log } = this.#run
    const stored = log.triesOf(step.name)
    log.setTries(step.name, tries)
    if (await log.probe()) return true
    log.setTries(step.name, stored)
    return false
  }

  async #save(call: Call, data: Uint8Array): Promise<void> {
    const { log, calls } = this.#run
    calls.finish(call, outcomeIn(call, (await log.saveStep(call, data)) as Entry))
  }

  /** Saves the last error of a step. */
  async #fail(call: Call, error: unknown, attempts: number): Promise<void> {
    const { log, calls, host, parked } = this.#run
    const failure = savedErrorOf(error, attempts)
    const data = this.#run.encode(errorKeyOf(call.key), failure)
    // A worker of 0.13.0 would run the step again, after its compensation.
    const saved = await log.saveStep(call, data, { format: 'settled', unlessCancelled: true })
    if (saved === 'outdated') {
      // Otherwise the cancellation would hit the first step of the compensation for this error.
      await this.#store(call, { ...noTries, count: attempts })
      parked.park(call, { dueMs: 0 })
    } else if (saved === 'oldFormat') {
      host.reportOldFormat(`the error of ${call.key}`)
      calls.halt({ error: rebuilt(failure, call.step) })
    } else calls.finish(call, outcomeIn(call, saved))
  }

  /** Calls the function of a step, and returns the entry for its result. */
  async #call(call: Call, fn: () => unknown, attempt: number): Promise<Uint8Array> {
    const { host, calls } = this.#run
    const { binding, signal, supervisor } = this.#run.owner
    const running: RunningStep = { call, attempt }
    let data: Uint8Array
    this.#running.add(running)
    host.showLater(this)
    try {
      const returned = callingStep.begin(running, () => inStepSpan(call.step.name, fn))
      // The function may reuse a value that it returns at once.
      const value: unknown = isThenable(returned) ? await returned : returned
      if (isThrownEnd(value)) throw value
      if (running.inner !== undefined) throw running.inner.error
      if (binding.hasRefused) binding.throwIfLost()
      supervisor.disturbedAttemptOf(binding, signal)?.throwIfStoppedEarly()
      data = this.#run.encode(call.key, value)
    } catch (error) {
      if (error instanceof Restart)
        calls.refuse(refusal(call.step, 'has thrown restart(): throw that after the step'))
      throw error
    } finally {
      this.#running.delete(running)
      // The next write takes the step off the job.
      if (this.#running.size > 0) host.showLater(this)
    }
    const writes = binding.writesSettled()
    if (writes !== undefined) await writes
    return data
  }
}
