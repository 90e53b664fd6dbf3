/** Says which of the members that a registry's head names do not answer, and what usually causes that. */
import { formatAddress } from '../../ensemble/configuration.ts'
import { mailboxAddressOf } from '../../ensemble/mailbox-address.ts'
import type { FormationOptions } from '../../step/recovered-state.ts'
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
export function describeUnreached(
  discovered: DiscoveredPeers,
  { directoryId, tunnel }: Pick<FormationOptions, 'directoryId' | 'tunnel'>,
): Unreached | null {
  const members = unreachedMembers(discovered, directoryId)
  const addresses = members.flatMap((one) => one.addresses)
  const results = addresses.flatMap((one) => discovered.contactAt(one)?.last?.result ?? [])
  if (results.length === 0) return null
  const hostname = discovered.listing?.members[0]?.hostname
  const leader = hostname === undefined ? '' : `, whose last leader ran on ${hostname}`
  const tried = `cannot reach the other replicas at ${addresses.map(formatAddress).join(', ')}${leader}`
  const atMailboxes = members.flatMap((one) => {
    const result = discovered.contactAt(mailboxAddressOf(one.directoryId))?.last?.result
    return result !== undefined && 'failure' in result ? result : []
  })
  const refusal = [...results, ...atMailboxes].find(
    (one) => 'failure' in one && one.isRefused && !one.isTimedOut,
  )
  if (refusal !== undefined && 'failure' in refusal)
    return { fact: `${tried}: ${refusal.failure}`, remedy: null }
  const ports = [...new Set(addresses.map(({ port }) => port))].join(', ')
  const remedy = `allow TCP port ${ports} between the replicas, or set ensemble.address behind a NAT`
  if (typeof tunnel === 'object') return { fact: tried, remedy: `${remedy}. ${tunnel.advice}` }
  const explained = atMailboxes.find(({ isExplained }) => isExplained === true)
  if (explained) return { fact: `${tried}, and ${explained.failure}`, remedy }
  return { fact: atMailboxes.length > 0 ? `${tried}, nor through the database` : tried, remedy }
}
