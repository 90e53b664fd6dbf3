/**
 * The second half of a run: the faults have ended, and now the ensemble must make progress. Each of
 * these must happen within a time limit:
 * - V1: one leader is established, and every peer is ready.
 * - V3: every pending call is answered. Every peer serves a new session, a write and a read of it.
 * - S5: sessions without an application end.
 * - D6: containers and znodes with a TTL that were due are deleted.
 * - V2: all peers reach the same state.
 * - V6: the leader stays.
 *
 * If only a quorum still runs, the same is required of it (V4). If the others run but are only partly
 * connected, the quorum must commit.
 *
 * If too many stores are corrupt, the ensemble must halt instead (Z19): there is no leader, and
 * nothing is committed. There is one exception: a leader that never lost its quorum can continue,
 * because a corrupt peer counts again once that leader has synchronized it.
 */
import { counterOf, epochOf, type Limits, type PeerId } from '@conclave/core/internal'
import { millisecondUs, secondUs, type Microseconds, type Scheduler } from '@conclave/sim'
import type { Call } from '../observed/history.ts'
import type { Ensemble, Survivors } from '../peers/ensemble.ts'
import { isDue } from '../model/znode.ts'
import { demand, Violation } from '../kernel/violation.ts'
import type { Workload } from '../workload/workload.ts'

export interface ProgressDependencies {
  readonly scheduler: Scheduler
  readonly ensemble: Ensemble
  readonly workload: Workload
  readonly survivors: Survivors
  /** The longest timeout of all sessions. */
  readonly sessionTimeoutMs: number
  readonly limits: Limits
}

/** The interval between two checks of a goal. */
const checkIntervalUs = secondUs / 20
const haltUs = 10 * secondUs

/**
 * Ends all faults and waits for each goal, or for a halt. Returns true if there was progress.
 * Throws a `Violation` with the name of a goal that was not reached.
 */
export function demandProgress(dependencies: ProgressDependencies): boolean {
  const { scheduler, ensemble, workload, survivors, sessionTimeoutMs, limits } = dependencies
  const { maxCounter } = limits
  const epochBefore = leadingEpoch(ensemble)
  if (survivors === 'connected-core' && ensemble.canRecover) demandOfConnectedCore(dependencies)
  ensemble.heal(survivors)
  // Ending the faults can itself cause an election. Let it begin before the leader is required to be stable (V6).
  scheduler.runUntil(scheduler.now + checkIntervalUs)
  if (!ensemble.atlas.hasQuorum && halts(dependencies, epochBefore)) return false
  if (ensemble.alive.length < ensemble.members.size) ensemble.reached('core-alone')
  reach(dependencies, 'V1', 30 * secondUs, () => unready(ensemble))
  const settled = leadingEpoch(ensemble)
  reach(dependencies, 'V3', 10 * secondUs, () => workload.openCalls)
  // Each new leader restarts all session timeouts. `maxCounter` is the number of txns in an epoch, so if it is low, the
  // expiries themselves cause elections.
  const epochs = 2 + Math.ceil((2 * orphans(ensemble, workload).length) / maxCounter)
  const expiryUs = epochs * Math.ceil(sessionTimeoutMs * 1_200) + 5 * secondUs
  reach(dependencies, 'S5', expiryUs, () => orphans(ensemble, workload))
  probe(dependencies)
  const from = scheduler.now
  const due = (): readonly string[] => unreaped(dependencies, from)
  reach(dependencies, 'D6', reapingUs(dependencies, due().length), due)
  reach(dependencies, 'V2', 10 * secondUs, () => unconverged(ensemble))
  demandStableLeader(ensemble, settled, maxCounter)
  return true
}

/** V4: a fully connected quorum (the *core*) elects a leader and commits, however its links to other peers fail. */
function demandOfConnectedCore(dependencies: ProgressDependencies): void {
  const { ensemble, workload } = dependencies
  const core = ensemble.connectCore()
  const { last } = ensemble.oracle.committed.end
  reach(dependencies, 'V4', 20 * secondUs, () => {
    for (const [index, member] of ensemble.alive.entries()) {
      if (core.includes(member) && member.isRunning) workload.probes[index]?.ask(member)
    }
    const hasCommitted = ensemble.oracle.committed.end.last > last
    return hasCommitted ? [] : [`nothing is committed by ${core.map(({ id }) => id).join()}`]
  })
  ensemble.reached('connected-core')
}

/** Returns the epoch of the leader, or 0 if there is none. */
function leadingEpoch({ leader }: Ensemble): number {
  return leader?.view?.status.epoch ?? 0
}

/**
 * Checks that the ensemble halts. A leader must detect within `haltUs` that it has no quorum.
 * Returns false if the epoch from before the end of the faults continues.
 */
function halts({ scheduler, ensemble }: ProgressDependencies, epochBefore: number): boolean {
  scheduler.runUntil(scheduler.now + haltUs)
  if (epochBefore > 0 && leadingEpoch(ensemble) === epochBefore) return false
  const { end } = ensemble.oracle.committed
  for (let looks = 0; looks < 100; looks += 1) {
    scheduler.runUntil(scheduler.now + checkIntervalUs)
    const { leader } = ensemble
    demand(
      leader === null && ensemble.oracle.committed.end.last === end.last,
      'Z19',
      () =>
        `too many stores are damaged, but the ensemble does not halt (leader: ${leader?.id ?? 'none'})`,
    )
  }
  ensemble.reached('halted')
  return true
}

/** V6: checks that there was no election, except where an epoch had used all its zxids. */
function demandStableLeader(ensemble: Ensemble, settled: number, maxCounter: number): void {
  const { committed } = ensemble.oracle
  const now = leadingEpoch(ensemble)
  for (let epoch = settled; epoch < now; epoch += 1) {
    const last = committed.pages.findLast((page) => epochOf(page.last) === epoch)
    if (last !== undefined && counterOf(last.last) >= maxCounter) continue
    // An earlier request may have removed the leader.
    if (committed.pages.some((page) => page.reconfigures && epochOf(page.last) === epoch)) continue
    throw new Violation('V6', `epoch ${epoch} ended without a fault, and before its last zxid`)
  }
}

/**
 * Runs until `missing` returns nothing. Throws a violation if that takes longer than `withinUs`.
 */
function reach(
  { scheduler }: ProgressDependencies,
  invariant: string,
  withinUs: Microseconds,
  missing: () => readonly string[],
): void {
  const end = scheduler.now + withinUs
  for (;;) {
    const left = missing()
    if (left.length === 0) return
    if (scheduler.now >= end) {
      const seconds = withinUs / secondUs
      throw new Violation(invariant, `${seconds} s after the last fault: ${left.join('; ')}`)
    }
    scheduler.runUntil(scheduler.now + checkIntervalUs)
  }
}

function unready(ensemble: Ensemble): readonly string[] {
  const missing: string[] = []
  const { leader } = ensemble
  if (leader === null) missing.push('no leader is established')
  else if (leader.view?.status.membership !== 'voter') {
    missing.push(`peer ${leader.id} leads, but is not a voter`)
  }
  for (const member of ensemble.alive) {
    const status = member.view?.status
    if (status === undefined) missing.push(`peer ${member.id} is down`)
    else if (member.isClosing) missing.push(`peer ${member.id} is closing`)
    else if (!status.ready || status.leader !== leader?.id) {
      missing.push(`peer ${member.id} is ${status.role} in ${status.phase}: ${status.reason}`)
    } else if (member.isAmnesiac || status.damaged !== null) {
      missing.push(`peer ${member.id} is not healed`)
    }
  }
  return missing
}

/** Returns the live sessions that no application has. */
function orphans(ensemble: Ensemble, workload: Workload): readonly string[] {
  const kept = new Set(workload.openSessions.map((session) => session.id))
  return [...ensemble.oracle.model.sessions()]
    .filter((session) => session.endedAt === null && !kept.has(session.id))
    .map((session) => `session ${session.id} of peer ${session.host} lives without an application`)
}

/** Checks that every peer serves: a new session, writes, and a sync with a read of the write. */
function probe(dependencies: ProgressDependencies): void {
  const { ensemble, workload } = dependencies
  const { probes } = workload
  const members = ensemble.alive
  for (const [index, member] of members.entries()) probes[index]?.ask(member)
  reach(dependencies, 'V3', 10 * secondUs, () =>
    members
      .filter((_, index) => probes[index]?.session === null)
      .map((member) => `peer ${member.id} opens no session`),
  )
  const epoch = leadingEpoch(ensemble)
  const calls: Call[] = []
  for (const mode of ['persistent', 'ephemeral'] as const) {
    for (const [index, member] of members.entries()) {
      const call = probes[index]?.write(createProbe(probePath(member.id, mode), mode))
      if (call !== null && call !== undefined) calls.push(call)
    }
  }
  for (const [index, member] of members.entries()) {
    const call = probes[index]?.sync(probePath(member.id, 'persistent')) ?? null
    if (call !== null) calls.push(call)
  }
  reach(dependencies, 'V3', 10 * secondUs, () =>
    calls
      .filter(({ answer }) => answer?.type !== 'reply' && answer?.type !== 'synced')
      // With a low `maxCounter`, the epoch can end here. A peer that then catches up by snapshot cannot know the
      // results of its last calls, so accept RESULT_LOST after a change of epoch.
      .filter(({ answer }) => !isResultLost(answer) || leadingEpoch(ensemble) === epoch)
      .map((call) => `call ${call.id} at peer ${call.peer} got ${JSON.stringify(call.answer)}`),
  )
}

function isResultLost(answer: Call['answer']): boolean {
  return answer?.type === 'failed' && answer.code === 'RESULT_LOST'
}

type ProbeMode = 'persistent' | 'ephemeral'

function probePath(peer: PeerId, mode: ProbeMode): string {
  return `/probe-${peer}-${mode}`
}

function createProbe(path: string, mode: ProbeMode): NonNullable<Call['request']> {
  return { type: 'create', path, data: null, mode, sequential: false, acl: null, parents: false }
}

/**
 * Returns the time limit for deleting `due` container and TTL znodes (D6). Each round deletes up to `maxReaped`. Each
 * new leader, one per `maxCounter` txns, first waits for a whole round.
 */
function reapingUs({ limits }: ProgressDependencies, due: number): Microseconds {
  const looks = 3 + Math.ceil(due / limits.maxReaped) + Math.ceil(due / limits.maxCounter)
  return looks * (limits.reapMs * millisecondUs + 5 * secondUs)
}

/**
 * Lists the container and TTL znodes whose deletion is overdue. The leaders' wall clocks differ, so a znode counts only
 * if it was due both by the timestamp of the last txn, and by the current leader's clock at the time `from`.
 */
function unreaped(
  { scheduler, ensemble }: ProgressDependencies,
  from: Microseconds,
): readonly string[] {
  const { model } = ensemble.oracle
  const clockMs = ensemble.leader?.clock.wallMs ?? Infinity
  const dueMs = Math.min(model.lastTimeMs, clockMs - (scheduler.now - from) / millisecondUs)
  return [...model.tree.znodes()]
    .filter((znode) => isDue(znode, dueMs))
    .map(({ path }) => `${path} should have been deleted`)
}

function unconverged(ensemble: Ensemble): readonly string[] {
  const { end } = ensemble.oracle.committed
  const views = ensemble.alive.map((member) => ({
    id: member.id,
    view: member.view,
  }))
  const digests = new Set(views.map(({ view }) => view?.digest))
  const late = views.filter(({ view }) => view?.lastApplied !== end.last)
  const missing = late.map(({ id }) => `peer ${id} has not applied everything`)
  if (digests.size > 1) missing.push('the digests differ')
  return missing
}
