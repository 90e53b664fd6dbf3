/** Reports what this process has deleted before its time: jobs that it has evicted to make room, and signals. */
import { CoordinationError } from '@conclave/core'
import { Throttle } from '@conclave/core/internal'
import { warn } from '@conclave/runtime'
import { after, link } from '../support/abort-signals.ts'
import { asNotice } from '../support/application-callbacks.ts'
import { unbound } from '../support/calls/binding.ts'
import { idOf, type JobRecord } from './format/job-batch.ts'
import { isHistory, stateOf } from './life/phase.ts'
import type { QueueState } from './queue-state.ts'

/** After a warning, further drops of failed jobs are summed up for a minute. A full history drops jobs all the time. */
const pauseMs = { failed: 60_000, history: 3_600_000 }

/** Signals that were accepted for a job. They have ended with it `unread`, or were `repeated` without an id. */
export interface LostSignals {
  readonly id: string
  readonly count: number
  readonly why: 'unread' | 'repeated'
}

export class DropReports {
  readonly #state: QueueState
  #failedCount = 0
  #lastFailed: JobRecord | undefined
  #isPausing = false
  readonly #historyWarnings = new Throttle(pauseMs.history)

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

  addSignals({ id, count, why }: LostSignals): void {
    const { what, host } = this.#state
    const name = `job ${id} of ${what}`
    const message =
      why === 'repeated'
        ? `${name} can take several signals of a name, but ${count} of its signals had come again without an id, and counted once: if those were no repeats, send them again with the option id`
        : `${name} has ended or was replaced, and no wait has taken ${count} of its signals, which are lost: to keep them, let the job throw restart()`
    host.onError(asNotice(new CoordinationError('ABORTED', message)), name)
  }

  #reportHistory({ job }: JobRecord): void {
    const { what, clock, settings } = this.#state
    const { localMs, earliestMs } = clock
    if (stateOf(job, 0, earliestMs) === undefined || !this.#historyWarnings.admits(localMs)) return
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
