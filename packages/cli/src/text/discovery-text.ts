/** What discovery has found, in the same words for the log and for all commands. */
import type { OtherEnsemble } from 'conclave'

/** Returns what another ensemble means, and what to do. */
export function otherEnsembleText({ ensembleId, address, hasLeader }: OtherEnsemble): string {
  const name = `a second ensemble, ${String(ensembleId)},`
  const at = address ?? 'a discovered address'
  return hasLeader
    ? `${name} works at ${at}, so locks and jobs exist twice: stop the replicas of one of the two, and empty their directories`
    : `${name} has data at ${at}, but no leader: stop that replica, and empty its directory`
}
