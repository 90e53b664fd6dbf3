/** The texts of the warnings of outage-watch.ts. All times are on the wall clock. */
import type { Status } from '../api/peer.ts'
import { waitReasonsOf } from './wait-reasons.ts'

export interface EndedPause {
  readonly sinceMs: number
  readonly untilMs: number
}

/** A voter that is missing. */
export interface Absence {
  readonly name: string
  readonly sinceMs: number
}

/** A pause belongs to an absence if it has ended at most this long before the link broke. */
const slackMs = 1_000

export function voterName(id: number, { members }: Status): string {
  const { host, port } = members.find((one) => one.id === id) ?? {}
  return `voter ${String(id)}${host === undefined ? '' : ` at ${host}:${String(port)}`}`
}

export function pausedText(status: Status, sinceMs: number, isRewound: boolean): string {
  const cause = isRewound
    ? `an operator has rewound or reset the data at ${String(status.backup?.url)}. The replicas restore it by themselves, in 40 to 90 s`
    : causeOf(status)
  return `writes have paused on this replica since ${timeOf(sinceMs)}: ${cause}`
}

export function storageLostText(failure: string, sinceMs: number): string {
  return `writes wait until the shared storage is back: since ${timeOf(sinceMs)}, the service ${failure}`
}

export function storageBackText({ backup }: Status, pause: EndedPause): string {
  return `writes continue since ${timeOf(pause.untilMs)}, after they have waited ${durationOf(pause)} for the shared storage ${String(backup?.url)}. No acknowledged write is lost`
}

/** `hasSameStore` is false if the peer has replaced its store during the pause. */
export function resumedText(status: Status, pause: EndedPause, hasSameStore: boolean): string {
  const resumed = `writes continue on this replica since ${timeOf(pause.untilMs)}, after a pause of ${durationOf(pause)}`
  if (hasSameStore) return `${resumed}. It has lost no acknowledged write`
  const hasRestarted = (status.lastRestart?.atMs ?? -Infinity) >= pause.sinceMs
  return hasRestarted
    ? `${resumed}. The service has started again from a copy of its data, and the warning CONCLAVE_RESTARTED says which writes may be lost`
    : resumed
}

/** `pause` is the last pause that had no warning of its own. */
export function missingVotersText(
  status: Status,
  absences: readonly Absence[],
  pause: EndedPause | undefined,
): string {
  const sinceMs = Math.min(...absences.map((one) => one.sinceMs))
  const names = absences.map(({ name }) => name).join(' and ')
  const isOne = absences.length === 1
  const missing = `${names} ${isOne ? 'has' : 'have'} been missing since ${timeOf(sinceMs)}`
  const writes =
    pause !== undefined && pause.untilMs >= sinceMs - slackMs
      ? `Writes paused for ${durationOf(pause)}, and continue without a loss`
      : 'Writes continue'
  const risk = status.failuresTolerated === 0 ? ', but another failure would stop them' : ''
  const remedy = `If ${isOne ? 'that replica has' : 'those replicas have'} crashed, restart or replace ${isOne ? 'it' : 'them'}; otherwise check the network`
  return `${missing}. ${writes}${risk}. ${remedy}`
}

/** Omits the refusals of observers, which pause nothing. */
function causeOf(status: Status): string {
  const { refusals, refusedPeers = [] } = status
  const ofVoters = refusals.filter((_, index) =>
    status.silentVoters.includes(refusedPeers[index] ?? 0),
  )
  const reasons = waitReasonsOf({ ...status, refusals: ofVoters })
  return reasons.map(({ text }) => text).join('; ')
}

function timeOf(wallMs: number): string {
  return new Date(wallMs).toISOString()
}

function durationOf({ sinceMs, untilMs }: EndedPause): string {
  return `${(Math.max(100, untilMs - sinceMs) / 1_000).toFixed(1)} s`
}
