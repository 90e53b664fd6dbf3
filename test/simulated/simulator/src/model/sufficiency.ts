/**
 * Decides whether a set of members is a quorum, independently of the core's code. The set wins a group of voters if it
 * holds more than half of the group's weight. It is a quorum if it wins more than half of the groups.
 */
import type { Member, PeerId } from '@conclave/core/internal'

export function suffices(members: readonly Member[], isInSet: (id: PeerId) => boolean): boolean {
  const balances = new Map<number, number>()
  for (const { id, role, weight = 1, group = 0 } of members) {
    if (role !== 'voter') continue
    balances.set(group, (balances.get(group) ?? 0) + (isInSet(id) ? weight : -weight))
  }
  const won = [...balances.values()].filter((balance) => balance > 0).length
  return won > balances.size - won
}
