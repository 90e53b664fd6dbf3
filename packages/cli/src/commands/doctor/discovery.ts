/** What `conclave doctor` checks of a running replica with discovery. */
import { otherEnsembleText } from '../../text/discovery-text.ts'
import { rivalIn, usesDiscovery, type EnsembleFacts } from '../ensemble/ensemble-facts.ts'
import { atMost, type Finding } from './finding.ts'

/** Returns no findings for a peer without discovery. */
export function discoveryFindings(facts: EnsembleFacts | undefined): readonly Finding[] {
  if (!usesDiscovery(facts)) return []
  const { otherEnsembles = [], discoveryFailure } = facts
  return [
    atMost(0, {
      check: 'other ensembles',
      value: otherEnsembles.length,
      unit: 'count',
      remedy: rivalIn(facts) ?? otherEnsembles.map(otherEnsembleText).join('; '),
    }),
    atMost(0, {
      check: 'failing discovery',
      value: discoveryFailure === undefined ? 0 : 1,
      unit: 'count',
      remedy: `${discoveryFailure ?? ''}; until it works, new replicas and a second ensemble can go unnoticed`,
    }),
  ]
}
