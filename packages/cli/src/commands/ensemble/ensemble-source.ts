/**
 * What the commands know of the peers: this interface, over the port for ZooKeeper clients. A server tells less there
 * than a peer in `--dir` does, and only what its list of four-letter words allows.
 */
import type { LostSession } from 'conclave'
import { without } from '../../configuration/serve-options.ts'
import type { Ensemble, Limits } from '../../frame/command.ts'
import { reasonOf } from '../../configuration/usage.ts'
import {
  rivalIn,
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
  /** For the other peers. */
  readonly address: string
  /** For clients, if the configuration has it. */
  readonly clients: Address | undefined
  readonly zone?: string | undefined
  /** Only with discovery, and then for every member. */
  readonly hasLeft?: boolean | undefined
}

/** What one server says of itself. */
export interface PeerReport {
  /** `undefined` if the configuration does not list this address. */
  readonly id: number | undefined
  readonly address: string
  /**
   * `unreachable`: it does not answer. `looking`: it does not serve, because it has no leader. `unasked`: only the peers
   * themselves know more, and this one has no known address.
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
  /** Why it does not serve, if it says so. */
  readonly reason?: string
  /** Epoch and counter of the last txn that it has applied. */
  readonly epoch: number | undefined
  readonly counter: number | undefined
  /** Clients that are connected to it. */
  readonly clientCount: number | undefined
  readonly version: string | undefined
  /** What the peer says itself, to the one in `--dir`: txns behind its leader, and the delay of its event loop. */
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
  /** What else a running peer of Conclave has said. */
  readonly facts?: EnsembleFacts | undefined
}

export interface EnsembleSource {
  /** Reads the configuration. Servers in `--to` need a quorum for it, unless they use discovery. */
  members(): Promise<KnownMembers>
  /** Returns what one peer says of the ensemble; `undefined` if none says anything. Never rejects. */
  facts(): Promise<EnsembleFacts | undefined>
  /** Returns the alarms of a peer with discovery, or why they are not known; otherwise `undefined`. Never rejects. */
  alarms(): Promise<Alarms | undefined>
  /** Asks every server that is known. Never rejects because of one that does not answer. */
  peers(members: readonly ListedMember[]): Promise<readonly PeerReport[]>
  /** Returns the sessions that the ensemble has lost last. Only a peer in `--dir` knows them. */
  lostSessions?(): Promise<readonly LostSession[]>
}

/** Returns the peer in `--dir`, or the servers in `--to`. */
export function sourceOf(ensemble: Ensemble, limits: Limits): EnsembleSource {
  const { directory } = ensemble
  if (directory !== undefined) return new PeerSource(directory, limits)
  return new ZooKeeperSource(ensemble, limits)
}

/** The answers of a server that has no leader. In read-only mode it still serves reads. */
const isWithoutLeader = /not currently serving|^Mode: read-only$/m

/** A command that works without the facts does not wait longer for them. */
const factsTimeoutMs = 1_000

/** What a server has answered to `ensm`. One that is no peer of Conclave has told nothing. */
interface Told {
  readonly facts?: EnsembleFacts | undefined
  readonly alarms?: Alarms | undefined
}

/** The answer of a protected port to a client without a certificate. */
interface PublicAlarms extends Pick<Alarms, 'otherEnsembles'> {
  readonly usesDiscovery: boolean
  readonly isDiscoveryFailing: boolean
}

function toldBy(answer: string): Told {
  // An older peer closes the connection without an answer, and has no discovery.
  if (answer === '') return {}
  if (!answer.startsWith('{')) throw new Error(`${answer.trim().replace(/\.$/, '')}; use --dir`)
  const said = JSON.parse(answer) as EnsembleFacts | PublicAlarms
  if ('members' in said) return { facts: said, alarms: usesDiscovery(said) ? said : undefined }
  const discoveryFailure = said.isDiscoveryFailing ? 'conclave status --dir says why' : undefined
  return { alarms: said.usesDiscovery ? { ...said, discoveryFailure } : undefined }
}

class ZooKeeperSource implements EnsembleSource {
  readonly #ensemble: Ensemble
  readonly #limits: Limits
  readonly #told = new Map<string, Promise<Told>>()

  constructor(ensemble: Ensemble, limits: Limits) {
    this.#ensemble = ensemble
    this.#limits = limits
  }

  async members(): Promise<KnownMembers> {
    const facts = await this.facts()
    if (usesDiscovery(facts)) return membersOf(facts)
    const stored = await this.#storedMembers()
    // The znode keeps the addresses of the last change, also after the peers were restarted with others.
    const used = facts && membersOf(facts)
    return used?.version === stored.version ? used : { ...stored, facts }
  }

  /** Prefers the first server that is ready. */
  async facts(): Promise<EnsembleFacts | undefined> {
    const asked = addressesIn(this.#ensemble.servers).map((place) => this.#factsOf(place))
    const ready = asked.map(async (answer) => {
      const facts = await answer
      if (facts?.ready === true) return facts
      throw new Error('not ready')
    })
    return Promise.any(ready).catch(async () =>
      (await Promise.all(asked)).find((facts) => facts !== undefined),
    )
  }

  /** Asks all servers: with partial DNS answers, only some of them have met a second ensemble. */
  async alarms(): Promise<Alarms | undefined> {
    const places = addressesIn(this.#ensemble.servers)
    const all = (await Promise.all(places.map((one) => this.#toldAt(one)))).map((one) => one.alarms)
    const seen = all.filter((one) => one?.unseen === undefined)
    if (seen.length === 0) return all[0]
    return (
      seen.find((one) => rivalIn(one) !== undefined) ??
      seen.find((one) => warningsIn(one).length > 0) ??
      seen.find((one) => one !== undefined)
    )
  }

  async #factsOf(place: Address): Promise<EnsembleFacts | undefined> {
    return (await this.#toldAt(place)).facts
  }

  #toldAt(place: Address): Promise<Told> {
    const key = addressText(place)
    const failed = (error: unknown): Told => ({ alarms: { unseen: `${key}: ${reasonOf(error)}` } })
    const told = this.#told.get(key) ?? this.#ask(place).catch(failed)
    this.#told.set(key, told)
    return told
  }

  async #ask(place: Address): Promise<Told> {
    const timeoutMs = Math.min(this.#limits.timeoutMs, factsTimeoutMs)
    const options = { timeoutMs, tls: await this.#ensemble.tls() }
    // Apache ZooKeeper logs a warning for a word that it does not know. Without a leader, no server says what it is.
    const server = await askWord(place, 'srvr', options)
    if (/^Zookeeper version: (?!\S*-conclave)/m.test(server)) return {}
    return toldBy(
      server.includes('is not executed') ? server : await askWord(place, 'ensm', options),
    )
  }

  async #storedMembers(): Promise<KnownMembers> {
    const session = await this.#ensemble.rootSession()
    const found = await session.find('/zookeeper/config', this.#limits)
    const text = Buffer.from(found?.data ?? '').toString()
    const { parseServer } = await import('conclave/zookeeper')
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
    const given = addressesIn(this.#ensemble.servers).filter((one) => !known.has(addressText(one)))
    const places = [...listed, ...given.map((one) => ({ id: undefined, ...one }))]
    const reports = places.map(async (place) => {
      const report = await this.#reportOf(place)
      const facts = report.role === 'unreachable' ? undefined : await this.#factsOf(place)
      if (!usesDiscovery(facts)) return report
      const { id, waitsFor } = facts
      return { ...report, id: id === 0 ? undefined : id, ...without({ reason: waitsFor }) }
    })
    return Promise.all(reports)
  }

  async #reportOf(place: Address & { readonly id: number | undefined }): Promise<PeerReport> {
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
