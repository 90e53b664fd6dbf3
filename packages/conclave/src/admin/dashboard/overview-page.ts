/** The first page: the state of the ensemble, who has what, and what has happened. */
import type { GroupState, JobState, Overview, PartitionsState } from '@conclave/recipes'
import type { OtherEnsemble, Status } from '../../peer/peer.ts'
import { delayOf, jobRows, lockRows } from './overview-rows.ts'
import { peerCards } from './peer-cards.ts'
import { cell, html, moment, visible, type Content, type Markup } from './markup.ts'
import type { RecentEvent } from './recent-events.ts'
import { capitalized, counted, listed } from './words.ts'

/** What the page shows. */
export interface OverviewFacts {
  readonly status: Status
  /** `undefined` if the tree could not be read, and `problem` says why; or if it is still being read. */
  readonly overview: Overview | undefined
  /** When the tree was read, if a new reading is underway, in ms since 1970. */
  readonly readMs: number | undefined
  readonly problem: string | undefined
  readonly events: readonly RecentEvent[]
  readonly nowMs: number
  /** Shows only what has this text in its name. */
  readonly filter: string
}

/** The number of rows that a table has at most. A filter finds the others. */
const maxRows = 25
/** The changes of the peers are above the locks and jobs, so only the latest are shown. */
const maxChanges = 5

/** Returns the sections of the page. */
export function overviewPage(facts: OverviewFacts): Markup {
  const { overview, problem, events, filter } = facts
  return html`
    ${peerCards(facts.status)} ${filter === '' && changeSection(facts.status)}
    ${problem !== undefined && html`<p class="notice bad">The tree cannot be read: ${problem}</p>`}
    ${overview && treeSections(overview, facts)}
    ${
      overview === undefined &&
      problem === undefined &&
      html`<section data-soon>
        <p class="empty">
          Reading the tree…
          <noscript>Load this page again.</noscript>
        </p>
      </section>`
    }
    ${filter === '' && eventSection(events)}
  `
}

/** Returns the list of what has happened. */
export function eventSection(events: readonly RecentEvent[]): Markup {
  return section('Recent events', undefined, eventList(events))
}

/** Returns why the members have changed, if the ensemble changes them by itself. */
function changeSection({ changes }: Status): Content {
  if (changes.length === 0) return undefined
  const latest = changes
    .slice(0, maxChanges)
    .map(({ atMs, cause }) => ({ atMs, tone: 'good' as const, text: capitalized(cause) }))
  return section('Changes of the peers', undefined, eventList(latest))
}

function treeSections(
  overview: Overview,
  { status, filter, nowMs, readMs }: OverviewFacts,
): Markup {
  const wanted = filter.toLowerCase()
  const isShown = (...texts: readonly (string | undefined)[]): boolean =>
    wanted === '' || texts.some((text) => text?.toLowerCase().includes(wanted))
  const locks = overview.locks.filter(({ path, name, owners, waiters }) =>
    isShown(path, name, ...[...owners, ...waiters].map((one) => one.name)),
  )
  const jobs = overview.jobs.filter(({ path, name, by }) => isShown(path, name, by))
  const partitions = overview.partitions.filter(({ path, name, members }) =>
    isShown(path, name, ...members.map((one) => one.name)),
  )
  const groups = overview.groups
    .map(({ path, folder, members }) => ({
      path,
      folder,
      members: members.filter(({ name, address }) => isShown(path, name, address)),
    }))
    .filter(({ members }) => members.length > 0)
  const memberCount = groups.reduce((sum, { members }) => sum + members.length, 0)
  const none = (text: string): Markup =>
    html`<p class="empty">${filter === '' ? text : `Nothing here matches “${filter}”.`}</p>`
  return html`
    ${finder(overview, filter, status.ready, readMs)}
    ${section('Leaders and locks', locks.length, [
      locks.length === 0 && none('No process has a lock or leads.'),
      locks.length > 0 && lockRows(byUrgency(locks).slice(0, maxRows), nowMs),
      more(locks.length),
    ])}
    ${section('Jobs', jobs.length, [
      jobs.length === 0 && none('No job yet. Jobs of schedule() and once() appear here.'),
      jobs.length > 0 && jobRows(troubledFirst(jobs, nowMs).slice(0, maxRows), nowMs),
      more(jobs.length),
    ])}
    ${
      partitions.length > 0 &&
      section('Partitions', partitions.length, [
        unservedFirst(partitions).slice(0, maxRows).map(partitionRow),
        more(partitions.length),
      ])
    }
    ${section('Members', memberCount, [
      memberCount === 0 && none('No process has called join() yet.'),
      groupTables(groups),
      more(memberCount),
    ])}
  `
}

function section(title: string, count: number | undefined, body: Content): Markup {
  return html`<section>
    <h2>
      ${title} ${count !== undefined && count > 0 && html`<span class="count">${count}</span>`}
    </h2>
    ${body}
  </section>`
}

function more(count: number): Content {
  return (
    count > maxRows &&
    html`<p class="more">
      ${counted(count - maxRows, 'more row')}. Search for a name to see them.
    </p>`
  )
}

function finder(
  { znodeCount, isComplete }: Overview,
  filter: string,
  isReady: boolean,
  readMs: number | undefined,
): Markup {
  const size = `${counted(znodeCount, 'znode')}${isComplete ? '' : ' read, and there are more'}`
  const age = isReady ? '' : ', as this peer knew them last'
  return html`<form class="finder" method="get" role="search">
    <input
      type="search"
      name="find"
      value="${filter}"
      aria-label="Search by name"
      placeholder="Search locks, jobs, members"
    />
    <span class="dim">
      ${size}${age}${readMs !== undefined && html`<span data-soon>, read at ${moment(readMs, 'seconds')}</span>`}
    </span>
  </form>`
}

/** Locks that others wait for come first, then leaders. */
function byUrgency(locks: Overview['locks']): Overview['locks'] {
  const rank = ({ waiters, kind }: Overview['locks'][number]): number =>
    kind === 'leadership' ? 1 : waiters.length > 0 ? 0 : 2
  return locks.toSorted((a, b) => rank(a) - rank(b))
}

/**
 * Jobs that do not run come first, then those that went wrong. Records of `once` can be many, so they come after scheduled
 * jobs that went wrong. The others keep their order, so that rows do not jump.
 */
function troubledFirst(jobs: readonly JobState[], nowMs: number): readonly JobState[] {
  const rank = (job: JobState): number => {
    if (delayOf(job, nowMs) !== undefined) return 0
    if (job.state !== 'failed' && job.state !== 'interrupted') return 3
    return job.kind === 'schedule' ? 1 : 2
  }
  return jobs.toSorted((a, b) => rank(a) - rank(b))
}

/** Partitions that nobody has come first. */
function unservedFirst(all: readonly PartitionsState[]): readonly PartitionsState[] {
  return all.toSorted((a, b) => Number(b.free.length > 0) - Number(a.free.length > 0))
}

function partitionRow({ name, group, members, free }: PartitionsState): Markup {
  const count = members.reduce((sum, { partitions }) => sum + partitions.length, free.length)
  return html`<div class="partitions">
    <h3>${name} <span class="dim">${group} · ${counted(count, 'partition')}</span></h3>
    <dl>
      ${members.map(
        (member) =>
          html`<dt>${member.name}</dt>
            <dd>${shownPartitions(member.partitions)}</dd>`,
      )}
      ${
        free.length > 0 &&
        html`<dt class="bad">nobody</dt>
          <dd>${shownPartitions(free)}</dd>`
      }
    </dl>
  </div>`
}

function shownPartitions(partitions: readonly string[]): string {
  if (partitions.length === 0) return 'none'
  const shown = partitions.slice(0, 16)
  const rest = partitions.length - shown.length
  return rest === 0 ? shown.join(', ') : `${shown.join(', ')} and ${rest} more`
}

function groupTables(groups: readonly GroupState[]): Content {
  let left = maxRows
  return groups.map(({ path, members }) => {
    const shown = members.slice(0, left)
    left -= shown.length
    if (shown.length === 0) return undefined
    return html`<table>
      <caption>
        ${path}
      </caption>
      <thead>
        <tr>
          <th>Member</th>
          <th>Address</th>
          <th>Version</th>
          <th>Since</th>
        </tr>
      </thead>
      <tbody>
        ${shown.map(
          ({ name, id, address, version, data, joinedMs }) =>
            html`<tr>
              <td>
                ${name ?? id}${data !== undefined && html` <small>${shortJson(data)}</small>`}
              </td>
              ${cell('Address', address)} ${cell('Version', version)}
              <td data-label="Since">${moment(joinedMs)}</td>
            </tr>`,
        )}
      </tbody>
    </table>`
  })
}

function shortJson(data: unknown): string {
  const text = visible(JSON.stringify(data))
  return text.length <= 120 ? text : `${text.slice(0, 120)}…`
}

function eventList(events: readonly Omit<RecentEvent, 'type'>[]): Markup {
  if (events.length === 0) {
    return html`<p class="empty">No election and no lost session since this page was set up.</p>`
  }
  return html`<ol class="events">
    ${events.map(
      ({ atMs, tone, text, cause }) =>
        html`<li>
          ${moment(atMs, 'seconds')}
          <span
            ><span class="dot ${tone}"></span>
            ${text}${cause !== undefined && html`<small>${cause}</small>`}</span
          >
        </li>`,
    )}
  </ol>`
}

/** Returns what needs somebody's attention, apart from missing voters. */
export function warningsOf(status: Status): readonly string[] {
  const {
    damaged,
    purgeFailure,
    exceededQuotas,
    membership,
    refusals,
    ready,
    reason,
    silentVoters,
  } = status
  const { id, directoryId, discoveryFailure, otherEnsembles } = status
  return [
    ...otherEnsembles
      .toSorted((a, b) => Number(b.hasLeader) - Number(a.hasLeader))
      .map(otherEnsembleWarning),
    // Otherwise the sentence names the voters that are missing. With discovery, the reason also has the remedy.
    !ready && (silentVoters.length === 0 || directoryId !== undefined) && `${reason}.`,
    discoveryFailure !== undefined && `Discovery fails: ${discoveryFailure}`,
    membership === 'none' && id !== 0 && 'This peer is not a member of the ensemble.',
    damaged !== undefined && `Corrupt data was quarantined: ${damaged}`,
    purgeFailure !== undefined && `Old log files cannot be deleted: ${purgeFailure}`,
    exceededQuotas.length > 0 && `Over the soft quota: ${listed(exceededQuotas)}`,
    ...refusals,
  ].filter((one) => one !== false)
}

function otherEnsembleWarning({ ensembleId, address, hasLeader }: OtherEnsemble): string {
  const at = address ?? 'a discovered address'
  return hasLeader
    ? `Ensemble ${ensembleId} works at ${at}. Stop the replicas of one of the two, and empty their directories.`
    : `Ensemble ${ensembleId} has data at ${at}, but no leader. Stop that replica, and empty its directory.`
}
