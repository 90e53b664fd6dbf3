/**
 * Decides which writes a leader refuses when the tree has outgrown the memory of its container. Only growth is refused,
 * and bulk data first, so that a full cache or session store stops no lock and no job (ADR 0060).
 *
 * The driver measures the memory, and sets the budget. Only the leader checks it, before it creates the txn, so all
 * peers apply the same txns however much memory they have.
 */
import { footprintOf, type MemoryBudget } from '../budgets.ts'
import { noSession } from '../ids.ts'
import { anyVersion, type Operation } from '../state/request.ts'
import type { OutstandingChanges } from './outstanding-changes.ts'

/** More than a lock adds, even with all its ancestors. */
const smallBytes = 4_096
/** What a record or a counter grows by when only its state or its numbers change. */
const tinyBytes = 256

/**
 * Returns by how much the operations of one request may grow the tree's footprint. Call this before their changes are
 * made. A request that finds room may take the tree beyond the budget.
 */
export function growthLimit(
  budget: MemoryBudget,
  changes: OutstandingChanges,
  operations: readonly Operation[],
): number {
  const bytes = footprintOf(changes.znodeCount, changes.treeBytes)
  if (canEvict(operations)) return bytes < budget.evictingBytes ? Infinity : 0
  if (bytes < budget.maxBytes) return Infinity
  const creates = operations.filter((one) => one.type === 'create')
  const storesData = creates.some(
    ({ mode, data }) => mode !== 'ephemeral' && mode !== 'container' && (data?.length ?? 0) > 0,
  )
  const ownsZnode = creates.some(({ mode }) => mode === 'ephemeral')
  // A lock, a leader, a member, or the claim of a job whose record exists.
  const always = ownsZnode && !storesData ? smallBytes : 0
  if (bytes >= budget.maxBytes + budget.reserveBytes) return always
  // A run begins with its ephemeral znode, and its result is stored with the end of that znode.
  const isOwned = ({ path }: Operation): boolean =>
    (changes.get(path)?.ephemeralOwner ?? noSession) !== noSession
  if (ownsZnode || (creates.length === 0 && operations.some(isOwned))) return Infinity
  // The record of a run is created before that, with a TTL.
  if (creates.some(({ mode }) => typeof mode === 'object')) return smallBytes
  // Maps and topics add their data by guarded transactions, which are often small. A create with its ancestors is a
  // transaction too, if it comes over the wire.
  const isBulk = storesData && creates.length < operations.length
  if (bytes < budget.maxBytes + budget.reserveBytes / 2 && !isBulk) return smallBytes
  return creates.length === 0 ? tinyBytes : 0
}

/**
 * A map with `evict` marks its transactions: after the first set, it checks the same znode without a version. That has
 * no effect on any server.
 */
function canEvict([first, second]: readonly Operation[]): boolean {
  if (first?.type !== 'set' || second?.type !== 'check') return false
  return second.path === first.path && second.version === anyVersion
}
