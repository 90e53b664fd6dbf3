/** What keeps a peer with discovery from being ready. Decisions use the facts; only `describe` makes sentences of them. */
import { formatAddress, type MemberAddress } from '../ensemble/configuration.ts'
import type { EnsembleId, PeerId } from '../ids.ts'

/** Why a peer does not know all replicas that discovery lists. */
export type Gap =
  | { readonly type: 'no-lookup' }
  | { readonly type: 'lookup-failed'; readonly failure: string }
  | { readonly type: 'no-answer'; readonly address: MemberAddress }
  | { readonly type: 'probe-failed'; readonly failure: string }
  | { readonly type: 'other-name'; readonly address: MemberAddress; readonly name: string }

/** Why a peer without data neither joins an ensemble nor begins one. */
export type SearchObstacle =
  | Gap
  | { readonly type: 'bootstrap-off'; readonly gap: Gap | null }
  | { readonly type: 'seen-data'; readonly hindrance: string | null }
  | { readonly type: 'too-few'; readonly found: number; readonly needed: number }
  | { readonly type: 'unlisted' }
  | { readonly type: 'other-settings' | 'other-view'; readonly address: MemberAddress }
  | { readonly type: 'agreeing'; readonly count: number }
  | { readonly type: 'several-ensembles'; readonly ensembleIds: readonly EnsembleId[] }

export type Obstacle =
  | SearchObstacle
  | { readonly type: 'joining' | 'applying' | 'unbound'; readonly ensembleId: EnsembleId }
  | { readonly type: 'unstable' }
  | { readonly type: 'unreached'; readonly leader: PeerId; readonly at: MemberAddress | undefined }
  | Leaderless

interface Leaderless {
  readonly type: 'leaderless'
  readonly ensembleId: EnsembleId
  /** The voters that answer neither on a link nor to a probe. */
  readonly missing: readonly PeerId[]
  /** True if the others are a quorum. */
  readonly hasQuorum: boolean
  /** A failure that may hide voters which run, such as a firewall or another secret. */
  readonly hindrance: string | null
}

const manual = 'if replicas are gone for good, see "Losing a quorum" in docs/discovery.md'

/** Returns what the peer waits for, and what to do about it. */
export function describe(obstacle: Obstacle): string {
  switch (obstacle.type) {
    case 'joining':
      return `joins ensemble ${String(obstacle.ensembleId)}`
    case 'applying':
      return `asks the leader of ensemble ${String(obstacle.ensembleId)} to admit this peer`
    case 'unbound':
      return `ensemble ${String(obstacle.ensembleId)} admits newcomers once all its listed members use discovery`
    case 'unstable':
      return 'is synced, and waits until it votes, or all voters are synced'
    case 'unreached': {
      const at = obstacle.at === undefined ? 'any address' : formatAddress(obstacle.at)
      return `is synced, but the leader, peer ${String(obstacle.leader)}, has not reached it at ${at}: let the other replicas connect to that address, or correct ensemble.address`
    }
    case 'leaderless':
      return describeLeaderless(obstacle)
    default:
      return describeSearch(obstacle)
  }
}

function describeLeaderless({ ensembleId, missing, hasQuorum, hindrance }: Leaderless): string {
  const name = `ensemble ${String(ensembleId)} has no leader`
  if (hasQuorum) {
    return `${name}, although a quorum of its voters runs: check that they can connect to each other`
  }
  const silent = `${name}, and voters ${missing.join(', ')} do not answer`
  if (hindrance !== null) return `${silent}: ${hindrance}; ${manual}`
  return (
    `${silent}: start a quorum of its voters on their directories; if their disks are gone for good, run ` +
    '`conclave recover --dir` on the survivor with the newest data'
  )
}

function describeSearch(obstacle: SearchObstacle): string {
  switch (obstacle.type) {
    case 'bootstrap-off':
      return `no ensemble answers, and bootstrap is false${obstacle.gap === null ? '' : `: ${describeGap(obstacle.gap)}`}`
    case 'seen-data': {
      const fact = 'an ensemble with data has answered earlier, so no new one is begun'
      if (obstacle.hindrance !== null) return `${fact}: ${obstacle.hindrance}; ${manual}`
      return (
        `${fact}: start its peers again, or run \`conclave recover --dir\` on a survivor; to begin without that ` +
        'data, stop all replicas and empty their directories'
      )
    }
    case 'too-few':
      return `a new ensemble needs more replicas, discovery finds ${String(obstacle.found)} of ${String(obstacle.needed)}: start more, and let discovery also return those that are not ready; a service with fewer replicas gives their number as ensemble.bootstrap`
    case 'unlisted':
      return 'discovery does not return this peer, so it waits for an ensemble of the others'
    case 'other-settings':
      return `${formatAddress(obstacle.address)} has other settings: give every replica the same voters and bootstrap`
    case 'other-view':
      return `${formatAddress(obstacle.address)} does not find the same replicas as this peer yet`
    case 'agreeing':
      return `bootstrap: ${String(obstacle.count)} replicas agree`
    case 'several-ensembles':
      return `the ensembles ${obstacle.ensembleIds.join(' and ')} answer under one name: stop the replicas of all but one, and empty their directories`
    case 'probe-failed':
      return `every discovered address must answer, but ${obstacle.failure}`
    default:
      return describeGap(obstacle)
  }
}

function describeGap(gap: Gap): string {
  switch (gap.type) {
    case 'no-lookup':
      return 'waits for discovery'
    case 'lookup-failed':
      return `discovery fails: ${gap.failure}`
    case 'no-answer':
      return `waits for an answer of ${formatAddress(gap.address)}`
    case 'probe-failed':
      return gap.failure
    case 'other-name':
      return `discovery lists ${formatAddress(gap.address)}, which has data under the name ${JSON.stringify(gap.name)}: correct ensemble.name, or let discovery list only this service`
  }
}
