/**
 * Converts a txn to and from a tuple, an array for MessagePack: type, time, session, request id, then the fields of its
 * type in the order below. Tuples are stored and replicated in batches, called pages (page-codec.ts), so the order must
 * never change.
 *
 * A txn is also validated when it is packed, because one invalid txn in a page would stop every peer.
 */
import {
  assert,
  defaultLimits,
  errorCodes,
  type Limits,
  type RequestId,
  type SessionId,
  type TreeTxn,
  type Txn,
} from '@conclave/core/internal'
import { readConfiguration, type Tuple } from '@conclave/runtime'
import { aclTuple, configurationTuple, readAcl, reapOf, storedTuple, TupleError } from './tuple.ts'

/** The first field of a txn's tuple. A number is never reused for another type. */
export const txnCodes = {
  create: 1,
  set: 2,
  delete: 3,
  check: 4,
  transaction: 5,
  'create-with-parents': 6,
  'delete-subtree': 7,
  'create-session': 8,
  'move-session': 9,
  'close-session': 10,
  configure: 11,
  refuse: 12,
  'set-acl': 13,
} as const satisfies Record<Txn['type'], number>

/**
 * Returns the tuple that `readTxn` reads. Throws an `InvariantError` unless time, session and request id are integers.
 */
export function txnTuple(txn: Txn): readonly unknown[] {
  const { timeMs, session, requestId } = txn
  assert(
    Number.isSafeInteger(timeMs) &&
      Number.isSafeInteger(session) &&
      Number.isSafeInteger(requestId),
    'the time, session and request id of a txn are integers',
  )
  switch (txn.type) {
    case 'create':
      return [
        txnCodes.create,
        timeMs,
        session,
        requestId,
        txn.path,
        txn.data,
        txn.ephemeralOwner,
        txn.reap,
        txn.parentCreateCount,
        aclTuple(txn.acl),
      ]
    case 'set':
      return [txnCodes.set, timeMs, session, requestId, txn.path, txn.data, txn.version]
    case 'delete':
      return [txnCodes.delete, timeMs, session, requestId, txn.path]
    case 'check':
      return [txnCodes.check, timeMs, session, requestId, txn.path]
    case 'set-acl': {
      const { path, acl, aversion } = txn
      return [txnCodes['set-acl'], timeMs, session, requestId, path, aclTuple(acl), aversion]
    }
    case 'transaction':
    case 'create-with-parents':
    case 'delete-subtree':
      return [txnCodes[txn.type], timeMs, session, requestId, txn.txns.map(treeTxnTuple)]
    case 'create-session': {
      const { timeoutMs, password, host } = txn
      return [txnCodes['create-session'], timeMs, session, requestId, timeoutMs, password, host]
    }
    case 'move-session':
      return [txnCodes['move-session'], timeMs, session, requestId, txn.moved, txn.host]
    case 'close-session': {
      const expired = txn.reason === 'expired' ? 1 : 0
      return [txnCodes['close-session'], timeMs, session, requestId, txn.closed, expired, txn.paths]
    }
    case 'configure': {
      const configuration = configurationTuple(txn.configuration)
      return [txnCodes.configure, timeMs, session, requestId, configuration]
    }
    case 'refuse':
      return [
        txnCodes.refuse,
        timeMs,
        session,
        requestId,
        txn.code,
        txn.path,
        txn.operation,
        txn.limit,
      ]
  }
}

function treeTxnTuple(txn: TreeTxn): readonly unknown[] {
  switch (txn.type) {
    case 'create':
      return [
        txnCodes.create,
        txn.path,
        txn.data,
        txn.ephemeralOwner,
        txn.reap,
        txn.parentCreateCount,
        aclTuple(txn.acl),
      ]
    case 'set':
      return [txnCodes.set, txn.path, txn.data, txn.version]
    case 'delete':
      return [txnCodes.delete, txn.path]
    case 'check':
      return [txnCodes.check, txn.path]
    case 'set-acl':
      return [txnCodes['set-acl'], txn.path, aclTuple(txn.acl), txn.aversion]
  }
}

/** Reads the txn in an unpacked tuple. Throws `TupleError`. */
export function readTxn(value: unknown): Txn {
  const tuple = storedTuple(value, 'a txn')
  const code = tuple.count('type')
  const timeMs = tuple.integer('timeMs')
  const session = readSession(tuple, 'session')
  return tuple.endWith(readFields(tuple, code, timeMs, session, tuple.count('requestId')))
}

/**
 * Reads the type-specific fields. The frequent types use plain object literals, because spreading the header is slow.
 */
function readFields(
  tuple: Tuple,
  code: number,
  timeMs: number,
  session: SessionId,
  requestId: RequestId,
): Txn {
  switch (code) {
    case txnCodes.create:
      return {
        type: 'create',
        timeMs,
        session,
        requestId,
        path: tuple.string('path'),
        data: tuple.bytesOrNull('data'),
        ephemeralOwner: readSession(tuple, 'ephemeralOwner'),
        reap: reapOf(tuple.integer('reap')),
        parentCreateCount: tuple.integer('parentCreateCount'),
        acl: readAcl(tuple.tupleOrNull('acl')),
      }
    case txnCodes.set:
      return {
        type: 'set',
        timeMs,
        session,
        requestId,
        path: tuple.string('path'),
        data: tuple.bytesOrNull('data'),
        version: tuple.integer('version'),
      }
    case txnCodes.delete:
      return { type: 'delete', timeMs, session, requestId, path: tuple.string('path') }
    case txnCodes.check:
      return { type: 'check', timeMs, session, requestId, path: tuple.string('path') }
    case txnCodes.transaction:
      return { type: 'transaction', timeMs, session, requestId, txns: readTreeTxns(tuple) }
    default:
      return readRareFields(tuple, code, { timeMs, session, requestId })
  }
}

function readRareFields(
  tuple: Tuple,
  code: number,
  header: Pick<Txn, 'timeMs' | 'session' | 'requestId'>,
): Txn {
  switch (code) {
    case txnCodes['set-acl']:
      return { ...header, ...readChange(tuple, code) }
    case txnCodes['create-with-parents']:
      return { type: 'create-with-parents', ...header, txns: readTreeTxns(tuple) }
    case txnCodes['delete-subtree']:
      return { type: 'delete-subtree', ...header, txns: readTreeTxns(tuple) }
    case txnCodes['create-session']: {
      const timeoutMs = tuple.count('timeoutMs')
      const password = tuple.bytes('password')
      return { type: 'create-session', ...header, timeoutMs, password, host: tuple.count('host') }
    }
    case txnCodes['move-session']: {
      const moved = readSession(tuple, 'moved')
      return { type: 'move-session', ...header, moved, host: tuple.count('host') }
    }
    case txnCodes['close-session']: {
      const closed = readSession(tuple, 'closed')
      const reason = tuple.choice('reason', ['closed', 'expired'] as const)
      const paths = tuple.each('paths', (list) => list.string('a path'))
      return { type: 'close-session', ...header, closed, reason, paths }
    }
    case txnCodes.configure: {
      const configuration = readConfiguration(tuple.tuple('configuration'))
      return { type: 'configure', ...header, configuration }
    }
    case txnCodes.refuse:
      return {
        type: 'refuse',
        ...header,
        code: keyOf(errorCodes, tuple.string('code'), 'error code'),
        path: tuple.string('path'),
        operation: tuple.count('operation'),
        limit: readLimit(tuple),
      }
    default:
      throw new TupleError('a txn has an unknown type')
  }
}

function readTreeTxns(tuple: Tuple): readonly TreeTxn[] {
  return tuple.list('txns').map((value) => {
    const change = storedTuple(value, 'a change of a znode')
    return change.endWith(readChange(change, change.count('type')))
  })
}

function readChange(tuple: Tuple, code: number): TreeTxn {
  const path = tuple.string('path')
  switch (code) {
    case txnCodes.create:
      return {
        type: 'create',
        path,
        data: tuple.bytesOrNull('data'),
        ephemeralOwner: readSession(tuple, 'ephemeralOwner'),
        reap: reapOf(tuple.integer('reap')),
        parentCreateCount: tuple.integer('parentCreateCount'),
        acl: readAcl(tuple.tupleOrNull('acl')),
      }
    case txnCodes.set:
      return {
        type: 'set',
        path,
        data: tuple.bytesOrNull('data'),
        version: tuple.integer('version'),
      }
    case txnCodes.delete:
      return { type: 'delete', path }
    case txnCodes.check:
      return { type: 'check', path }
    case txnCodes['set-acl']: {
      const acl = readAcl(tuple.tupleOrNull('acl'))
      return { type: 'set-acl', path, acl, aversion: tuple.integer('aversion') }
    }
    default:
      throw new TupleError('a change of a znode has an unknown type')
  }
}

function readSession(tuple: Tuple, field: string): SessionId {
  return tuple.count(field) as SessionId
}

function readLimit(tuple: Tuple): keyof Limits | null {
  const limit = tuple.stringOrNull('limit')
  return limit === null ? null : keyOf(defaultLimits, limit, 'limit')
}

function keyOf<Table extends object>(table: Table, key: string, what: string): keyof Table {
  if (Object.hasOwn(table, key)) return key as keyof Table
  throw new TupleError(`a refused write has the unknown ${what} ${key}`)
}
