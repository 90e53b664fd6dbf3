/** Says when a worker needs its next plan. It must agree with worker-plan.ts: a plan that finds nothing to do is requested again. */
import type { Session } from '@conclave/core'
import type { WorkerRules } from '../arguments.ts'
import { isThrottled } from '../format/settings.ts'
import { nextRoomMs, roomOf, type Usage } from '../format/usage.ts'
import type { QueueState } from '../queue-state.ts'
import type { Claims } from './claims.ts'
import type { JobIndex } from './job-index.ts'
import type { WorkerSession } from './worker-session.ts'

export interface WorkerFacts {
  readonly state: QueueState
  readonly rules: WorkerRules
  readonly claims: Claims
  readonly workerId: string
  readonly workerSession: WorkerSession | undefined
}

/** Returns the time until a plan has something to do, if nothing happens meanwhile. `progressMs` is a local time. */
export function waitMsOf(facts: WorkerFacts, mayClaim: boolean, progressMs: number): number {
  const { state, claims, workerId, workerSession } = facts
  const { localMs } = state.clock
  if (claims.ended.length > 0) return 0
  const progressWaitMs = claims.progressed.size > 0 ? progressMs - localMs : Infinity
  if (workerSession?.index === undefined || workerSession.over.aborted) return progressWaitMs
  const { index, session } = workerSession
  if (correctedUsage(state, claims, workerId, workerSession) !== undefined) return 0
  index.advance()
  return Math.min(
    progressWaitMs,
    waitMsUntil(index.nextTimeMs, state, session),
    workerSession.nextCrashMs - localMs,
    mayClaim ? claimWaitMsOf(facts, index) : Infinity,
  )
}

/** The longer ago the leader's clock was sampled, the less is known of it. So a long wait ends when the time may have come, and a plan takes a new sample. */
function waitMsUntil(leaderMs: number, { clock }: QueueState, session: Session): number {
  const soonestMs = leaderMs - clock.latestMs
  if (soonestMs > 0) return soonestMs
  return clock.isKnown(session) ? leaderMs - clock.earliestMs : 0
}

function claimWaitMsOf({ state, rules, claims }: WorkerFacts, index: JobIndex): number {
  const { localMs, earliestMs } = state.clock
  if (claims.held.size >= rules.concurrency) return Infinity
  if (isThrottled(state.settings.value)) {
    const facts = [state.usage.value, state.settings.value, Math.floor(earliestMs)] as const
    if (roomOf(...facts) <= 0) return nextRoomMs(...facts) - Math.floor(earliestMs)
  }
  if (claims.suspectCount === 0 && index.suspect !== undefined) return 0
  return index.startableSinceMs - localMs
}

/** Returns the usage with the counts of this worker's worker sessions as they are, and without those of dead workers; `undefined` if that changes nothing. */
export function correctedUsage(
  { settings, usage, clock }: QueueState,
  claims: Claims,
  workerId: string,
  workerSession: WorkerSession | undefined,
): Usage | undefined {
  const stored = usage.value.running
  const isCounted = settings.value.maxRunning !== Infinity
  const names = Object.keys(stored)
  if (!isCounted && names.length === 0) return undefined
  const held = claims.countByWorkerSession()
  const running: Record<string, number> = {}
  let isChanged = false
  for (const name of new Set(
    workerSession === undefined ? names : [...names, workerSession.name],
  )) {
    const isGone = !isCounted || workerSession?.isDead(name, clock.localMs) === true
    const count = isGone
      ? 0
      : name.startsWith(workerId)
        ? (held.get(name) ?? 0)
        : (stored[name] ?? 0)
    if (count > 0) running[name] = count
    isChanged ||= running[name] !== stored[name]
  }
  return isChanged ? { ...usage.value, running } : undefined
}
