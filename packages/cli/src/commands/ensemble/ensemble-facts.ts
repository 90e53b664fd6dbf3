/**
 * Formats the ensemble-wide part of a peer's status ("facts"): membership changes, fault tolerance and discovery
 * alarms. Apache ZooKeeper reports none.
 */
import { voterFindingsOf } from 'conclave/internal-text'
import type { Status } from 'conclave'
import type { Screen } from '../../frame/screen.ts'
import { otherEnsembleText } from '../../text/discovery-text.ts'
import { onOneLine, tableOf } from '../../text/printable.ts'

/** A part of the status of a peer. Only a peer with discovery has a `directoryId`. */
export type EnsembleFacts = Pick<Status, 'id' | 'ready' | 'members'> & {
  /** As in `formatZxid`. */
  readonly configurationZxid: string
} & Partial<
    Pick<
      Status,
      | 'ensembleId'
      | 'failuresTolerated'
      | 'missingVoters'
      | 'peers'
      | 'pair'
      | 'failoverFailure'
      | 'waitsFor'
      | 'directoryId'
      | 'discoveryFailure'
      | 'changes'
      | 'otherEnsembles'
      | 'zookeeper'
      | 'backup'
    >
  >

/** The text shows this many changes; JSON has all. */
const maxShownChanges = 5

export function usesDiscovery(facts: EnsembleFacts | undefined): facts is EnsembleFacts & {
  readonly directoryId: string
} {
  return facts?.directoryId !== undefined
}

/** Problems that discovery has detected. Peers report these even to unauthenticated clients. */
export interface Alarms extends Partial<Pick<Status, 'otherEnsembles' | 'discoveryFailure'>> {
  /** Why the peer could not be asked. */
  readonly unseen?: string | undefined
}

/** Returns an error message if a second ensemble has a leader (split brain); otherwise `undefined`. */
export function splitBrainText(alarms: Alarms | undefined): string | undefined {
  const splitBrain = alarms?.otherEnsembles?.find(({ hasLeader }) => hasLeader)
  return splitBrain && otherEnsembleText(splitBrain)
}

/** Returns warnings for the alarms that fall short of a confirmed split brain. */
export function warningsIn(alarms: Alarms | undefined): readonly string[] {
  const { otherEnsembles = [], discoveryFailure, unseen } = alarms ?? {}
  return [
    ...otherEnsembles.filter(({ hasLeader }) => !hasLeader).map(otherEnsembleText),
    ...(discoveryFailure === undefined ? [] : [`discovery fails: ${discoveryFailure}`]),
    ...(unseen === undefined ? [] : [`a second ensemble would go unnoticed: ${unseen}`]),
  ]
}

export function noteWarnings(screen: Screen, alarms: Alarms | undefined): void {
  for (const warning of warningsIn(alarms)) screen.note(`warning: ${onOneLine(warning)}`)
}

/** Returns the ids of the peers whose link to the asked one passes through the database. */
export function indirectPeersOf(facts: EnsembleFacts | undefined): readonly number[] {
  return facts?.peers?.flatMap(({ id, route }) => (route === 'database' ? id : [])) ?? []
}

/** Returns the fields for `--json`, omitting those that the peer did not report. */
export function factsJson(facts: EnsembleFacts | undefined): object {
  const { ensembleId, failuresTolerated, waitsFor, discoveryFailure, changes, otherEnsembles } =
    facts ?? {}
  const found = usesDiscovery(facts)
    ? {
        changes,
        otherEnsembles,
        discoveryFailure,
        missingVoters: facts.missingVoters,
        indirectPeers: indirectPeersOf(facts),
        pair: facts.pair,
        failoverFailure: facts.failoverFailure,
      }
    : {}
  return {
    ensembleId,
    failuresTolerated,
    waitsFor,
    ...found,
    backup: facts?.backup,
    exposure: facts?.zookeeper?.exposure,
  }
}

/** Returns the summary and change history to print below the peer table. Empty for a standalone peer. */
export function factsText(facts: EnsembleFacts | undefined): string {
  if (facts?.ensembleId === undefined) return ''
  const { ensembleId, failuresTolerated = 0, waitsFor, changes = [], members } = facts
  if (!usesDiscovery(facts) && members.every(({ host }) => host === undefined)) return ''
  const rows = [
    ['ensemble', ensembleId === 0 ? 'none yet' : String(ensembleId)],
    ['failures tolerated', String(failuresTolerated)],
    ...voterRows(facts),
    ...indirectPeersOf(facts).map((id) => [`link to peer ${String(id)}`, 'through the database']),
    ...(waitsFor === undefined ? [] : [['not ready', waitsFor]]),
    ...warningsIn(facts).map((warning) => ['warning', warning]),
  ]
  const latest = changes
    .slice(0, maxShownChanges)
    .map(({ version, atMs, cause }) => [String(version), secondText(atMs), cause])
  const history = latest.length === 0 ? '' : `\n${tableOf(latest, ['CHANGE', 'AT', 'CAUSE'])}`
  return `\n${tableOf(rows)}${history}`
}

/** Only with discovery, where a missing voter may no longer be in the table of peers. */
function voterRows(facts: EnsembleFacts): readonly string[][] {
  if (!usesDiscovery(facts)) return []
  const hasVote = facts.pair !== undefined && facts.pair.failure === undefined
  return [
    ...(hasVote ? [['casting vote', 'available']] : []),
    ...voterFindingsOf(facts).map(({ text }) => ['warning', text]),
  ]
}

/** Formats a timestamp in UTC, to the second. */
export function secondText(atMs: number): string {
  return `${new Date(atMs).toISOString().slice(0, 19)}Z`
}
