/** Turns a draft into the operations of a transaction. */
import { Buffer } from 'node:buffer'
import type { Bytes, Stat, Transaction } from '@conclave/core'
import { rulesFenceName } from '../format/group-rules.ts'
import { formatBatch, type JobBatch, type Stage } from '../format/job-batch.ts'
import { fenceName, laneName } from '../format/lanes.ts'
import { formatPlace, type QueueLayout } from '../format/layout.ts'
import type { Batches } from '../reading/batches.ts'
import type { Draft, DraftedBatch } from './draft.ts'

/**
 * Marks a transaction as backlog, so that the leader spares the reserves of its memory. The mark is a second check
 * of the znode that the transaction checks next. `isBacklog` of the core's growth-limit.ts reads it, and ZooKeeper accepts it.
 */
export function markAsBacklog(txn: Transaction, root: string): void {
  txn.check(root, -1)
}

/** Yields the paths of the znodes that the draft creates, as far as their buckets may be missing. */
export function* createdPaths(layout: QueueLayout, draft: Draft): Generator<string> {
  for (const { name, stored, stage, jobs } of draft.batches.values()) {
    const isNew = stored === undefined || stored.stage !== stage
    if (!isNew || jobs.length === 0 || stage === 'table') continue
    yield layout.data(name)
    if (stage === undefined) yield layout.batch(name)
  }
  for (const [id, { wasStored, value }] of draft.ids)
    if (!wasStored && value !== undefined) yield layout.id(id)
  // The log of a job in the tail can be the first znode of its bucket.
  for (const { log, index, wasStored, value } of draft.entries.values())
    if (!wasStored && value !== undefined) yield layout.entry(log, index)
}

/**
 * Deletes those of the `existing` znodes that the draft creates as entries. If the transaction passes its checks, no log has them: the
 * database has lost the commit in which a row got a signal.
 */
export function deleteStrayEntries(
  txn: Transaction,
  layout: QueueLayout,
  draft: Draft,
  existing: ReadonlySet<string>,
): void {
  if (existing.size === 0) return
  for (const { log, index, wasStored, value } of draft.entries.values()) {
    const path = layout.entry(log, index)
    if (!wasStored && value !== undefined && existing.has(path)) txn.delete(path)
  }
}

/**
 * Adds the writes of batches, ids, attachments, step logs and records. Returns a function that gives the batches as they are after the
 * commit, from the stat of a znode that the transaction has set.
 */
export function addOperations(
  txn: Transaction,
  layout: QueueLayout,
  draft: Draft,
): (commit: Stat) => Batches {
  const textSizes = new Map<string, number>()
  for (const batch of draft.batches.values())
    textSizes.set(batch.name, addBatchOperations(txn, layout, batch))
  for (const [id, { wasStored, value }] of draft.ids) {
    const path = layout.id(id)
    if (value === undefined || draft.batches.get(value.batch)?.stage !== 'table')
      write(txn, path, wasStored, value && formatPlace(value))
    else if (wasStored) txn.delete(path)
    // The id of a row has no znode, but must conflict with one.
    else txn.create(path).delete(path)
  }
  for (const { place, kind, wasStored, value } of draft.attachments.values())
    write(txn, layout.attachment(place, kind), wasStored, value)
  for (const { log, index, wasStored, value } of draft.entries.values())
    write(txn, layout.entry(log, index), wasStored, value)
  for (const [path, { data, version }] of draft.records)
    if (version === undefined) write(txn, path, false, data)
    else if (data === undefined) txn.delete(path, version)
    else txn.set(path, data, version)
  addLaneOperations(txn, layout, draft)

  return ({ mzxid, mtime }) => {
    const batches: Batches = new Map()
    for (const { name, stored, stage, moved, priority, bytes, jobs } of draft.batches.values()) {
      if (stage !== undefined) continue
      const before = stored?.stage === undefined ? stored : undefined
      const batch: JobBatch = {
        name,
        stage,
        priority,
        bytes,
        jobs,
        moved,
        createdMs: stored?.createdMs ?? mtime,
        czxid: before?.czxid ?? mzxid,
        mzxid,
        version: before ? before.version + 1 : 0,
        textBytes: textSizes.get(name) ?? 0,
      }
      batches.set(name, jobs.length === 0 ? undefined : batch)
    }
    return batches
  }
}

/** Returns the size of the batch's znode. tail-operations.ts writes the rows. */
function addBatchOperations(txn: Transaction, layout: QueueLayout, batch: DraftedBatch): number {
  const { name, stored, stage, bytes, jobs, data } = batch
  const from = stored && pathAt(layout, name, stored.stage)
  const to = jobs.length === 0 ? undefined : pathAt(layout, name, stage)
  const text = to === undefined ? undefined : Buffer.from(formatBatch(batch))
  if (from !== undefined && from !== to) txn.delete(from, stored?.version)
  if (to !== undefined && text !== undefined) {
    if (from === undefined) txn.create(layout.data(name), Buffer.concat(data))
    if (from === to) txn.set(to, text, stored?.version)
    else txn.create(to, text)
  }
  const needsData = to !== undefined && bytes > 0
  if (from !== undefined && stored?.bytes !== 0 && !needsData) txn.delete(layout.data(name))
  return text?.length ?? 0
}

function pathAt(layout: QueueLayout, name: string, stage: Stage | undefined): string | undefined {
  if (stage === undefined) return layout.batch(name)
  return stage === 'arriving' ? layout.arrival(name) : undefined
}

/** The fences come last, so that a watch has reported the rest before them. Each is deleted first, which a quota lets pass. */
function addLaneOperations(txn: Transaction, layout: QueueLayout, draft: Draft): void {
  const { checkedRulesFence: checked, passedRulesFence: passed } = draft
  if (checked !== undefined) txn.check(layout.ofGroups(rulesFenceName(checked)), -1)
  for (const [lane, number] of draft.fences)
    if (number === 0) txn.create(layout.ofGroups(laneName(lane)))
  for (const [name, { wasStored, value }] of draft.windows)
    write(txn, layout.ofGroups(name), wasStored, value)
  for (const [lane, number] of draft.fences) {
    if (number > 0) txn.delete(layout.ofGroups(fenceName({ lane, number })))
    txn.create(layout.ofGroups(fenceName({ lane, number: number + 1 })))
  }
  if (passed === undefined) return
  txn.delete(layout.ofGroups(rulesFenceName(passed)))
  txn.create(layout.ofGroups(rulesFenceName(passed + 1)))
}

function write(txn: Transaction, path: string, wasStored: boolean, data: Bytes | undefined): void {
  if (data === undefined) {
    if (wasStored) txn.delete(path)
  } else if (wasStored) txn.set(path, data)
  else txn.create(path, data)
}
