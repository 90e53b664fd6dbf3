/**
 * The start of an empty peer with a registry that finds no ensemble. It needs no agreement: every such peer claims the
 * head, and the winner begins or restores alone. search.ts has the bootstrap for other kinds of discovery.
 *
 * Invariants: U4 a peer tries every listed replica before it claims; U5 a replica that nobody can reach blocks nobody;
 * B7 neither do replicas that crash at every start; B9 one empty replica is enough to restore.
 */
import type { Announcement } from '../../step/announcement.ts'
import type { DiscoveredPeers, Heard } from '../discovery/discovered-peers.ts'
import type { SearchObstacle } from '../support/obstacle.ts'
import { firstAnswerMs } from '../support/timing.ts'

/** Returns why the peer must not claim the head now, or `null`. */
export function loneStartObstacle(
  own: Announcement,
  discovered: DiscoveredPeers,
  nowMs: number,
): SearchObstacle | null {
  const { failure, listing, listed, introduced } = discovered
  if (failure !== null) return { type: 'lookup-failed', failure }
  if (listing === null) return { type: 'awaiting-lookup' }
  const untried = listed.find((address) => {
    const { last = null, isInFlight = false, askedMs = 0 } = discovered.contactAt(address) ?? {}
    return last === null && (!isInFlight || nowMs - askedMs < firstAnswerMs)
  })
  if (untried !== undefined) return { type: 'awaiting-answer', address: untried }
  // Files that were set aside return by themselves (F15).
  if ([own, ...introduced].some(({ healing }) => healing?.isEmpty === false))
    return { type: 'bootstrap-pending', count: introduced.length + 1 }
  // A peer has a view once it has read the registry, and so it tries this one's addresses.
  const trying = introduced.filter(({ view, ownership }) => view !== 0 && ownership !== undefined)
  const reachesUs = ({ sightings }: Heard): boolean =>
    sightings.some(({ directoryId }) => directoryId === own.directoryId)
  if (trying.length === 0 || trying.some(reachesUs)) return null
  return { type: 'not-reached', at: own.address }
}
