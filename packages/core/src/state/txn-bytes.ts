/**
 * Estimates the size of requests and txns before they are packed, to check limits and to decide when a page (a batch of
 * txns) is full. A path counts as one byte per UTF-16 unit, which is exact for ASCII. Numbers and tags get a fixed,
 * generous allowance. A *step* is one change within a txn.
 */
import type { AclEntry } from '../access/acl.ts'
import type { Member } from '../ensemble/configuration.ts'
import type { Limits } from '../limits.ts'
import type { Operation, WriteRequest } from './request.ts'
import type { Txn } from './txn.ts'
import type { TreeTxn } from '../tree/tree-txn.ts'

/** Bytes of a txn besides its paths and data: header, tag, numbers. */
export const txnOverheadBytes = 48
/** Bytes of each change in a txn besides its path and data. */
export const stepOverheadBytes = 24
/** Bytes of an ACL entry besides its scheme and id. */
const entryOverheadBytes = 8

/** Returns the bytes of one change with this path, data and ACL. */
export function stepBytes(
  path: string,
  data: Uint8Array | null,
  acl: readonly AclEntry[] | null = null,
): number {
  const bytes = stepOverheadBytes + path.length + (data === null ? 0 : data.byteLength)
  return acl === null ? bytes : bytes + aclBytes(acl)
}

function aclBytes(acl: readonly AclEntry[]): number {
  let bytes = 0
  for (const { scheme, id } of acl) bytes += entryOverheadBytes + scheme.length + id.length
  return bytes
}

/** Returns the limit that one change with this path, data and ACL exceeds, or `null`. */
export function limitReachedBy(
  limits: Limits,
  path: string,
  data: Uint8Array | null,
  acl: readonly AclEntry[] | null = null,
): keyof Limits | null {
  if ((data?.byteLength ?? 0) > limits.maxDataBytes) return 'maxDataBytes'
  const bytes = txnOverheadBytes + stepBytes(path, data, acl)
  return bytes > limits.maxTxnBytes ? 'maxTxnBytes' : null
}

/**
 * Returns the limit that a session would exceed with one more ephemeral, or `null`. The end of a
 * session is one txn with the paths of all its ephemerals, and it must always fit.
 */
export function exceededEphemeralLimit(
  limits: Limits,
  session: { readonly ephemeralCount: number; readonly ephemeralBytes: number },
  path: string,
): keyof Limits | null {
  if (session.ephemeralCount >= limits.maxSessionEphemerals) return 'maxSessionEphemerals'
  const bytes = txnOverheadBytes + session.ephemeralBytes + stepBytes(path, null)
  return bytes > limits.maxTxnBytes ? 'maxTxnBytes' : null
}

/** Returns the bytes of a queued request. Its txn is checked against the limits later, when it is prepared. */
export function requestBytes(request: WriteRequest): number {
  switch (request.type) {
    case 'create':
    case 'batch':
      return txnOverheadBytes + stepBytes(request.path, request.data, request.acl)
    case 'set':
      return txnOverheadBytes + stepBytes(request.path, request.data)
    case 'set-acl':
      return txnOverheadBytes + stepBytes(request.path, null, request.acl)
    case 'delete':
      return txnOverheadBytes + stepBytes(request.path, null)
    case 'transaction': {
      let bytes = txnOverheadBytes
      for (const operation of request.operations) {
        bytes += stepBytesOf(operation)
      }
      return bytes
    }
    case 'close-session':
      return txnOverheadBytes
    case 'reconfigure':
      return txnOverheadBytes + membersBytes(request.members)
  }
}

/** Returns the bytes of a txn in its page. */
export function txnBytes(txn: Txn): number {
  switch (txn.type) {
    case 'create':
    case 'set':
    case 'set-acl':
      return txnOverheadBytes + stepBytesOf(txn)
    case 'delete':
    case 'check':
    case 'refuse':
      return txnOverheadBytes + stepBytes(txn.path, null)
    case 'transaction':
    case 'create-with-parents':
    case 'delete-subtree':
      return txnOverheadBytes + stepsBytes(txn.txns)
    case 'close-session':
      return txnOverheadBytes + pathsBytes(txn.paths)
    case 'create-session':
      return txnOverheadBytes + txn.password.byteLength
    case 'move-session':
      return txnOverheadBytes
    case 'configure':
      return txnOverheadBytes + membersBytes(txn.configuration.members) + causeBytes(txn)
  }
}

function stepsBytes(txns: readonly TreeTxn[]): number {
  let bytes = 0
  for (const txn of txns) bytes += stepBytesOf(txn)
  return bytes
}

function membersBytes(members: readonly Member[]): number {
  let bytes = 0
  for (const { address, directoryId = '', zone = '' } of members) {
    bytes += stepBytes(`${address?.host ?? ''}${directoryId}${zone}`, null)
  }
  return bytes
}

function causeBytes({ configuration: { cause } }: Txn & { readonly type: 'configure' }): number {
  return cause === undefined ? 0 : stepBytes(cause, null)
}

/** Returns the bytes of one change in a txn, or of the operation that asks for it. */
export function stepBytesOf(step: TreeTxn | Operation): number {
  const data = 'data' in step ? step.data : null
  return stepBytes(step.path, data, 'acl' in step ? step.acl : null)
}

function pathsBytes(paths: Iterable<string>): number {
  let bytes = 0
  for (const path of paths) bytes += stepBytes(path, null)
  return bytes
}
