/**
 * `conclave status`: prints one sentence about the ensemble, and a table of its peers. It queries the servers that the
 * user named, reads the member list from them, and then queries the other members too.
 *
 * "Facts" are one peer's view of the whole ensemble. "Alarms" are problems with discovery (replicas finding each other,
 * for example in DNS), such as a second ensemble.
 */
import type { LostSession } from 'conclave'
import { UsageError } from '../../configuration/usage.ts'
import { defineCommand, type Invocation } from '../../frame/command.ts'
import { exitCodes } from '../../frame/exit-codes.ts'
import { coloured } from '../../frame/screen.ts'
import { exposureText } from '../../configuration/serve-options.ts'
import { jsonLine, onOneLine, tableOf } from '../../text/printable.ts'
import {
  factsJson,
  factsText,
  noteWarnings,
  splitBrainText,
  secondText,
  usesDiscovery,
} from './ensemble-facts.ts'
import {
  sourceOf,
  type EnsembleSource,
  type ListedMember,
  type PeerReport,
} from './ensemble-source.ts'
import { memberRoleText } from './members.ts'
import { nothingKnown } from './peer-source.ts'
import { showService } from './service-status.ts'

export const status = defineCommand({
  name: 'status',
  about: 'Shows whether the ensemble serves, and its peers',
  form: '[URL]',
  flags: { ensemble: { value: 'URL', about: 'the same as the argument' } },
  details: `With the URL of the service's shared storage, it reads only that, and shows the replicas, the owner and the last upload.
Otherwise it asks the servers in --to, and those whose addresses for clients the ensemble knows. BEHIND counts txns that the
peer has not applied, but the most recent peer has. With --dir, it shows what that peer knows: also for how long each event
loop was blocked at most within the last minute (DELAY), and the last lost sessions.
With discovery, it also shows ids, zones, voters that have left, and the last changes of the members with their causes.
The exit code is 1 if no peer serves or a second ensemble works, and 3 if none answers.`,
  examples: [
    'status',
    'status s3://bucket/shop',
    'status --to a:2181,b:2181,c:2181',
    'status --json | jq .leader',
  ],
  async run(invocation) {
    const { screen, isJson, ensemble, limits } = invocation
    const url = invocation.values[0] ?? invocation.flags.ensemble ?? ensemble.bucket
    if (url !== undefined) return showService(url, invocation)
    if (ensemble.isService) {
      throw new UsageError(
        'status needs the URL of the shared storage, --dir or ports for ZooKeeper clients; with this --to, use health and members',
      )
    }
    const source = sourceOf(ensemble, limits)
    const given = await source.peers([])
    const isReached = given.some(({ role }) => role !== 'unreachable')
    const [facts, alarms] = isReached ? [await source.facts(), await source.alarms()] : []
    // If the peer sent its full status, `factsText` prints the warnings below the table instead.
    if (facts === undefined) noteWarnings(screen, alarms)
    // Without discovery, reading the members takes a session, and therefore a quorum.
    const members =
      given.some(isServing) || usesDiscovery(facts) ? await listedMembers(source, invocation) : []
    const hasClientAddresses = members.some(({ clients }) => clients !== undefined)
    const asked = hasClientAddresses ? await source.peers(members) : given
    const peers = usesDiscovery(facts) ? withUnasked(asked, members) : asked
    const leader = peers.find(({ role }) => role === 'leader' || role === 'standalone')
    const splitBrain = splitBrainText(alarms)
    const serves = peers.some(isServing)
    const ok = serves && splitBrain === undefined
    const reason =
      splitBrain === undefined ? summaryLine(peers, members, leader) : `Not safe: ${splitBrain}.`
    const lost = serves ? await source.lostSessions?.() : undefined
    const memberOf = ({ id }: PeerReport): ListedMember | undefined =>
      usesDiscovery(facts) ? members.find((one) => one.id === id) : undefined
    if (isJson) {
      const shown = peers.map((peer) => jsonOf(peer, peers, memberOf(peer)))
      const more = { ...factsJson(facts), ...(lost && { lostSessions: lost }) }
      await screen.write(
        jsonLine({ ok, reason, leader: leader?.address ?? null, peers: shown, ...more }),
      )
    } else {
      await screen.write(`${coloured(screen, ok ? 'green' : 'red', onOneLine(reason))}\n\n`)
      const table = usesDiscovery(facts)
        ? tableOf(
            peers.map((peer) => [...rowOf(peer, peers), ...memberCells(memberOf(peer))]),
            [...heading, 'ID', 'MEMBER', 'ZONE'],
          )
        : tableOf(
            peers.map((peer) => rowOf(peer, peers)),
            heading,
          )
      // Omit `waitsFor` if no peer serves: the summary line already has it.
      await screen.write(
        table + factsText(facts && { ...facts, waitsFor: serves ? facts.waitsFor : undefined }),
      )
      const exposure = exposureText(facts?.zookeeper)
      if (exposure !== undefined) await screen.write(`\nwarning: ${onOneLine(exposure)}\n`)
      if (lost !== undefined && lost.length > 0) {
        await screen.write(
          `\n${tableOf(lost.map(rowOfLost), ['LOST SESSION', 'AT', 'PEER', 'CAUSE'])}`,
        )
      }
    }
    if (ok) return exitCodes.done
    return isReached ? exitCodes.refused : exitCodes.unreached
  },
})

const heading = ['PEER', 'ROLE', 'EPOCH', 'BEHIND', 'DELAY', 'CLIENTS', 'VERSION']

/** Reads the member list. On failure, warns and returns an empty list. */
async function listedMembers(
  source: EnsembleSource,
  { screen }: Invocation,
): Promise<readonly ListedMember[]> {
  try {
    return (await source.members()).members
  } catch (error) {
    screen.note(`cannot read the configuration: ${error instanceof Error ? error.message : ''}`)
    return []
  }
}

/** Adds placeholders for the members that could not be queried, because discovery has no client addresses. */
function withUnasked(
  asked: readonly PeerReport[],
  members: readonly ListedMember[],
): readonly PeerReport[] {
  const others = members.filter(({ id }) => !asked.some((peer) => peer.id === id))
  return [
    ...asked,
    ...others.map(({ id, address }) => ({
      ...nothingKnown,
      id,
      address,
      role: 'unasked' as const,
    })),
  ]
}

export function isServing({ role }: PeerReport): boolean {
  return role === 'leader' || role === 'follower' || role === 'observer' || role === 'standalone'
}

function summaryLine(
  peers: readonly PeerReport[],
  members: readonly ListedMember[],
  leader: PeerReport | undefined,
): string {
  const servingCount = peers.filter(isServing).length
  if (servingCount === 0) {
    const isReached = peers.some(({ role }) => role !== 'unreachable')
    const reason = peers.find((peer) => peer.reason !== undefined)?.reason
    if (!isReached) return reason ?? 'No peer answers.'
    return `No peer serves: ${reason ?? 'they have no leader'}.`
  }
  if (leader?.role === 'standalone') return `${leader.address} serves alone.`
  const askedCount = peers.filter(({ role }) => role !== 'unasked').length
  const voterCount = members.filter(({ role }) => role === 'voter').length
  const voters =
    voterCount === 0
      ? ''
      : `, in an ensemble of ${String(voterCount)} ${voterCount === 1 ? 'voter' : 'voters'}`
  const leads = leader === undefined ? 'Another peer leads' : `${leader.address} leads`
  return `${leads}; ${String(servingCount)} of ${String(askedCount)} peers asked serve${voters}.`
}

/** Returns a peer's lag in txns behind the most up-to-date peer; `undefined` if their epochs differ. */
function behind(peer: PeerReport, peers: readonly PeerReport[]): number | undefined {
  if (peer.behind !== undefined) return peer.behind
  const epoch = Math.max(...peers.map((one) => one.epoch ?? -1))
  if (peer.counter === undefined || peer.epoch !== epoch) return undefined
  const counters = peers.filter((one) => one.epoch === epoch).map((one) => one.counter ?? 0)
  return Math.max(...counters) - peer.counter
}

function jsonOf(
  peer: PeerReport,
  peers: readonly PeerReport[],
  member: ListedMember | undefined,
): object {
  const { id, address, role, epoch, loopDelayMs, clientCount, version } = peer
  const lag = behind(peer, peers)
  const own = { id, address, role, epoch, behind: lag, loopDelayMs, clients: clientCount, version }
  return { ...own, membership: member?.role, zone: member?.zone, hasLeft: member?.hasLeft }
}

function memberCells(member: ListedMember | undefined): readonly string[] {
  if (member === undefined) return ['-', '-', '-']
  return [String(member.id), memberRoleText(member), member.zone ?? '-']
}

function rowOf(peer: PeerReport, peers: readonly PeerReport[]): readonly string[] {
  const { address, role, epoch, loopDelayMs, clientCount, version } = peer
  const delay = loopDelayMs === undefined ? undefined : `${String(Math.round(loopDelayMs))} ms`
  const cells = [epoch, behind(peer, peers), delay, clientCount, version]
  return [address, role, ...cells.map((cell) => (cell === undefined ? '-' : String(cell)))]
}

function rowOfLost({ id, atMs, host, cause }: LostSession): readonly string[] {
  return [id, secondText(atMs), String(host), causes[cause]]
}

const causes = {
  expired: 'nothing was heard of its process for its timeout',
  restarted: 'its process was killed, and started again',
  restored: 'the ensemble was restored from a backup',
} as const
