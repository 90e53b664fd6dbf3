/** The changes with which parents and the courier reach children and families. */
import type { ReadResult } from '@conclave/core'
import type { CheckedJob } from '../arguments.ts'
import {
  homeOf,
  isUnwanted,
  parseFamily,
  parseHome,
  type ChildFailure,
  type Family,
  type ParentLink,
} from '../format/family.ts'
import { parsePlace, type JobPlace, type QueueLayout } from '../format/layout.ts'
import type { StepLog } from '../format/step-log.ts'
import { cancellation, mayBeUndone, ownError } from '../life/errors.ts'
import { isFinished, phaseOf } from '../life/phase.ts'
import { transitions } from '../life/transitions.ts'
import { cancel } from '../steps/events.ts'
import { deferred, type Change, type ChangeContext } from '../writing/change.ts'
import { addJobs, retryFailed, type PlacedJob } from '../writing/changes.ts'
import type { Draft } from '../writing/draft.ts'

/** Some children of a family, from number `from` on. */
export interface NewChildren {
  readonly family: string
  readonly from: number
  readonly jobs: readonly CheckedJob[]
  /** Set for a single child that has ended so before its parent was retried. */
  readonly failure: ChildFailure | undefined
  /** The homes of other children that have held their ids. */
  readonly rivalHomes: readonly string[]
}

/** Why no child was added. The first has to wait for the holder of its id, or the home of such a holder has to be read. */
export type Obstacle = 'oldFormat' | 'unwanted' | 'idHeld' | { readonly rivalHome: string }

/** Creates a family, for the entry that is appended next. */
export function addFamily(
  draft: Draft,
  layout: QueueLayout,
  log: StepLog,
  family: Family,
): StepLog {
  if (log.childBytes === undefined) draft.setRecord(layout.family(log.name), '{}', undefined)
  draft.setRecord(layout.family(`${log.name}/${log.count}`), JSON.stringify(family), undefined)
  return log
}

/**
 * Adds children in a transaction of their queue that also counts them in their family, so each is added once. Returns how many
 * the family has then, or `unwanted` once it is cancelled.
 *
 * Parents make room only when their children have ended. So children may fill a queue to twice its `maxBytes`, and beyond that
 * each family gets one at a time. A child waits for the end of one that holds its id, if the parent of that no longer wants it.
 */
export function addChildren(layout: QueueLayout, children: NewChildren): Change<number | Obstacle> {
  const { family: name, from, jobs, failure, rivalHomes } = children
  const [path, homePath] = [layout.family(name), layout.family(homeOf(name))]
  const adding = addJobs(jobs)
  const failed = failure?.place
  return {
    reads: {
      ...adding.reads,
      ...(failed !== undefined && { ids: [failed], data: { id: failed, bytes: undefined } }),
      records: [path, homePath, ...rivalHomes.map((home) => layout.family(home))],
      format: 'now',
    },
    bytes: adding.bytes,
    jobCount: jobs.length,
    apply(draft, context) {
      if (!context.hasLatestFormat) return 'oldFormat'
      if (draft.records.has(path) || draft.records.has(homePath)) return deferred
      const [stored, home] = [context.recordAt(path), context.recordAt(homePath)]
      if (!stored || !home || isUnwanted(parseHome(home.data), name)) return 'unwanted'
      const family = parseFamily(stored.data)
      if (family.added !== from) return family.added
      const obstacleTo = (job: CheckedJob): Obstacle | undefined => {
        const rival = rivalOf(draft, job)
        if (rival === undefined) return undefined
        const rivalHome = homeOf(rival)
        if (!rivalHomes.includes(rivalHome)) return { rivalHome }
        const { data } = context.recordAt(layout.family(rivalHome)) ?? {}
        return data && isUnwanted(parseHome(data), rival) ? 'idHeld' : undefined
      }
      const blocked = jobs.findIndex(obstacleTo)
      if (blocked === 0) return obstacleTo(jobs[0] as CheckedJob) as Obstacle
      const free = blocked === -1 ? jobs : jobs.slice(0, blocked)
      const places =
        (failure && resume(draft, context, jobs[0] as CheckedJob, failure)) ??
        addNew(draft, context, free, stored.stat.numChildren === from)
      if (places === deferred || places.length === 0) return places === deferred ? places : from
      const batches = new Set([...family.batches, ...places.flatMap((one) => one?.batch ?? [])])
      setFamily(draft, path, stored, { added: from + places.length, batches: [...batches] })
      return from + places.length
    },
  }
}

/** Returns the family of another unfinished child that holds the id of this one. An ancestor does not count: it ends only afterwards. */
function rivalOf(draft: Draft, { terms }: CheckedJob): string | undefined {
  const { id, parent } = terms as { id?: string; parent: ParentLink }
  const holder = id === undefined ? undefined : draft.found(draft.holderOf(id))?.job
  if (holder?.parent === undefined || isFinished(holder) || holder.fate !== undefined)
    return undefined
  const { family, depth } = holder.parent
  return family !== parent.family && depth >= parent.depth ? family : undefined
}

/** Returns the places of the first jobs. One that has ended at once has none. */
function addNew(
  draft: Draft,
  context: ChangeContext,
  jobs: readonly CheckedJob[],
  isIdle: boolean,
): (JobPlace | undefined)[] | typeof deferred {
  let admitted = addJobs(jobs).apply(draft, {
    ...context,
    maxBytes: 2 * context.maxBytes,
    groupRoom: undefined,
  })
  if (admitted !== deferred && admitted.placed.length === 0 && isIdle)
    admitted = addJobs(jobs.slice(0, 1)).apply(draft, { ...context, maxBytes: Infinity })
  if (admitted === deferred) return deferred
  return admitted.placed.map(({ id, isNew, place }: PlacedJob, at) => {
    if (isNew) return place
    const message = `the child ${id} was not added, because ${context.what} has a job with that id`
    draft.setOutcome(jobs[at]?.terms.parent as ParentLink, {
      error: ownError('NODE_EXISTS', message),
    })
    return undefined
  })
}

/** Continues a failed child after its saved steps. If that is impossible, it fails again. Returns `undefined` if a new child may take its place. */
function resume(
  draft: Draft,
  context: ChangeContext,
  { terms }: CheckedJob,
  failure: ChildFailure,
): [JobPlace | undefined] | undefined {
  const parent = terms.parent as ParentLink
  const found = draft.found(parsePlace(failure.place ?? ''))
  const place =
    found && !mayBeUndone(found.job) ? retryFailed(draft, context, found, parent) : undefined
  if (place === undefined && failure.hasEffects !== true) return undefined
  if (place === undefined) draft.setOutcome(parent, failure)
  return [place]
}

/** Wakes the parent of a family, once all children that it has added have ended. */
export function tellParent(layout: QueueLayout, name: string, { parentId }: Family): Change {
  const path = layout.family(name)
  return {
    reads: { ids: [parentId], records: [path] },
    bytes: 0,
    apply(draft, context) {
      if (draft.records.has(path)) return deferred
      const [stored, found] = [context.recordAt(path), draft.find(parentId)]
      const log = found?.job.log
      // A failed parent can lose its id. It looks at its children anyway if it is retried.
      if (stored === undefined || found === undefined || log?.name !== homeOf(name)) return false
      const { added, told } = parseFamily(stored.data)
      if (told === added || stored.stat.numChildren < added) return false
      setFamily(draft, path, stored, { told: added })
      const next = { ...log, notices: (log.notices ?? 0) + 1 }
      return draft.apply(found.place, transitions.notify, next, draft.nowMs)
    },
  }
}

/** Cancels the children of a family in one batch. Those that have never run are deleted. */
export function cancelChildren(family: string, batch: string): Change {
  return {
    reads: { batches: [{ name: batch }] },
    bytes: 0,
    apply(draft) {
      const children = draft.batch(batch)?.jobs.filter(({ parent }) => parent?.family === family)
      for (const job of children ?? []) {
        const place = { batch, at: job.at }
        if (isFinished(job)) continue
        if (phaseOf(job) === 'waiting' && (job.startedMs ?? job.log) === undefined) {
          draft.apply(place, transitions.delete)
          draft.setOutcome(job.parent as ParentLink, { error: cancellation })
        } else cancel(draft, { job, place })
      }
      return undefined
    },
  }
}

function setFamily(draft: Draft, path: string, stored: ReadResult, fields: Partial<Family>): void {
  draft.setRecord(
    path,
    JSON.stringify({ ...parseFamily(stored.data), ...fields }),
    stored.stat.version,
  )
}
