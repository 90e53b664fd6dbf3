/**
 * What the dashboard knows of each queue: its counts, errors and groups from the last *survey*, which is one scan of its jobs, and its
 * throughput. The overview and the queue's page share a survey.
 */
import type { Session } from '@conclave/core'
import {
  countDoneJobs,
  surveyQueue,
  troubledQueuesFirst,
  type GroupSummary,
  type JobErrorGroup,
  type QueueState,
} from '@conclave/recipes'
import type { Clock } from '@conclave/runtime'
import { PacedReading } from 'conclave/internal-host'
import { Throughput } from './throughput.ts'

const call = { timeoutMs: 30_000 }

export interface SurveyedQueue extends QueueState {
  readonly errors: readonly JobErrorGroup[]
  readonly groups: readonly GroupSummary[]
  /** The waiting jobs, without those of paused groups. */
  readonly backlog: number
  /** When the survey began, in ms since 1970. */
  readonly readMs: number
  readonly throughput: Throughput
}

interface Entry {
  readonly survey: PacedReading<SurveyedQueue | 'none'>
  readonly throughput: Throughput
  /** It outlasts a survey that fails. */
  last: SurveyedQueue | undefined
}

export class QueueSurveys {
  readonly #clock: Clock
  readonly #session: () => Promise<Session>
  /** By path. Each overview removes the queues that have gone. */
  readonly #entries = new Map<string, Entry>()

  constructor(clock: Clock, session: () => Promise<Session>) {
    this.#clock = clock
    this.#session = session
  }

  /** Surveys the queues that an overview has found, and returns those in trouble first. */
  async all(paths: readonly string[]): Promise<SurveyedQueue[]> {
    for (const path of new Set(this.#entries.keys()).difference(new Set(paths)))
      this.#entries.delete(path)
    const queues: SurveyedQueue[] = []
    for (const path of paths) {
      const queue = await this.#entryOf(path).survey.fresh()
      if (queue !== 'none') queues.push(queue)
    }
    return troubledQueuesFirst(queues)
  }

  /** Returns a fresh survey, or after `waitMs` the last one. Returns `'none'` if there is no such queue. */
  async within(path: string, waitMs: number): Promise<SurveyedQueue | 'none' | undefined> {
    const entry = this.#entryOf(path)
    return (await entry.survey.within(waitMs)) ?? entry.last
  }

  last(path: string): SurveyedQueue | undefined {
    return this.#entries.get(path)?.last
  }

  /** Makes the next survey of a queue a new one. Without a path, that applies to all queues. */
  expire(path?: string): void {
    for (const [one, { survey }] of this.#entries) if (one === (path ?? one)) survey.expire()
  }

  /** Notes how many jobs of a queue are done. That reads no job. */
  async sample(path: string): Promise<void> {
    const doneCount = await countDoneJobs(await this.#session(), path, call)
    this.#entryOf(path).throughput.note(this.#clock.wallMs(), doneCount)
  }

  #entryOf(path: string): Entry {
    return this.#entries.getOrInsertComputed(path, () => {
      const survey = new PacedReading(this.#clock, () => this.#survey(path, entry))
      const entry: Entry = { survey, throughput: new Throughput(), last: undefined }
      return entry
    })
  }

  async #survey(path: string, entry: Entry): Promise<SurveyedQueue | 'none'> {
    const session = await this.#session()
    const readMs = this.#clock.wallMs()
    const found = await surveyQueue(session, path, readMs, call)
    if (found === undefined) {
      this.#entries.delete(path)
      return 'none'
    }
    await this.sample(path)
    const [{ queue, errors, groups }, { throughput }] = [found, entry]
    const paused = groups.filter(({ isPaused }) => isPaused)
    const backlog = paused.reduce((rest, { waiting }) => rest - waiting, queue.waiting)
    throughput.noteBacklog(readMs, backlog)
    entry.last = { ...queue, errors, groups, backlog, readMs, throughput }
    return entry.last
  }
}
