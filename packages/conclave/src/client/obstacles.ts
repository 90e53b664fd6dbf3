/** Says why a client cannot use the replica at an address. */
import { describeAddress, mailboxAt, type MemberAddress } from '@conclave/core/internal'
import type { ClientEntry } from '@conclave/net'

export interface Obstacle {
  /** `absent`: nobody of this service has answered. `busy`: a replica has accepted the client's credentials. */
  readonly kind: 'absent' | 'refused' | 'busy'
  readonly text: string
}

export interface Circumstances {
  readonly address: MemberAddress
  /** True if somebody else than expected has answered. */
  readonly isForeign: boolean
  readonly hasSecret: boolean
  /** True if the client looks for a relay of direct channels, which needs neither a leader nor a disk. */
  readonly isForRelay?: boolean
}

/** Returns `undefined` if the client can open its session there. */
export function obstacleOf(
  entry: ClientEntry,
  { address, isForeign, hasSecret, isForRelay = false }: Circumstances,
): Obstacle | undefined {
  const at = describeAddress(address)
  const answerer = 'code' in entry ? entry.claimed : entry.announcement
  if (isForeign && answerer?.ensembleId === 0)
    return { kind: 'absent', text: `the replica at ${at} is still starting` }
  if (isForeign) {
    const name = 'code' in entry ? undefined : entry.announcement.name
    const named = name === undefined ? '' : `, named ${JSON.stringify(name)},`
    return { kind: 'absent', text: `another service${named} answers at ${at}` }
  }
  if ('code' in entry && entry.code === 'UNREACHABLE' && mailboxAt(address) !== undefined)
    return { kind: 'absent', text: entry.tunnelFailure ? entry.failure : `${at} does not answer` }
  if ('code' in entry) return failureOf(entry, at, hasSecret)
  const busy = (why: string): Obstacle => ({ kind: 'busy', text: `the replica at ${at} ${why}` })
  if (entry.announcement.isLeaving) return busy('is stopping')
  if (isForRelay) return entry.announcement.id === 0 ? busy('is still starting') : undefined
  if (entry.announcement.leader === 0)
    return busy('has no leader (its log and `conclave status` say why)')
  // The only replica can still continue a session that it hosts.
  const { isDiskHung, configuration } = entry.announcement
  if (isDiskHung === true && configuration?.members.length !== 1)
    return busy('has a disk that hangs')
  return undefined
}

function failureOf(
  { code, failure, systemError = 'no answer' }: Extract<ClientEntry, { readonly code: unknown }>,
  at: string,
  hasSecret: boolean,
): Obstacle {
  if (code === 'WRONG_SECRET') {
    const flaw = hasSecret ? 'has another secret' : 'needs a secret, and this process has none'
    return {
      kind: 'refused',
      text: `the replica at ${at} ${flaw} (pass the secret of the replicas)`,
    }
  }
  if (code === 'TLS_MISMATCH' || code.startsWith('CERTIFICATE_'))
    return { kind: 'refused', text: failure }
  if (code === 'TOO_MANY_CLIENTS') return { kind: 'busy', text: failure }
  if (code === 'NOT_A_PEER')
    return { kind: 'absent', text: `another program answers at ${at}, or the connection broke` }
  if (code !== 'UNREACHABLE') return { kind: 'absent', text: failure }
  const text =
    systemError === 'ECONNREFUSED'
      ? `no replica runs at ${at}: the connection is refused`
      : `${at} cannot be reached: ${systemError} (its replica is gone, or the network or a firewall keeps this process out)`
  return { kind: 'absent', text }
}
