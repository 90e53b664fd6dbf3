/** The jobs that one worker has claimed, from the commit of each claim to that of its end. They outlast its worker sessions. */
import { Fifo, TransientSet } from '@conclave/core/internal'
import type { RecordedError } from '../../jobs/runs/run-record.ts'
import type { LinkedSignal } from '../../support/abort-signals.ts'
import type { Binding } from '../../support/calls/binding.ts'
import type { JobPlace } from '../format/layout.ts'
import type { Job, RetryRules } from '../format/job-batch.ts'
import { isSuspect, type End } from '../transitions.ts'
import type { WorkerSession } from './worker-session.ts'

/** For each job that was shorter than a commit, `perJob` more are claimed than there are free slots. */
const prefetch = { perJob: 2, maxCount: 512 }

export interface Claim {
  readonly workerSession: WorkerSession
  readonly place: JobPlace
  /** As the claim has stored it. */
  readonly job: Job
  readonly rules: RetryRules
  /** True if there was no free slot for it. */
  readonly isPrefetched: boolean
  /** These are known after the commit. */
  zxid: number
  plannedMs: number
  claimedMs: number
  data: Uint8Array | undefined
  /** These are set when its function starts. */
  signal: LinkedSignal | undefined
  binding: Binding | undefined
  /** The progress that is not stored yet. */
  progress: string | undefined
  end: End | undefined
  /** What its function has returned. It is encoded only if the job is kept. */
  value: unknown
  /** How long its function took; `Infinity` if it did not run. */
  ranMs: number
}

export class Claims {
  /** Those without an end. */
  readonly held = new TransientSet<Claim>()
  readonly unstarted = new Fifo<Claim>()
  readonly progressed = new Set<Claim>()
  /** Those whose ends are not stored yet, oldest first. */
  ended: Claim[] = []
  prefetchCount = 0
  suspectCount = 0

  get isEmpty(): boolean {
    return this.held.size + this.ended.length === 0
  }

  add(claim: Claim): void {
    this.held.add(claim)
    this.unstarted.push(claim)
    if (isSuspect(claim.job)) this.suspectCount += 1
  }

  end(claim: Claim, end: End): void {
    claim.end = end
    claim.data = undefined
    this.held.delete(claim)
    this.progressed.delete(claim)
    this.ended.push(claim)
    if (isSuspect(claim.job)) this.suspectCount -= 1
  }

  /** Gives up the progress and the results, after the ensemble has had no room for them. The ends may then be accepted. */
  shed(error: RecordedError): void {
    this.progressed.clear()
    for (const claim of this.ended) {
      if (claim.end?.type === 'done' && claim.value !== undefined)
        claim.end = { type: 'done', error }
      claim.value = claim.progress = undefined
    }
  }

  /** Sets how many jobs to prefetch, from the ends that are about to be stored. */
  pace(commitMs: number): void {
    if (this.ended.length === 0) return
    const shortCount = this.ended.reduce((sum, { ranMs }) => sum + Number(ranMs < commitMs), 0)
    this.prefetchCount = Math.min(prefetch.perJob * shortCount, prefetch.maxCount)
  }

  /** Returns the number of held jobs of each worker session. */
  countByWorkerSession(): Map<string, number> {
    const counts = new Map<string, number>()
    for (const { workerSession } of this.held)
      counts.set(workerSession.name, (counts.get(workerSession.name) ?? 0) + 1)
    return counts
  }
}
