/**
 * Decides what a worker has to write. The worker asks in order to know when to wake the writer, and its plan asks again in order
 * to know what to do, so the two cannot disagree.
 */
import type { Session } from '@conclave/core'
import type { WorkerRules } from '../arguments.ts'
import { groupRateOf, isThrottled, type QueueRate } from '../format/settings.ts'
import { nextRoomMs, redated, refunded, roomOf, type Usage } from '../format/usage.ts'
import type { QueueState } from '../queue-state.ts'
import type { Claims } from './claims.ts'
import type { JobIndex } from './job-index.ts'
import { noCrashes, type Crashes, type WorkerSession } from './worker-session.ts'

/** A wait for the leader's time ends after this long, and a write then shows whether its clock has jumped. */
const maxWaitMs = 60_001

export interface WorkerFacts {
  readonly state: QueueState
  readonly rules: WorkerRules
  readonly claims: Claims
  readonly workerId: string
  readonly workerSession: WorkerSession | undefined
  readonly mayClaim: boolean
  /** The local time before which no progress is stored. */
  readonly progressMs: number
}

/** The work that is due, beside the ends of jobs. */
export interface Agenda {
  /** The time until there is something to write, if nothing happens meanwhile. */
  readonly waitMs: number
  readonly storesProgress: boolean
  /** The index, if the worker session is live and has one. Without it, there are no claims and no upkeep. */
  readonly index: JobIndex | undefined
  /** The workers whose jobs are freed, and the jobs that get a date. */
  readonly crashed: readonly string[]
  readonly undated: Crashes['undated']
  readonly dropsHistory: boolean
  /** What `usage` should say before any claim. It is the stored object if that is right. */
  readonly usage: Usage
  /** The number of jobs to claim for free slots, and in all. */
  readonly room: { readonly free: number; readonly total: number }
  /** True if the plan may claim jobs that wait for others of their groups. */
  readonly mayStandBy: boolean
  /** True if jobs wait only because this worker's jobs do not end. */
  readonly isSaturated: boolean
}

export function agendaOf(facts: WorkerFacts): Agenda {
  const { state, rules, claims, workerSession } = facts
  const { localMs, earliestMs } = state.clock
  const [settings, nowMs] = [state.settings.value, Math.floor(earliestMs)]
  const index = workerSession?.over.aborted === false ? workerSession.index : undefined
  index?.advance()
  index?.groups.advance(settings.perGroup)
  const { deadlines, undated } = (index && workerSession?.crashes()) ?? noCrashes
  const crashed = [...deadlines.keys()].filter((name) => (deadlines.get(name) ?? 0) <= localMs)
  const usage = correctedUsage(facts, crashed)
  const historyMs = index?.finished.dueMs(settings) ?? Infinity

  // The index does not have a returned job yet, so the next claim would overtake it.
  const mayClaim = facts.mayClaim && index !== undefined && !claims.hasReturned
  const slotCount =
    rules.concurrency - claims.held.size + claims.standby.waiting.size + claims.slotless.size
  const isLimited = isThrottled(settings)
  const maxRunning = settings.maxRunning - uncountedIn(usage, index, facts, crashed)
  const slotlessCount = slotlessIn(usage, claims)
  const roomUnder = (rate: QueueRate | false): number =>
    roomOf(usage, { maxRunning: maxRunning + slotlessCount, rate }, nowMs)
  const free = isLimited ? Math.min(slotCount, roomUnder(settings.rate)) : slotCount
  const mayPrefetch = !isLimited && groupRateOf(settings.perGroup) === false
  const total = mayClaim ? free + (mayPrefetch ? claims.prefetchCount : 0) : 0
  const startableMs = index === undefined ? Infinity : startableSinceMs(index, claims)
  const hasNoSlot = slotCount <= 0 || (free <= 0 && roomUnder(false) <= 0)
  const wantsJobs = mayClaim && startableMs !== Infinity

  const progressWaitMs = claims.progressed.size > 0 ? facts.progressMs - localMs : Infinity
  let waitMs = claims.ended.length + claims.stopped.size > 0 ? 0 : progressWaitMs
  if (index !== undefined && workerSession !== undefined && waitMs > 0) {
    const { session } = workerSession
    const roomMs =
      wantsJobs && free <= 0 && !hasNoSlot ? nextRoomMs(usage, settings.rate, nowMs) : Infinity
    const dueMs = Math.min(index.delayedMs, index.groups.dueMs, roomMs)
    waitMs = Math.min(
      waitMs,
      usage === state.usage.value && undated.length === 0 ? Infinity : 0,
      state.hasUnstoredOptions('worker') ? 0 : Math.min(...deadlines.values()) - localMs,
      wantsJobs && free > 0 ? startableMs - localMs : Infinity,
      waitMsUntil(historyMs, state, session),
      dueMs === Infinity ? Infinity : jumpSafeWaitMsUntil(dueMs, state, session),
    )
  }
  return {
    waitMs,
    storesProgress: progressWaitMs <= 0,
    index,
    crashed,
    undated,
    dropsHistory: historyMs <= nowMs,
    usage,
    room: { free, total },
    mayStandBy: mayClaim && !isLimited,
    isSaturated: wantsJobs && hasNoSlot && claims.held.size > 0,
  }
}

/** Returns the number of jobs that other workers have claimed before the queue had `maxRunning`, and have not entered in `usage` yet. */
function uncountedIn(
  { running }: Usage,
  index: JobIndex | undefined,
  { state, workerId }: WorkerFacts,
  crashed: readonly string[],
): number {
  if (state.settings.value.maxRunning === Infinity) return 0
  let count = 0
  index?.forEachRunning(({ worker = '' }) => {
    if (!(worker in running || worker.startsWith(workerId) || crashed.includes(worker))) count += 1
  })
  return count
}

/** Returns the number of this worker's claims that `usage` counts, although they run no more. Other workers go by `usage`. */
function slotlessIn({ running }: Usage, { slotless }: Claims): number {
  if (slotless.size === 0) return 0
  return [...slotless].filter(({ workerSession }) => workerSession.name in running).length
}

/** Returns the local time from which a job may start, if there is a slot. */
function startableSinceMs(index: JobIndex, { quarantinedCount }: Claims): number {
  const { groups } = index
  if (quarantinedCount === 0 && (index.quarantined ?? groups.quarantined) !== undefined)
    return -Infinity
  return Math.min(index.startableSinceMs, groups.startableSinceMs)
}

/** The longer ago the leader's clock was sampled, the less is known of it. So a long wait ends when the time may have come, and the writer takes a new sample. */
function waitMsUntil(leaderMs: number, { clock }: QueueState, session: Session): number {
  const soonestMs = leaderMs - clock.latestMs
  if (soonestMs > 0) return soonestMs
  return clock.isKnown(session) ? Math.ceil(leaderMs) - clock.earliestMs : 0
}

function jumpSafeWaitMsUntil(leaderMs: number, state: QueueState, session: Session): number {
  // A week of virtual time would take ten thousand writes.
  if (state.timers.neverJumps === true) return waitMsUntil(leaderMs, state, session)
  return state.clock.isKnown(session)
    ? Math.min(waitMsUntil(leaderMs, state, session), maxWaitMs)
    : 0
}

/**
 * Returns the usage with this worker's counts as they are, and without those of crashed workers. The starts of returned claims
 * are taken back, and those in the future are redated. Returns the stored object if nothing changes.
 */
function correctedUsage(facts: WorkerFacts, crashed: readonly string[]): Usage {
  const { settings, usage: stored, clock } = facts.state
  const { rate } = settings.value
  const usage = recounted(stored.value, facts, crashed)
  if (rate === false) return usage
  const { latestMs } = clock
  const unused = facts.claims.ended
    .filter(
      ({ end, countedMs }) => end?.type === 'returned' && countedMs + rate.windowMs > latestMs,
    )
    .map(({ countedMs }) => countedMs)
  return redated(refunded(usage, unused), rate, latestMs)
}

function recounted(
  usage: Usage,
  { state, claims, workerId, workerSession }: WorkerFacts,
  crashed: readonly string[],
): Usage {
  const stored = usage.running
  const isCounted = state.settings.value.maxRunning !== Infinity
  const names = Object.keys(stored)
  if (!isCounted && names.length === 0) return usage
  const held = claims.countByWorkerSession()
  const running: Record<string, number> = {}
  let isChanged = false
  for (const name of new Set(
    workerSession === undefined ? names : [...names, workerSession.name],
  )) {
    const count = (name.startsWith(workerId) ? held.get(name) : stored[name]) ?? 0
    if (count > 0 && isCounted && !crashed.includes(name)) running[name] = count
    isChanged ||= running[name] !== stored[name]
  }
  return isChanged ? { ...usage, running } : usage
}
