/**
 * `EnsembleSource` gives commands the membership and status of an ensemble. This file implements it for `--to`, over
 * the ZooKeeper client port, limited to the four-letter words that the servers allow. peer-source.ts implements it for
 * `--dir`, with more detail.
 *
 * "Facts" are one peer's view of the whole ensemble. "Alarms" are problems with discovery (replicas finding each other,
 * for example in DNS), such as a second ensemble.
 */
import type { LostSession } from 'conclave'
import { omitUndefined } from '../../configuration/serve-options.ts'
import type { Ensemble, Limits } from '../../frame/command.ts'
import { reasonOf } from '../../configuration/usage.ts'
import {
  splitBrainText,
  usesDiscovery,
  warningsIn,
  type Alarms,
  type EnsembleFacts,
} from './ensemble-facts.ts'
import { membersOf, PeerSource } from './peer-source.ts'
import { addressesIn, addressText, askWord, clientsOf, type Address } from './words.ts'

/** A peer as the configuration of the ensemble lists it. */
export interface ListedMember {
  readonly id: number
  readonly role: 'voter' | 'observer'
  /** The address for peer connections. */
  readonly address: string
  /** The address for clients, if configured. */
  readonly clients: Address | undefined
  readonly zone?: string | undefined
  /** Whether the member has left. Defined for all members with discovery, and for none without. */
  readonly hasLeft?: boolean | undefined
}

/** The status of one server. */
export interface PeerReport {
  /** `undefined` if the configuration does not list this address. */
  readonly id: number | undefined
  readonly address: string
  /**
   * `unreachable`: no response. `looking`: not serving, for lack of a leader. `unasked`: not queried, because its
   * client address is unknown.
   */
  readonly role:
    | 'leader'
    | 'follower'
    | 'observer'
    | 'standalone'
    | 'looking'
    | 'unreachable'
    | 'unknown'
    | 'unasked'
  /** Why the server is not serving, if it reports that. */
  readonly reason?: string
  /** Epoch and counter of the last txn that it has applied. */
  readonly epoch: number | undefined
  readonly counter: number | undefined
  /** Clients that are connected to it. */
  readonly clientCount: number | undefined
  readonly version: string | undefined
  /** Replication lag in txns, and event loop delay. Only available with `--dir`. */
  readonly behind?: number | undefined
  readonly loopDelayMs?: number | undefined
}

/** The configuration of the ensemble. */
export interface KnownMembers {
  /** The peer in `--dir`. */
  readonly ownId?: number
  readonly members: readonly ListedMember[]
  /** The zxid of the configuration in hex, as in `/zookeeper/config`. */
  readonly version: string
  /** Additional status, if a running Conclave peer answered. */
  readonly facts?: EnsembleFacts | undefined
}

export interface EnsembleSource {
  /** Reads the configuration. Servers in `--to` need a quorum for it, unless they use discovery. */
  members(): Promise<KnownMembers>
  /** Returns one peer's view of the ensemble; `undefined` if no peer reports one. Never rejects. */
  facts(): Promise<EnsembleFacts | undefined>
  /** Returns the alarms of a peer with discovery, or why they are not known; otherwise `undefined`. Never rejects. */
  alarms(): Promise<Alarms | undefined>
  /** Queries all known servers. A server that does not respond is reported as `unreachable`. */
  peers(members: readonly ListedMember[]): Promise<readonly PeerReport[]>
  /** Returns the most recently lost sessions. Only available with `--dir`. */
  lostSessions?(): Promise<readonly LostSession[]>
}

/** Returns the peer in `--dir`, or the servers in `--to`. */
export function sourceOf(ensemble: Ensemble, limits: Limits): EnsembleSource {
  const { directory } = ensemble
  if (directory !== undefined) return new PeerSource(directory, limits)
  return new ZooKeeperSource(ensemble, limits)
}

/** Matches the `srvr` reply of a server without a leader, including one in read-only mode. */
const isWithoutLeader = /not currently serving|^Mode: read-only$/m

/** A short timeout for `ensm`, because commands also work without its reply. */
const factsTimeoutMs = 1_000

/** The parsed reply to `ensm`, Conclave's four-letter word for the ensemble status. Empty for other servers. */
interface EnsmReply {
  readonly facts?: EnsembleFacts | undefined
  readonly alarms?: Alarms | undefined
}

/** The reduced `ensm` reply for an unauthenticated client. */
interface PublicAlarms extends Pick<Alarms, 'otherEnsembles'> {
  readonly usesDiscovery: boolean
  readonly isDiscoveryFailing: boolean
}

function parseEnsmReply(answer: string): EnsmReply {
  // Apache ZooKeeper without a leader is asked too, and closes the connection without an answer.
  if (answer === '') return {}
  if (!answer.startsWith('{')) throw new Error(`${answer.trim().replace(/\.$/, '')}; use --dir`)
  const parsed = JSON.parse(answer) as EnsembleFacts | PublicAlarms
  if ('members' in parsed)
    return { facts: parsed, alarms: usesDiscovery(parsed) ? parsed : undefined }
  const discoveryFailure = parsed.isDiscoveryFailing ? 'conclave status --dir says why' : undefined
  return { alarms: parsed.usesDiscovery ? { ...parsed, discoveryFailure } : undefined }
}

class ZooKeeperSource implements EnsembleSource {
  readonly #ensemble: Ensemble
  readonly #limits: Limits
  readonly #replies = new Map<string, Promise<EnsmReply>>()

  constructor(ensemble: Ensemble, limits: Limits) {
    this.#ensemble = ensemble
    this.#limits = limits
  }

  /** The servers that answer four-letter words. */
  get #places(): readonly Address[] {
    return this.#ensemble.isService ? [] : addressesIn(this.#ensemble.servers)
  }

  async members(): Promise<KnownMembers> {
    const facts = await this.facts()
    if (usesDiscovery(facts)) return membersOf(facts)
    const stored = await this.#storedMembers()
    // Prefer the peer's live addresses: those in the znode are stale if peers were restarted with new ones.
    const used = facts && membersOf(facts)
    return used?.version === stored.version ? used : { ...stored, facts }
  }

  /** Prefers the first server that is ready. */
  async facts(): Promise<EnsembleFacts | undefined> {
    const asked = this.#places.map((place) => this.#factsOf(place))
    const ready = asked.map(async (answer) => {
      const facts = await answer
      if (facts?.ready === true) return facts
      throw new Error('not ready')
    })
    return Promise.any(ready).catch(async () =>
      (await Promise.all(asked)).find((facts) => facts !== undefined),
    )
  }

  /**
   * Returns the worst alarms that any server reports: split brain before warnings. Queries all servers, because with
   * partial DNS results only some may have seen a second ensemble. If none could be asked, returns why (`unseen`).
   */
  async alarms(): Promise<Alarms | undefined> {
    const all = (await Promise.all(this.#places.map((one) => this.#cachedEnsm(one)))).map(
      (one) => one.alarms,
    )
    const seen = all.filter((one) => one?.unseen === undefined)
    if (seen.length === 0) return all[0]
    return (
      seen.find((one) => splitBrainText(one) !== undefined) ??
      seen.find((one) => warningsIn(one).length > 0) ??
      seen.find((one) => one !== undefined)
    )
  }

  async #factsOf(place: Address): Promise<EnsembleFacts | undefined> {
    return (await this.#cachedEnsm(place)).facts
  }

  #cachedEnsm(place: Address): Promise<EnsmReply> {
    const key = addressText(place)
    const failed = (error: unknown): EnsmReply => ({
      alarms: { unseen: `${key}: ${reasonOf(error)}` },
    })
    const reply = this.#replies.get(key) ?? this.#queryEnsm(place).catch(failed)
    this.#replies.set(key, reply)
    return reply
  }

  async #queryEnsm(place: Address): Promise<EnsmReply> {
    const timeoutMs = Math.min(this.#limits.timeoutMs, factsTimeoutMs)
    const options = { timeoutMs, tls: await this.#ensemble.tls() }
    // Identify the server first, because Apache ZooKeeper logs a warning for an unknown word. A server without a leader
    // does not report its version, and gets `ensm` anyway.
    const server = await askWord(place, 'srvr', options)
    if (/^Zookeeper version: (?!\S*-conclave)/m.test(server)) return {}
    return parseEnsmReply(
      server.includes('is not executed') ? server : await askWord(place, 'ensm', options),
    )
  }

  async #storedMembers(): Promise<KnownMembers> {
    const session = await this.#ensemble.rootSession()
    const found = await session.find('/zookeeper/config', this.#limits)
    const text = Buffer.from(found?.data ?? '').toString()
    const { parseServer } = await import('conclave/internal')
    const members = [...text.matchAll(/^server\.(\d+)=(.*)$/gm)].flatMap(([, id, line = '']) => {
      const server = parseServer(Number(id), line)
      if (typeof server === 'string') return []
      const { host, port, role, client } = server
      const clients = clientsOf(host, client ?? undefined)
      return [{ id: server.id, role, address: addressText({ host, port }), clients }]
    })
    return { members, version: /^version=(\w+)$/m.exec(text)?.[1] ?? '0' }
  }

  async peers(members: readonly ListedMember[]): Promise<readonly PeerReport[]> {
    const listed = members.flatMap(({ id, clients }) =>
      clients === undefined ? [] : [{ id, ...clients }],
    )
    const known = new Set(listed.map(addressText))
    const given = this.#places.filter((one) => !known.has(addressText(one)))
    const places = [...listed, ...given.map((one) => ({ id: undefined, ...one }))]
    const reports = places.map(async (place) => {
      const report = await this.#querySrvr(place)
      const facts = report.role === 'unreachable' ? undefined : await this.#factsOf(place)
      if (!usesDiscovery(facts)) return report
      const { id, waitsFor } = facts
      return { ...report, id: id === 0 ? undefined : id, ...omitUndefined({ reason: waitsFor }) }
    })
    return Promise.all(reports)
  }

  async #querySrvr(place: Address & { readonly id: number | undefined }): Promise<PeerReport> {
    const { id } = place
    const { timeoutMs } = this.#limits
    const none = {
      id,
      address: addressText(place),
      epoch: undefined,
      counter: undefined,
      clientCount: undefined,
      version: undefined,
    }
    let answer: string
    try {
      answer = await askWord(place, 'srvr', { timeoutMs, tls: await this.#ensemble.tls() })
    } catch {
      return { ...none, role: 'unreachable' }
    }
    const role = /^Mode: (leader|follower|observer|standalone)$/m.exec(answer)?.[1] as
      | PeerReport['role']
      | undefined
    const zxid = BigInt(/^Zxid: (0x[\da-f]+)$/m.exec(answer)?.[1] ?? 0)
    if (role === undefined) {
      return { ...none, role: isWithoutLeader.test(answer) ? 'looking' : 'unknown' }
    }
    return {
      ...none,
      role,
      epoch: Number(zxid >> 32n),
      counter: Number(zxid & 0xffff_ffffn),
      clientCount: Number(/^Connections: (\d+)$/m.exec(answer)?.[1] ?? 0),
      version: /^Zookeeper version: (\d[\d.]*(?:-conclave)?)/m.exec(answer)?.[1],
    }
  }
}
