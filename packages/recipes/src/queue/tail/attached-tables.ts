/** Lets an operator's tool say which table belongs to the ensemble of a session. All functions that get only the session then see the tails. */
import type { ZnodeSource } from '@conclave/core'
import type { TailTable } from './tail-table.ts'

const tables = new WeakMap<ZnodeSource, TailTable>()

export function attachTailTable(source: ZnodeSource, table: TailTable | undefined): void {
  if (table !== undefined) tables.set(source, table)
}

export function attachedTailTable(source: ZnodeSource): TailTable | undefined {
  return tables.get(source)
}
