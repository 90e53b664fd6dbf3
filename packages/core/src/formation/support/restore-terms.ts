/**
 * How an archive with a chain eases the conditions of a bootstrap, which it turns into a restore. They apply only with
 * `volumes=false`, and while no replica with data answers: the service may have run without the archive since.
 *
 * Invariant B9: a closed head needs one replica after 30 s, and no answer from the others. An open head needs no more
 * replicas than its ensemble last had.
 */
import type { DiscoveryProblem } from './obstacle.ts'

export interface RestoreTerms {
  /** This many replicas are enough, even if `bootstrap` asks for more. */
  readonly enoughCount: number
  /** True if the chain has all writes, and nobody serves. */
  readonly isClosed: boolean
  /** True if this peer has begun the restore. It continues, even if a replica with a lower directory id starts. */
  readonly holdsClaim: boolean
}

export const noRestore: RestoreTerms = { enoughCount: Infinity, isClosed: false, holdsClaim: false }

/** Returns true if a restore does not wait for this address. One that refuses the handshake runs, and may have data. */
export function isExcused(problem: DiscoveryProblem, { isClosed }: RestoreTerms): boolean {
  if (problem.type !== 'probe-failed') return false
  return isClosed && (!problem.isRefused || problem.isTimedOut === true)
}
