/**
 * Reads ensemble membership and status from the local peer in `--dir`. A running peer answers even without a quorum,
 * and reports why it is not ready. For a stopped peer, only the member list is available, from disk.
 */
import type { LostSession, PeerMember, Status } from 'conclave'
import { reasonOf } from '../../configuration/usage.ts'
import type { PeerDirectory } from '../../directory/peer-directory.ts'
import type { Limits } from '../../frame/command.ts'
import { usesDiscovery, type Alarms, type EnsembleFacts } from './ensemble-facts.ts'
import type { EnsembleSource, KnownMembers, ListedMember, PeerReport } from './ensemble-source.ts'
import { parseZxid } from '../../text/znode-text.ts'
import { addressText, clientsOf } from './words.ts'

/** The answer of `/v1/status`: zxids are strings. */
export type StatusJson = Omit<Status, ZxidName> & Readonly<Record<ZxidName, string>>

type ZxidName = 'lastLogged' | 'lastCommitted' | 'lastApplied' | 'configurationZxid'

export class PeerSource implements EnsembleSource {
  readonly #directory: PeerDirectory
  readonly #limits: Limits

  constructor(directory: PeerDirectory, limits: Limits) {
    this.#directory = directory
    this.#limits = limits
  }

  async members(): Promise<KnownMembers> {
    const directory = this.#directory
    if (await directory.isRunning()) {
      const facts = await this.#status()
      return { ownId: facts.id, ...membersOf(facts) }
    }
    const { inspectDirectory } = await import('conclave/backup')
    const { id, members, configurationZxid } = await inspectDirectory(directory.dir)
    return { ownId: id, members: listedMembers(members), version: configurationZxid.toString(16) }
  }

  facts(): Promise<EnsembleFacts | undefined> {
    return this.#status().catch(() => undefined)
  }

  alarms(): Promise<Alarms | undefined> {
    return this.#status().then(
      (status) => (usesDiscovery(status) ? status : undefined),
      (error: unknown) => ({ unseen: reasonOf(error) }),
    )
  }

  async lostSessions(): Promise<readonly LostSession[]> {
    return (await this.#status()).lostSessions
  }

  async peers(): Promise<readonly PeerReport[]> {
    const { dir } = this.#directory
    try {
      const status = await this.#status()
      const reports = status.members.map((member) => reportOf(member, status, dir))
      // With id 0, the local replica has not joined yet and is not among the members, so it needs a row of its own.
      if (status.id !== 0) return reports
      const { reason } = status
      return [{ ...nothingKnown, id: undefined, address: dir, role: 'looking', reason }, ...reports]
    } catch (error) {
      return [
        {
          ...nothingKnown,
          id: undefined,
          address: dir,
          role: 'unreachable',
          reason: reasonOf(error),
        },
      ]
    }
  }

  async #status(): Promise<StatusJson> {
    return (await this.#directory.ask({ path: '/v1/status', ...this.#limits })) as StatusJson
  }
}

export const nothingKnown = {
  epoch: undefined,
  counter: undefined,
  clientCount: undefined,
  version: undefined,
}

/** Returns the configuration as this peer has it, with the addresses that it uses. */
export function membersOf(facts: EnsembleFacts): KnownMembers {
  const version = parseZxid(facts.configurationZxid, 'configurationZxid').toString(16)
  return { members: listedMembers(facts.members), version, facts }
}

/** Returns the members that have an address. A standalone peer has none. */
export function listedMembers(members: readonly PeerMember[]): readonly ListedMember[] {
  return members.flatMap(({ id, role, host, port, clientAddress, zone, hasLeft }) =>
    host === undefined || port === undefined
      ? []
      : [
          {
            id,
            role,
            address: addressText({ host, port }),
            clients: clientsOf(host, clientAddress),
            zone,
            hasLeft,
          },
        ],
  )
}

/**
 * Describes a member from the local peer's `status`. Another member is `unreachable` if the local peer has no link to
 * it, and otherwise has the role that it reported. The local peer itself is `looking` until it is ready.
 */
function reportOf(member: PeerMember, status: StatusJson, dir: string): PeerReport {
  const { id } = member
  const [listed] = listedMembers([member])
  const known = { ...nothingKnown, id, address: listed?.address ?? dir }
  const reported = status.peers.find((one) => one.id === id)
  // Server id 0 means that this replica has not joined yet, so it has no connections to the members.
  if (status.id === 0) return { ...known, role: 'unasked' }
  if (id !== status.id) {
    const { linked, role, behind, loopDelayMs } = reported ?? {}
    if (linked !== true) return { ...known, role: 'unreachable' }
    // A peer reports its role about a second after its link is up.
    const fallback = id === status.leader ? 'leader' : 'unasked'
    return { ...known, role: role ?? fallback, behind, loopDelayMs }
  }
  const { ready, role, epoch, reason, lastApplied } = status
  const { behind, loopDelayMs } = reported ?? {}
  if (!ready) return { ...known, role: 'looking', reason, loopDelayMs }
  const [appliedEpoch, counter] = lastApplied.split(':').map(Number)
  return {
    ...known,
    role: listed === undefined ? 'standalone' : role,
    epoch: appliedEpoch ?? epoch,
    counter,
    behind,
    loopDelayMs,
  }
}
