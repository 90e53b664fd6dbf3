/** The invariants that are checked while a job runs. final-checks.ts has those of a round's end. */
import type { Execution, JobEvent, JobRecord, Ledger } from './ledger.ts'
import { defaultAttempts, type Step } from './plan.ts'

/** The texts of the errors that the queue itself may give to a call. */
export const [cancelled, crashed] = ['CANCELLED', 'SESSION_EXPIRED']
/** A deadline is a whole millisecond of the leader's clock. */
export const roundingMs = 2

/** Returns the text by which errors are compared. */
export function textOfError(error: unknown): string {
  const { code, message } = error as { code?: string; message: string }
  return code === cancelled || code === crashed ? code : message
}

export function formatEvent({ type, name, text }: JobEvent): string {
  return [type, name, text].filter((part) => part !== '').join(' ')
}

/** A run has begun. */
export function checkStart(ledger: Ledger, job: JobRecord, id: string): void {
  if ((job.id ??= id) !== id)
    ledger.violate(job, 'a child is added once', `it has run as ${job.id} and as ${id}`)
}

/** Compares a run's event number `at` with the history. Returns true if no run has got so far, and then appends it. */
export function checkEvent(ledger: Ledger, job: JobRecord, at: number, event: JobEvent): boolean {
  const rule = 'a replay takes the same branches'
  const { type, name, text } = event
  const isOutcome = type === 'gets' || type === 'catches'
  const earlier = job.history[at] ?? (isOutcome ? job.outcomes.get(name) : undefined)
  if (earlier && (earlier.type !== type || earlier.name !== name || earlier.text !== text)) {
    const message = `its event ${at + 1} is "${formatEvent(event)}", but was "${formatEvent(earlier)}"`
    ledger.violate(job, rule, message)
  }
  if (at < job.history.length) return false
  job.history.push(event)
  if (type === 'calls') job.calledMs.getOrInsert(name, ledger.nowMs)
  if (isOutcome) job.outcomes.set(name, event)
  if (type === 'catches' && text === cancelled) {
    job.callsBeforeCancel ??= new Set(job.calledMs.keys())
    if (job.parent === undefined && job.workflow.cancelMs === undefined)
      ledger.violate(job, 'only a cancel cancels', `${name} has rejected with ${text}`)
  }
  if (type === 'catches' && text !== crashed && job.forgotten?.has(text) === true)
    ledger.violate(job, 'a retry forgets an error that no call has followed', `it got "${text}"`)
  return true
}

/** A step's function is about to run. */
export function checkExecution(ledger: Ledger, job: JobRecord, step: Step, next: Execution): void {
  const outcome = job.outcomes.get(step.name)
  if (outcome !== undefined && !next.isOrphan()) {
    const message = `${step.name} runs after "${formatEvent(outcome)}"`
    ledger.violate(job, 'a step that has returned never runs again', message)
  }
  const earlier = job.executions.filter(({ name }) => name === step.name)
  const hitCount = step.attempts === 1 ? 0 : earlier.filter(isHit).length
  if (earlier.length >= neededAttempts(step) + hitCount) {
    const message = `${step.name} begins run ${earlier.length + 1}, but needs ${neededAttempts(step)}, and ${hitCount} for crashes`
    ledger.violate(job, 'a step runs at most its attempts plus its crashes', message)
  }
  if (next.isOrphan()) return
  checkCompensation(ledger, job, step.name, `${job.key} ${step.name}`)
  if (job.parent)
    checkCompensation(ledger, job.parent.job, job.parent.call, `${job.key} ${step.name}`)
}

/** A step has given its result, or its error. */
export function checkStepOutcome(ledger: Ledger, job: JobRecord, step: Step, got: JobEvent): void {
  if (got.text === cancelled) return
  if (got.text === crashed && step.attempts !== undefined) return
  const needed = neededAttempts(step)
  const type = step.throws === 'fatal' || step.throws >= needed ? 'catches' : 'gets'
  if (got.type === type && got.text.includes(`${step.name} attempt ${needed} `)) return
  const message = `it ${formatEvent(got)}, but attempt ${needed} ${type === 'gets' ? 'returns' : 'throws'}`
  ledger.violate(job, 'a step gives the outcome of its last attempt', message)
}

/** A sleep has ended, or a wait has timed out. */
export function checkDeadline(ledger: Ledger, job: JobRecord, name: string, ms: number): void {
  const passedMs = ledger.nowMs - (job.calledMs.get(name) ?? 0)
  // `retry` ends a sleep.
  if (passedMs + roundingMs < ms && job.forgotten === undefined)
    ledger.violate(
      job,
      'no deadline comes early',
      `${name} has ended after ${passedMs} of ${ms} ms`,
    )
}

/** A parent has got the outcome of a child. */
export function checkChildOutcome(
  ledger: Ledger,
  child: JobRecord,
  type: 'returns' | 'throws',
  text: string,
): void {
  const { ending } = child
  if (ending?.type === type && ending.text === text) return
  if (text === cancelled && ending?.type !== 'returns') return
  const own = ending === undefined ? 'has not ended' : formatEvent(ending)
  const message = `its parent is told that it ${type} ${text}, but it ${own}`
  ledger.violate(child, 'a parent gets the outcome of its child', message)
}

/** `step` begins for this call of the job. Every call after the job has got `CANCELLED` counts as a compensation. */
function checkCompensation(ledger: Ledger, job: JobRecord, call: string, step: string): void {
  const before = job.callsBeforeCancel
  if (before === undefined) return
  const violate = (message: string): void =>
    ledger.violate(job, 'no compensation runs beside a step or a child', message)
  if (before.has(call)) return violate(`${step} begins after ${job.key} has got ${cancelled}`)
  for (const one of [job, ...job.children])
    for (const { name, endMs, isOrphan } of one.executions)
      if (endMs === Infinity && before.has(one === job ? name : one.parent!.call) && !isOrphan())
        violate(`${step} begins while ${one.key} ${name} is still running`)
}

function neededAttempts({ throws, attempts = defaultAttempts }: Step): number {
  return throws === 'fatal' ? 1 : Math.min(throws + 1, attempts)
}

/** Returns true if a fault may have kept its outcome from being saved. */
function isHit({ process, startMs, endMs }: Execution): boolean {
  const savingMs = 500
  return process.troubles.some(({ fromMs, toMs }) => fromMs <= endMs + savingMs && toMs >= startMs)
}
