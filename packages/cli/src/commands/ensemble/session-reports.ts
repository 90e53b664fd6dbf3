/**
 * Collects the data for `conclave sessions`, from the local peer or with the four-letter words `dump`, `cons` and
 * `wchc`. Servers often disable these words. The fallback is to scan the tree for the owners of ephemeral znodes.
 */
import { reasonOf } from '../../configuration/usage.ts'
import type { PeerDirectory } from '../../directory/peer-directory.ts'
import type { ZnodeReader } from '../../directory/stopped-tree.ts'
import type { Invocation, Limits } from '../../frame/command.ts'
import { Unanswered } from '../../frame/silence.ts'
import { onOneLine } from '../../text/printable.ts'
import { PeerSource } from './peer-source.ts'
import { walk } from '../znodes/walk.ts'
import { addressesIn, addressText, askWord } from './words.ts'

export interface SessionReport {
  /** 16 hexadecimal digits, as `session.id`. */
  readonly id: string
  timeoutMs: number | undefined
  /** The address of the client, and that of the server which it uses. */
  client: string | undefined
  peer: string | undefined
  /** The paths of its ephemeral znodes. */
  readonly holds: string[]
  /** The watched paths; `undefined` if no server reports them. */
  watches: string[] | undefined
}

/** Lists the sessions known to the peer in `--dir` or the servers in `--to`. Warns if the list is incomplete. */
export async function sessionReports(invocation: Invocation): Promise<readonly SessionReport[]> {
  const { ensemble, limits, screen } = invocation
  const { directory } = ensemble
  if (directory !== undefined && (await directory.isRunning())) {
    return reportsOfPeer(directory, limits)
  }
  const reports = new Map<string, SessionReport>()
  const reportOf = (text: string): SessionReport => {
    const id = text.replace(/^0x/, '').padStart(16, '0')
    const known = reports.get(id)
    if (known !== undefined) return known
    const none = { timeoutMs: undefined, client: undefined, peer: undefined, watches: undefined }
    const report: SessionReport = { id, holds: [], ...none }
    reports.set(id, report)
    return report
  }
  if (directory === undefined && !ensemble.isService) {
    const { missing, needsAuth } = await askServers(invocation, reports, reportOf)
    if (missing.includes('dump')) await readTree(await ensemble.rootSession(), invocation, reportOf)
    if (missing.length > 0) {
      const words = missing.join(',')
      const remedy = needsAuth
        ? 'with --tls-cert and --tls-key: a four-letter word cannot carry a password'
        : `if the servers allow ${words}: conclave serve --words ${words}, or 4lw.commands.whitelist`
      screen.note(
        `some sessions or details are missing. All of them are there with --dir, or ${remedy}`,
      )
    }
  } else {
    await readTree(await ensemble.reader(), invocation, reportOf)
    const why = directory === undefined ? 'without --dir,' : 'the peer is stopped:'
    screen.note(`${why} only sessions that hold something are known`)
  }
  return [...reports.values()].sort((a, b) => (a.id < b.id ? -1 : 1))
}

const words = ['cons', 'dump', 'wchc']

interface Refusals {
  /** The words that one of the servers does not allow. */
  readonly missing: readonly string[]
  /** True if a server refused because we have no client certificate. */
  readonly needsAuth: boolean
}

/** Asks the servers in `--to`. Rejects if none answers. */
async function askServers(
  { ensemble, limits: { timeoutMs }, screen }: Invocation,
  reports: ReadonlyMap<string, SessionReport>,
  reportOf: ReportOf,
): Promise<Refusals> {
  const tls = await ensemble.tls()
  const missing = new Set<string>()
  let needsAuth = false
  const failures: string[] = []
  const places = addressesIn(ensemble.servers)
  const asked = places.map((place) => ({
    peer: addressText(place),
    answering: Promise.all(words.map((word) => askWord(place, word, { timeoutMs, tls }))),
  }))
  // In parallel, so that the timeouts of unreachable servers do not add up.
  await Promise.allSettled(asked.map(({ answering }) => answering))
  for (const { peer, answering } of asked) {
    try {
      const answers = await answering
      needsAuth ||= answers.some((answer) => answer.endsWith('has not authenticated.\n'))
      const [connections, dump, watches] = answers.map((answer, index) => {
        if (!answer.includes('is not executed')) return answer
        missing.add(words[index] ?? '')
        return undefined
      })
      readConnections(connections, peer, reportOf)
      readDump(dump, reportOf)
      readWatches(watches, reportOf)
      if (watches === undefined) continue
      for (const report of reports.values()) if (report.peer === peer) report.watches ??= []
    } catch (error) {
      failures.push(`${peer} does not answer: ${reasonOf(error)}`)
    }
  }
  if (failures.length === places.length) throw new Unanswered(failures.join('; '))
  for (const failure of failures) screen.note(onOneLine(failure))
  return { missing: [...missing].sort(), needsAuth }
}

interface SessionJson {
  readonly id: string
  readonly timeoutMs: number
  /** The id of the peer that it uses. */
  readonly host: number
  readonly ephemerals: readonly string[]
}

/** Asks the running peer in `--dir`, which knows all sessions of the ensemble, but not their addresses. */
async function reportsOfPeer(
  directory: PeerDirectory,
  limits: Limits,
): Promise<readonly SessionReport[]> {
  const { members } = await new PeerSource(directory, limits).members()
  const answer = await directory.ask({ path: '/v1/sessions', ...limits })
  const { sessions } = answer as { readonly sessions: readonly SessionJson[] }
  return sessions.map(({ id, timeoutMs, host, ephemerals }) => ({
    id,
    timeoutMs,
    client: undefined,
    peer: members.find((member) => member.id === host)?.address ?? `peer ${String(host)}`,
    holds: [...ephemerals],
    watches: undefined,
  }))
}

/** Returns the report for a session id, creating an empty one at first use. The parsers below fill it in. */
type ReportOf = (id: string) => SessionReport

/** Parses a `cons` reply, which has lines like ` /10.0.0.5:51234[1](…,sid=0x1a,…,to=10000,…)`. */
function readConnections(answer: string | undefined, peer: string, reportOf: ReportOf): void {
  for (const [, client, stats = ''] of (answer ?? '').matchAll(/^ \/(\S+)\[\d+\]\((.*)\)$/gm)) {
    const [, id] = /\bsid=(0x[\da-f]+)/.exec(stats) ?? []
    if (id === undefined || id === '0x0') continue
    const report = reportOf(id)
    report.client = client
    report.peer = peer
    report.timeoutMs = Number(/\bto=(\d+)/.exec(stats)?.[1])
  }
}

/** Parses a `dump` reply: first the sessions, then the ephemeral znodes by owner. */
function readDump(answer: string | undefined, reportOf: ReportOf): void {
  const [sessions = '', ephemerals = ''] = (answer ?? '').split(/^ephemeral nodes dump:$/m)
  for (const [, id = '', timeoutMs] of sessions.matchAll(/^\s*(0x[\da-f]+)(?:\t(\d+)ms)?$/gm)) {
    const report = reportOf(id)
    if (timeoutMs !== undefined) report.timeoutMs = Number(timeoutMs)
  }
  const [owners = ''] = ephemerals.split(/^Connections dump:$/m)
  readPaths(owners, (id, path) => {
    const { holds } = reportOf(id)
    // Deduplicate, because every server lists all ephemerals.
    if (!holds.includes(path)) holds.push(path)
  })
}

function readWatches(answer: string | undefined, reportOf: ReportOf): void {
  readPaths(answer ?? '', (id, path) => {
    const report = reportOf(id)
    report.watches = [...(report.watches ?? []), path]
  })
}

/** Reads lines with an id, each followed by indented paths. */
function readPaths(text: string, onPath: (id: string, path: string) => void): void {
  let id: string | undefined
  for (const line of text.split('\n')) {
    const [, next] = /^(0x[\da-f]+):?$/.exec(line) ?? []
    if (next !== undefined) id = next
    else if (id !== undefined && line.startsWith('\t/')) onPath(id, line.slice(1))
  }
}

async function readTree(
  reader: ZnodeReader,
  { limits, screen }: Invocation,
  reportOf: ReportOf,
): Promise<void> {
  const onHidden = (path: string): void => screen.note(`left out ${onOneLine(path)}: no access`)
  const options = { maxLevel: Infinity, withValues: false, limits, onHidden }
  for await (const { path, stat } of walk(reader, '/', options)) {
    if (stat.ephemeralOwner !== undefined) reportOf(stat.ephemeralOwner).holds.push(path)
  }
}
