/** What a peer of Conclave says of its whole ensemble, and how commands show it. Older peers say less, and ZooKeeper nothing. */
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
      | 'waitsFor'
      | 'directoryId'
      | 'discoveryFailure'
      | 'changes'
      | 'otherEnsembles'
      | 'zookeeper'
    >
  >

/** The text shows this many changes; JSON has all. */
const maxShownChanges = 5

export function usesDiscovery(facts: EnsembleFacts | undefined): facts is EnsembleFacts & {
  readonly directoryId: string
} {
  return facts?.directoryId !== undefined
}

/** What a peer with discovery raises an alarm for. A protected port tells this much to everybody. */
export interface Alarms extends Partial<Pick<Status, 'otherEnsembles' | 'discoveryFailure'>> {
  /** Why the peer could not be asked. */
  readonly unseen?: string | undefined
}

/** Returns the sentence on a second ensemble that works; `undefined` if there is none. */
export function rivalIn(alarms: Alarms | undefined): string | undefined {
  const rival = alarms?.otherEnsembles?.find(({ hasLeader }) => hasLeader)
  return rival && otherEnsembleText(rival)
}

/** Returns what needs attention, although locks and jobs are not known to be unsafe. */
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

/** Returns the fields for JSON. Those that the peer does not say are missing. */
export function factsJson(facts: EnsembleFacts | undefined): object {
  const { ensembleId, failuresTolerated, waitsFor, discoveryFailure, changes, otherEnsembles } =
    facts ?? {}
  const found = usesDiscovery(facts) ? { changes, otherEnsembles, discoveryFailure } : {}
  return { ensembleId, failuresTolerated, waitsFor, ...found, exposure: facts?.zookeeper?.exposure }
}

/** Returns the paragraphs below a table of peers, each after an empty line. A standalone peer has none. */
export function factsText(facts: EnsembleFacts | undefined): string {
  if (facts?.ensembleId === undefined) return ''
  const { ensembleId, failuresTolerated = 0, waitsFor, changes = [], members } = facts
  if (!usesDiscovery(facts) && members.every(({ host }) => host === undefined)) return ''
  const rows = [
    ['ensemble', ensembleId === 0 ? 'none yet' : String(ensembleId)],
    ['failures tolerated', String(failuresTolerated)],
    ...(waitsFor === undefined ? [] : [['not ready', waitsFor]]),
    ...warningsIn(facts).map((warning) => ['warning', warning]),
  ]
  const latest = changes
    .slice(0, maxShownChanges)
    .map(({ version, atMs, cause }) => [String(version), secondText(atMs), cause])
  const history = latest.length === 0 ? '' : `\n${tableOf(latest, ['CHANGE', 'AT', 'CAUSE'])}`
  return `\n${tableOf(rows)}${history}`
}

/** Returns a moment in UTC, without fractions of a second. */
export function secondText(atMs: number): string {
  return `${new Date(atMs).toISOString().slice(0, 19)}Z`
}
