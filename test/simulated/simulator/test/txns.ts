/** Txns and requests for tests. Fields that a test does not name have the simplest value. */
import type { CreateOperation, SessionId, TreeTxn, Txn } from '@conclave/core/internal'
import { zxid } from './pages.ts'

/** The session that `createSession` opens at 1:1. */
export const session = zxid('1:1') as number as SessionId

/** The header of its first request. */
export const header = { timeMs: 5, session, requestId: 1 }

/** The header of a txn that no session asked for. */
export const unasked = { timeMs: 5, session: 0 as SessionId, requestId: 0 }

export const createSession: Txn = {
  ...unasked,
  ...{ type: 'create-session', timeoutMs: 1_000, password: new Uint8Array(16), host: 1 },
}

type CreateTxn = Extract<TreeTxn, { type: 'create' }>

/** A create by the session. */
export function create(
  path: string,
  parentCreateCount = 1,
  fields: Partial<CreateTxn> = {},
): Txn & CreateTxn {
  const plain = { data: null, ephemeralOwner: 0 as SessionId, reap: 0, acl: null }
  return { ...header, ...plain, type: 'create', path, parentCreateCount, ...fields }
}

/** A request for a create, or one operation of a transaction. */
export function createRequest(
  path: string,
  fields: Partial<CreateOperation> & { readonly parents?: boolean } = {},
): CreateOperation & { readonly parents: boolean } {
  const plain = { data: null, mode: 'persistent', sequential: false, acl: null } as const
  return { type: 'create', path, ...plain, parents: false, ...fields }
}

/** The refusal of the session's first request. */
export const refusal: Txn & { readonly type: 'refuse' } = {
  ...header,
  ...{ type: 'refuse', code: 'NO_NODE', path: '/x', operation: 0, limit: null },
}
