/** Reads a job with its calls, signals, children and parent, for operators' tools. It returns no data, result or value. */
import type { Call, Session } from '@conclave/core'
import { childPath, parentOf } from '@conclave/core/internal'
import { Deadline } from '../../support/calls/deadline.ts'
import { findEach } from '../../support/calls/find-each.ts'
import { scanned } from '../../support/calls/scanned.ts'
import { systemClock } from '../../support/clock.ts'
import type { RecordedError } from '../../support/recorded-error.ts'
import { parseFamily, parseOutcome, type ParentLink } from '../format/family.ts'
import { QueueLayout } from '../format/layout.ts'
import { parseEntry, type StepLog } from '../format/step-log.ts'
import { Tail } from '../tail/tail.ts'
import type { ListedJob, QueueJobState } from '../types.ts'
import { readBatches } from './batches.ts'
import { listedJobOf, locateJob, type Reading } from './jobs.ts'
import { SavedCalls, type SavedCall, type SavedSignal, type TimedEntry } from './saved-calls.ts'

/** The paths of a whole log could exceed the size of a request. */
const entriesPerRead = 250

export interface Workflow {
  /** Without its `progress`. */
  readonly job: ListedJob
  /** Those since its last restart. A job that is done has none. */
  readonly calls: readonly WorkflowCall[]
  readonly signals: readonly SavedSignal[]
  readonly restarts: number
  readonly isCancelled: boolean
  /** Set for a child: the path of its parent's queue and the parent's id, or `gone`. */
  readonly parent: { readonly path: string; readonly id: string } | 'gone' | undefined
}

export interface WorkflowCall extends SavedCall {
  readonly children?: WorkflowChildren | undefined
}

export interface WorkflowChildren {
  /** The path of their queue. */
  readonly path: string
  /** The number of children of the call. `added` has fewer while their queue is full. */
  readonly count: number
  readonly added: readonly WorkflowChild[]
}

export interface WorkflowChild {
  /** Its place in the call's list, from 0. */
  readonly number: number
  /** `undefined` once its queue no longer has it. */
  readonly id: string | undefined
  readonly state: QueueJobState | 'cancelled'
  readonly addedAt: Date | undefined
  readonly startedAt: Date | undefined
  readonly endedAt: Date | undefined
  readonly error: RecordedError | undefined
}

/** Reads a job of the queue at `path` from the copy of the session's peer. That is no snapshot. */
export function findWorkflow(
  session: Session,
  { path, id, nowMs }: { readonly path: string; readonly id: string; readonly nowMs: number },
  call: Call,
): Promise<Workflow | undefined> {
  const layout = new QueueLayout(path)
  const tail = Tail.at(session, layout)
  return new Deadline(call, systemClock, `reading a job of ${path}`).during(({ signal }) =>
    readWorkflow({ session, layout, tail, clock: systemClock, nowMs, signal }, id),
  )
}

async function readWorkflow(reading: Reading, id: string): Promise<Workflow | undefined> {
  const found = await locateJob(reading, id, 'local')
  const listed = found && listedJobOf(found.batch, found.job, reading.nowMs)
  if (found === undefined || listed === undefined) return undefined
  const { log, parent } = found.job
  const saved = new SavedCalls(found.job, log ? await readEntries(reading, log) : [], reading.nowMs)
  const calls: WorkflowCall[] = []
  for (const one of saved.calls) {
    const family = saved.familyOf(one)
    calls.push(
      family === undefined ? one : { ...one, children: await readChildren(reading, family) },
    )
  }
  return {
    job: { ...listed, progress: undefined },
    calls,
    signals: saved.signals,
    restarts: log?.restarts ?? 0,
    isCancelled: log?.cancel !== undefined,
    parent: parent && (await readParent(reading, parent)),
  }
}

/** Leaves out the entries that the job's end has deleted meanwhile. */
async function readEntries(
  { session, layout, signal }: Reading,
  { name, count }: StepLog,
): Promise<TimedEntry[]> {
  const entries: TimedEntry[] = []
  for (let from = 0; from < count; from += entriesPerRead) {
    const length = Math.min(entriesPerRead, count - from)
    const paths = Array.from({ length }, (_, at) => layout.entry(name, from + at))
    for (const [at, found] of (await findEach(session, paths, { signal })).entries())
      if (found) entries.push({ ...parseEntry(found.data), index: from + at, ms: found.stat.ctime })
  }
  return entries
}

async function readParent(
  { session, layout, signal }: Reading,
  { family }: ParentLink,
): Promise<Workflow['parent']> {
  const found = await session.find(layout.family(family), { signal })
  if (found === undefined) return 'gone'
  const { parentQueue, parentId } = parseFamily(found.data)
  return { path: childPath(parentOf(layout.root), parentQueue), id: parentId }
}

async function readChildren(
  { session, layout, nowMs, signal }: Reading,
  family: string,
): Promise<WorkflowChildren | undefined> {
  const found = await session.find(layout.family(family), { signal })
  if (found === undefined) return undefined
  const { queue, count, batches } = parseFamily(found.data)
  const path = childPath(parentOf(layout.root), queue)
  const children = new Map<number, WorkflowChild>()
  // The jobs first: a child that ends meanwhile leaves its batch, and gets an outcome.
  const stored = await readBatches(session, new QueueLayout(path), batches, { signal })
  for (const batch of stored.values().filter((one) => one !== undefined))
    for (const job of batch.jobs) {
      const listed = listedJobOf(batch, job, nowMs)
      if (listed === undefined || job.parent?.family !== family) continue
      const [{ id, state, addedAt, startedAt, endedAt, error }, { number }] = [listed, job.parent]
      children.set(number, { number, id, state, addedAt, startedAt, endedAt, error })
    }
  const [, ...outcomes] = await scanned(session, layout.family(family), 'children', { signal })
  for (const { path: znode, data, stat } of outcomes) {
    const number = Number(znode.slice(znode.lastIndexOf('/') + 1))
    const { id, addedAt, startedAt } = children.get(number) ?? {}
    const outcome = parseOutcome(data)
    const error = 'error' in outcome ? outcome.error : undefined
    const state = error === undefined ? 'done' : error.code === 'CANCELLED' ? 'cancelled' : 'failed'
    const endedAt = new Date(stat.ctime)
    children.set(number, { number, id, state, addedAt, startedAt, endedAt, error })
  }
  return { path, count, added: [...children.values()].sort((a, b) => a.number - b.number) }
}
