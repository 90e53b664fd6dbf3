/** Adds to a transaction what its draft changes in the tail's table, and the steps that close the tail. */
import type { Transaction } from '@conclave/core'
import { batchWeightOf } from '../format/job-batch.ts'
import { formatSettings } from '../format/settings.ts'
import type { QueueState } from '../queue-state.ts'
import {
  emptyChange,
  formatChange,
  formatTailRecord,
  type ChangedBatch,
  type OpenTail,
  type TailChange,
} from '../tail/tail-record.ts'
import type { Draft, DraftedBatch } from './draft.ts'
import type { TailPass } from './tail-pass.ts'

/** Returns the change of the table, if the transaction has one. */
export function addTailOperations(
  txn: Transaction,
  { layout, settings, host }: QueueState,
  { record, hasLookedUp, hasTakenAll }: TailPass,
  draft: Draft,
): TailChange | undefined {
  const rows = draft.batches.values().filter(concernsTable).toArray()
  const hasRowChanges = rows.length + draft.staleRows.size > 0
  if (!hasRowChanges && !draft.writesTail) {
    if (hasLookedUp) txn.check(layout.tail, record.version)
    return undefined
  }
  const token = host.sessions.entropy.id()
  const change = hasRowChanges ? changeOf(token, rows, draft.staleRows) : emptyChange(token)
  // A write without rows closes the tail.
  const open = record.open && hasRowChanges ? tailAfter(record.open, token, rows) : undefined
  txn.set(layout.tail, formatTailRecord({ number: record.number + 1, open }), record.version)
  txn.set(layout.tailChange, formatChange(change))
  // Those who wait for a job of the tail watch the path of its arrival.
  for (const { name } of rows.filter(changesAwaitedRow))
    txn.create(layout.arrival(name)).delete(layout.arrival(name))
  if (record.open === undefined && hasTakenAll) {
    // The deletion fails if a further batch has arrived.
    txn.delete(layout.arrivals)
    txn.set(
      layout.root,
      formatSettings({ ...settings.value, hasTail: undefined, isTailByDefault: undefined }),
      settings.version,
    )
  }
  return hasRowChanges ? change : undefined
}

function concernsTable(batch: DraftedBatch): boolean {
  return batch.stored?.stage === 'table' || endsInTable(batch)
}

function endsInTable({ stage, jobs }: DraftedBatch): boolean {
  return stage === 'table' && jobs.length > 0
}

function changesAwaitedRow({ stage, stored, jobs }: DraftedBatch): boolean {
  if (stage !== 'table' || stored?.stage !== 'table') return false
  return stored.jobs.some((job) => job.isAwaited === true && !jobs.includes(job))
}

function changeOf(
  token: string,
  rows: readonly DraftedBatch[],
  staleRows: ReadonlySet<string>,
): TailChange {
  const contentOf = ({ name, priority, bytes, jobs, stored }: DraftedBatch): ChangedBatch => ({
    name,
    priority,
    bytes,
    jobs,
    createdMs: stored?.createdMs,
  })
  const {
    added = [],
    changed = [],
    deleted = [],
  } = Object.groupBy(rows, (batch) => {
    if (!endsInTable(batch)) return 'deleted'
    return batch.stored?.stage === 'table' ? 'changed' : 'added'
  })
  return {
    token,
    added: added.map((batch) => ({ ...contentOf(batch), data: batch.data })),
    changed: changed.map(contentOf),
    deleted: [...deleted.map(({ name }) => name), ...staleRows],
  }
}

function tailAfter(open: OpenTail, token: string, rows: readonly DraftedBatch[]): OpenTail {
  let { jobCount, bytes } = open
  for (const batch of rows) {
    const [before, after] = [batch.stored?.stage === 'table' && batch.stored, endsInTable(batch)]
    jobCount += (after ? batch.jobs.length : 0) - (before ? before.jobs.length : 0)
    bytes += (after ? batchWeightOf(batch) : 0) - (before ? batchWeightOf(before) : 0)
  }
  const size = { jobCount: Math.max(0, jobCount), bytes: Math.max(0, bytes) }
  return { ...open, token, previousToken: open.token, ...size }
}
