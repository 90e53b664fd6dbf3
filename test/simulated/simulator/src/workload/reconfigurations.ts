/**
 * Generates random membership changes for a simulation run. Only the kind of each change is planned in advance. The new
 * list of members is computed when the change is due, from the members at that time.
 */
import {
  votersOf,
  type Configuration,
  type Member,
  type PeerId,
  type Reconfiguration,
} from '@conclave/core/internal'
import { Random, millisecondUs, type Microseconds } from '@conclave/sim'
import type { Activity } from './activities.ts'
import { voterAmong, weighed } from './weights.ts'

const usualKinds = [
  'add-voter',
  'add-observer',
  'remove',
  'remove-leader',
  'turn',
  'replace',
  'rewrite',
] as const
/** `weigh` gives the voters other weights and groups. weights.ts draws these changes. */
export const reconfigurationKinds = [...usualKinds, 'weigh'] as const
export type ReconfigurationKind = (typeof reconfigurationKinds)[number]

/** The frequency of reconfigurations in a run. */
export interface ReconfigurationMix {
  readonly meanUs: Microseconds
  readonly clientCount: number
}

/** The state at the time of a reconfiguration. */
export interface ReconfigurationFacts {
  readonly current: Configuration
  readonly peers: readonly PeerId[]
  /** 0 if there is no leader. */
  readonly leader: PeerId
}

/** Returns the reconfigurations of a run, ordered by time. */
export function drawReconfigurations(
  seed: number,
  { meanUs, clientCount }: ReconfigurationMix,
  until: Microseconds,
): readonly Activity[] {
  const random = new Random(seed, 'reconfiguration')
  const activities: Activity[] = []
  for (let at = random.exponential(meanUs); at < until; at += 1 + random.exponential(meanUs)) {
    activities.push({
      at,
      client: random.integer(0, clientCount - 1),
      choice: random.integer(0, 65_535),
      type: 'reconfigure',
      kind: random.pick(usualKinds),
      isStale: random.chance(0.05),
    })
  }
  return activities
}

/**
 * Possible values for the mean time between two reconfigurations: from about one in a run to many.
 */
export const usualMeansUs: readonly Microseconds[] = [300, 1_000, 4_000].map(
  (ms) => ms * millisecondUs,
)

/** Returns the request for this change now, or `null` if the current members do not allow it. */
export function reconfigurationOf(
  { kind, choice, isStale }: Extract<Activity, { type: 'reconfigure' }>,
  facts: ReconfigurationFacts,
): Reconfiguration | null {
  const members = membersAfter(kind, choice, facts)
  if (members === null || votersOf(members).length === 0) return null
  const version = Math.max(1, facts.current.version - (isStale ? 1 : 0))
  return { type: 'reconfigure', members, version }
}

/**
 * Returns the members after the change, or `null` if it is impossible. `choice` is a random number that selects the
 * peers. `turn` switches a member between voter and observer. `rewrite` picks all voters anew, with `choice` as a bit
 * mask.
 */
function membersAfter(
  kind: ReconfigurationKind,
  choice: number,
  { current, peers, leader }: ReconfigurationFacts,
): readonly Member[] | null {
  const { members } = current
  const outside = peers.filter((id) => !members.some((member) => member.id === id))
  const added = outside[choice % outside.length]
  const target = kind === 'remove-leader' ? leader : members[choice % members.length]?.id
  const others = members.filter(({ id }) => id !== target)
  switch (kind) {
    case 'add-voter':
    case 'add-observer': {
      if (added === undefined) return null
      const isVoter = kind === 'add-voter'
      const member: Member = isVoter ? voterAmong(members, added, choice) : observer(added)
      return inOrder([...members, member])
    }
    case 'remove':
    case 'remove-leader':
      return others.length < members.length ? others : null
    case 'turn':
      return members.map((member) => {
        if (member.id !== target) return member
        return member.role === 'voter' ? observer(target) : voterAmong(others, target, choice)
      })
    case 'replace':
      if (added === undefined) return null
      return inOrder([...others, voterAmong(others, added, choice)])
    case 'rewrite':
      return peers
        .filter((_, index) => (choice >> index) % 2 === 1)
        .map((id) => ({ id, role: 'voter' }))
    case 'weigh':
      return weighed(new Random(choice, 'weights', 3), members)
  }
}

function observer(id: PeerId): Member {
  return { id, role: 'observer' }
}

function inOrder(members: readonly Member[]): readonly Member[] {
  return [...members].sort((a, b) => a.id - b.id)
}
