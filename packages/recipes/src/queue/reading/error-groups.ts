/** Groups jobs by their errors. Messages often name a job's order or user, so such words do not tell errors apart. */
import { createHash } from 'node:crypto'
import type { RecordedError } from '../../support/recorded-error.ts'
import type { Job, JobBatch, QueueJobState } from '../format/job-batch.ts'
import { isRetrying, stateOf } from '../life/phase.ts'
import type { JobErrorGroup } from '../types.ts'

const maxGroupCount = 100
const idLength = 12
/** Matches a word that has a digit or an `@`. */
const variableWord = /(?<![\w.@+-])[a-z_.+-]*[\d@][\w.@+-]*/gi
/** Matches a status of HTTP or SMTP, which does tell errors apart. */
const status = /(?<=^|(?:http|status|code)\W{1,3})\d{3}(?![\w@+-]|\.\w)/iy

interface Group {
  error: RecordedError
  /** The name of the batch that has `error`. */
  batch: string
  failed: number
  retrying: number
}

/** Collects the groups of the batches that it is given. */
export class ErrorGroups {
  readonly #nowMs: number
  /** By their patterns. It lasts for one scan, and has at most an entry for each job. */
  readonly #groups = new Map<string, Group>()

  constructor(nowMs: number) {
    this.#nowMs = nowMs
  }

  add({ name, jobs, createdMs }: JobBatch): void {
    for (const job of jobs) {
      const state = stateOf(job, createdMs, this.#nowMs)
      const error = standingErrorOf(job, state)
      if (error === undefined) continue
      const pattern = patternOf(error)
      let group = this.#groups.get(pattern)
      if (group === undefined)
        this.#groups.set(pattern, (group = { error, batch: name, failed: 0, retrying: 0 }))
      else if (name >= group.batch) [group.error, group.batch] = [error, name]
      group[state === 'failed' ? 'failed' : 'retrying'] += 1
    }
  }

  /** Returns the largest groups, the largest first. */
  largest(): JobErrorGroup[] {
    const sizeOf = ({ failed, retrying }: Group): number => failed + retrying
    return [...this.#groups]
      .sort(([, a], [, b]) => sizeOf(b) - sizeOf(a) || (a.batch < b.batch ? 1 : -1))
      .slice(0, maxGroupCount)
      .map(([pattern, { error, failed, retrying }]) => {
        return { id: idOfPattern(pattern), error, failed, retrying }
      })
  }
}

export function isErrorGroupId(text: unknown): text is string {
  return typeof text === 'string' && text.length === idLength && /^[\da-f]+$/.test(text)
}

/** Returns a function that tells whether the error of a job is in the group with this id. */
export function inErrorGroup(id: string): (job: Job, state: QueueJobState) => boolean {
  const known = new Map<string, boolean>()
  return (job, state) => {
    const error = standingErrorOf(job, state)
    return (
      error !== undefined &&
      known.getOrInsertComputed(patternOf(error), (pattern) => idOfPattern(pattern) === id)
    )
  }
}

/** Returns the error of a job that has failed or waits for a retry. Only such jobs are counted, and only they are selected. */
function standingErrorOf(job: Job, state: QueueJobState | undefined): RecordedError | undefined {
  return state === 'failed' || isRetrying(job) ? job.error : undefined
}

function patternOf({ name, code = '', message, causes }: RecordedError): string {
  const words = message.replace(variableWord, (word, at: number) => {
    status.lastIndex = at
    return status.test(message) ? word : '#'
  })
  return `${name}\n${code}\n${words}\n${causes?.map(patternOf).join('') ?? ''}`
}

function idOfPattern(pattern: string): string {
  return createHash('sha256').update(pattern).digest('hex').slice(0, idLength)
}
