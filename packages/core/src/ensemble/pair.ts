/**
 * A *pair* is a configuration with exactly two voters. The one that holds its *casting vote* counts twice, and so is a quorum
 * alone. formation/archive/pair/casting-vote.ts gets the vote.
 *
 * Invariant U12: a pair's quorums are both voters, or the holder. So they intersect as long as a version has one holder.
 */
import type { DirectoryId } from '../ids.ts'
import { causeOf } from './cause.ts'
import { votersOf, type Configuration, type Member } from './configuration.ts'

/** Gives a directory the casting vote of the pairs from version `from` up to version `upTo` that name this head. */
export interface CastingVote {
  readonly headId: string
  readonly from: number
  readonly upTo: number
  readonly directoryId: DirectoryId
}

export function isPair(configuration: Configuration | null): configuration is Configuration {
  return configuration !== null && votersOf(configuration.members).length === 2
}

export function countsIn(vote: CastingVote | null, configuration: Configuration | null): boolean {
  if (vote === null || !isPair(configuration)) return false
  const { version } = configuration
  const isInRange = vote.from <= version && version <= vote.upTo
  return isInRange && causeOf(configuration).headIds.includes(vote.headId)
}

/** Returns the members, with the weight that the vote gives its holder. */
export function weighed(configuration: Configuration, vote: CastingVote | null): readonly Member[] {
  const { members } = configuration
  if (!countsIn(vote, configuration)) return members
  return members.map((one) => (one.directoryId === vote?.directoryId ? { ...one, weight: 2 } : one))
}
