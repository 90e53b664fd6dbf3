/** Draws weights and groups of voters, for the first configuration and for later changes. */
import type { Member, PeerId } from '@conclave/core/internal'
import type { Random } from '@conclave/sim'

/** Returns the members with new random weights and groups of the voters, or without groups. */
export function weighed(random: Random, members: readonly Member[]): readonly Member[] {
  const groupCount = random.pick([0, 0, 2, 3])
  return members.map(({ id, role }) => {
    const weight = random.pick([1, 1, 2, 3])
    const group = random.integer(1, groupCount)
    if (role === 'observer') return { id, role }
    const heavy = weight === 1 ? {} : { weight }
    return groupCount === 0 ? { id, role, ...heavy } : { id, role, ...heavy, group }
  })
}

/** Returns a new voter for these members. If they have groups, it is in one of them. */
export function voterAmong(members: readonly Member[], id: PeerId, choice: number): Member {
  const groups = members.flatMap(({ group }) => group ?? [])
  const group = groups[choice % groups.length]
  return group === undefined ? { id, role: 'voter' } : { id, role: 'voter', group }
}
