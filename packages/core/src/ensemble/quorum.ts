/**
 * Quorums: which sets of voters are sufficient, and which position a sufficient set has reached.
 * Only this file counts peers.
 *
 * Commits survive elections (Z9, Z11) because any two quorums of one configuration have a voter in common. That is
 * true of two majorities. With weights and groups, two majorities of the groups share a group, and
 * within it two majorities of the weight share a voter.
 */
import type { PeerId } from '../ids.ts'
import { countAlike, votersOf, type Member } from './configuration.ts'

export interface Quorum {
  /** Every peer that can count. */
  readonly voters: ReadonlySet<PeerId>
  /** Returns true if the voters among `peers` are sufficient. Other peers are ignored. */
  includes(peers: Iterable<PeerId>): boolean
  /**
   * Returns the highest position that a sufficient set of voters has reached or passed. A voter
   * that is missing in `positions` counts as 0.
   */
  reachedBy(positions: ReadonlyMap<PeerId, number>): number
}

/** Returns the quorum of these members: a simple majority if no voter has a weight or a group. */
export function quorumOf(members: readonly Member[]): Quorum {
  return countAlike(members) ? new MajorityQuorum(votersOf(members)) : new WeightedQuorum(members)
}

/**
 * Returns how many more of the `alive` members can fail, in the worst case, without losing the quorum. For example, 1
 * if four of five voters are alive. Returns -1 if there is no quorum now.
 */
export function failuresTolerated(members: readonly Member[], alive: ReadonlySet<PeerId>): number {
  // For each group, the fewest failures that cost it its majority.
  const costs = groupsOf(members).map((voters) => {
    const weights = voters.filter(({ id }) => alive.has(id)).map(({ weight }) => weight)
    let spare = sumOf(weights) - sumOf(voters.map(({ weight }) => weight)) / 2
    // The heaviest voters fail first, until the group has no majority.
    return weights.sort((a, b) => b - a).filter((weight) => (spare -= weight) + weight > 0).length
  })
  // The quorum is lost with half of the groups, so add up the cheapest half.
  return sumOf(costs.sort((a, b) => a - b).slice(0, Math.ceil(costs.length / 2))) - 1
}

/** More than half of the voters. */
export class MajorityQuorum implements Quorum {
  readonly voters: ReadonlySet<PeerId>
  /** The number of voters that is sufficient. */
  readonly size: number

  constructor(voters: Iterable<PeerId>) {
    this.voters = new Set(voters)
    this.size = Math.floor(this.voters.size / 2) + 1
  }

  includes(peers: Iterable<PeerId>): boolean {
    let count = 0
    for (const peer of new Set(peers)) if (this.voters.has(peer)) count += 1
    return count >= this.size
  }

  reachedBy(positions: ReadonlyMap<PeerId, number>): number {
    // Every step of a leader asks this. For a few voters, counting is faster than sorting.
    let reached = 0
    for (const voter of this.voters) {
      const position = positions.get(voter) ?? 0
      if (position > reached && this.#countFrom(positions, position) >= this.size) {
        reached = position
      }
    }
    return reached
  }

  /** Returns how many voters have reached or passed this position. */
  #countFrom(positions: ReadonlyMap<PeerId, number>, position: number): number {
    let count = 0
    for (const voter of this.voters) if ((positions.get(voter) ?? 0) >= position) count += 1
    return count
  }
}

/**
 * More than half of the weight in each of more than half of the groups. Without groups, all voters
 * are in one.
 */
export class WeightedQuorum implements Quorum {
  readonly voters: ReadonlySet<PeerId>
  readonly #groups: readonly (readonly Weighed[])[]

  constructor(members: readonly Member[]) {
    this.voters = new Set(votersOf(members))
    this.#groups = groupsOf(members)
  }

  includes(peers: Iterable<PeerId>): boolean {
    return this.reachedBy(new Map([...peers].map((peer) => [peer, 1]))) === 1
  }

  reachedBy(positions: ReadonlyMap<PeerId, number>): number {
    const ofGroups = this.#groups.map((voters) => ({
      weight: 1,
      position: reachedByMost(
        voters.map(({ id, weight }) => ({ weight, position: positions.get(id) ?? 0 })),
      ),
    }))
    return reachedByMost(ofGroups)
  }
}

interface Weighed {
  readonly id: PeerId
  readonly weight: number
}

function groupsOf(members: readonly Member[]): readonly (readonly Weighed[])[] {
  const groups = new Map<number, Weighed[]>()
  for (const { id, role, weight = 1, group = 0 } of members) {
    if (role === 'voter') groups.set(group, [...(groups.get(group) ?? []), { id, weight }])
  }
  return [...groups.values()]
}

function sumOf(numbers: readonly number[]): number {
  return numbers.reduce((sum, number) => sum + number, 0)
}

/** Returns the highest position that more than half of the weight has reached or passed. */
function reachedByMost(
  parts: readonly { readonly weight: number; readonly position: number }[],
): number {
  const half = parts.reduce((sum, { weight }) => sum + weight, 0) / 2
  let weightThere = 0
  for (const { weight, position } of parts.toSorted((a, b) => b.position - a.position)) {
    weightThere += weight
    if (weightThere > half) return position
  }
  return 0
}

/**
 * A quorum of both configurations, needed while a change of the voters is not known to be
 * committed.
 */
export class JointQuorum implements Quorum {
  readonly voters: ReadonlySet<PeerId>
  readonly #before: Quorum
  readonly #after: Quorum

  constructor(before: Quorum, after: Quorum) {
    this.#before = before
    this.#after = after
    this.voters = new Set([...before.voters, ...after.voters])
  }

  includes(peers: Iterable<PeerId>): boolean {
    const all = [...peers]
    return this.#before.includes(all) && this.#after.includes(all)
  }

  reachedBy(positions: ReadonlyMap<PeerId, number>): number {
    return Math.min(this.#before.reachedBy(positions), this.#after.reachedBy(positions))
  }
}
