/**
 * The znodes of a queue. docs/internals/recipes.md has the formats of their data.
 *
 *     (the root)               the format, the options and the pause (settings.ts)
 *     jobs/7/BATCH            the states of up to 32 jobs (job-batch.ts)
 *     jobs/lane-7/…           what counts against `perGroup` (lanes.ts)
 *     jobs/rules…              the own limits and the pauses of groups (group-rules.ts)
 *     data/7/BATCH            their data, one after the other; written once
 *     data/7/BATCH-AT.data    the data of one job after `update`, and `.result` its result
 *     data/7/BATCH-AT.0        the first entry of the step log that a job has begun at this place (step-log.ts)
 *     ids/7/ID                 the place of the job that holds an id
 *     arrivals/BATCH           a batch on its way to the table of the tail; its data and ids are as above
 *     tail, tail/change        what the queue has in that table (../tail/tail-record.ts)
 *     workers/WORKER           ephemeral: a worker in one session
 *     writers/ID               a writer's receipt, with its share of the size (table/receipt.ts)
 *     usage                    what counts against `maxRunning` and `rate` (usage.ts)
 *     turn-ID                  ephemeral: the ticket of a writer that keeps losing its races
 *     clock                    written only to read the leader's time
 */
import { childPath, parentOf } from '@conclave/core/internal'
import { hashOfName } from '../../support/encoding/name-hash.ts'
import { nameOf } from '../../table/layout.ts'
import { isOfGroups } from './lanes.ts'

export const bucketCount = 64

/** Where a job is stored: its batch, and the offset of its data there. No place is ever used again. */
export interface JobPlace {
  readonly batch: string
  readonly at: number
}

/** A value of one job that has a znode of its own. */
export type Attachment = 'data' | 'result'

/** The paths of a queue. */
export class QueueLayout {
  readonly root: string
  /** The name of the root. */
  readonly znodeName: string
  /** That of all queues of the app (family.ts). Its data is the record of format-guard.ts. */
  readonly families: string
  readonly jobs: string
  /** The parents of all buckets. */
  readonly folders: readonly string[]
  readonly workers: string
  readonly writers: string
  readonly usage: string
  readonly clock: string
  readonly arrivals: string
  readonly tail: string
  readonly tailChange: string

  constructor(root: string) {
    this.root = root
    this.znodeName = root.slice(root.lastIndexOf('/') + 1)
    this.families = childPath(parentOf(parentOf(root)), 'families')
    this.jobs = `${root}/jobs`
    this.folders = [this.jobs, `${root}/data`, `${root}/ids`]
    this.workers = `${root}/workers`
    this.writers = `${root}/writers`
    this.usage = `${root}/usage`
    this.clock = `${root}/clock`
    this.arrivals = `${root}/arrivals`
    this.tail = `${root}/tail`
    this.tailChange = `${root}/tail/change`
  }

  /** Returns the znodes below the root of a new queue, parents first. Writers create the buckets. */
  skeleton(): string[] {
    return [this.workers, this.writers, this.usage, this.clock, ...this.folders]
  }

  batch(name: string): string {
    return `${this.jobs}/${bucketOf(name)}/${name}`
  }

  arrival(name: string): string {
    return `${this.arrivals}/${name}`
  }

  data(batch: string): string {
    return `${this.root}/data/${bucketOf(batch)}/${batch}`
  }

  attachment({ batch, at }: JobPlace, kind: Attachment): string {
    return `${this.data(batch)}-${at}.${kind}`
  }

  /** `log` is the name of a step log. */
  entry(log: string, index: number): string {
    return `${this.root}/data/${bucketOfLog(log)}/${log}.${index}`
  }

  /** `name` is that of a home, a family or an outcome. */
  family(name: string): string {
    return `${this.families}/${bucketOfLog(name)}/${name}`
  }

  /** Returns the name of the home or the family that a path is in; `undefined` if there is none. */
  familyAt(path: string): string | undefined {
    if (!path.startsWith(`${this.families}/`)) return undefined
    return (
      path
        .slice(this.families.length + 1)
        .split('/')
        .slice(1, 3)
        .join('/') || undefined
    )
  }

  id(id: string): string {
    const name = nameOf(id)
    return `${this.root}/ids/${bucketOf(name)}/${name}`
  }

  worker(name: string): string {
    return `${this.workers}/${name}`
  }

  /** Returns the name of the batch at a path below `jobs`; `undefined` for a bucket, and for the znodes of groups. */
  batchAt(path: string): string | undefined {
    const slash = path.lastIndexOf('/')
    if (slash <= this.jobs.length || isOfGroups(path, this.jobs.length + 1)) return undefined
    return path.slice(slash + 1)
  }

  /** Returns the path of a name of lanes.ts or group-rules.ts. */
  ofGroups(name: string): string {
    return `${this.jobs}/${name}`
  }

  /** Reverses `ofGroups`, for a path below `jobs`. Returns `undefined` for buckets and batches. */
  groupsNameAt(path: string): string | undefined {
    const from = this.jobs.length + 1
    return isOfGroups(path, from) ? path.slice(from) : undefined
  }
}

/** Returns a function that names new batches. Names sort by time, and those of one function strictly rise. */
export function batchNamer(now: () => number, randomHex: string): () => string {
  let tick = 0
  return () => {
    tick = Math.max(tick + 1, Math.floor(now()) * 1_000)
    return tick.toString(36).padStart(11, '0') + randomHex.slice(0, 9)
  }
}

/** Returns a place as text. That is also the id of a job that was added without one. */
export function formatPlace({ batch, at }: JobPlace): string {
  return `${batch}-${at}`
}

/** Reverses `formatPlace`. Returns `undefined` for any other text. */
export function parsePlace(text: string): JobPlace | undefined {
  const [, batch, at] = /^([\da-z]{20})-(0|[1-9]\d{0,6})$/.exec(text) ?? []
  return batch === undefined ? undefined : { batch, at: Number(at) }
}

function bucketOf(name: string): number {
  return hashOfName(name) % bucketCount
}

/** The name of a log begins with that of a batch. */
function bucketOfLog(log: string): number {
  return bucketOf(log.slice(0, log.indexOf('-')))
}

export function bucketsOf(folder: string): string[] {
  return Array.from({ length: bucketCount }, (_, bucket) => `${folder}/${bucket}`)
}
