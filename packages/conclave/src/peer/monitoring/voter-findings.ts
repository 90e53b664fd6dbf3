/** What a status says is wrong with the voters, in the words of `status`, `doctor`, the dashboard and the warnings. */
import type { Status } from '../api/peer.ts'

export interface VoterFinding {
  readonly name: 'missing voters' | 'failing casting vote' | 'lost failover'
  /** How many voters, or votes, it concerns. */
  readonly count: number
  /** The consequence, and the cause or remedy. It begins in lower case. */
  readonly text: string
}

export function voterFindingsOf(
  status: Partial<Pick<Status, 'missingVoters' | 'pair' | 'failoverFailure'>>,
): readonly VoterFinding[] {
  const { missingVoters: ids = [], pair, failoverFailure } = status
  const findings: VoterFinding[] = []
  if (ids.length > 0) {
    const [voters, them] =
      ids.length === 1 ? [`voter ${ids.join()} is`, 'it'] : [`voters ${ids.join(', ')} are`, 'them']
    const text = `${voters} missing: start ${them} again, or start new replicas`
    findings.push({ name: 'missing voters', count: ids.length, text })
  }
  // A pair's failure is also its `failoverFailure`.
  if (pair?.failure !== undefined) {
    const text = `the casting vote is not available, so writes stop if either voter fails: ${pair.failure}`
    findings.push({ name: 'failing casting vote', count: 1, text })
  } else if (failoverFailure !== undefined) {
    findings.push({ name: 'lost failover', count: 1, text: noFailoverText(failoverFailure) })
  }
  return findings
}

export function noFailoverText(cause: string): string {
  return `writes stop if a replica fails: ${cause}`
}
