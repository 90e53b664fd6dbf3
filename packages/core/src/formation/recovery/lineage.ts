/**
 * Decides which of two related ensembles takes precedence after a recovery. An ensemble's lineage lists the ensembles
 * that it was recovered from, and then its own id. Both sides compute the same answer, and a further recovery does not
 * change it.
 *
 * Example: ensemble 5 is recovered twice, as 7 and as 9. [5, 7] beats [5], and [5, 9] beats both [5, 7] and [5, 7, 12].
 *
 * Invariant F17: a recovered ensemble beats its ancestors. Where two lineages fork, the higher id wins.
 * Invariant U6: with a registry, an ensemble that serves yields only to another that serves, and beats one that has lost its claim.
 */
import type { EnsembleId } from '../../ids.ts'
import { compareLogs, type Announcement } from '../../step/announcement.ts'

type Descent = Pick<Announcement, 'ensembleId' | 'configuration'>

/**
 * Returns a positive number if the ensemble of `a` beats that of `b`, 0 if it is the same, and `null` if they are
 * unrelated.
 */
export function compareLineages(a: Descent, b: Descent): number | null {
  const [ofA, ofB] = [lineageOf(a), lineageOf(b)]
  const common = ofA.findLast((id) => ofB.includes(id))
  if (common === undefined) return null
  // The ensemble that was recovered from the last common ancestor, or 0 if the lineage ends there.
  const childIn = (lineage: readonly EnsembleId[]): number =>
    lineage[lineage.indexOf(common) + 1] ?? 0
  return childIn(ofA) - childIn(ofB)
}

/** Returns a positive number if `a` has newer data than `b`: by lineage, and then by their logs, as in an election. */
export function compareData(a: Announcement, b: Announcement): number {
  return (compareLineages(a, b) ?? 0) || compareLogs(a, b)
}

/** Returns true if both have data, and the ensemble of `a` beats that of `b`. */
export function beats(a: Announcement, b: Announcement): boolean {
  if (a.ownership && b.ownership && a.ensembleId !== b.ensembleId) {
    if (a.ownership.leaseMs === 0 && b.ownership.leaseMs > 0) return false
    if (a.ownership.leaseMs > 0 && b.ownership.hasLostClaim) return a.hasData && b.hasData
  }
  return a.hasData && b.hasData && (compareLineages(a, b) ?? 0) > 0
}

function lineageOf({ ensembleId, configuration }: Descent): readonly EnsembleId[] {
  return [...(configuration?.supersedes ?? []), ensembleId]
}
