/** Says which of the members that a registry's head names do not answer, and what usually causes that. */
import { formatAddress } from '../../ensemble/configuration.ts'
import type { Registration } from '../../step/registry.ts'
import type { DiscoveredPeers } from './discovered-peers.ts'

function unreachedMembers(discovered: DiscoveredPeers, ownId: string): readonly Registration[] {
  return (discovered.listing?.members ?? []).filter(
    ({ directoryId, isUnreached }) =>
      isUnreached !== true && directoryId !== ownId && !discovered.isDirectoryListed(directoryId),
  )
}

/** Returns true if such a member has an entry, which shows that it runs, and searches too. */
export function hasUnreachedSurvivor(discovered: DiscoveredPeers, ownId: string): boolean {
  return unreachedMembers(discovered, ownId).some(({ directoryId }) =>
    discovered.listing?.entries.some((one) => one.directoryId === directoryId),
  )
}

/** The members that do not answer, in parts of a sentence. */
export interface Unreached {
  readonly fact: string
  /** What to do if they run; `null` if they refuse this peer, since the refusal in `fact` has its own remedy. */
  readonly remedy: string | null
}

/** Returns `null` if all answer, or none has failed yet. */
export function describeUnreached(discovered: DiscoveredPeers, ownId: string): Unreached | null {
  const addresses = unreachedMembers(discovered, ownId).flatMap((one) => one.addresses)
  const results = addresses.flatMap((one) => discovered.contactAt(one)?.last?.result ?? [])
  if (results.length === 0) return null
  const hostname = discovered.listing?.members[0]?.hostname
  const leader = hostname === undefined ? '' : `, whose last leader ran on ${hostname}`
  const tried = `cannot reach the other replicas at ${addresses.map(formatAddress).join(', ')}${leader}`
  const refusal = results.find((one) => 'failure' in one && one.isRefused && !one.isTimedOut)
  if (refusal !== undefined && 'failure' in refusal)
    return { fact: `${tried}: ${refusal.failure}`, remedy: null }
  const ports = [...new Set(addresses.map(({ port }) => port))].join(', ')
  const remedy = `allow TCP port ${ports} between the replicas, or set ensemble.address behind a NAT`
  return { fact: tried, remedy }
}
