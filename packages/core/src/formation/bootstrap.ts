/**
 * The decisions of a peer without data: which ensemble it joins, and whether it may begin a new one.
 *
 * Invariant F3: a bootstrap needs enough empty peers that all answer, all see each other, and know of no ensemble.
 */
import { formatAddress, type Member, type MemberAddress } from '../ensemble/configuration.ts'
import type { EnsembleId } from '../ids.ts'
import type { Announcement } from '../step/announcement.ts'
import { placed, takeFromEmptiestZone } from './policy.ts'
import type { Roster } from './roster.ts'

/** A probe that began earlier says nothing about the present. */
const freshProbeMs = 4_000
/** The same for a lookup, which may be slow. */
const freshLookupMs = 10_000

/** A peer that has answered at a discovered address. */
export type Answer = Announcement & { readonly address: MemberAddress }

/** Returns the peers at the discovered addresses, each once and ordered by directory; or why some are unknown. */
export function survey(roster: Roster, nowMs: number): readonly Answer[] | string {
  if (roster.failure !== null) return `discovery fails: ${roster.failure}`
  if (nowMs - roster.discoveredMs > freshLookupMs) return 'waits for discovery'
  const answers = new Map<string, Answer>()
  for (const address of roster.discovered) {
    const last = roster.contactAt(address)?.last ?? null
    if (last !== null && 'failure' in last.result) {
      return `every discovered address must answer, but ${last.result.failure}`
    }
    if (last === null || 'failure' in last.result || nowMs - last.askedMs > freshProbeMs) {
      return `waits for an answer of ${formatAddress(address)}`
    }
    const { announcement } = last.result
    const answer = { ...announcement, address: announcement.address ?? address }
    answers.set(answer.directoryId, answer)
  }
  return [...answers.values()].sort((a, b) => (a.directoryId < b.directoryId ? -1 : 1))
}

/** Returns a hash of the directories, which is never 0. Their ids are random, so a sum of their digits is enough. */
export function viewOf(answers: readonly Answer[]): number {
  const add = (sum: number, { directoryId }: Answer): number =>
    (sum + Number.parseInt(directoryId.slice(0, 12), 16)) % 2 ** 48
  return answers.reduce(add, 0) + 1
}

/** Returns why `own` must not bootstrap with these peers now, or `null`. `answers` is from `survey`; `heard` are all other peers that it knows of. */
export function bootstrapObstacle(
  own: Announcement,
  answers: readonly Answer[] | string,
  heard: readonly Announcement[],
): string | null {
  if (own.founderCount === 0) return 'no ensemble answers, and bootstrap is false'
  if (own.hasSeenData || heard.some(({ hasSeenData }) => hasSeenData)) {
    return (
      'an ensemble with data has answered earlier, so no new one is begun: start its peers again, or run ' +
      '`conclave recover --dir` on a survivor; to begin without that data, stop all replicas and empty their directories'
    )
  }
  if (typeof answers === 'string') return answers
  if (answers.length < own.founderCount) {
    const found = `${String(answers.length)} of ${String(own.founderCount)}`
    return `a new ensemble needs more replicas, discovery finds ${found} (voters): start more, and let discovery also return those that are not ready`
  }
  if (!answers.some(({ boot }) => boot === own.boot)) {
    return 'discovery does not return this peer, so it waits for an ensemble of the others'
  }
  const odd = answers.find(({ founderCount }) => founderCount !== own.founderCount)
  if (odd !== undefined) {
    return `${formatAddress(odd.address)} has other settings: give every replica the same voters and bootstrap`
  }
  const view = viewOf(answers)
  const apart = answers.find((answer) => answer.view !== view && answer.boot !== own.boot)
  if (apart === undefined) return null
  return `${formatAddress(apart.address)} does not find the same replicas as this peer yet`
}

/** Returns the first voters: the first peer, and others from as many zones as possible. */
export function foundersAmong(answers: readonly Answer[], count: number): readonly Member[] {
  const left = [...answers]
  const founders: Member[] = []
  while (founders.length < count) {
    const next = takeFromEmptiestZone(left, founders)
    if (next === undefined) break
    const { address, directoryId, zone } = next
    founders.push(placed({ id: founders.length + 1, role: 'voter', directoryId }, address, zone))
  }
  return founders
}

/**
 * Returns the ensembles that a peer without data could join: those with a leader, or else those with data, or else the
 * bootstrap with the lowest id. It must not guess among several.
 */
export function bestEnsembles(
  own: Announcement,
  heard: readonly Announcement[],
): readonly EnsembleId[] {
  const known = [own, ...heard]
  const superseded = new Set(known.flatMap(({ configuration }) => configuration?.supersedes ?? []))
  const live = known.filter(({ ensembleId }) => ensembleId !== 0 && !superseded.has(ensembleId))
  const idsOf = (some: readonly Announcement[]): EnsembleId[] =>
    [...new Set(some.map(({ ensembleId }) => ensembleId))].sort((a, b) => a - b)
  const led = idsOf(live.filter(({ leader }) => leader !== 0))
  if (led.length > 0) return led
  const filled = idsOf(live.filter(({ hasData }) => hasData))
  if (filled.length > 0) return filled
  // A peer that has seen data takes part in no other bootstrap than the one that it has entered.
  return idsOf(own.hasSeenData ? live.filter((one) => one === own) : live).slice(0, 1)
}
