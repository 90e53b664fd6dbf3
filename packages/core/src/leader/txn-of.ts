/** Builds the txn for a request that changes one znode, or for its refusal. */
import type { RequestId, SessionId } from '../ids.ts'
import type { Refusal } from '../state/request.ts'
import type { Txn } from '../state/txn.ts'
import type { TreeTxn } from '../tree/tree-txn.ts'

/**
 * Adds the txn header to a change or a refusal. Copies the fields of changes by name: spread is too slow for this hot
 * path.
 */
export function txnOf(
  timeMs: number,
  session: SessionId,
  requestId: RequestId,
  outcome: TreeTxn | Refusal,
): Txn {
  if ('code' in outcome) return { timeMs, session, requestId, type: 'refuse', ...outcome }
  const { type, path } = outcome
  switch (type) {
    case 'set': {
      const { data, version } = outcome
      return { timeMs, session, requestId, type, path, data, version }
    }
    case 'create': {
      const { data, ephemeralOwner, reap, parentCreateCount, acl } = outcome
      return {
        timeMs,
        session,
        requestId,
        type,
        path,
        data,
        ephemeralOwner,
        reap,
        parentCreateCount,
        acl,
      }
    }
    case 'set-acl': {
      const { acl, aversion } = outcome
      return { timeMs, session, requestId, type, path, acl, aversion }
    }
    case 'delete':
    case 'check':
      return { timeMs, session, requestId, type, path }
  }
}
