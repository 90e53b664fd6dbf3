/**
 * Makes write requests from the arguments of a session's calls. Throws for invalid arguments, before anything
 * is sent.
 */
import type { Limits, Operation, TreeRequest } from '@conclave/core/internal'
import { CoordinationError, copyOfWrittenData } from '@conclave/core/internal'
import { checkCallOptions, flagOption } from '@conclave/runtime'
import {
  checkAcl,
  checkPath,
  checkVersion,
  copyData,
  createKeys,
  createShapeOf,
  deleteKeys,
  requireData,
  setKeys,
} from './call-arguments.ts'
import type { Bytes } from '@conclave/core'

type Request<Type> = Extract<TreeRequest, { readonly type: Type }>

/** Only recipes send batches, and the leader checks all of one. */
export function batchRequestOf(path: string, data: Uint8Array, acl: unknown): Request<'batch'> {
  const entries = acl === undefined ? null : checkAcl(acl)
  return { type: 'batch', path, data: copyOfWrittenData(data, 0, data.length), acl: entries }
}

export function createRequestOf(
  path: string,
  data: Bytes | undefined,
  options: unknown,
  limits: Limits,
): Request<'create'> {
  const bag = checkCallOptions(options, createKeys)
  const { mode, sequential, acl } = createShapeOf(bag)
  const parents = flagOption(bag['parents'], 'parents')
  checkPath(path, limits, sequential)
  const bytes = copyData(data, path, limits)
  return { type: 'create', path, data: bytes, mode, sequential, acl, parents }
}

export function setRequestOf(
  path: string,
  data: Bytes,
  options: unknown,
  limits: Limits,
): Request<'set'> {
  const bag = checkCallOptions(options, setKeys)
  checkPath(path, limits)
  const version = checkVersion(bag['version'], path)
  const bytes = copyData(requireData(data, path), path, limits)
  return { type: 'set', path, data: bytes, version }
}

export function deleteRequestOf(path: string, options: unknown, limits: Limits): Request<'delete'> {
  const bag = checkCallOptions(options, deleteKeys)
  checkPath(path, limits)
  const version = checkVersion(bag['version'], path)
  const recursive = flagOption(bag['recursive'], 'recursive')
  return { type: 'delete', path, version, recursive }
}

export function setAclRequestOf(
  path: string,
  acl: unknown,
  options: unknown,
  limits: Limits,
): Request<'set-acl'> {
  const bag = checkCallOptions(options, setKeys)
  checkPath(path, limits)
  const version = checkVersion(bag['version'], path)
  return { type: 'set-acl', path, acl: checkAcl(acl), version }
}

/** Returns the request of a transaction. Throws `BAD_ARGUMENT` if it has no operations. */
export function transactionOf(operations: readonly Operation[]): Request<'transaction'> {
  if (operations.length > 0) return { type: 'transaction', operations }
  const message = 'the transaction is empty: add an operation before commit()'
  throw new CoordinationError('BAD_ARGUMENT', message)
}
