/** The dashboard's start page: the peers, locks, jobs, queues, partitions, stores, members and recent events. */
import {
  decodeName,
  jobCondition,
  troubledFirst,
  type Member,
  type Overview,
  type PartitionsState,
  type SchedulesState,
} from '@conclave/recipes'
import type { OtherEnsemble, Status } from 'conclave'
import {
  explainedReason,
  laterOf,
  restartShownMs,
  voterFindingsOf,
  waitsForStorage,
} from 'conclave/internal-host'
import { ageNotice, oldMs } from './ages.ts'
import { searchedIn } from './search-text.ts'
import { jobHref, queueHref, schedulesHref } from './links.ts'
import { jobRows, lockRows } from './overview-rows.ts'
import { paged } from './paging.ts'
import { peerCards, type Processes } from './peer-cards.ts'
import { cell, exact, html, moment, named, visible, type Content, type Markup } from './markup.ts'
import { queueRows, troublesOf } from './queue-rows.ts'
import type { CountedOverview } from './tree-reader.ts'
import { schedulesRows } from './schedules-page.ts'
import type { RecentEvent } from './recent-events.ts'
import { storeRows } from './store-rows.ts'
import { capitalized, counted, listed, peers } from './words.ts'

/** What the page shows. */
export interface OverviewFacts {
  readonly status: Status
  /** `undefined` while the tree is still being read, or if the read has failed. `problem` then has the error. */
  readonly overview: CountedOverview | undefined
  /** The time whose state `overview` shows, in ms since 1970. It is set if that is old, or if a new reading is slow or waits for the shared storage. */
  readonly readMs: number | undefined
  readonly problem: string | undefined
  /** The ids of jobs, and the keys of stored schedules and maps, that match the filter; `undefined` if they could not be searched. */
  readonly keys?: readonly Markup[] | undefined
  /** The peer that each session uses, by the session's id. */
  readonly hosts?: ReadonlyMap<string, number>
  readonly events: readonly RecentEvent[]
  readonly nowMs: number
  /** The URL's query: the page number of each list, and the name filter `find`. */
  readonly query: URLSearchParams
}

/** The number of rows on a page of a table. */
const maxRows = 25
/** Only the latest membership changes are shown, so that they do not push the locks and jobs down the page. */
const maxChanges = 5
const maxUnreadable = 5
const maxTroubled = 5
/** For each list: its title, its query parameter, and its text when empty. */
const lists = {
  locks: ['Leaders and locks', 'locks', 'No process has a lock or leads.'],
  jobs: ['Jobs', 'jobs', 'No job yet. Jobs of schedule() and once() appear here.'],
  schedules: ['Stored schedules', 'schedules', ''],
  queues: ['Queues', 'queues', ''],
  partitions: ['Partitions', 'partitions', ''],
  stores: ['Topics, maps and limiters', 'stores', ''],
  members: ['Members', 'members', 'No process has called join() yet.'],
} as const

/** Returns the sections of the page. */
export function overviewPage(facts: OverviewFacts): Markup {
  const { overview, problem, events } = facts
  const filter = facts.query.get('find') ?? ''
  return html`
    ${overview && jobsNotice(overview, facts.readMs ?? facts.nowMs)}
    ${overview && queuesNotice(overview)} ${restartNotice(facts)}
    ${peerCards(facts.status, processesOf(facts))} ${filter === '' && changeSection(facts.status)}
    ${problem !== undefined && html`<p class="notice bad">The tree cannot be read: ${problem}</p>`}
    ${overview && listsAgeNotice(facts)} ${overview && treeSections(overview, facts)}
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

function processesOf({ overview, hosts }: OverviewFacts): Processes {
  const processes = new Map<number | undefined, Set<string>>()
  for (const { name, session } of overview?.groups.flatMap(({ members }) => members) ?? []) {
    const host = hosts?.get(session)
    if (name !== undefined) processes.set(host, (processes.get(host) ?? new Set()).add(name))
  }
  return new Map(Array.from(processes, ([host, names]) => [host, [...names]]))
}

/** Returns the list of what has happened. */
export function eventSection(events: readonly RecentEvent[]): Markup {
  return section('Recent events', undefined, eventList(events))
}

/** Names the jobs that fail or do not run. A failed `once` has told its caller, and may never be called again. */
function jobsNotice({ jobs, schedules }: Overview, nowMs: number): Content {
  const troubled = [
    ...troubledFirst(
      jobs.filter(({ kind }) => kind !== 'once'),
      nowMs,
    ),
    ...schedules,
  ].filter((one) => !['ok', 'paused'].includes(jobCondition(one, nowMs)))
  const links = troubled.map((one) => {
    const href = 'planCount' in one ? schedulesHref(one.path) : jobHref(one.path)
    return html`<a href="${href}">${named(one.name)}</a> (${jobCondition(one, nowMs)})`
  })
  return attentionNotice('job', links)
}

/** Names the queues that have a backlog without a worker, are full, or have failed jobs. */
function queuesNotice({ queues, queueProblem }: CountedOverview): Content {
  if (queueProblem !== undefined)
    return html`<p class="notice bad">The queues cannot be read: ${queueProblem}</p>`
  const troubled = queues.filter((queue) => troublesOf(queue).some(([tone]) => tone === 'bad'))
  const links = troubled.map((queue) => {
    const troubles = troublesOf(queue).map(([, words]) => words)
    return html`<a href="${queueHref(queue.path)}">${named(queue.name)}</a>
      (${troubles.join(', ')})`
  })
  return attentionNotice('queue', links)
}

function attentionNotice(noun: string, links: readonly Markup[]): Content {
  if (links.length === 0) return undefined
  const shown = links.slice(0, maxTroubled).map((link, at) => [at > 0 && ', ', link])
  const restCount = links.length - shown.length
  return html`<p class="notice bad">
    ${counted(links.length, `${noun} needs`, `${noun}s need`)} attention:
    ${shown}${restCount > 0 && ` and ${restCount} more`}.
  </p>`
}

/** Says how old the lists are, if they are old, or cannot be read again. */
export function listsAgeNotice({
  status,
  readMs,
  nowMs,
}: Pick<OverviewFacts, 'status' | 'readMs' | 'nowMs'>): Content {
  const isShown = readMs !== undefined && (nowMs - readMs >= oldMs || waitsForStorage(status))
  return isShown && ageNotice('The lists below', readMs, nowMs)
}

/** Says what may have been lost at the last restart of the ensemble, if that is recent. */
function restartNotice({ status, nowMs }: OverviewFacts): Content {
  const restart = laterOf(status.lastRestart, status.reportedRestart)
  if (restart === undefined || nowMs - restart.atMs > restartShownMs) return undefined
  const { atMs, message } = restart
  const text = restart === status.lastRestart ? message : `another replica reports: ${message}`
  return html`<p class="notice bad">${moment(atMs)}: ${capitalized(text)}.</p>`
}

/** Renders the latest automatic membership changes with their causes. */
function changeSection({ changes }: Status): Content {
  if (changes.length === 0) return undefined
  const latest = changes
    .slice(0, maxChanges)
    .map(({ atMs, cause }) => ({ atMs, tone: 'good' as const, text: capitalized(cause) }))
  return section('Changes of the peers', undefined, eventList(latest))
}

function treeSections(
  overview: CountedOverview,
  { status, query, keys, readMs, hosts, ...facts }: OverviewFacts,
): Markup {
  // A job is not overdue because the overview is old.
  const nowMs = readMs ?? facts.nowMs
  const filter = query.get('find') ?? ''
  const wanted = searchedIn(filter).toLowerCase()
  const isShown = (...texts: readonly (string | undefined)[]): boolean =>
    wanted === '' || texts.some((text) => text?.toLowerCase().includes(wanted))
  const locks = overview.locks.filter(({ path, name, owners, waiters }) =>
    isShown(path, name, ...[...owners, ...waiters].map((one) => one.name)),
  )
  const jobs = overview.jobs.filter(({ path, name, by }) => isShown(path, name, by))
  const isWell = (one: SchedulesState): boolean => jobCondition(one, nowMs) === 'ok'
  const schedules = overview.schedules
    .filter(({ path, name }) => isShown(path, name))
    .toSorted((a, b) => Number(isWell(a)) - Number(isWell(b)))
  // Hide the partitions that stored schedules use internally, since the schedules have their own table.
  const buckets = new Set(overview.schedules.map(({ path }) => `${path}/buckets`))
  const partitions = overview.partitions.filter(
    ({ path, name, members }) =>
      !buckets.has(path) && isShown(path, name, ...members.map((one) => one.name)),
  )
  const queues = overview.queues.filter(({ path, name }) => isShown(path, name))
  const stores = overview.stores
    .filter(({ path, name }) => isShown(path, name))
    .toSorted((a, b) => b.bytes - a.bytes)
  const members = overview.groups
    .filter(({ path }) => !buckets.has(path.slice(0, path.lastIndexOf('/'))))
    .flatMap(({ path, members: all }) =>
      all.filter(({ name, address }) => isShown(path, name, address)).map((one) => ({ path, one })),
    )
  const list = <T>(
    [title, key, none]: readonly [string, string, string],
    items: readonly T[],
    table: (shown: readonly T[]) => Content,
  ): Content => {
    // Beside a hit, "nothing matches" would read as if the search had failed.
    if (items.length === 0 && filter !== '' && keys?.length !== 0) return undefined
    const { shown, links } = paged(items, maxRows, query, key)
    const nothing = isPartial(overview) ? 'None in the znodes that could be read.' : none
    const empty = html`<p class="empty">
      ${filter === '' ? nothing : `Nothing here matches “${named(filter)}”.`}
    </p>`
    return section(title, items.length, items.length === 0 ? empty : [table(shown), links], key)
  }
  return html`
    ${searchForm(overview, filter, status.ready, readMs)}
    ${isPartial(overview) && incompleteNotice(overview)} ${filter !== '' && keySection(keys)}
    ${list(lists.locks, byUrgency(locks), (shown) => lockRows(shown, nowMs))}
    ${list(lists.jobs, troubledFirst(jobs, nowMs), (shown) => jobRows(shown, nowMs))}
    ${schedules.length > 0 && list(lists.schedules, schedules, (shown) => schedulesRows(shown, nowMs))}
    ${queues.length > 0 && list(lists.queues, queues, (shown) => queueRows(shown, facts.nowMs))}
    ${partitions.length > 0 && list(lists.partitions, unservedFirst(partitions), (shown) => shown.map(partitionRow))}
    ${stores.length > 0 && list(lists.stores, stores, storeRows)}
    ${list(lists.members, members, (shown) => groupTables(shown, hosts))}
  `
}

function keySection(keys: readonly Markup[] | undefined): Markup {
  const none =
    keys === undefined
      ? 'Stored schedules, maps and the jobs of queues cannot be searched now.'
      : 'No stored schedule has such a key. The id of a job and the key of a map are found only as a whole.'
  const body = keys?.length
    ? html`<ul class="card">
        ${keys.map((key) => html`<li>${key}</li>`)}
      </ul>`
    : html`<p class="empty">${none}</p>`
  return section('Keys and ids', undefined, body, 'keys')
}

function isPartial({ isComplete, unreadable }: Overview): boolean {
  return !isComplete || unreadable.length > 0
}

function incompleteNotice({ isComplete, unreadable, znodeCount }: Overview): Markup {
  const parents = unreadable.slice(0, maxUnreadable).map(({ path }) => path)
  const others = unreadable.length > maxUnreadable ? ['others'] : []
  const reason = isComplete
    ? `the dashboard may not read some znodes below ${listed([...parents, ...others])}. Give it the option auth, or use conclave jobs and conclave locks with credentials`
    : `only the first ${counted(znodeCount, 'znode')} were read. conclave jobs and conclave locks read all`
  return html`<p class="notice bad">These lists can be incomplete: ${reason}.</p>`
}

function section(title: string, count: number | undefined, body: Content, id?: string): Markup {
  return html`<section ${id !== undefined && html`id="${id}"`}>
    <h2>
      ${title} ${count !== undefined && count > 0 && html`<span class="count">${count}</span>`}
    </h2>
    ${body}
  </section>`
}

function searchForm(
  { znodeCount, isComplete }: Overview,
  filter: string,
  isReady: boolean,
  readMs: number | undefined,
): Markup {
  const size = `${counted(znodeCount, 'znode')}${isComplete ? '' : ' read, and there are more'}`
  const age = isReady ? '' : ', as this peer knew them last'
  return html`<form class="finder" method="get" role="search" data-own="find">
    <input
      type="search"
      name="find"
      value="${exact(filter)}"
      aria-label="Search by name"
      placeholder="Search names, keys and ids of jobs"
    />
    <span class="dim">
      ${size}${age}${readMs !== undefined && html`<span data-soon>, read at ${moment(readMs, 'seconds')}</span>`}
    </span>
  </form>`
}

/** Sorts contended locks first, then leaderships, then the rest. */
function byUrgency(locks: Overview['locks']): Overview['locks'] {
  const rank = ({ waiters, kind }: Overview['locks'][number]): number =>
    kind === 'leadership' ? 1 : waiters.length > 0 ? 0 : 2
  return locks.toSorted((a, b) => rank(a) - rank(b))
}

/** Sorts partition sets with unassigned partitions first. */
function unservedFirst(all: readonly PartitionsState[]): readonly PartitionsState[] {
  return all.toSorted((a, b) => Number(b.free.length > 0) - Number(a.free.length > 0))
}

function partitionRow({ name, group, members, free }: PartitionsState): Markup {
  const count = members.reduce((sum, { partitions }) => sum + partitions.length, free.length)
  return html`<div class="partitions">
    <h3>${named(name)} <span class="dim">${group} · ${counted(count, 'partition')}</span></h3>
    <dl>
      ${members.map(
        (member) =>
          html`<dt>${named(member.name)}</dt>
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

function groupTables(
  members: readonly { readonly path: string; readonly one: Member }[],
  hosts: OverviewFacts['hosts'],
): Content {
  return [...new Set(members.map(({ path }) => path))].map((path) => {
    const shown = members.filter((member) => member.path === path).map(({ one }) => one)
    return html`<table>
      <caption>
        ${decodeName(path)}
      </caption>
      <thead>
        <tr>
          <th>Member</th>
          <th>Peer</th>
          <th>Address</th>
          <th>Version</th>
          <th>Since</th>
        </tr>
      </thead>
      <tbody>
        ${shown.map(
          ({ name, id, session, address, version, data, joinedMs }) =>
            html`<tr>
              <td>
                ${named(name ?? id)}${data !== undefined && html` <small>${shortJson(data)}</small>`}
              </td>
              ${cell('Peer', peerLink(hosts?.get(session)))} ${cell('Address', address)}
              ${cell('Version', version)}
              <td data-label="Since">${moment(joinedMs)}</td>
            </tr>`,
        )}
      </tbody>
    </table>`
  })
}

/** A session without a peer has the host 0. */
function peerLink(id: number | undefined): Content {
  return id !== undefined && id > 0 && html`<a href="#peer-${id}">peer ${id}</a>`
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

/** Returns the warnings for the top of the page. Missing voters are reported in the headline instead. */
export function warningsOf(status: Status): readonly string[] {
  const { damaged, purgeFailure, exceededQuotas, membership, refusals, ready, silentVoters } =
    status
  const { id, directoryId, discoveryFailure, diskFailure, otherEnsembles, backup } = status
  const { missingVoters = [] } = status
  const { failure: backupFailure, votersWithout = [] } = backup ?? {}
  // Then the peer's reason and the state of the casting vote only repeat that cause.
  const isWaiting = waitsForStorage(status)
  return [
    ...otherEnsembles
      .toSorted((a, b) => Number(b.hasLeader) - Number(a.hasLeader))
      .map(otherEnsembleWarning),
    // Skip the reason if the headline names missing voters, except with discovery, where it includes the remedy.
    !ready &&
      !isWaiting &&
      (silentVoters.length === 0 || directoryId !== undefined) &&
      `${explainedReason(status)}.`,
    ready &&
      directoryId !== undefined &&
      missingVoters.length > 0 &&
      `Start ${peers(missingVoters)} again, or start new replicas.`,
    ...voterFindingsOf(status)
      .filter(({ name }) => name !== 'missing voters' && !isWaiting)
      .map(({ text }) => text.charAt(0).toUpperCase() + text.slice(1)),
    discoveryFailure !== undefined && !isWaiting && `Discovery fails: ${discoveryFailure}`,
    membership === 'none' && id !== 0 && 'This peer is not a member of the ensemble.',
    damaged !== undefined && `Corrupt data was quarantined: ${damaged}`,
    diskFailure !== undefined && `This peer cannot write: ${diskFailure}`,
    backupFailure !== undefined &&
      (isWaiting
        ? `Nothing is lost, and writes continue when it is back. The service ${backupFailure}`
        : `Nothing reaches the shared storage: ${backupFailure}`),
    votersWithout.length > 0 && `The option backup is missing on ${peers(votersWithout)}.`,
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
