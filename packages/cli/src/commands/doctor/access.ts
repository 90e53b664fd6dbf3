/** What `conclave doctor` checks of a running peer's ports for clients. */
import { exposureText } from '../../text/exposure-text.ts'
import type { EnsembleFacts } from '../ensemble/ensemble-facts.ts'
import { atMost, type Finding } from './finding.ts'

/** Returns a finding if other machines can use a port without credentials. */
export function accessFindings(facts: EnsembleFacts | undefined): readonly Finding[] {
  const remedy = exposureText(facts?.zookeeper)
  if (remedy === undefined) return []
  return [atMost(0, { check: 'peers with an unprotected port', value: 1, unit: 'count', remedy })]
}
