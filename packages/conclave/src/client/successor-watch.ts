/**
 * Reads a bucket's head for a client whose replica answers, but confirms no session. Only the head's lineage counts as proof
 * of a successor: a bucket that is down, emptied or still names the same ensemble moves no client.
 */
import { realClock as clock } from '@conclave/runtime'
import type { Discovery } from '../options/discovery-options.ts'
import type { KnownReplicas } from './known-replicas.ts'
import { lookupIntervalMs, ReplicaLookup } from './replica-lookup.ts'

/** Calls `onReplaced` once the ensemble of the last connection has a successor. Returns a function that ends the watch. */
export function watchForSuccessor(
  discovery: Discovery,
  known: KnownReplicas,
  onReplaced: () => void,
): () => void {
  const { lastEnsembleId } = known
  if (discovery.source.type !== 'registry' || lastEnsembleId === undefined) return () => undefined
  const lookup = new ReplicaLookup(discovery)
  let isOver = false
  let cancelTimer: (() => void) | undefined
  const look = async (): Promise<void> => {
    const { replaced = [] } = await lookup.read()
    if (isOver) return
    if (replaced.includes(lastEnsembleId)) {
      known.onReplaced()
      onReplaced()
    } else cancelTimer = clock.after(lookupIntervalMs, () => void look())
  }
  void look()
  return () => {
    isOver = true
    cancelTimer?.()
    lookup.close()
  }
}
