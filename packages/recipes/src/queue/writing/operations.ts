/** Turns a draft into the operations of a transaction. */
import { Buffer } from 'node:buffer'
import type { Bytes, Stat, Transaction } from '@conclave/core'
import { rulesFenceName } from '../format/group-rules.ts'
import { formatBatch, type JobBatch } from '../format/job-batch.ts'
import { fenceName, laneName } from '../format/lanes.ts'
import { formatPlace, type QueueLayout } from '../format/layout.ts'
import type { Batches } from '../reading/batches.ts'
import type { Draft } from './draft.ts'

/**
 * Marks a transaction as backlog, so that the leader spares the reserves of its memory. The mark is a second check
 * of the znode that the transaction checks next. `isBacklog` of the core's growth-limit.ts reads it, and ZooKeeper accepts it.
 */
export function markAsBacklog(txn: Transaction, root: string): void {
  txn.check(root, -1)
}

/** Yields the paths of the znodes that the draft creates, as far as their buckets may be missing. */
export function* createdPaths(layout: QueueLayout, draft: Draft): Generator<string> {
  for (const { name, stored, jobs } of draft.batches.values())
    if (stored === undefined && jobs.length > 0) yield* [layout.batch(name), layout.data(name)]
  for (const [id, { wasStored, value }] of draft.ids)
    if (!wasStored && value !== undefined) yield layout.id(id)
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
  for (const batch of draft.batches.values()) {
    const { name, stored, bytes, jobs, data } = batch
    if (jobs.length > 0) {
      const text = Buffer.from(formatBatch(batch))
      textSizes.set(name, text.length)
      if (stored) txn.set(layout.batch(name), text, stored.version)
      else txn.create(layout.data(name), Buffer.concat(data)).create(layout.batch(name), text)
    } else if (stored) txn.delete(layout.batch(name), stored.version)
    const needsData = jobs.length > 0 && bytes > 0
    if (stored && stored.bytes > 0 && !needsData) txn.delete(layout.data(name))
  }
  for (const [id, { wasStored, value }] of draft.ids)
    write(txn, layout.id(id), wasStored, value && formatPlace(value))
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
    for (const { name, stored, priority, bytes, jobs } of draft.batches.values()) {
      const batch: JobBatch = {
        name,
        priority,
        bytes,
        jobs,
        createdMs: stored?.createdMs ?? mtime,
        czxid: stored?.czxid ?? mzxid,
        mzxid,
        version: stored ? stored.version + 1 : 0,
        textBytes: textSizes.get(name) ?? 0,
      }
      batches.set(name, jobs.length === 0 ? undefined : batch)
    }
    return batches
  }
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
