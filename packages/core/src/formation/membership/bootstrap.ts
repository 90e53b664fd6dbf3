/**
 * Rules for a peer without data: which ensemble to join, and whether it may bootstrap a new one.
 *
 * Discovery (DNS, for example) lists addresses. The peer probes each address, and the peer there answers with an
 * announcement of its state. `own` is this peer's announcement, and `boot` is a random id of one run of a peer. Two
 * peers are "introduced" once the discovery of either lists the other.
 *
 * Invariant F3: a bootstrap needs enough empty peers that all answer, all see each other, and know of no ensemble.
 */
import type { Member, MemberAddress } from '../../ensemble/configuration.ts'
import type { EnsembleId } from '../../ids.ts'
import type { Announcement } from '../../step/announcement.ts'
import type { DiscoveryProblem, SearchObstacle } from '../support/obstacle.ts'
import { oddUpTo, memberAt, takeFromEmptiestZone } from './policy.ts'
import type { DiscoveredPeers } from '../discovery/discovered-peers.ts'
import { freshProbeMs } from '../support/timing.ts'

/** The `cause` recorded in the first configuration of a bootstrapped ensemble. */
export const bootstrapCause = 'bootstrap'
/** The `cause` if replicas with a registry bootstrap again, because all copies of the former data are lost (F15). */
export const dataLostCause = 'bootstrap, because no replica has data any more'

/** A peer that has answered at a discovered address. */
export type Answer = Announcement & { readonly address: MemberAddress }

/** Returns true if both peers have an ensemble name, and the names differ (F9). */
export function hasOtherName(own: string | undefined, { name }: Announcement): boolean {
  return own !== undefined && name !== undefined && name !== own
}

/** The results of probing the addresses that discovery has listed lately. */
export interface ProbeSummary {
  /** The peers that answer, each once and ordered by directory. */
  readonly answers: Answer[]
  /** The addresses in the last lookup that gave no usable answer, and peers with data under another name. */
  readonly problems: readonly {
    readonly address: MemberAddress
    readonly problem: DiscoveryProblem
  }[]
}

/**
 * Sorts the recently listed addresses by whether they gave a usable answer. A failed or stale probe is a problem only
 * if the last lookup still lists the address. Peers without data that have another ensemble name are ignored.
 */
export function collectAnswers(
  own: Announcement,
  discovered: DiscoveredPeers,
  nowMs: number,
): ProbeSummary {
  const answers = new Map<string, Answer>()
  const problems: ProbeSummary['problems'][number][] = []
  for (const address of discovered.recent) {
    const mustAnswer = discovered.isInLastLookup(address) && !discovered.hasRegistry
    const last = discovered.contactAt(address)?.last ?? null
    if (last !== null && 'failure' in last.result) {
      if (mustAnswer) problems.push({ address, problem: { type: 'probe-failed', ...last.result } })
    } else if (last === null || 'failure' in last.result || nowMs - last.askedMs > freshProbeMs) {
      if (mustAnswer) problems.push({ address, problem: { type: 'awaiting-answer', address } })
    } else if (mustAnswer || discovered.isDirectoryListed(last.result.announcement.directoryId)) {
      const { announcement } = last.result
      const answer = { ...announcement, address: announcement.address ?? address }
      if (!hasOtherName(own.name, answer)) answers.set(answer.directoryId, answer)
      else if (answer.hasData && !discovered.hasRegistry) {
        problems.push({
          address,
          problem: { type: 'name-mismatch', address, name: answer.name ?? '' },
        })
      }
    }
  }
  const sorted = [...answers.values()].sort((a, b) => (a.directoryId < b.directoryId ? -1 : 1))
  return { answers: sorted, problems }
}

/** Returns the answers of all recently discovered peers, or the reason why the list is incomplete. */
export function survey(
  own: Announcement,
  discovered: DiscoveredPeers,
  nowMs: number,
): Answer[] | DiscoveryProblem {
  if (discovered.failure !== null) return { type: 'lookup-failed', failure: discovered.failure }
  if (discovered.lookupCount === 0) return { type: 'awaiting-lookup' }
  const { answers, problems } = collectAnswers(own, discovered, nowMs)
  return problems[0]?.problem ?? answers
}

/** Returns a view: a non-zero hash of the peers' directory ids. The ids are random, so a sum is enough. */
export function viewOf(answers: readonly Announcement[]): number {
  const add = (sum: number, { directoryId }: Announcement): number =>
    (sum + Number.parseInt(directoryId.slice(0, 12), 16)) % 2 ** 48
  return answers.reduce(add, 0) + 1
}

/** Returns why this peer must not bootstrap with the surveyed peers yet, or `null` if they all agree. */
export function disagreement(own: Announcement, answers: readonly Answer[]): SearchObstacle | null {
  const needed = own.founderCount
  if (answers.length < needed) {
    return { type: 'too-few-to-bootstrap', found: answers.length, needed }
  }
  if (!answers.some(({ boot }) => boot === own.boot)) return { type: 'self-not-listed' }
  const mismatched = answers.find(({ founderCount }) => founderCount !== own.founderCount)
  if (mismatched !== undefined) return { type: 'settings-mismatch', address: mismatched.address }
  const view = viewOf(answers)
  const dissenter = answers.find((answer) => answer.view !== view && answer.boot !== own.boot)
  return dissenter === undefined ? null : { type: 'view-mismatch', address: dissenter.address }
}

/**
 * Returns true if a peer with data has just made contact. Its introduction takes another lookup or probe, and a
 * bootstrap in between would start a second ensemble. A peer of another service is never introduced, so it delays a
 * bootstrap only briefly.
 */
export function awaitsIntroduction({ heard }: DiscoveredPeers, nowMs: number): boolean {
  return heard.some(({ hasData, firstMs }) => hasData && nowMs - firstMs < freshProbeMs)
}

/** Returns the first voters: the first peer, and others from as many zones as possible. */
export function foundersAmong(answers: readonly Answer[], voterCount: number): readonly Member[] {
  const count = oddUpTo(Math.min(voterCount, answers.length))
  const left = [...answers]
  const founders: Member[] = []
  while (founders.length < count) {
    const next = takeFromEmptiestZone(left, founders)
    if (next === undefined) break
    const { address, directoryId, zone } = next
    founders.push(memberAt({ id: founders.length + 1, role: 'voter', directoryId }, address, zone))
  }
  return founders
}

/**
 * Returns the ensembles that a peer without data could join. Prefers ensembles with a leader, then ensembles with data,
 * then the bootstrap in progress with the lowest id. If several are returned, the caller must not guess.
 */
export function bestEnsembles(
  own: Announcement,
  discovered: DiscoveredPeers,
): readonly EnsembleId[] {
  const known = [own, ...discovered.introduced]
  // With a registry, an ensemble counts as superseded only while a member of its successor has data (F17).
  const trusted = discovered.hasRegistry ? known.filter(({ hasData }) => hasData) : known
  const superseded = new Set(
    trusted.flatMap(({ configuration }) => configuration?.supersedes ?? []),
  )
  const all = known.filter(({ ensembleId }) => ensembleId !== 0 && !superseded.has(ensembleId))
  // Another service's stale discovery may list this peer, so prefer the ensembles that our own discovery lists.
  const listed = all.filter(
    ({ directoryId, hasData }) => hasData && discovered.isDirectoryListed(directoryId),
  )
  const candidates = all.filter(
    (one) => listed.length === 0 || listed.some(({ ensembleId }) => ensembleId === one.ensembleId),
  )
  const idsOf = (some: readonly Announcement[]): EnsembleId[] =>
    [...new Set(some.map(({ ensembleId }) => ensembleId))].sort((a, b) => a - b)
  const withLeader = idsOf(candidates.filter(({ leader }) => leader !== 0))
  if (withLeader.length > 0) return withLeader
  const withData = idsOf(candidates.filter(({ hasData }) => hasData))
  if (withData.length > 0) return withData
  // With a registry, a peer begins alone. Other empty peers with an ensemble were admitted to one that is gone.
  if (discovered.hasRegistry) return own.configuration?.version === 1 ? [own.ensembleId] : []
  // Only bootstraps in progress are left. A peer that has ever seen data joins one only if it has already stored that
  // bootstrap's configuration.
  return idsOf(own.hasSeenData ? candidates.filter((one) => one === own) : candidates).slice(0, 1)
}
