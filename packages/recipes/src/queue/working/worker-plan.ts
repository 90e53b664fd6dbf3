/** A worker's part of one transaction: the ends of its jobs, their progress, the upkeep, and new claims. */
import { Buffer } from 'node:buffer'
import type { ReadResult, Session, Stat, Transaction } from '@conclave/core'
import { findEach } from '../../support/calls/find-each.ts'
import { packValue } from '../../support/encoding/message-pack.ts'
import { destinationOf, type WorkerRules } from '../arguments.ts'
import type { JobPlace } from '../format/layout.ts'
import { keepsResult, type Job } from '../format/job-batch.ts'
import { isThrottled } from '../format/settings.ts'
import { formatUsage, roomOf, type Usage } from '../format/usage.ts'
import type { QueueState } from '../queue-state.ts'
import { dataIn, dataPathOf } from '../reading/batches.ts'
import { claimed, ended, mayBePrefetched, type End } from '../transitions.ts'
import type { Draft } from '../writing/draft.ts'
import type { Plan } from '../writing/writer.ts'
import type { Claim, Claims } from './claims.ts'
import type { JobIndex, Startable } from './job-index.ts'
import { storedError } from './run-job.ts'
import type { WorkerSession } from './worker-session.ts'
import { dropExpired, freeOrphans, type JobRecord } from './upkeep.ts'

/** The claims of one plan read at most about this much data. */
const maxClaimedBytes = 4 * 1024 * 1024

/** What a plan has achieved. */
export interface PlanResult {
  /** The claims whose data could not be read have none. */
  readonly claims: readonly Claim[]
  /** The jobs that crashes have failed, and the failed jobs that were deleted. */
  readonly failed: readonly JobRecord[]
  readonly dropped: readonly JobRecord[]
  /** How long the commit took; `undefined` if there was none. */
  readonly commitMs: number | undefined
}

/** What a plan needs of its worker. */
export interface PlanContext {
  readonly state: QueueState
  readonly rules: WorkerRules
  readonly claims: Claims
  /** The current worker session, if the transaction is in its session. */
  readonly workerSession: WorkerSession | undefined
  readonly mayClaim: boolean
  readonly storesProgress: boolean
  /** The usage with this worker's share corrected; `undefined` if it is right. */
  readonly correctedUsage: () => Usage | undefined
  readonly onDone: (result: PlanResult) => void
}

export class WorkerPlan implements Plan {
  readonly #context: PlanContext
  readonly #draft: Draft
  readonly #session: Session
  #endCount = 0
  readonly #progress: (readonly [Claim, string | undefined])[] = []
  readonly #claims: Claim[] = []
  #claimedBytes = 0
  /** How many jobs may still be claimed, for free slots and in all. */
  #room = { free: 0, total: 0 }
  #failed: readonly JobRecord[] = []
  #dropped: readonly JobRecord[] = []
  #data: Promise<Map<string, ReadResult | undefined>> | undefined
  #sentMs = 0

  constructor(context: PlanContext, draft: Draft, session: Session) {
    this.#context = context
    this.#draft = draft
    this.#session = session
  }

  planEnds(): void {
    const { claims, storesProgress } = this.#context
    for (const claim of claims.ended) {
      if (!this.#isKnown(claim) || !this.#planEnd(claim, claim.end as End)) break
      this.#endCount += 1
    }
    for (const claim of storesProgress ? claims.progressed : []) {
      if (!this.#isKnown(claim) || !this.#draft.hasRoomFor(0)) break
      const job = this.#jobOf(claim)
      if (job !== undefined) this.#draft.put(claim.place, { ...job, progress: claim.progress })
      this.#progress.push([claim, claim.progress])
    }
  }

  planClaims(): void {
    const draft = this.#draft
    const { state, claims, workerSession, mayClaim } = this.#context
    const settings = state.settings.value
    // The slots and the keys of the other ends are not free before those are stored.
    if (this.#endCount < claims.ended.length) return
    const corrected = this.#context.correctedUsage()
    let usage = corrected ?? state.usage.value
    if (workerSession?.index !== undefined) {
      const { localMs } = state.clock
      if (workerSession.nextCrashMs <= localMs)
        this.#failed = freeOrphans(draft, workerSession.index, (worker) =>
          workerSession.isDead(worker, localMs),
        )
      this.#dropped = dropExpired(draft, workerSession.index)
      if (mayClaim) this.#claimFrom(workerSession, workerSession.index, usage)
    }
    const claimCount = isThrottled(settings) ? this.#claims.length : 0
    if (workerSession !== undefined && claimCount > 0 && settings.maxRunning !== Infinity) {
      const count = (usage.running[workerSession.name] ?? 0) + claimCount
      usage = { ...usage, running: { ...usage.running, [workerSession.name]: count } }
    }
    if (corrected !== undefined || claimCount > 0)
      draft.usage = formatUsage(usage, claimCount, settings, draft.nowMs)
  }

  onSending(txn: Transaction): void {
    const { state, workerSession } = this.#context
    this.#sentMs = state.clock.localMs
    // Besides guarding claims, touching an ephemeral znode lets ends use the reserves of a full memory.
    if (
      workerSession !== undefined &&
      !workerSession.over.aborted &&
      this.#endCount + this.#claims.length > 0
    )
      txn.check(workerSession.path, 0)
    const unread = this.#claims.filter(({ data }) => data === undefined)
    if (unread.length === 0) return
    // The read goes ahead of the commit, in the same round trip.
    const paths = [...new Set(unread.map(({ place, job }) => dataPathOf(state.layout, place, job)))]
    this.#data = findEach(this.#session, paths).then(
      (found) => new Map(paths.map((path, at) => [path, found[at]])),
      () => new Map(),
    )
  }

  async onCommitted(commit: Stat | undefined): Promise<void> {
    const { state, claims, onDone } = this.#context
    const data = this.#data && (await this.#data)
    const { localMs } = state.clock
    claims.ended = claims.ended.slice(this.#endCount)
    for (const [claim, progress] of this.#progress)
      if (claim.progress === progress) claims.progressed.delete(claim)
    for (const claim of this.#claims) {
      const { place, job } = claim
      const createdMs = this.#draft.stored(place.batch)?.createdMs ?? commit?.mtime ?? 0
      claim.zxid = commit?.mzxid ?? 0
      claim.plannedMs = createdMs + (job.delayMs ?? 0)
      claim.claimedMs = localMs
      const znode = claim.data ? undefined : data?.get(dataPathOf(state.layout, place, job))
      if (znode !== undefined) claim.data = dataIn(znode.data, job)
    }
    const commitMs = commit && localMs - this.#sentMs
    onDone({ claims: this.#claims, failed: this.#failed, dropped: this.#dropped, commitMs })
  }

  /** Returns false if the batch is known only as it was before the claim. */
  #isKnown({ place, zxid }: Claim): boolean {
    return this.#draft.knows(place.batch, zxid)
  }

  /** Returns the job, unless it is gone, or another worker has claimed it since. */
  #jobOf({ place, workerSession }: Claim): Job | undefined {
    const job = this.#draft.job(place)
    return job?.worker === workerSession.name ? job : undefined
  }

  /** Returns false if the transaction has no room for it. */
  #planEnd(claim: Claim, end: End): boolean {
    const draft = this.#draft
    const job = this.#jobOf(claim)
    if (job === undefined) return true
    const isKept = end.type === 'done' && keepsResult(job)
    const { result, error } = isKept ? this.#encodeResult(claim) : noResult
    if (!draft.hasRoomFor(result?.length ?? 0)) return false
    if (result !== undefined) draft.attach(claim.place, 'result', result)
    const { progress } = claim
    const kept = result ? { resultBytes: result.length } : error && { error }
    const next = ended(
      progress ? { ...job, progress } : job,
      kept ? { type: 'done', ...kept } : end,
      draft.nowMs,
    )
    draft.put(claim.place, next)
    return true
  }

  #encodeResult({ value }: Claim): EncodedResult {
    if (value === undefined) return noResult
    try {
      const { what, host } = this.#context.state
      const to = destinationOf(`the result of a job of ${what}`, host.sessions)
      return { result: packValue(value, to) }
    } catch (error) {
      return { error: storedError(error) }
    }
  }

  #claimFrom(workerSession: WorkerSession, index: JobIndex, usage: Usage): void {
    const draft = this.#draft
    const { state, rules, claims } = this.#context
    const settings = state.settings.value
    const free = Math.min(
      rules.concurrency - claims.held.size,
      roomOf(usage, settings, draft.nowMs),
    )
    this.#room = { free, total: isThrottled(settings) ? free : free + claims.prefetchCount }
    if (this.#room.total <= 0) return
    for (const name of new Set(
      claims.ended.flatMap(({ job, place }) => (job.key === undefined ? [] : place.batch)),
    ))
      index.assume(name, [...(draft.batch(name)?.jobs ?? [])])
    index.advance()
    const suspect = claims.suspectCount === 0 ? index.suspect : undefined
    if (suspect !== undefined)
      this.#claimAll(workerSession, { ...suspect, jobs: suspect.jobs.slice(0, 1) })
    const mayTakeAdded = draft.hasAdds && !index.hasForeignBacklog
    for (const startable of index.startable()) if (!this.#claimAll(workerSession, startable)) return
    if (mayTakeAdded) this.#claimAdded(workerSession)
  }

  /** Returns false once there is no room for more. */
  #claimAll(workerSession: WorkerSession, { batch, jobs }: Startable): boolean {
    const draft = this.#draft
    if (!draft.hasRoomFor(0) || this.#claimedBytes >= maxClaimedBytes) return false
    // The draft may be based on a later state, which the index has not taken.
    if (draft.stored(batch.name)?.mzxid !== batch.mzxid) return true
    this.#claimedBytes += batch.bytes
    for (const { at } of jobs)
      if (!this.#claim(workerSession, { batch: batch.name, at })) return false
    return this.#room.total > 0
  }

  /** Claims jobs in the transaction that adds them, which saves a commit. */
  #claimAdded(workerSession: WorkerSession): void {
    const added = [...this.#draft.batches.values()].filter(({ stored }) => stored === undefined)
    for (const { name, jobs, data } of added.sort((a, b) => a.priority - b.priority)) {
      const free = jobs.filter(({ key, after, delayMs }) => (key ?? after ?? delayMs) === undefined)
      const all = free.length > 0 ? Buffer.concat(data) : undefined
      for (const job of free)
        if (!this.#claim(workerSession, { batch: name, at: job.at }, all && dataIn(all, job)))
          return
    }
  }

  #claim(workerSession: WorkerSession, place: JobPlace, data?: Uint8Array): boolean {
    const [draft, room] = [this.#draft, this.#room]
    const waiting = draft.job(place)
    // A call in this transaction has removed or replaced it.
    if (waiting === undefined || waiting.state !== undefined) return true
    const rules = waiting.retry ?? this.#context.rules.retry
    const isPrefetched = room.free <= 0
    if (room.total <= 0 || (isPrefetched && !mayBePrefetched(waiting, rules))) return false
    const job = claimed(waiting, workerSession.name, rules)
    draft.put(place, job)
    room.free -= 1
    room.total -= 1
    this.#claimedBytes += job.dataBytes ?? 0
    this.#claims.push({
      workerSession,
      place,
      job,
      rules,
      isPrefetched,
      zxid: 0,
      plannedMs: 0,
      claimedMs: 0,
      data,
      signal: undefined,
      binding: undefined,
      progress: undefined,
      end: undefined,
      value: undefined,
      ranMs: Infinity,
    })
    return true
  }
}

interface EncodedResult {
  readonly result?: Uint8Array
  readonly error?: ReturnType<typeof storedError>
}

const noResult: EncodedResult = {}
