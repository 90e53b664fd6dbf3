/** Converts calls, data and stats to entries of the history that the consistency checker reads. */
import { anyVersion, type Operation, type TreeTxn } from '@conclave/core/internal'
import type { ReadOptions, Stat } from '@conclave/core'
import {
  textOfData,
  type EntryStat,
  type HistoryOperation,
  type Value,
  type WriteStep,
} from '@conclave/sim'
import type { SessionCall } from 'conclave/internal-engine'

/** Returns the entries of a call: one per path for `findAll`, none for ACLs and quotas. */
export function entryOperations(
  call: SessionCall,
  options: ReadOptions | undefined,
): readonly HistoryOperation[] {
  const read = options?.read ?? 'local'
  switch (call.type) {
    case 'get':
    case 'find':
    case 'findAll':
      return (call.paths ?? [call.path]).map((path) => ({ type: 'get', path, read }))
    case 'exists':
    case 'children':
      return [{ type: call.type, path: call.path, read }]
    case 'create':
      return [{ ...(entryStep(call) as Step<'create'>), parents: call.parents }]
    case 'set':
      return [entryStep(call) as Step<'set'>]
    case 'delete':
      return [{ ...(entryStep(call) as Step<'delete'>), recursive: call.recursive }]
    case 'transaction':
      return [{ type: 'transaction', operations: call.operations.map(entryStep) }]
    case 'sync':
    case 'close-session':
      return [{ type: call.type }]
    default:
      return []
  }
}

type Step<Type extends WriteStep['type']> = WriteStep & { readonly type: Type }

function entryStep(operation: Operation): WriteStep {
  const { type, path } = operation
  if (type === 'create') {
    const { mode, sequential } = operation
    return {
      type,
      path,
      value: entryValue(operation.data),
      ephemeral: mode === 'ephemeral',
      reapable: mode === 'container' || typeof mode === 'object',
      sequential,
    }
  }
  const version = operation.version === anyVersion ? undefined : operation.version
  if (type === 'set') return { type, path, value: entryValue(operation.data), version }
  return { type, path, version }
}

/** Returns a step of the transaction that the leader has made of a batch: a create, a set or a delete. */
export function appliedStep(step: TreeTxn): WriteStep {
  const { type, path } = step
  if (type === 'create' || type === 'set') return { type, path, value: entryValue(step.data) }
  return { type: 'delete', path }
}

/** Returns data as text. Empty data becomes `null`, because readers cannot tell it from missing data. */
export function entryValue(data: Uint8Array | null): Value {
  return data === null || data.length === 0 ? null : textOfData(data)
}

export function entryStat(stat: Stat): EntryStat {
  const { czxid, mzxid, pzxid, version, cversion, numChildren } = stat
  return { czxid, mzxid, pzxid, version, cversion, numChildren }
}
