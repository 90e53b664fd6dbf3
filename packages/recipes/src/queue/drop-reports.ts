/** Warns of the jobs that this process has evicted before their time, to make room. */
import { warn } from '@conclave/runtime'
import { after, link } from '../support/abort-signals.ts'
import { unbound } from '../support/calls/binding.ts'
import { idOf, type JobRecord } from './format/job-batch.ts'
import { isHistory, stateOf } from './life/phase.ts'
import type { QueueState } from './queue-state.ts'

/** After a warning, further drops of failed jobs are summed up for a minute. A full history drops jobs all the time. */
const pauseMs = { failed: 60_000, history: 3_600_000 }

export class DropReports {
  readonly #state: QueueState
  #failedCount = 0
  #lastFailed: JobRecord | undefined
  #isPausing = false
  /** The local time of the last warning about history. */
  #historyMs = -Infinity

  constructor(state: QueueState) {
    this.#state = state
  }

  add(dropped: readonly JobRecord[]): void {
    for (const record of dropped) {
      if (isHistory(record.job)) this.#reportHistory(record)
      else {
        this.#failedCount += 1
        this.#lastFailed = record
      }
    }
    if (!this.#isPausing) this.#reportFailed()
  }

  #reportHistory({ job }: JobRecord): void {
    const { what, clock, settings } = this.#state
    const { localMs, earliestMs } = clock
    if (localMs < this.#historyMs + pauseMs.history || stateOf(job, 0, earliestMs) === undefined)
      return
    this.#historyMs = localMs
    const ageMs = Math.max(0, Math.round(earliestMs - (job.endedMs ?? 0)))
    warn(
      'CONCLAVE_HISTORY_DROPPED',
      `The ${what} has deleted the data and the result of a finished job after ${ageMs} ms, sooner than keep or keepMs asks. They give way to new jobs, but ids that were given to add stay, and can fill maxBytes, which is ${settings.value.maxBytes}: keep less, or raise maxBytes.`,
    )
  }

  #reportFailed(): void {
    const [last, count] = [this.#lastFailed, this.#failedCount]
    if (last === undefined) return
    const { what, host } = this.#state
    warn(
      'CONCLAVE_JOB_DROPPED',
      `The ${what} is full, and has dropped ${count === 1 ? '1 failed job' : `${count} failed jobs`} of over 14 days to make room: retry or remove failed jobs sooner. The last was ${idOf(last)}, with the error: ${last.job.error?.message ?? 'none'}`,
    )
    this.#failedCount = 0
    this.#lastFailed = undefined
    this.#isPausing = true
    // The end of the app ends the pause too, so that no drop stays unreported.
    const pause = link(host.sessions.closing)
    unbound(() => after(host.sessions.clock, pauseMs.failed, pause, () => pause.release()))
    pause.onRelease(() => {
      this.#isPausing = false
      this.#reportFailed()
    })
  }
}
