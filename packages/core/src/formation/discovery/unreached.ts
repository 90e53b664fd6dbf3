/** Says which of the members that a registry's head names do not answer, and what usually causes that. */
import { formatAddress } from '../../ensemble/configuration.ts'
import type { DiscoveredPeers } from './discovered-peers.ts'

/** Returns `null` if all answer, or none has failed yet. */
export function describeUnreached(discovered: DiscoveredPeers, ownId: string): string | null {
  const members = discovered.listing?.members ?? []
  const unreached = members.filter(
    ({ directoryId }) => directoryId !== ownId && !discovered.isDirectoryListed(directoryId),
  )
  const addresses = unreached.flatMap((one) => one.addresses)
  const results = addresses.flatMap((one) => discovered.contactAt(one)?.last?.result ?? [])
  if (results.length === 0) return null
  const hostname = members[0]?.hostname
  const leader = hostname === undefined ? '' : ` (their last leader ran on ${hostname})`
  const tried = `cannot reach the other replicas at ${addresses.map(formatAddress).join(', ')}${leader}`
  const refusal = results.find((one) => 'failure' in one && one.isRefused && !one.isTimedOut)
  if (refusal !== undefined && 'failure' in refusal) return `${tried}: ${refusal.failure}`
  const ports = [...new Set(addresses.map(({ port }) => port))].join(', ')
  return `${tried}. That is normal after a crash. If they run, allow TCP port ${ports} between the replicas in your firewall, security group or network policy; behind a NAT, set ensemble.address`
}
