/**
 * The interface through which `load` writes, and its implementation on a session. dry-run-target.ts implements it for
 * dry runs.
 */
import type { AclLine, Call, QuotaLimits, Session, Transaction } from '@conclave/core'
import { createCountOf, type SequenceTarget } from './sequence-numbers.ts'

/** One write of a transaction. */
export interface LoadStep {
  readonly type: 'create' | 'set'
  readonly path: string
  readonly data: Uint8Array
  readonly acl?: readonly AclLine[] | undefined
}

export interface LoadTarget extends SequenceTarget {
  commit(steps: readonly LoadStep[]): Promise<void>
  setAcl(path: string, acl: readonly AclLine[]): Promise<void>
  setQuota(path: string, quota: QuotaLimits): Promise<void>
}

/** Stays below ZooKeeper's request limit of 1 MiB, with room for paths and ACLs. */
export const maxBatchBytes = 512 * 1024
export const maxBatchCount = 1_000

/** Returns a target that writes through this session. */
export function sessionTarget(session: Session, call: Call): LoadTarget {
  return {
    async createCount(path) {
      const stat = await session.exists(path, call)
      return stat && createCountOf(stat)
    },
    async commit(steps) {
      await transactionOf(session, steps).commit(call)
    },
    async skipSequences(path, count) {
      const fitting = Math.min(maxBatchCount, maxBatchBytes / (Buffer.byteLength(path) + 64))
      // Each skipped number takes two operations: a create and a delete.
      const most = Math.ceil(fitting / 2)
      for (let left = count; left > 0; left -= most) {
        await withSkips(session.txn(), path, Math.min(left, most)).commit(call)
      }
    },
    async setAcl(path, acl) {
      await session.setAcl(path, acl, call)
    },
    setQuota: (path, quota) => session.setQuota(path, quota, call),
  }
}

export function transactionOf(session: Session, steps: readonly LoadStep[]): Transaction {
  const transaction = session.txn()
  for (const { type, path, data, acl } of steps) {
    if (type === 'create') transaction.create(path, data, { acl })
    else transaction.set(path, data)
  }
  return transaction
}

/** Adds operations that use up `count` sequence numbers of `parent`, and leave no znode. */
export function withSkips(transaction: Transaction, parent: string, count: number): Transaction {
  const child = `${parent === '/' ? '' : parent}/conclave-load-skip`
  for (let done = 0; done < count; done += 1) transaction.create(child).delete(child)
  return transaction
}
