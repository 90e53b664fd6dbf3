/** What `conclave doctor` checks of a running peer's ports for clients. */
import { exposureText } from '../../configuration/serve-options.ts'
import type { EnsembleFacts } from '../ensemble/ensemble-facts.ts'
import type { Finding } from './finding.ts'

/** Returns a warning if other machines can use a port without credentials. It is no failure: the network may be trusted. */
export function accessFindings(facts: EnsembleFacts | undefined): readonly Finding[] {
  const remedy = exposureText(facts?.zookeeper)
  if (remedy === undefined) return []
  const check = 'peers with an unprotected port'
  return [{ check, value: 1, unit: 'count', max: 0, ok: true, isWarning: true, remedy }]
}
