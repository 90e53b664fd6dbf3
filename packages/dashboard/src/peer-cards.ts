/** Renders the dashboard's card for each peer: its role, its host, its lag behind the leader, and its event loop delay. */
import type { BackupStatus, PeerMember, PeerReport, Status } from 'conclave'
import { html, named, type Content, type Markup } from './markup.ts'
import { counted, duration } from './words.ts'

/** A process that is blocked for this long can lose sessions. */
const longDelayMs = 1_000
const maxProcesses = 3

const doing = {
  leader: 'leads',
  follower: 'follows',
  observer: 'observes',
  looking: 'looks for a leader',
} as const

/** The names of the processes whose sessions use each peer. */
export type Processes = ReadonlyMap<number | undefined, readonly string[]>

/** Returns a card for each member. */
export function peerCards(status: Status, processes?: Processes): Markup {
  return html`<section class="peers" aria-label="Peers">
    ${status.members.map((member) => peerCard(member, status, processes?.get(member.id) ?? []))}
  </section>`
}

function peerCard(member: PeerMember, status: Status, processes: readonly string[]): Markup {
  const { id: ownId, peers, leader, backup, missingVoters = [] } = status
  const { id, host, port, hasLeft } = member
  const report = peers.find((one) => one.id === id)
  const isLeader = id === leader
  // If this replica is not a member yet, it has no links, and cannot tell whether other peers answer.
  const silence = hasLeft === true ? 'has left' : ownId === 0 ? 'is not linked' : 'does not answer'
  const state = report?.linked === true ? stateOf(report, isLeader) : silence
  // A voter that falls silent loses its vote, so its role would not show that it is gone.
  const isGone = member.role !== 'voter' && report?.linked !== true && ownId !== 0
  const role =
    missingVoters.includes(id) && isGone ? 'a voter that is gone' : isGone ? 'gone' : member.role
  return html`<article id="peer-${id}" class="card ${isLeader && 'leader'}">
    <h3><span class="dot ${toneOf(report)}"></span> Peer ${id} <em>${state}</em></h3>
    <p class="dim">
      ${host === undefined ? 'standalone' : `${host}:${port ?? ''}`}${placeOf(member, role)}
    </p>
    ${report?.hostname !== undefined && html`<p class="dim">on ${report.hostname}</p>`}
    ${report?.route === 'database' && html`<p class="dim">linked through the database, which is slower</p>`}
    ${processes.length > 0 && html`<p class="dim">serves ${processLinks(processes)}</p>`}
    <p class="dim">${report?.linked === true && factsOf(report)}</p>
    ${isLeader && backup !== undefined && html`<p class="dim">${describeBackup(backup, id === ownId)}</p>`}
  </article>`
}

function processLinks(names: readonly string[]): Content {
  const links = names.slice(0, maxProcesses).map((name, at) => {
    const href = `?${new URLSearchParams({ find: name }).toString()}#members`
    return html`${at > 0 && ', '}<a href="${href}">${named(name)}</a>`
  })
  return [links, names.length > links.length && ` and ${names.length - links.length} more`]
}

/** Returns a member's role and zone. Shown only with discovery, where votes move between replicas. */
function placeOf({ directoryId, zone }: PeerMember, role: string): string {
  if (directoryId === undefined) return ''
  return zone === undefined ? `, ${role}` : `, ${role} in ${zone}`
}

/** Only the leader knows the age. If it has never reached the backup, it counts from its election. */
function describeBackup({ ageMs, failure, commitsWait }: BackupStatus, isOwn: boolean): string {
  if (commitsWait && failure !== undefined) return 'waits for the shared storage'
  if (ageMs === undefined) return isOwn ? '' : 'its dashboard shows whether its uploads work'
  if (ageMs === 0) return 'shared storage up to date'
  return `shared storage ${failure === undefined ? '' : 'at least '}${duration(ageMs)} behind`
}

function toneOf(report: PeerReport | undefined): string {
  if (report?.linked !== true || report.role === 'looking') return 'bad'
  return (report.loopDelayMs ?? 0) >= longDelayMs ? 'warning' : 'good'
}

function stateOf(report: PeerReport, isLeader: boolean): string {
  // A new link has brought no report yet, but the leader is known anyway.
  const role = report.role ?? (isLeader ? 'leader' : undefined)
  return role === undefined ? 'answers' : doing[role]
}

function factsOf({ role, behind, loopDelayMs }: PeerReport): string {
  if (loopDelayMs === undefined) return 'lag and loop delay not known'
  const delay = `loop delay ${duration(loopDelayMs)}`
  if (role === 'leader') return delay
  if (role === 'looking') return `may be out of date, ${delay}`
  const lag = behind === undefined ? 'lag not known' : `${counted(behind, 'txn')} behind`
  return `${behind === 0 ? 'up to date' : lag}, ${delay}`
}
