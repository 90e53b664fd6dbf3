/** The message about a second ensemble found by discovery (split brain), shared by the server log and the commands. */
import type { OtherEnsemble } from 'conclave'

/** Describes the other ensemble, and how to resolve the conflict. */
export function otherEnsembleText({ ensembleId, address, hasLeader }: OtherEnsemble): string {
  const name = `a second ensemble, ${String(ensembleId)},`
  const at = address ?? 'a discovered address'
  return hasLeader
    ? `${name} works at ${at}, so locks and jobs exist twice: stop the replicas of one of the two, and empty their directories`
    : `${name} has data at ${at}, but no leader: stop that replica, and empty its directory`
}
