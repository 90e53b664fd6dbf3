/**
 * The address at which a replica is reached through the database. It follows from the directory id, so it is unique even where
 * all instances have one network address, and no configuration or registry stores it.
 */
import type { DirectoryId } from '../ids.ts'
import { formatAddress, type MemberAddress } from './configuration.ts'

/** DNS never resolves this domain. */
const domain = '.mailbox.invalid'

/** How two processes are connected: over TCP, or through the tunnel in their database. */
export type Route = 'direct' | 'database'

export function mailboxAddressOf(directoryId: DirectoryId): MemberAddress {
  return { host: directoryId + domain, port: 1 }
}

/** Returns the directory whose mailbox has this address, or `undefined` for a network address. */
export function mailboxAt({ host }: MemberAddress): DirectoryId | undefined {
  return host.endsWith(domain) ? host.slice(0, -domain.length) : undefined
}

/** Returns the address for a message. */
export function describeAddress(address: MemberAddress): string {
  const directoryId = mailboxAt(address)
  if (directoryId === undefined) return formatAddress(address)
  return `the mailbox ${directoryId.slice(0, 8)} in the database`
}
