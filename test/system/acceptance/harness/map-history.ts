/**
 * The calls of a map in the terms of the linearizability checker, which knows znodes. Each key is two znodes that always exist
 * and change together: one has its value, and one says whether it has any.
 */
import type { CallEntry, HistoryOperation, Value, WriteStep } from '@conclave/sim'

export const keys = ['a', 'b', 'c', 'd', 'e', 'f']

const pathOf = (call: 'get' | 'has', key: string): string => `/${call}-${key}`

function transaction(type: 'create' | 'set', key: string, value: Value): HistoryOperation {
  const operations: WriteStep[] = [
    { type, path: pathOf('get', key), value },
    { type, path: pathOf('has', key), value: String(value !== null) },
  ]
  return { type: 'transaction', operations }
}

export function readOf(call: 'get' | 'has', key: string): HistoryOperation {
  return { type: 'get', path: pathOf(call, key), read: 'linearizable' }
}

/** `null` deletes the key. */
export function writeOf(key: string, value: Value): HistoryOperation {
  return transaction('set', key, value)
}

/** The calls that every history begins with. */
export const emptyMap: readonly CallEntry[] = keys.map((key, id) => ({
  type: 'call',
  session: 'start',
  id,
  operation: transaction('create', key, null),
  calledAt: 0,
  returnedAt: 0,
  outcome: 'ok',
}))
